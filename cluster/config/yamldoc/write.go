package yamldoc

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// lineWidth is the longest line that a mapping or list in flow style may make.
const lineWidth = 120

// writer writes nodes as YAML. The library's encoder is not used, since documents that Pharos has written
// must stay the same byte for byte: operators keep them in version control.
type writer struct {
	bytes.Buffer
	dash bool // The next line begins an item of a list.
}

// line begins a line with some texts.
func (w *writer) line(indent int, texts ...string) {
	for i := range indent {
		if w.dash && i == indent-2 {
			w.WriteByte('-')
		} else {
			w.WriteByte(' ')
		}
	}
	w.dash = false
	for _, text := range texts {
		w.WriteString(text)
	}
}

// comments writes the comments above a node, and returns the node without them.
func (w *writer) comments(n Node, indent int) Node {
	for _, line := range commented(n.comments) {
		w.line(indent, line, "\n")
	}
	n.comments = nil
	return n
}

// pairs writes the contents of a mapping in block style. Values inside it are in flow style if they fit on the line.
func (w *writer) pairs(pairs []Pair, indent int) {
	for i := range pairs {
		key, v := FormatText(pairs[i].Key), w.comments(pairs[i].Value, indent)
		w.line(indent, key, ":")
		switch {
		case v.Kind == Text && isBlockText(v.Text):
			text, ended := strings.CutSuffix(v.Text, "\n")
			if w.WriteString(" |"); !ended {
				w.WriteByte('-')
			}
			w.WriteByte('\n')
			for line := range strings.SplitSeq(text, "\n") {
				w.line(indent+2, line, "\n")
			}
		case v.Kind == Mapping && !v.fits(indent+len(key)):
			w.WriteByte('\n')
			w.pairs(v.Pairs, indent+2)
		case v.Kind == List && len(v.Items) > 0 && (v.Items[0].Kind == Mapping || !v.fits(indent+len(key))):
			w.WriteByte('\n')
			for _, item := range v.Items {
				if item = w.comments(item, indent+2); item.Kind != Mapping || item.fits(indent+4) {
					w.line(indent+2, "-")
					w.flow(item)
				} else {
					w.item(item, indent+2)
				}
			}
		default:
			w.flow(v)
		}
	}
}

// item writes a mapping in block style, as an item of a list.
func (w *writer) item(n Node, indent int) {
	w.dash = len(n.Pairs) > 0
	w.pairs(n.Pairs, indent+2)
}

// flow ends a line with a node in flow style.
func (w *writer) flow(n Node) {
	w.Write(append(n.appendFlow(append(w.AvailableBuffer(), ' '), math.MaxInt), '\n'))
}

// fits reports whether a mapping or list fits on one line, after the given number of
// characters.
func (n Node) fits(behind int) bool {
	var line [2 * lineWidth]byte
	return behind+len(n.appendFlow(line[:0], lineWidth)) <= lineWidth && !n.hasBlockText() && !n.hasComments()
}

func (n Node) hasBlockText() bool {
	return n.Kind == Text && isBlockText(n.Text) ||
		slices.ContainsFunc(n.Items, Node.hasBlockText) ||
		slices.ContainsFunc(n.Pairs, func(p Pair) bool { return p.Value.hasBlockText() })
}

// isBlockText reports whether text is written as a literal block (YAML 1.2.2
// 8.1.2): two or more lines in which nothing needs an escape.
func isBlockText(s string) bool {
	s = strings.TrimSuffix(s, "\n")
	return strings.Contains(s, "\n") && !slices.ContainsFunc(strings.Split(s, "\n"), func(line string) bool {
		return line == "" || strings.Trim(line, " ") != line || strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' })
	})
}

// Flow writes a node in flow style.
func (n Node) Flow() string {
	if n.Kind == Text && !n.IsDuration {
		return FormatText(n.Text)
	}
	var line [2 * lineWidth]byte
	return string(n.appendFlow(line[:0], math.MaxInt))
}

// appendFlow appends a node in flow style. It leaves out the rest of a list or mapping once b is
// longer than most.
func (n Node) appendFlow(b []byte, most int) []byte {
	switch n.Kind {
	case Mapping:
		b = append(b, '{')
		for i := 0; i < len(n.Pairs) && len(b) <= most; i++ {
			if i > 0 {
				b = append(b, ", "...)
			}
			b = n.Pairs[i].Value.appendFlow(append(append(b, FormatText(n.Pairs[i].Key)...), ": "...), most)
		}
		return append(b, '}')
	case List:
		b = append(b, '[')
		for i := 0; i < len(n.Items) && len(b) <= most; i++ {
			if i > 0 {
				b = append(b, ", "...)
			}
			b = n.Items[i].appendFlow(b, most)
		}
		return append(b, ']')
	case Text:
		if !n.IsDuration { // a duration has the same meaning in all versions of YAML
			return append(b, FormatText(n.Text)...)
		}
	}
	return append(b, n.Text...)
}

// FormatText writes a text as YAML that every parser reads as the same text. It uses no quotes if
// the text has no other meaning, and double quotes otherwise.
func FormatText(s string) string {
	if plain(s) {
		return s
	}
	return DoubleQuoted(s)
}

// plain reports whether a text can be written without quotes. It refuses more texts than YAML
// does: all words and forms that some version of YAML reads as a number, a truth value, a date
// or a number in base 60.
func plain(s string) bool {
	if s == "" {
		return false
	}
	for i := range len(s) {
		switch c := s[i]; {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', c == '_', c == '.', c == '-', c == '/':
		default:
			return false
		}
	}
	if len(s) <= len("false") && slices.Contains([]string{"true", "false", "yes", "no", "on", "off", "y", "n", "null"}, strings.ToLower(s)) {
		return false
	}
	if s[0] == '/' || s[0] >= 'a' && s[0] <= 'z' || s[0] >= 'A' && s[0] <= 'Z' {
		return true
	}
	return isIPv4(s)
}

// isIPv4 reports whether a text has the form of an IPv4 address. With three dots, it cannot be
// read as a number.
func isIPv4(s string) bool {
	return strings.Count(s, ".") == 3 && strings.Trim(s, "0123456789.") == "" && s[0] != '.' && s[len(s)-1] != '.'
}

// DoubleQuoted writes text as a double-quoted YAML scalar (YAML 1.2.2 7.3.1).
func DoubleQuoted(s string) string {
	var b strings.Builder
	b.Grow(len(s) + len(s)/32 + 2) // PEM has a line break to escape in every 65 bytes
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case r == '\n':
			b.WriteString(`\n`)
		case r < ' ' || r >= 0x7f && r <= 0xffff:
			fmt.Fprintf(&b, `\u%04X`, r)
		case r >= utf8.RuneSelf:
			fmt.Fprintf(&b, `\U%08X`, r)
		default:
			b.WriteByte(byte(r))
		}
	}
	b.WriteByte('"')
	return b.String()
}

// Document writes a whole configuration: empty lists are left out, and each object is in block style.
func (n Node) Document() []byte {
	var w writer
	w.comments(n, 0)
	for _, section := range n.Pairs {
		if kind := section.Value.Kind; kind != List && kind != Null {
			w.pairs([]Pair{section}, 0)
			continue
		}
		if w.comments(section.Value, 0); len(section.Value.Items) > 0 {
			w.line(0, section.Key, ":\n")
		}
		for _, element := range section.Value.Items {
			w.item(w.comments(element, 2), 2)
		}
	}
	return w.Bytes()
}

// Block writes a mapping in block style.
func (n Node) Block() []byte {
	var w writer
	w.pairs(n.Pairs, 0)
	return w.Bytes()
}
