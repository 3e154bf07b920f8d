package deny

import (
	"net/netip"
	"testing"
	"time"
)

// The program finds the smallest network alone, so that one has to have the latest end of all that contain it.
func TestTheLongestDenialCounts(t *testing.T) {
	now := time.Now()
	of := func(network string, hours int) Denial {
		return Denial{netip.MustParsePrefix(network), now.Add(time.Duration(hours) * time.Hour)}
	}
	given := []Denial{of("10.1.2.3/32", 1), of("10.0.0.0/8", 5), of("10.1.0.0/16", 2), of("10.2.0.0/16", 9), of("10.2.0.1/32", 1), of("11.0.0.0/8", 1), of("2001:db8::/32", 3), of("2001:db8::1/128", 1)}
	want := map[string]int{
		"10.0.0.0/8": 5, "10.1.0.0/16": 5, "10.1.2.3/32": 5, "10.2.0.0/16": 9, "10.2.0.1/32": 9, "11.0.0.0/8": 1, "2001:db8::/32": 3, "2001:db8::1/128": 3,
	}
	got := longest(given)
	if len(got) != len(want) {
		t.Errorf("%d denials, want %d", len(got), len(want))
	}
	for _, d := range got {
		if hours := int(d.Until.Sub(now) / time.Hour); hours != want[d.Network.String()] {
			t.Errorf("%s is denied for %d hours, want %d", d.Network, hours, want[d.Network.String()])
		}
	}
}
