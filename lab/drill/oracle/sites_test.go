package oracle

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

func TestAGapIsJudgedBeyondTheRoutersConvergence(t *testing.T) {
	for _, tc := range []struct {
		name              string
		effect, done, gap int64 // The first two count from the start of the injection.
		converged         string
		passes            bool
	}{
		{"within the limit", 0, ms, 370 * ms, "80ms", true},
		{"beyond it", 0, ms, 390 * ms, "80ms", false},
		{"an injection that is slow before its effect", 60 * ms, 60 * ms, 370 * ms, "20ms", false},
		{"an injection that is slow after its effect", 0, 60 * ms, 370 * ms, "80ms", true},
		{"probes that fail only after the injection", 60 * ms, 10 * ms, 360 * ms, "70ms", true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := good()
			h.Steps[0].Done, h.Demands = at(killAt+tc.done), []Demand{BeyondRouter{Limit: 300 * time.Millisecond}}
			fail(&h, killAt+tc.effect, killAt+tc.effect+tc.gap, 1, record.Refused, record.Connecting)
			if v := Judge(h, Limits{}); v.Passed() != tc.passes || len(v.Checks) != 1 || !strings.Contains(v.Checks[0].What, "took "+tc.converged) {
				t.Errorf("invalid %v, broken %v, checks %v", v.Invalid, v.Broken, v.Checks)
			}
		})
	}
}

func TestTheFaultOfANodeMustNotMoveASite(t *testing.T) {
	both, one := NextHops{At: at(0), Nodes: []string{"east", "west"}}, NextHops{At: at(dropAt), Nodes: []string{"west"}}
	h := good()
	h.Others = []Record{{Name: "core", Changes: []NextHops{both}, Apart: true, Steady: true}}
	if v := Judge(h, Limits{}); !v.Passed() {
		t.Errorf("with a steady core: invalid %v, broken %v", v.Invalid, v.Broken)
	}
	h.Others[0].Changes = []NextHops{both, one}
	if v := Judge(h, Limits{}); !slices.Equal(codes(v.Broken), []Code{HopsChanged}) {
		t.Errorf("with a core that drops a site: broken %v", v.Broken)
	}
}

func TestLateConnectionsAreCounted(t *testing.T) {
	for by, passes := range map[int64]bool{1000 * ms: true, 3000 * ms: false} {
		h := good()
		h.Demands = []Demand{LateWithin{Limit: 3 * time.Second}}
		each(&h, killAt, killAt+100*ms, func(p *record.Probe) { p.Ended += by })
		if v := Judge(h, Limits{}); v.Passed() != passes || len(v.Checks) != 1 || !strings.Contains(v.Checks[0].What, "(50 took a second") {
			t.Errorf("late by %v: broken %v, checks %v", time.Duration(by), v.Broken, v.Checks)
		}
	}
}
