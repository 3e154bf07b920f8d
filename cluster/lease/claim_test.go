package lease

import (
	"testing"
	"time"
)

func TestOnlyAHolderThatWasLateAsksAgainWithItsRelease(t *testing.T) {
	const term, renew = 55 * time.Millisecond, 18 * time.Millisecond
	const start = 200 * renew
	for _, tt := range []struct {
		name  string
		ticks []time.Duration // The lease ends at 45 ms, and the vote at 55 ms.
		keeps bool
	}{
		{"it got no CPU time", []time.Duration{50 * time.Millisecond}, true},
		{"it got no answers", []time.Duration{renew, 2 * renew, Hold(term)}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			member := func(name string) *Machine {
				m := New(Setup{Self: name, Life: 1, Chance: func(below time.Duration) time.Duration { return below / 2 }}, 0)
				m.SetMembers([]string{"n1", "n2", "n3"}, 0)
				return m
			}
			holder, voter := member("n1"), member("n2")
			exchange := func(now time.Duration) {
				for _, e := range holder.Take() {
					if e.To == "n2" {
						voter.Receive("n1", 1, e.Message, now)
					}
				}
				for _, e := range voter.Take() {
					holder.Receive("n2", 0, e.Message, now)
				}
			}
			holder.SetWant("web", Want{Hold: true, Term: term, Renew: renew}, start)
			if exchange(start); !holder.State("web", start).Held {
				t.Fatal("n1 did not get the lease")
			}
			var now time.Duration
			for _, after := range tt.ticks {
				now = start + after
				holder.Tick(now)
			}
			if holder.State("web", now).Held {
				t.Fatal("the lease has not ended")
			}
			exchange(now)
			if held, vote := holder.State("web", now).Held, voter.State("web", now).Holder; held != tt.keeps || (vote == "n1") != tt.keeps {
				t.Errorf("n1 holds the lease: %v, and n2 votes for %q; want that n1 keeps both: %v", held, vote, tt.keeps)
			}
		})
	}
}
