package printable

import (
	"bytes"
	"testing"
)

func TestControlsAreEscapedWhereverAWriteEnds(t *testing.T) {
	const text = "ä😀\t\n\x1b[2J\r\x7f\u009b\u202e\u2066\u2028\x9b\xe2\x80."
	const want = "ä😀\t\n" + `\u001b[2J\u000d\u007f\u009b\u202e\u2066\u2028\ufffd\ufffd\ufffd.`
	for size := 1; size <= len(text); size++ {
		var got bytes.Buffer
		w := NewWriter(&got)
		for rest := []byte(text); len(rest) > 0; {
			n, err := w.Write(rest[:min(size, len(rest))])
			if err != nil {
				t.Fatal(err)
			}
			rest = rest[n:]
		}
		if got.String() != want {
			t.Errorf("in writes of %d bytes: got %q, want %q", size, &got, want)
		}
	}
}
