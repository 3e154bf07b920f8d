package bench

import (
	"bytes"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// An error costs a proxy less than a response, so none may count as one.
func TestOnlyAWholeHTTP3ResponseCounts(t *testing.T) {
	var codec http3.Codec
	head := func(status int) []byte { return codec.AppendHeaders(nil, status, nil) }
	data := func(text string) []byte { return http3.AppendFrame(nil, http3.Data, []byte(text)) }
	for _, tt := range []struct {
		name   string
		frames [][]byte
		counts bool
	}{
		{"in two frames", [][]byte{head(200), data("x"), data("xxx")}, true},
		{"with an unknown frame", [][]byte{http3.AppendFrame(nil, 0x21, []byte("?")), head(200), data("xxxx")}, true},
		{"an error", [][]byte{head(502), data("xxxx")}, false},
		{"too short", [][]byte{head(200), data("xxx")}, false},
		{"cut within a frame", [][]byte{head(200), data("xxxxx")[:6]}, false},
		{"changed", [][]byte{head(200), data("xxyx")}, false},
		{"empty", nil, false},
	} {
		if err := newAsker("/", 4).check(bytes.NewReader(slices.Concat(tt.frames...))); (err == nil) != tt.counts {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}
