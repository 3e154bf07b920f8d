// Package printable keeps the text of clients and owners from controlling an operator's terminal. All output of the
// command line, the HTTP API and the node's log passes through it.
package printable

import (
	"fmt"
	"io"
	"sync"
	"unicode"
	"unicode/utf8"
)

// Controls reports whether a character can move the cursor, start a control sequence or reorder text (Unicode Standard
// Annex 9). Line feeds and tabs do not count, since they are the output's own layout.
func Controls(r rune) bool {
	return r != '\n' && r != '\t' && unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}

// Escape replaces each character that [Controls] a terminal by \uXXXX, and each byte that is not UTF-8 by \ufffd. In a
// string of JSON, or a double-quoted one of YAML, the escape means the same as the character. The result may be text itself.
func Escape(text []byte) []byte {
	var escaped []byte
	done := 0
	for i := 0; i < len(text); {
		if c := text[i]; c >= ' ' && c <= '~' || c == '\n' {
			i++
			continue
		}
		r, size := utf8.DecodeRune(text[i:])
		if Controls(r) || r == utf8.RuneError && size == 1 {
			escaped = fmt.Appendf(append(escaped, text[done:i]...), `\u%04x`, r)
			done = i + size
		}
		i += size
	}
	if done == 0 {
		return text
	}
	return append(escaped, text[done:]...)
}

// Writer applies [Escape] to a stream. It is safe for concurrent use.
type Writer struct {
	to io.Writer

	mu      sync.Mutex
	partial []byte // the first bytes of a character that the next write completes
}

// NewWriter returns a Writer that passes each write on at once, except an incomplete character at its end.
func NewWriter(to io.Writer) *Writer { return &Writer{to: to} }

// Write implements io.Writer.
func (w *Writer) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	text := p
	if len(w.partial) > 0 {
		text = append(w.partial, p...)
	}
	end := completeLength(text)
	w.partial = append([]byte(nil), text[end:]...)
	if _, err := w.to.Write(Escape(text[:end])); err != nil {
		return 0, err
	}
	return len(p), nil
}

// completeLength returns the length of a text without an incomplete character at its end.
func completeLength(text []byte) int {
	for i := max(len(text)-utf8.UTFMax+1, 0); i < len(text); i++ {
		if !utf8.FullRune(text[i:]) {
			return i
		}
	}
	return len(text)
}

// Raw returns the writer below any Writer. It is for code that draws on the terminal itself, such as an editor.
func Raw(w io.Writer) io.Writer {
	if filter, ok := w.(*Writer); ok {
		return Raw(filter.to)
	}
	return w
}
