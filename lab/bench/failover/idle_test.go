package failover

import (
	"testing"

	"github.com/pharos-lb/pharos/lab/bench/goal"
)

func TestAnIdleNodeIsJudgedByItsRatio(t *testing.T) {
	want := goal.Row{Goal: 2, Recorded: &goal.Ratio{Value: 2.5}}
	for _, tt := range []struct {
		name                   string
		ours, theirs           []float64
		missed, faults, ratios int
	}{
		{"a slow machine", []float64{9, 18}, []float64{5, 10}, 0, 0, 1},
		{"a missed goal is no failure", []float64{0.5, 1}, []float64{0.2, 0.4}, 1, 0, 1},
		{"a regression", []float64{0.6, 1.2}, []float64{0.2, 0.4}, 1, 1, 1},
		{"peers that do nothing", []float64{1, 1}, []float64{1, 0}, 0, 1, 0},
	} {
		var r IdleReport
		r.add(IdleRow{Case: "idle-a", Pharos: Share{Turns: tt.ours}, Peers: Share{Turns: tt.theirs}}, want)
		if len(r.Missed) != tt.missed || len(r.Faults) != tt.faults || len(r.Ratios()) != tt.ratios {
			t.Errorf("%s: missed %q, faults %q, ratios %v", tt.name, r.Missed, r.Faults, r.Ratios())
		}
	}
}

func TestEachIdleCaseHasAGoal(t *testing.T) {
	table, err := goal.CheckedIn()
	for _, row := range idleCases {
		if _, ok := table[row.Case]; !ok {
			t.Errorf("the table has no %s: %v", row.Case, err)
		}
	}
}
