package nginx

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

func TestOnlyRewritesThatCannotMatchAreSkipped(t *testing.T) {
	for regex, want := range map[string]int{
		"^/old/(.*)": 1, "^/news": 1, "(?i)^/OLD": 1,
		"^/new/a": 0, "^/new/": 0, "^/n": 0, "/old": 0, "^/old|/new": 0, "^/x?new": 0, "^/x{0}new": 0, "^/(?i)NEW": 0, "(?i)^/NEW/a": 0, "^/é*new": 0,
	} {
		s := &site{converter: &converter{draft: &convert.Draft{}, Account: &directive.Account{}}}
		s.skipper = newSkipper(s.converter)
		steps := []*directive.Directive{{Words: []string{"rewrite", regex, "/"}}, {Words: []string{"return", "200"}}}
		if got := s.skipUnmatched(place{target: "/new/$1"}, steps); got != want || s.skipUnmatched(place{}, steps) > 0 {
			t.Errorf("%s: %d steps are skipped after a rewrite to /new/$1, want %d, and none without a rewrite", regex, got, want)
		}
	}
}
