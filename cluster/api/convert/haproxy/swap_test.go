package haproxy

import (
	"fmt"
	"strings"
	"testing"
)

func TestRulesSeeThePathThatEarlierOnesHaveMade(t *testing.T) {
	const strip = "http-request set-path %[path,regsub(^/api/,/)]\n"
	checkWays(t, []way{
		{
			name: "two prefixes in a row", rules: strip + `http-request replace-path ^/v1/(.*) /old/\1`,
			goes: map[string]string{"h/api/v1/x": "rest /old/x", "h/api/x": "rest /x", "h/v1/x": "rest /old/x", "h/v1/api/x": "rest /old/api/x", "h/x": "rest"},
		},
		{name: "a prefix for all", rules: strip + "http-request set-path /app%[path]", goes: map[string]string{"h/api/x": "rest /app/x", "h/x": "rest /app/x"}},
		{
			name: "a condition behind it", rules: strip + "use_backend a if { path_beg /api/ }\nuse_backend b if { path /b }",
			goes: map[string]string{"h/api/x": "rest /x", "h/api/api/x": "a /api/x", "h/b": "b", "h/api/b": "b /b"},
		},
		{name: "a regex behind it", rules: strip + "use_backend a if { path_reg x+ }", lost: "an earlier rule replaces the path"},
		{name: "no prefix", rules: strip + "http-request set-path %[path,regsub(x+,y)]", lost: "replace the path once"},
	})
}

// Each pair of swaps, with a condition behind it, does with each path what the rules do one after the other.
func TestSwapsInARow(t *testing.T) {
	swaps := []swap{{"/a/", "/"}, {"/a/", "/b/"}, {"/a/b/", "/a/"}, {"/", "/a/"}, {"/b/", "/a/b/"}}
	for _, first := range swaps {
		for _, second := range swaps {
			w := way{name: fmt.Sprint(first, second), goes: map[string]string{}}
			w.rules = fmt.Sprintf("http-request set-path %%[path,regsub(^%s,%s)]\nhttp-request replace-path ^%s(.*) %s\\1\nuse_backend a if { path_beg /a/b/ }",
				first.from, first.to, second.from, second.to)
			for _, sent := range []string{"/x", "/a/x", "/b/x", "/a/a/x", "/a/b/x", "/b/a/x", "/b/b/x", "/a/a/b/x", "/a/b/b/x", "/a/a/b/b/x"} {
				got, replaced, pool := sent, false, "rest"
				for _, s := range []swap{first, second} {
					if rest, found := strings.CutPrefix(got, s.from); found {
						got, replaced = s.to+rest, true
					}
				}
				if strings.HasPrefix(got, "/a/b/") {
					pool = "a"
				}
				if w.goes["h"+sent] = pool; replaced {
					w.goes["h"+sent] += " " + got
				}
			}
			checkWays(t, []way{w})
		}
	}
}
