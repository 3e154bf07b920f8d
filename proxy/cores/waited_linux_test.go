package cores

import (
	"testing"
	"time"
)

func TestSchedstatIsParsed(t *testing.T) {
	for line, want := range map[string]time.Duration{"1299329 9359631 22\n": 9359631, "": -1, "7": -1, "a b c": -1} {
		if got, ok := parseSchedstat([]byte(line)); ok != (want >= 0) || ok && got != want {
			t.Errorf("schedstat %q: %s, %v; want %s", line, got, ok, want)
		}
	}
}
