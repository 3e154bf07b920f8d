package oracle

import (
	"testing"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

func TestTheLossOfOnePath(t *testing.T) {
	probe := func(outcome record.Outcome) func(*History) {
		return func(h *History) { h.Probes[700].Outcome, h.Probes[700].Stage = outcome, record.Established }
	}
	other := func(before, after []string) func(*History) {
		return func(h *History) {
			h.Others = []Record{{Name: "other", Apart: true, Changes: []NextHops{{At: at(0), Nodes: before}, {At: at(1405 * ms), Nodes: after}}}}
		}
	}
	for _, tc := range []struct {
		name   string
		change func(*History)
		wrong  string
	}{
		{"a probe times out", probe(record.TimedOut), ""},
		{"a probe is reset", probe(record.Reset), "0 held connections and 1 probes broke"},
		{"a held connection of the victim times out", func(h *History) {
			h.Held = []record.Held{{Node: h.Victim, Stage: record.Established, Outcome: record.TimedOut}}
		}, "1 held connections and 0 probes broke"},
		{"the other leaf drops the victim", other(hops(1, 2, 3), hops(1, 3)), "other dropped it"},
		{"the other leaf replaces its IPv6 route", other(hops(1, 2, 3), nil), ""},
		{"a spine drops a leaf", other([]string{"leaf1", "leaf2"}, []string{"leaf2"}), ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := unnoticed()
			h.Checks, h.Demands = nil, []Demand{Unbroken{}, KeptByOthers{}}
			tc.change(&h)
			v := Judge(h, Limits{})
			if len(v.Checks) != 2 || v.Checks[0].Wrong+v.Checks[1].Wrong != tc.wrong || v.Passed() != (tc.wrong == "") {
				t.Errorf("checks %+v, invalid %+v; want %q", v.Checks, v.Invalid, tc.wrong)
			}
		})
	}
}
