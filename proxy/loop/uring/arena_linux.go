package uring

import "golang.org/x/sys/unix"

// arena has the memory for the data that is sent in this round, as small
// adjacent pieces. The kernel completes each send during its submission, so the
// memory can be reused in the next round and stays in the CPU's cache.
//
// The memory is outside of Go's heap, because a piece must not be moved or
// changed until its send has completed, even if its connection is closed
// before.
type arena struct {
	current *chunk
	free    []*chunk
	all     []*chunk
}

const (
	chunkSize = 256 << 10
	maxChunks = 8
)

// chunk is some of the arena's memory, filled from its beginning.
type chunk struct {
	mem  []byte
	used int
	refs int // number of pieces whose send has not completed; at 0, the whole chunk is free
}

// piece is a range of bytes in a chunk.
type piece struct {
	chunk    *chunk
	off, len int
}

func (p piece) bytes() []byte { return p.chunk.mem[p.off : p.off+p.len] }

// add copies b into the arena. It returns false if the arena is full.
func (a *arena) add(b []byte) (piece, bool) {
	if a.current == nil || a.current.used+len(b) > chunkSize {
		if !a.next() {
			return piece{}, false
		}
	}
	c := a.current
	p := piece{c, c.used, copy(c.mem[c.used:], b)}
	c.used += p.len
	c.refs++
	return p, true
}

// extend appends b to p, without moving p if possible. If the arena is full, it
// returns false and does not change p.
func (a *arena) extend(p *piece, b []byte) bool {
	if c := p.chunk; p.off+p.len == c.used && c.used+len(b) <= chunkSize {
		p.len += copy(c.mem[c.used:], b)
		c.used = p.off + p.len
		return true
	}
	if c := a.current; p.len+len(b) > chunkSize-c.used && !a.next() {
		return false
	}
	old := *p
	*p, _ = a.add(old.bytes())
	a.extend(p, b)
	a.release(old)
	return true
}

// release releases a piece.
func (a *arena) release(p piece) {
	c := p.chunk
	if c.refs--; c.refs > 0 {
		return
	}
	c.used = 0
	if c != a.current {
		a.free = append(a.free, c)
	}
}

// next makes an empty chunk the current one.
func (a *arena) next() bool {
	if n := len(a.free); n > 0 {
		a.current, a.free = a.free[n-1], a.free[:n-1]
		return true
	}
	if len(a.all) == maxChunks {
		return false
	}
	mem, err := unix.Mmap(-1, 0, chunkSize, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
	if err != nil {
		return false
	}
	a.current = &chunk{mem: mem}
	a.all = append(a.all, a.current)
	return true
}

// close frees the memory. All sends must have completed before.
func (a *arena) close() {
	for _, c := range a.all {
		_ = unix.Munmap(c.mem)
	}
}
