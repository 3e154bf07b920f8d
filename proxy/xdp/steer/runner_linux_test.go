package steer

import (
	"net/netip"
	"testing"
	"time"
)

// The program drops unknown packets while a node is awaited, and lets the kernel reset their connections otherwise.
func TestANodeThatWasCutOffAwaitsTheOthers(t *testing.T) {
	other := netip.MustParseAddr("10.0.2.2")
	r := &runner{
		table: &Table{Self: "n1", Nodes: []Node{{Name: "n1", Address: netip.MustParseAddr("10.0.1.2"), Alive: true}, {Name: "n2", Address: other}}},
		reach: map[netip.Addr]reach{other: {decided: true}},
	}
	now := time.Now()
	for _, step := range []struct {
		name    string
		after   time.Duration
		cutOff  bool
		awaited int
	}{
		{"the other node is dead", 0, false, 0},
		{"this node is cut off", time.Second, true, 1},
		{"its router is back first", probeInterval, false, 1},
		{"the route to the other node is still missing", time.Second, false, 1},
		{"the other node stays silent", returnGrace, false, 0},
	} {
		now, r.table.CutOff = now.Add(step.after), step.cutOff
		if got := len(r.whomToAsk(now).awaited); got != step.awaited {
			t.Errorf("%s: %d nodes are awaited, want %d", step.name, got, step.awaited)
		}
	}
}
