package recent

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"time"
)

// frame has what was counted between two times. Most things have few requests in it, or none, so it is kept in
// few bytes: for each thing with traffic, in the order of their ids, the difference to the id before, a bit for
// each field that is not 0, and these fields. All are varints.
type frame struct {
	from, to time.Time
	data     []byte
}

// encode returns the data of a frame. Things may come in any order, but each only once.
func encode(all func(yield func(id uint32, counts *Counts))) []byte {
	type place struct {
		id       uint32
		from, to int
	}
	var places []place
	var loose []byte
	all(func(id uint32, counts *Counts) {
		var mask uint64
		for i, n := range counts {
			if n > 0 {
				mask |= 1 << i
			}
		}
		if mask == 0 {
			return
		}
		from := len(loose)
		loose = binary.AppendUvarint(loose, mask)
		for _, n := range counts {
			if n > 0 {
				loose = binary.AppendUvarint(loose, n)
			}
		}
		places = append(places, place{id, from, len(loose)})
	})
	slices.SortFunc(places, func(a, b place) int { return cmp.Compare(a.id, b.id) })
	data := make([]byte, 0, len(loose)+2*len(places))
	var before uint32
	for _, p := range places {
		data = binary.AppendUvarint(data, uint64(p.id-before))
		data = append(data, loose[p.from:p.to]...)
		before = p.id
	}
	return slices.Clip(data)
}

// all returns the things of a frame, in the order of their ids. The counts change after each call of yield.
func (f *frame) all() iter.Seq2[uint32, *Counts] {
	return func(yield func(uint32, *Counts) bool) {
		c := cursor{rest: f.data}
		for c.next() {
			if !yield(c.id, &c.counts) {
				return
			}
		}
	}
}

// cursor reads a frame.
type cursor struct {
	rest   []byte
	id     uint32
	counts Counts
}

// next goes to the next thing. It reports false if there is none.
func (c *cursor) next() bool {
	if len(c.rest) == 0 {
		return false
	}
	c.id += uint32(c.number())
	mask := c.number()
	for i := range c.counts {
		c.counts[i] = 0
		if mask&(1<<i) != 0 {
			c.counts[i] = c.number()
		}
	}
	return true
}

func (c *cursor) number() uint64 {
	n, length := binary.Uvarint(c.rest)
	if length <= 0 { // the frame is from a damaged file
		c.rest = nil
		return 0
	}
	c.rest = c.rest[length:]
	return n
}

// join adds frames up that follow one another. There is at least one.
func join(frames []frame) frame {
	cursors := make([]*cursor, 0, len(frames))
	for _, f := range frames {
		if c := (&cursor{rest: f.data}); c.next() {
			cursors = append(cursors, c)
		}
	}
	data := encode(func(yield func(uint32, *Counts)) {
		for len(cursors) > 0 {
			id := slices.MinFunc(cursors, func(a, b *cursor) int { return cmp.Compare(a.id, b.id) }).id
			var sum Counts
			cursors = slices.DeleteFunc(cursors, func(c *cursor) bool {
				if c.id != id {
					return false
				}
				sum.add(&c.counts)
				return !c.next()
			})
			yield(id, &sum)
		}
	})
	return frame{from: frames[0].from, to: frames[len(frames)-1].to, data: data}
}

// size returns how many bytes frames take.
func size(frames []frame) (n int) {
	for _, f := range frames {
		n += len(f.data)
	}
	return n
}
