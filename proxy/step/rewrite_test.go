package step

import (
	"testing"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
)

func TestRewrittenTarget(t *testing.T) {
	tests := []struct {
		name        string
		rewrite     Rewrite
		path, query string
		want        string
	}{
		{"nothing", Rewrite{}, "/a", "q=1", "/a?q=1"},
		{"all of it", Rewrite{Path: "/new"}, "/a/b", "", "/new"},
		{"a prefix", Rewrite{Path: "/v2", Prefix: "/v1"}, "/v1/x", "q", "/v2/x?q"},
		{"a prefix that is all", Rewrite{Path: "/v2", Prefix: "/v1"}, "/v1", "", "/v2"},
		{"a prefix away", Rewrite{Path: "/", Prefix: "/v1"}, "/v1/x", "", "/x"},
		{"a prefix away, nothing left", Rewrite{Path: "/", Prefix: "/v1"}, "/v1", "", "/"},
		{"the root below another path", Rewrite{Path: "/app", Prefix: "/"}, "/x", "", "/app/x"},
		{"a prefix that is written otherwise", Rewrite{Path: "/v2", Prefix: "/v1"}, "/%76%31/x", "", "/v2/x"},
		{"dots do not lead out of the new prefix", Rewrite{Path: "/v2", Prefix: "/v1"}, "/v1/../v1/x", "", "/v2/x"},
		{"a rule's path that is written otherwise", Rewrite{Path: "/v2", Prefix: "/a%20b"}, "/a%20b/x", "", "/v2/x"},
		{"reserved characters stay as they were sent", Rewrite{Path: "/", Prefix: "/api"}, "/%61pi/report%2B1%3b%26", "a=%2B", "/report%2B1%3b%26?a=%2B"},
		{"and in a template", Rewrite{Path: "/got/$1", Regex: dfa.MustCompile(`^/re/(.*)$`)}, "/re/a%3Db%2cc%C3%A9", "", "/got/a%3Db%2cc%C3%A9"},
		{"a template", Rewrite{Path: "/$2/$1", Regex: dfa.MustCompile(`^/(\w+)/(\w+)$`)}, "/a/b", "", "/b/a"},
		{"a template stays a path", Rewrite{Path: "$1", Regex: dfa.MustCompile(`^/(.+)$`)}, "/evil.example/x", "", "/evil.example/x"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			target := tt.path
			if tt.query != "" {
				target += "?" + tt.query
			}
			got := string(tt.rewrite.Request(&asked{target: target}).Target)
			if got != tt.want && !(got == "" && tt.want == target) {
				t.Errorf("target = %q, want %q", got, tt.want)
			}
		})
	}
}
