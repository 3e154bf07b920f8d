package route

import (
	"bytes"
	"regexp"
	"regexp/syntax"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// pattern is a regex with its rules.
type pattern struct {
	regex *dfa.Regexp
	// begins is the text that each match begins with. To compare it first is much faster than the
	// regex, and most patterns of a long list do not match.
	begins []byte
	open   bool // every path with this beginning matches
	rules  list
}

// newPattern makes a pattern of a valid regex.
func newPattern(regex string, rules list) pattern {
	begins, _ := regexp.MustCompile(regex).LiteralPrefix()
	return pattern{regex: dfa.MustCompile(Whole(regex)), begins: []byte(begins), open: isOpen(regex), rules: rules}
}

func (p *pattern) matches(path []byte) bool {
	return bytes.HasPrefix(path, p.begins) && (p.open || p.regex.Match(path))
}

// isOpen reports whether a regex is a literal followed by any characters, such as /api.*
func isOpen(regex string) bool {
	r, err := syntax.Parse(regex, syntax.Perl|syntax.DotNL)
	if err != nil || r.Op != syntax.OpConcat || len(r.Sub) != 2 {
		return false
	}
	text, rest := r.Sub[0], r.Sub[1]
	return text.Op == syntax.OpLiteral && text.Flags&syntax.FoldCase == 0 && rest.Op == syntax.OpStar && rest.Sub[0].Op == syntax.OpAnyChar
}
