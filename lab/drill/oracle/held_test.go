package oracle

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

func TestDemandsOnHeldConnections(t *testing.T) {
	// life is a connection of a slot on a node, whose first answer takes 200 ms.
	life := func(slot int, node string, from, to int64, o record.Outcome, change ...func(*record.Held)) record.Held {
		l := record.Held{
			Slot: slot, Node: node, Opened: stamp(from), Answered: stamp(from + 200*ms), Asked: stamp(to - 200*ms), Ended: stamp(to),
			Slowest: 200 * ms, Exchanges: 1, Stage: record.Established, Outcome: o,
		}
		for _, c := range change {
			c(&l)
		}
		return l
	}
	moved := func(l *record.Held) { l.Moved, l.NewID = stamp(killAt), l.Slot == 1 }
	other, reset := life(1, "n1", 0, endAt, record.OK), life(0, "n2", 0, killAt+300*ms, record.Reset)
	second := ServedAgain{Within: time.Second}
	for _, tc := range []struct {
		name        string
		demand      Demand
		planned     bool
		held        []record.Held
		what, wrong string
		invalid     Code
	}{
		{name: "only the dead node's connection breaks", demand: HeldWhole{}, held: []record.Held{reset, other}, what: "of the other nodes (1 answered"},
		{name: "another one breaks", demand: HeldWhole{}, held: []record.Held{life(1, "n1", 0, dropAt, record.Reset)}, wrong: "1 failed"},
		{name: "a drained node says GOAWAY", demand: HeldWhole{}, planned: true, held: []record.Held{life(0, "n2", 0, dropAt, record.Finished)}, what: "no request fails"},
		{name: "a drained node's client times out", demand: HeldWhole{}, planned: true, held: []record.Held{life(0, "n2", 0, endAt, record.TimedOut)}, wrong: "timed-out"},
		{name: "served in time", demand: second, held: []record.Held{reset, other, life(0, "n3", killAt+300*ms, endAt, record.OK)}, what: "the last after 499ms"},
		{name: "served late", demand: second, held: []record.Held{reset, life(0, "n3", killAt+900*ms, endAt, record.OK)}, wrong: "the last after 1.099s"},
		{name: "never served", demand: second, held: []record.Held{reset, other}, wrong: "1 were not served"},
		{name: "a connection waits for its node", demand: second, held: []record.Held{life(0, "n2", 0, endAt, record.OK, func(l *record.Held) { l.Slowest = 3000 * ms })}, wrong: "the last after 3s"},
		{name: "the dead node had none", demand: second, held: []record.Held{other}, invalid: VictimIdle},
		{name: "all move", demand: Migrated{}, held: []record.Held{life(0, "n2", 0, endAt, record.OK, moved), life(1, "n1", 0, endAt, record.OK, moved)}, what: "(1 after a NAT rebinding, 1 after a migration)"},
		{name: "one finds no other node", demand: Migrated{}, held: []record.Held{life(0, "n2", 0, endAt, record.OK, moved), other}, invalid: FaultNotSeen},
		{name: "one breaks as it moves", demand: Migrated{}, held: []record.Held{life(0, "n2", 0, dropAt, record.Reset, moved), other}, wrong: "1 broke"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			h := good()
			h.Held, h.Begin.Held, h.Demands, h.Steps[0].Abrupt = tc.held, 2, []Demand{tc.demand}, !tc.planned
			v := Judge(h, Limits{MaxFailed: new(0)})
			if tc.invalid != "" {
				if !slices.Contains(codes(v.Invalid), tc.invalid) {
					t.Errorf("invalid: %v, want %s", v.Invalid, tc.invalid)
				}
			} else if len(v.Checks) != 1 || v.Passed() != (tc.wrong == "") || !strings.Contains(v.Checks[0].What, tc.what) || !strings.Contains(v.Checks[0].Wrong, tc.wrong) {
				t.Errorf("checks %+v, invalid %v; want %q, wrong: %q", v.Checks, v.Invalid, tc.what, tc.wrong)
			}
		})
	}
}
