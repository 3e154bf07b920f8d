package cli

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
)

func TestTimesForSince(t *testing.T) {
	now := time.Date(2026, 12, 24, 18, 0, 0, 0, time.UTC)
	for text, want := range map[string]time.Time{
		"24h":                  now.Add(-24 * time.Hour),
		"24h ago":              now.Add(-24 * time.Hour),
		"7d":                   now.Add(-7 * 24 * time.Hour),
		"2026-12-24T17:00:00Z": now.Add(-time.Hour),
		"2026-12-01":           time.Date(2026, 12, 1, 0, 0, 0, 0, time.Local),
		"yesterday":            {},
		"-1h":                  {},
	} {
		if got, err := TimeFlag(new(cobra.Command), "since", text, now); (err != nil) != want.IsZero() || err == nil && !got.AsTime().Equal(want) {
			t.Errorf("%q is %v (%v), want %v", text, got, err, want)
		}
	}
}
