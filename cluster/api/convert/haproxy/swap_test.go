package haproxy

import "testing"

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
