package otlp

import "testing"

func TestVersionsFollowTheSemanticConventions(t *testing.T) {
	for protocol, want := range map[string]string{"HTTP/1.0": "1.0", "HTTP/1.1": "1.1", "HTTP/2.0": "2", "HTTP/3.0": "3"} {
		if got := version(protocol); got != want {
			t.Errorf("%s is written as %q, want %q", protocol, got, want)
		}
	}
}
