package route

import (
	"regexp/syntax"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// regex returns the compiled form of a regex that must match a whole text, or nil if it is invalid.
func (c *comparer) regex(text string) *dfa.Regexp {
	regex, known := c.compiled[text]
	if !known {
		if c.compiled == nil {
			c.compiled = map[string]*dfa.Regexp{}
		}
		regex, _ = dfa.Compile(Whole(text))
		c.compiled[text] = regex
	}
	return regex
}

// sample returns a short text that a regex matches as a whole, or nil if it finds none.
func (c *comparer) sample(text string) []byte {
	sample, known := c.samples[text]
	if known {
		return sample
	}
	if parsed, err := syntax.Parse(Whole(text), syntax.Perl); err == nil {
		sample = appendSample([]byte{}, parsed)
	}
	if regex := c.regex(text); regex == nil || !regex.Match(sample) { // An assertion such as \b does not hold.
		sample = nil
	}
	if c.samples == nil {
		c.samples = map[string][]byte{}
	}
	c.samples[text] = sample
	return sample
}

func appendSample(dst []byte, re *syntax.Regexp) []byte {
	switch re.Op {
	case syntax.OpLiteral:
		return append(dst, string(re.Rune)...)
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		return append(dst, 'x')
	case syntax.OpCharClass:
		if len(re.Rune) > 0 {
			return utf8.AppendRune(dst, re.Rune[0])
		}
	case syntax.OpCapture, syntax.OpAlternate, syntax.OpPlus:
		return appendSample(dst, re.Sub[0])
	case syntax.OpRepeat:
		for range re.Min {
			dst = appendSample(dst, re.Sub[0])
		}
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			dst = appendSample(dst, sub)
		}
	}
	return dst
}
