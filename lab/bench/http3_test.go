package bench

import (
	"bytes"
	"slices"
	"testing"
)

// An error costs a proxy less than a response, so none may count as one.
func TestOnlyAWholeHTTP3ResponseCounts(t *testing.T) {
	const ok, unavailable = 25, 28 // the statuses 200 and 503 in QPACK's static table
	head := func(index byte) []byte { return h3Frame(h3Headers, []byte{0, 0, 0xc0 | index}) }
	data := func(text string) []byte { return h3Frame(h3Data, []byte(text)) }
	for _, tt := range []struct {
		name   string
		frames [][]byte
		counts bool
	}{
		{"in two frames", [][]byte{head(ok), data("x"), data("xxx")}, true},
		{"with an unknown frame", [][]byte{h3Frame(0x21, []byte("?")), head(ok), data("xxxx")}, true},
		{"an error", [][]byte{head(unavailable), data("xxxx")}, false},
		{"too short", [][]byte{head(ok), data("xxx")}, false},
		{"cut within a frame", [][]byte{head(ok), data("xxxxx")[:6]}, false},
		{"changed", [][]byte{head(ok), data("xxyx")}, false},
		{"empty", nil, false},
	} {
		if err := newAsker("/", 4).check(bytes.NewReader(slices.Concat(tt.frames...))); (err == nil) != tt.counts {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
