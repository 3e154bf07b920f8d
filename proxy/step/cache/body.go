package cache

import (
	"io"

	"github.com/pharos-lb/pharos/proxy/pagecache"
	"github.com/pharos-lb/pharos/proxy/step"
)

// chunk is how much memory a body gets at a time. A short body gets only as much as it needs.
const chunk = 64 << 10

// body is a response's body in pieces: all but the last one have the length of a chunk.
type body struct {
	chunks [][]byte
	length int64
	hot    *hotCopy // It is nil for a body of one chunk, and until the body is complete.
}

// needs returns how much memory the body takes when n more bytes come.
func (b *body) needs(n int) int64 { return (b.length + int64(n) + chunk - 1) / chunk * chunk }

// write appends a copy of a piece.
func (b *body) write(piece []byte) {
	b.length += int64(len(piece))
	for len(piece) > 0 {
		last := len(b.chunks) - 1
		if last < 0 || len(b.chunks[last]) == chunk {
			b.chunks = append(b.chunks, make([]byte, 0, min(chunk, len(piece))))
			last++
		}
		n := min(chunk-len(b.chunks[last]), len(piece))
		b.chunks[last] = append(b.chunks[last], piece[:n]...)
		piece = piece[n:]
	}
}

// Piece implements [step.Memory].
func (b *body) Piece(at int64) []byte { return b.chunks[at/chunk][at%chunk:] }

// File implements [step.Memory].
func (b *body) File() *pagecache.File {
	if b.hot == nil {
		return nil
	}
	return b.hot.of(b)
}

// ReadAt implements [io.ReaderAt].
func (b *body) ReadAt(to []byte, at int64) (int, error) {
	n := 0
	for n < len(to) && at < b.length {
		copied := copy(to[n:], b.Piece(at))
		n, at = n+copied, at+int64(copied)
	}
	if n < len(to) {
		return n, io.EOF
	}
	return n, nil
}

// fill makes a part of b the body of c.
func (b *body) fill(c *step.Content, part step.Span) {
	if c.Length = part.Length; c.Length == 0 {
		return
	}
	first := b.Piece(part.From)
	if c.Body = first[:min(int64(len(first)), c.Length)]; c.Length > int64(len(c.Body)) {
		c.File = io.NewSectionReader(b, part.From, part.Length)
	}
}

// memory returns how much memory the body takes.
func (b *body) memory() (n int64) {
	for _, c := range b.chunks {
		n += int64(cap(c))
	}
	return n
}
