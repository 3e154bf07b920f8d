package dfa

import (
	"iter"
	"regexp/syntax"
	"slices"
	"unicode/utf8"
)

// ends has the ASCII characters with which each text that matches an expression begins and ends. In a long list of
// host names or file types, they rule out most expressions, which then need neither time nor memory for an automaton.
type ends struct {
	first []byte
	last  []byte // These are in reverse order.
}

// endsOf returns the ends of a valid expression.
func endsOf(expression string) ends {
	tree, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return ends{}
	}
	parts := Sequence(nil, tree)
	e := ends{first: anchored(parts, syntax.OpBeginText, slices.All)}
	slices.Reverse(parts)
	e.last = anchored(parts, syntax.OpEndText, slices.Backward)
	return e
}

// Sequence appends the parts of an expression that must match one after another.
func Sequence(parts []*syntax.Regexp, r *syntax.Regexp) []*syntax.Regexp {
	if r.Op != syntax.OpConcat && r.Op != syntax.OpCapture {
		return append(parts, r)
	}
	for _, sub := range r.Sub {
		parts = Sequence(parts, sub)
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

// exclude reports whether a text cannot match, whatever its letter case is. It stops at other characters than those of
// ASCII, since the Kelvin sign is a form of K.
func (e *ends) exclude(text []byte) bool {
	const caseBit = 'a' - 'A'
	if len(text) < max(len(e.first), len(e.last)) {
		return true
	}
	for i := 0; i < len(e.first) && text[i] < utf8.RuneSelf; i++ {
		if text[i]|caseBit != e.first[i]|caseBit {
			return true
		}
	}
	for i, at := 0, len(text)-1; i < len(e.last) && text[at] < utf8.RuneSelf; i, at = i+1, at-1 {
		if text[at]|caseBit != e.last[i]|caseBit {
			return true
		}
	}
	return false
}
