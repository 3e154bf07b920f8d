package main

import (
	"runtime/debug"
	"testing"
)

func TestVersionOfABuild(t *testing.T) {
	for name, tt := range map[string]struct {
		linked, module string
		want           string
	}{
		"go install of a release":   {"", "v1.2.3", "v1.2.3"},
		"a clone between releases":  {"", "v1.2.4-0.20261222112250-0123456789ab+dirty", "v1.2.4-0.20261222112250-0123456789ab+dirty"},
		"a test":                    {"", "(devel)", "dev"},
		"without build information": {"", "", "dev"},
		"the linker was told":       {"v1.2.3-1", "(devel)", "v1.2.3-1"},
	} {
		t.Run(name, func(t *testing.T) {
			read := func() (*debug.BuildInfo, bool) {
				return &debug.BuildInfo{Main: debug.Module{Version: tt.module}}, tt.module != ""
			}
			if tt.module == "" {
				read = func() (*debug.BuildInfo, bool) { return nil, false }
			}
			if got := builtAs(tt.linked, read); got != tt.want {
				t.Errorf("got %q, want %q", got, tt.want)
			}
		})
	}
}
