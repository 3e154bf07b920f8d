package nginx

import "testing"

func TestOnlyRewritesThatCannotMatchAreSkipped(t *testing.T) {
	for regex, skipped := range map[string]bool{
		"^/old/(.*)": true, "^/news": true,
		"^/new/a": false, "^/n": false, "/old": false, "^/old|/new": false, "^/x?new": false, "^/x{0}new": false, "^/(?i)NEW": false, "^/é*new": false,
	} {
		e, err := newExpression(regex, false)
		if err != nil {
			t.Fatal(err)
		}
		if got := (place{target: "/new/$1"}).leadsAwayFrom(e); got != skipped || (place{}).leadsAwayFrom(e) {
			t.Errorf("%s: skipped is %v after a rewrite to /new/$1, want %v, and never without a rewrite", regex, got, skipped)
		}
	}
}
