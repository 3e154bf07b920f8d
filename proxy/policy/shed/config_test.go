package shed

import (
	"cmp"
	"testing"
	"time"
)

func TestRetryAfter(t *testing.T) {
	for _, tt := range []struct {
		d    time.Duration
		want int
	}{{-time.Second, 1}, {0, 1}, {time.Millisecond, 1}, {time.Second, 1}, {time.Second + 1, 2}, {1999 * time.Millisecond, 2}, {time.Hour, 3600}} {
		if got := RetryAfter(tt.d); got != tt.want {
			t.Errorf("RetryAfter(%v) = %d, want %d", tt.d, got, tt.want)
		}
	}
}

// tuned returns a with values that suit most pools for those that a test leaves out.
func tuned(a Adaptive) Adaptive {
	return Adaptive{
		Max:       cmp.Or(a.Max, max(1000, a.Min)),
		Min:       cmp.Or(a.Min, min(10, cmp.Or(a.Max, 10))),
		Tolerance: cmp.Or(a.Tolerance, 1.5),
	}
}
