package transform

import "github.com/pharos-lb/pharos/proxy/step"

// Chain lists the steps that transform one body.
type Chain []stage

// stage is a step that transforms a body. It alternates between buffers, since the connection may
// still hold the buffer of the previous piece.
type stage struct {
	body step.Body
	out  [2][]byte
	odd  bool
}

// Add appends a step.
func (all *Chain) Add(b step.Body) {
	if n := len(*all); n < cap(*all) { // its buffers can be used again
		*all = (*all)[:n+1]
		(*all)[n].body = b
		return
	}
	*all = append(*all, stage{body: b})
}

// Reset empties the chain, but keeps small buffers for its next use.
func (all *Chain) Reset() {
	for i, s := range *all {
		(*all)[i] = stage{}
		for k, b := range s.out {
			if cap(b) <= maxKept {
				(*all)[i].out[k] = b[:0]
			}
		}
	}
	*all = (*all)[:0]
}

// Next gives a piece to each step, and returns what is left to be sent.
func (all Chain) Next(b []byte, last bool) ([]byte, *step.Refusal) {
	for i := range all {
		t := &all[i]
		n := 0
		if t.odd = !t.odd; t.odd {
			n = 1
		}
		var refused *step.Refusal
		if t.out[n], refused = t.body.Next(t.out[n][:0], b, last); refused != nil {
			return nil, refused
		}
		b = t.out[n]
	}
	return b, nil
}

// Append is like Next, but appends the result to the caller's buffer. The chain must not be empty.
func (all Chain) Append(dst, b []byte, last bool) ([]byte, *step.Refusal) {
	n := len(all) - 1
	b, refused := all[:n].Next(b, last)
	if refused != nil {
		return dst, refused
	}
	return all[n].body.Next(dst, b, last)
}

// maxKept is the size of the largest buffer that Reset keeps.
const maxKept = 16 << 10
