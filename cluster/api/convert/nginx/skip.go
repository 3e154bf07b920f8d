package nginx

import (
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// This file keeps the work for a long list of rewrites in proportion to its length. The requests of each rewrite pass all later ones.

// bytesOfUnit is how many bytes a sieve reads for one unit of the budget.
const bytesOfUnit = 16

// skipper remembers what has been said about the steps that requests have skipped.
type skipper struct {
	byPath     convert.Sieve[*directive.Directive]
	unmatched  map[*directive.Directive]bool
	afterBreak map[*directive.Directive]bool
}

func newSkipper(c *converter) skipper {
	s := skipper{unmatched: map[*directive.Directive]bool{}, afterBreak: map[*directive.Directive]bool{}}
	s.byPath.BeginningsOf = func(d *directive.Directive) []string {
		if d.Name() != "rewrite" {
			return nil
		}
		e, err := c.expression(d.Arg(1), false)
		if err != nil || e.beginning() == "" {
			return nil
		}
		return []string{strings.ToLower(e.beginning())}
	}
	return s
}

// beginning returns a text with which each path begins that the expression matches, in some letter case. It may be empty.
func (e *expression) beginning() string {
	text, anchored := strings.CutPrefix(strings.TrimPrefix(e.text, "(?i)"), "^")
	if i := strings.IndexAny(text, `\.+*?()|[]{}^$`); i >= 0 && strings.Contains("*?{", text[i:i+1]) {
		text = text[:max(0, i-1)] // The last character is optional.
	} else if i >= 0 {
		text = text[:i]
	}
	if !anchored || convert.HasAlternatives(e.text) || !utf8.ValidString(text) {
		return ""
	}
	return text
}

// skipUnmatched returns how many of the next steps are rewrites that cannot match the rewritten path of a place.
func (s *site) skipUnmatched(p place, steps []*directive.Directive) int {
	if p.target == "" {
		return 0
	}
	known := p.target
	if i := strings.IndexAny(known, "$?%"); i >= 0 {
		known = known[:i]
	}
	skip, read := s.skipper.byPath.Skip(steps, []string{strings.ToLower(known)})
	s.draft.Spend(steps[0].At, read/bytesOfUnit)
	// Some requests have reached each step before one that was skipped earlier, so those are in the report.
	for _, d := range slices.Backward(steps[:skip]) {
		if s.skipper.unmatched[d] {
			break
		}
		s.skipper.unmatched[d] = true
		s.Say(d, convert.NotNeeded, noPathMatches)
	}
	return skip
}

// skipAfterBreak reports the steps that follow a break.
func (s *site) skipAfterBreak(steps []*directive.Directive) {
	for _, d := range steps {
		if s.skipper.afterBreak[d] {
			return // So are all later ones.
		}
		s.skipper.afterBreak[d] = true
		s.Say(d, convert.NotNeeded, "nginx never runs this line, because it follows a break")
	}
}
