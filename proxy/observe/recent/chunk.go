package recent

import (
	"bytes"
	"hash/maphash"
)

const chunkSize = 16 << 10

// chunk is the unit of allocation and eviction. It has no pointers, so the garbage collector does not read it.
//
// Entries fill data from the front: a sequence number, the offsets of the names and the agent, and the body. The texts that
// these offsets point to fill it from the back.
type chunk struct {
	oldest      int64 // Unix nanoseconds
	newest      mark
	front, back uint16
	shared      [64]uint16 // offsets of texts by their hash; 0: none
	data        [chunkSize - 160]byte
}

// mark has the highest time and the highest sequence number of some entries.
type mark struct {
	at  int64 // Unix nanoseconds
	seq uint64
}

func (m *mark) raise(to mark) { m.at, m.seq = max(m.at, to.at), max(m.seq, to.seq) }

const entryHead = 8 + 2 + 2

func (c *chunk) reset(at int64) {
	c.oldest, c.newest, c.front, c.back = at, mark{}, 0, uint16(len(c.data))
	clear(c.shared[:])
}

func (c *chunk) fits(e *stored) bool {
	return entryHead+3*2+len(e.names)+len(e.agent)+len(e.body) <= int(c.back-c.front)
}

// add adds an entry that fits.
func (c *chunk) add(e *stored, seed maphash.Seed) {
	b := le.AppendUint64(c.data[:c.front], e.seq)
	b = le.AppendUint16(le.AppendUint16(b, c.share(e.names, seed)), c.share(e.agent, seed))
	c.front = uint16(len(appendText(b, e.body, chunkSize)))
	c.oldest = min(c.oldest, e.at())
	c.newest.raise(mark{e.at(), e.seq})
}

// share returns the offset of a text, and adds the text unless it finds it.
func (c *chunk) share(text []byte, seed maphash.Seed) uint16 {
	at := &c.shared[maphash.Bytes(seed, text)%uint64(len(c.shared))]
	if *at == 0 || !bytes.Equal(c.textAt(*at), text) {
		c.back -= uint16(2 + len(text))
		appendText(c.data[:c.back], text, chunkSize)
		*at = c.back
	}
	return *at
}

func (c *chunk) textAt(offset uint16) []byte {
	r := reader(c.data[offset:])
	return r.text()
}

// entries yields the entries in the order of their sequence numbers.
func (c *chunk) entries(yield func(stored) bool) {
	for r := reader(c.data[:c.front]); len(r) > 0; {
		e := stored{seq: le.Uint64(r), names: c.textAt(le.Uint16(r[8:])), agent: c.textAt(le.Uint16(r[10:]))}
		r = r[entryHead:]
		if e.body = r.text(); !yield(e) {
			return
		}
	}
}
