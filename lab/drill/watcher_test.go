package drill

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

func TestARoutersStampIsNeverBeforeItsCause(t *testing.T) {
	cause := time.Now()
	heard := cause.Add(20 * time.Millisecond)
	clock := Clock{Offset: time.Hour, Within: 8 * time.Millisecond} // it is in truth an hour and 5 ms less ahead
	stamp := cause.Add(time.Hour - 5*time.Millisecond)
	if at := clock.ours(stamp, heard); at.Before(cause) || at.After(heard) {
		t.Errorf("%s after its cause, and heard of after %s", at.Sub(cause), heard.Sub(cause))
	}
	if at := clock.ours(stamp.Add(time.Second), heard); !at.Equal(heard) {
		t.Errorf("%s after it was heard of", at.Sub(heard))
	}
	if at := (Clock{Shared: true}).ours(cause, heard); !at.Equal(cause) {
		t.Errorf("with the same clock, %s after its cause", at.Sub(cause))
	}
}

func TestLateProgressSaysWhenTheRouterSwitched(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &watcher{}
		for i, nodes := range [][]string{{"east", "west"}, {"west"}, {"north", "west"}} {
			w.changes = append(w.changes, oracle.NextHops{At: time.Now().Add(time.Duration(4*i-10) * time.Second), Nodes: nodes})
		}
		if got := ago(w.since("east", false)); got != " (6.0 s ago)" {
			t.Errorf("east left%s", got)
		}
		if got := ago(w.since("west", true)) + ago(time.Now()); got != "" {
			t.Errorf("what has never changed, or has just happened, has the time %q", got)
		}
	})
}
