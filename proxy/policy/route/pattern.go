package route

import (
	"regexp/syntax"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// pattern is a regex with its rules.
type pattern struct {
	regex  *dfa.Regexp // It is nil if begins and open say all.
	begins string      // Each match begins with this text. With a regex, its letter case may differ.
	open   bool        // Any characters may follow, as in /api.*
	order  int32       // This is the first rule that has the regex.
	rules  list
}

// newPattern makes a pattern of a valid regex.
func newPattern(regex string, order int32, rules list) pattern {
	p := pattern{order: order, rules: rules}
	tree, err := syntax.Parse(Whole(regex), syntax.Perl)
	if err != nil {
		panic(err) // validateRegex has parsed the same text.
	}
	parts, exact := dfa.Sequence(nil, tree), true
	for len(parts) > 0 && parts[0].Op == syntax.OpBeginText {
		parts = parts[1:]
	}
	for ; len(parts) > 0 && parts[0].Op == syntax.OpLiteral; parts = parts[1:] {
		p.begins += string(parts[0].Rune)
		exact = exact && parts[0].Flags&syntax.FoldCase == 0
	}
	if p.open = len(parts) > 0 && parts[0].Op == syntax.OpStar && parts[0].Sub[0].Op == syntax.OpAnyChar; p.open {
		parts = parts[1:]
	}
	// U+FFFD also matches bytes that are not UTF-8.
	if !exact || len(parts) != 1 || parts[0].Op != syntax.OpEndText || strings.ContainsRune(p.begins, utf8.RuneError) {
		p.regex = dfa.MustCompile(Whole(regex))
	}
	return p
}

func (p *pattern) matches(path []byte) bool {
	if p.regex != nil {
		return p.regex.Match(path)
	}
	if p.open && len(path) > len(p.begins) {
		path = path[:len(p.begins)]
	}
	return string(path) == p.begins
}
