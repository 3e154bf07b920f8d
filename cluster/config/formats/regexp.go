package formats

import (
	"errors"
	"fmt"
	"regexp"
	"regexp/syntax"
	"sync"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// LazyRegexp returns a function that compiles an expression when it is first needed. Otherwise
// every command would do so at its start.
func LazyRegexp(expression string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}

// The limits for regular expressions. RE2 takes linear time, but the seven characters of
// a{1000} make a thousand states of about 40 bytes each, and there may be ten thousand routes.
const (
	MaxPattern   = 1024 // bytes
	maxStates    = 2000
	MaxAllStates = 1_000_000 // This limit applies to all distinct expressions together.
)

// Regexps checks the regular expressions of one configuration, which share a budget. The zero value is ready for use.
type Regexps struct {
	States int            // the total of all valid expressions
	groups map[string]int // the number of groups in each valid expression
}

// Groups checks a regular expression, and counts its groups.
func (r *Regexps) Groups(s string) (int, error) {
	if g, ok := r.groups[s]; ok {
		return g, nil
	}
	if s == "" {
		return 0, errors.New("which matches everything or nothing: remove it")
	}
	if len(s) > MaxPattern {
		return 0, fmt.Errorf("which has %d bytes, at most %d are allowed", len(s), MaxPattern)
	}
	tree, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return 0, fmt.Errorf("which is not a regular expression (RE2): %s", reason(err))
	}
	n := states(tree)
	if n > maxStates {
		return 0, fmt.Errorf("which needs more than %d states: use smaller repeat counts", maxStates)
	}
	if r.States += n; r.States > MaxAllStates {
		return 0, fmt.Errorf("which brings the total of all regular expressions above %d states: use smaller repeat counts", MaxAllStates)
	}
	if r.groups == nil {
		r.groups = map[string]int{}
	}
	r.groups[s] = tree.MaxCap()
	return r.groups[s], nil
}

// reason says what is wrong with a regular expression, without repeating the whole expression.
func reason(err error) string {
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return fmt.Sprintf("%s: %s", e.Code, diag.Quote(e.Expr))
	}
	return err.Error()
}

// states estimates the size of the machine for a regular expression.
func states(re *syntax.Regexp) int {
	inner := 0
	for _, sub := range re.Sub {
		inner += states(sub)
	}
	own := 1
	switch re.Op {
	case syntax.OpLiteral:
		own = len(re.Rune)
	case syntax.OpRepeat:
		inner *= max(re.Min, re.Max, 1)
	}
	return min(own+inner, maxStates+1)
}
