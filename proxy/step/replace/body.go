package replace

import (
	"bytes"
	"encoding/binary"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/proxy/step"
)

// body is the body of one response: a [step.Body]. It holds back no more than the beginning of a
// text that may continue in the next piece.
type body struct {
	step  *Step
	held  []byte // the end of the last piece
	lower []byte // This is a lower-case copy of the data, for case-insensitive searches.
	found []int  // where each text is found next
	done  []bool // the texts with Once that were already replaced
}

// unsearched and nowhere are special positions: a text was not searched for yet, or was not found.
const (
	unsearched = -1
	nowhere    = int(^uint(0) >> 1)
)

// copies has buffers for body.lower, which a response needs only during a call of Next.
var copies = sync.Pool{New: func() any { return new([]byte) }}

// Next implements [step.Body]. The earliest match is replaced. If several texts match at one
// position, the first in the configuration wins. Inserted text is not searched again.
func (b *body) Next(dst, piece []byte, last bool) ([]byte, *step.Refusal) {
	if b.found == nil {
		b.found, b.done = make([]int, len(b.step.texts)), make([]bool, len(b.step.texts))
	}
	all := piece
	if len(b.held) > 0 {
		b.held = append(b.held, piece...)
		all = b.held
	}
	if b.step.anyCase {
		buffer := copies.Get().(*[]byte)
		*buffer = lower(*buffer, all)
		b.lower = *buffer
		defer func() { b.lower = nil; copies.Put(buffer) }()
	}
	for i := range b.found {
		b.found[i] = unsearched
	}
	dst = slices.Grow(dst, len(all)+len(all)/8)
	at := 0
	for {
		which, place := b.next(all, at)
		end, by := len(all), nowhere
		if !last && place > len(all)-b.step.longest { // No partial match can start before an earlier place.
			end, by = b.partial(all, at)
		}
		if which < 0 || place > end || place == end && which > by {
			dst = append(dst, all[at:end]...)
			b.held = append(b.held[:0], all[end:]...)
			return dst, nil
		}
		t := &b.step.texts[which]
		dst = append(append(dst, all[at:place]...), t.to...)
		at = place + len(t.from)
		b.done[which] = t.once
	}
}

// in returns the data in which a text is searched: the original or its lower-case copy.
func (b *body) in(all []byte, t *text) []byte {
	if t.anyCase {
		return b.lower
	}
	return all
}

// next returns the number of the text that comes next, and its place; -1: there is none.
func (b *body) next(all []byte, at int) (which, place int) {
	which, place = -1, nowhere
	for i := range b.step.texts {
		t := &b.step.texts[i]
		if b.done[i] {
			continue
		}
		if b.found[i] < at {
			if b.found[i] = nowhere; at < len(all) {
				if n := bytes.Index(b.in(all, t)[at:], t.from); n >= 0 {
					b.found[i] = at + n
				}
			}
		}
		if b.found[i] < place {
			which, place = i, b.found[i]
		}
	}
	return which, place
}

// partial returns the first position at which the rest of the data may be the beginning of a text,
// and the index of that text. If there is none, it returns the end of the data.
func (b *body) partial(all []byte, at int) (place, which int) {
	for place = max(at, len(all)-b.step.longest+1); place < len(all); place++ {
		if !b.step.begins[all[place]] {
			continue
		}
		for i := range b.step.texts {
			t := &b.step.texts[i]
			if rest := b.in(all, t)[place:]; !b.done[i] && len(rest) < len(t.from) && bytes.HasPrefix(t.from, rest) {
				return place, i
			}
		}
	}
	return len(all), nowhere
}

// lower returns text with its ASCII letters in lower case, so that places stay the same. It overwrites buffer.
func lower(buffer, text []byte) []byte {
	const each = 0x0101010101010101
	out := slices.Grow(buffer[:0], len(text))[:len(text)]
	rest := out
	for ; len(text) >= 8 && len(rest) >= 8; text, rest = text[8:], rest[8:] {
		// In each of eight bytes, the sums set the highest bit if it is at least 'A', and if it is beyond 'Z'.
		word := binary.LittleEndian.Uint64(text)
		ascii := word & (0x7f * each)
		capitals := (ascii + (0x80-'A')*each) &^ (ascii + (0x7f-'Z')*each) &^ word & (0x80 * each)
		binary.LittleEndian.PutUint64(rest, word|capitals>>2)
	}
	for i, c := range text {
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		rest[i] = c
	}
	return out
}

func upper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - ('a' - 'A')
	}
	return c
}
