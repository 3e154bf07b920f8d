package h3

import (
	"math/bits"
	"sync"
)

// buffers has a pool for each power of two from 1 KiB to mostQueued, so that a small message never holds a large buffer.
var buffers [9]sync.Pool

func sizeClass(size int) int { return bits.Len(uint(max(size, 1)-1) >> 10) }

// borrow returns an empty buffer with room for size bytes.
func borrow(size int) *[]byte {
	class := sizeClass(size)
	if class < len(buffers) {
		if b, ok := buffers[class].Get().(*[]byte); ok {
			return b
		}
	}
	return new(make([]byte, 0, 1<<10<<class))
}

// release gives a buffer back. It may have grown meanwhile.
func release(b *[]byte) {
	if class := sizeClass(cap(*b)); class < len(buffers) && cap(*b) == 1<<10<<class {
		*b = (*b)[:0]
		buffers[class].Put(b)
	}
}
