package dfa

import (
	"bytes"
	"iter"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// literals has the texts that each match of an expression contains. In a long list of host names, file types or robots,
// they rule out most expressions, which then need neither time nor memory for an automaton.
type literals struct {
	plain  bool   // The expression is nothing but begins and open.
	open   bool   // Any characters may follow begins, as in /api.*
	begins string // Unless the expression is plain, the letter case of a match may differ.

	// The following have only ASCII characters.
	first    []byte
	last     []byte   // These are in reverse order.
	required []string // These may be anywhere in a match.
	// inner has up to eight folded bytes of a required text that is at neither end, and mask has the bits that they take.
	inner, mask uint64
}

func literalsOf(tree *syntax.Regexp) literals {
	var l literals
	var room [8]*syntax.Regexp
	parts := sequence(room[:0], tree)
	l.readBeginning(parts)
	for _, part := range parts {
		if part.Op == syntax.OpLiteral {
			l.required = slices.AppendSeq(l.required, strings.FieldsFuncSeq(string(part.Rune), func(c rune) bool { return c >= utf8.RuneSelf }))
		}
	}
	if l.plain {
		return l
	}
	l.first = anchored(parts, syntax.OpBeginText, slices.All)
	slices.Reverse(parts)
	l.last = anchored(parts, syntax.OpEndText, slices.Backward)
	longest := max(len(l.first), len(l.last)) // A shorter text is not worth a search.
	for _, text := range l.required {
		if len(text) > longest {
			longest, l.inner, l.mask = len(text), 0, 0
			for c := range Folded([]byte(text)) {
				l.inner, l.mask = l.inner<<8|uint64(c), l.mask<<8|0xff
			}
		}
	}
	return l
}

// readBeginning sets begins, open and plain.
func (l *literals) readBeginning(parts []*syntax.Regexp) {
	skip := func(op syntax.Op) (found bool) {
		for len(parts) > 0 && parts[0].Op == op {
			parts, found = parts[1:], true
		}
		return found
	}
	if !skip(syntax.OpBeginText) {
		return
	}
	exact := true
	for ; len(parts) > 0 && parts[0].Op == syntax.OpLiteral; parts = parts[1:] {
		l.begins += string(parts[0].Rune)
		exact = exact && parts[0].Flags&syntax.FoldCase == 0
	}
	if l.open = len(parts) > 0 && parts[0].Op == syntax.OpStar && parts[0].Sub[0].Op == syntax.OpAnyChar; l.open {
		parts = parts[1:]
	}
	// U+FFFD also matches bytes that are not UTF-8.
	l.plain = exact && skip(syntax.OpEndText) && len(parts) == 0 && !strings.ContainsRune(l.begins, utf8.RuneError)
}

// sequence appends the parts of an expression that must match one after another.
func sequence(parts []*syntax.Regexp, r *syntax.Regexp) []*syntax.Regexp {
	if r.Op != syntax.OpConcat && r.Op != syntax.OpCapture {
		return append(parts, r)
	}
	for _, sub := range r.Sub {
		parts = sequence(parts, sub)
	}
	return parts
}

// anchored returns the ASCII characters that follow the anchor, if the parts begin with it.
func anchored(parts []*syntax.Regexp, anchor syntax.Op, order func([]rune) iter.Seq2[int, rune]) (text []byte) {
	for i, part := range parts {
		if part.Op != anchor && (i == 0 || part.Op != syntax.OpLiteral) {
			break
		}
		for _, c := range order(part.Rune) {
			if c >= utf8.RuneSelf {
				return text
			}
			text = append(text, byte(c))
		}
	}
	return text
}

// exclude reports whether a text cannot match, whatever its letter case is. At the ends, it stops at other characters
// than those of ASCII, since the Kelvin sign is a form of K.
func (l *literals) exclude(text []byte) bool {
	if len(text) < max(len(l.first), len(l.last)) {
		return true
	}
	for i := 0; i < len(l.first) && text[i] < utf8.RuneSelf; i++ {
		if text[i]|caseBit != l.first[i]|caseBit {
			return true
		}
	}
	for i, at := 0, len(text)-1; i < len(l.last) && text[at] < utf8.RuneSelf; i, at = i+1, at-1 {
		if text[at]|caseBit != l.last[i]|caseBit {
			return true
		}
	}
	if l.mask == 0 {
		return false
	}
	var window uint64
	for c := range Folded(text) {
		if window = window<<8 | uint64(c); window&l.mask == l.inner {
			return false
		}
	}
	return true
}

const caseBit = 'a' - 'A'

// Folded yields the bytes of a text in a form in which all cases of an ASCII letter are equal. That includes the Kelvin
// sign and the long s. Some other bytes become equal as well, so the result can only rule a match out.
func Folded(text []byte) iter.Seq[byte] {
	const kelvin, longS = "\u212a", "\u017f"
	return func(yield func(byte) bool) {
		for i := 0; i < len(text); i++ {
			c := text[i]
			switch {
			case c < utf8.RuneSelf:
			case bytes.HasPrefix(text[i:], []byte(kelvin)):
				c, i = 'k', i+len(kelvin)-1
			case bytes.HasPrefix(text[i:], []byte(longS)):
				c, i = 's', i+len(longS)-1
			}
			if !yield(c | caseBit) {
				return
			}
		}
	}
}
