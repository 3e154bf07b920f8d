package waf

import (
	"regexp"
	"strings"

	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

// expression is the operator @rx. It gives the same results as coraza's own operator, in a tenth of the
// time: most expressions match nothing, and package dfa says so quickly. $ is the end of the text and not of
// a line, as the rule set expects it.
type expression struct {
	regexp *regexp.Regexp
	dfa    *dfa.Matcher
	bytes  bool // the expression has bytes that are not UTF-8, so it matches a text byte by byte
}

// highByte finds expressions with bytes that are not UTF-8.
var highByte = regexp.MustCompile(`\\x(?:[89a-fA-F][0-9a-fA-F]|\{[89a-fA-F][0-9a-fA-F]\})`)

func newExpression(o plugintypes.OperatorOptions) (plugintypes.Operator, error) {
	text := "(?s)" + o.Arguments
	compile := func() (any, error) {
		x := &expression{bytes: highByte.MatchString(text)}
		if x.bytes {
			text = widen(text)
		}
		var err error
		if x.regexp, err = regexp.Compile(text); err != nil {
			return nil, err
		}
		x.dfa, err = dfa.New(text)
		return x, err
	}
	made, err := any(nil), error(nil)
	if o.Memoizer != nil {
		made, err = o.Memoizer.Do("pharos "+text, compile) // rule sets share equal expressions
	} else {
		made, err = compile()
	}
	if err != nil {
		return nil, err
	}
	return made.(*expression), nil
}

// maxGroups is how many groups the rules can use, with the whole match.
const maxGroups = 10

// Evaluate implements [plugintypes.Operator].
func (x *expression) Evaluate(tx plugintypes.TransactionState, text string) bool {
	if inspectionOf(tx).tooLate(tx, len(text)) {
		return false
	}
	if x.bytes {
		text = widen(text)
	}
	matches, certain := x.dfa.Match(text)
	switch {
	case certain && (!matches || !tx.Capturing()):
		return matches
	case !tx.Capturing():
		return x.regexp.MatchString(text)
	}
	found := x.regexp.FindStringSubmatchIndex(text)
	for i := 0; i < len(found)/2 && i < maxGroups; i++ {
		group := ""
		if found[2*i] >= 0 {
			group = text[found[2*i]:found[2*i+1]]
		}
		if x.bytes {
			group = narrow(group)
		}
		tx.CaptureField(i, group)
	}
	return found != nil
}

// mayMatch is false only for a text that does not match.
func (x *expression) mayMatch(text string) bool {
	if x.bytes {
		text = widen(text)
	}
	matches, certain := x.dfa.Match(text)
	return matches || !certain
}

// widen converts each byte into one character.
func widen(s string) string {
	high := 0
	for i := range len(s) {
		high += int(s[i] >> 7)
	}
	if high == 0 {
		return s
	}
	var b strings.Builder
	b.Grow(len(s) + high)
	for i := range len(s) {
		b.WriteRune(rune(s[i]))
	}
	return b.String()
}

// narrow undoes widen.
func narrow(s string) string {
	b := make([]byte, 0, len(s))
	for _, r := range s {
		b = append(b, byte(r))
	}
	return string(b)
}
