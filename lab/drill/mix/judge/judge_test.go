//test:norace
package judge

import (
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
)

// conn returns a connection to b1 that goes through n1, if its plane depends on a node.
func conn(p Plane, fate Fate) Conn {
	c := Conn{Listener: Listener{BGP, p}, Server: "b1", Fate: fate}
	if !p.Direct() {
		c.Node = "n1"
	}
	return c
}

func fresh(c Conn) Conn { c.New = true; return c }

// after returns the observation of the last step of a sequence.
func after(t *testing.T, sequence string, conns ...Conn) Observation {
	t.Helper()
	q, err := plan.Parse(sequence)
	if err != nil {
		t.Fatal(err)
	}
	o := Observation{Conns: conns}
	for _, o.Step = range q {
		o.State, _ = o.State.After(o.Step)
	}
	return o
}

func expect(t *testing.T, what string, findings []Finding, want ...Rule) {
	t.Helper()
	var got []Rule
	for _, f := range findings {
		got = append(got, f.Rule)
	}
	if !slices.Equal(slices.Compact(got), want) {
		t.Errorf("%s: %v, want %v", what, findings, want)
	}
}

func TestWhichConnectionsMayBreak(t *testing.T) {
	for sequence, excused := range map[string][]Plane{
		"server-down:b1": Planes(), "kill:n1": {User}, "silence:n1": {User, NAT},
		"server-down:b2": nil, "kill:n2": nil, "silence:n2": nil, "upgrade:n1": nil, "drain:n1": nil, "leave:n1": nil,
		"server-drain:b1": nil, "apply-remove:b1": nil, "kill:n1,start:n1": nil, "server-down:b1,apply-listener": nil,
	} {
		for _, p := range Planes() {
			want := []Rule{ConnectionBroken}
			if slices.Contains(excused, p) {
				want = nil
			}
			expect(t, sequence+" breaks "+string(p), Step(after(t, sequence, conn(p, Open), conn(p, Broken))), want...)
		}
	}
}

func TestNewConnections(t *testing.T) {
	refused := Conn{Listener: Listener{ARP, NAT}, New: true, Fate: Refused}
	expect(t, "during a fault", Step(after(t, "silence:n1", refused)))
	expect(t, "during planned work", Step(after(t, "upgrade:n1", refused)), ConnectionRefused)
	expect(t, "after a fault", Fresh(after(t, "silence:n1").State, []Conn{refused}), ConnectionRefused)
	served := []Conn{conn(User, Open)}
	expect(t, "to a drained server", Fresh(after(t, "server-drain:b1").State, served), WrongTarget)
	expect(t, "through a drained node", Fresh(after(t, "drain:n1").State, served), WrongTarget)
	expect(t, "past both", Fresh(after(t, "drain:n2,server-drain:b2").State, served))
	expect(t, "broken between steps", Closed([]Conn{conn(DSR, Finished), conn(DSR, Broken)}), ConnectionBroken)
}

func TestTheCountsOfADrain(t *testing.T) {
	halfCut := []Conn{conn(User, Finished), conn(NAT, Broken)}
	for name, test := range map[string]struct {
		step    string
		conns   []Conn
		printed DrainCounts
		want    []Rule
	}{
		"all are true":              {"drain-cut:n1", halfCut, DrainCounts{2, 1, 1}, nil},
		"an old process is unseen":  {"drain-cut:n1", halfCut, DrainCounts{}, []Rule{DrainCount}},
		"a cut is not counted":      {"drain-cut:n1", halfCut, DrainCounts{2, 1, 0}, []Rule{DrainCount}},
		"too many have finished":    {"drain-cut:n1", halfCut, DrainCounts{2, 2, 1}, []Rule{DrainCount}},
		"too many are in flight":    {"drain-cut:n1", halfCut, DrainCounts{3, 1, 1}, []Rule{DrainCount}},
		"a cut before the deadline": {"drain:n1", halfCut, DrainCounts{2, 1, 1}, []Rule{ConnectionBroken}},
		"a tunnel is reset":         {"drain-cut:n1", []Conn{conn(Tunnel, Broken)}, DrainCounts{}, []Rule{ConnectionBroken, DrainCount}},
		"a new one came before":     {"drain:n1", []Conn{fresh(conn(User, Finished))}, DrainCounts{1, 1, 0}, nil},
		"a new one came after":      {"drain:n1", []Conn{fresh(conn(User, Finished))}, DrainCounts{}, nil},
	} {
		o := after(t, test.step, test.conns...)
		o.Drain = &test.printed
		expect(t, name, Step(o), test.want...)
	}
}

func TestADrainCountsTheDirectConnectionsOfItsNode(t *testing.T) {
	// n1 has two connections, and an entry for one that its server has reset.
	ledger, _ := Status(after(t, "server-down:b1", conn(DSR, Broken)), []Conn{conn(DSR, Open), conn(DSR, Open)}, counting(DSR, 3))
	for inFlight, want := range map[int][]Rule{1: {DrainCount}, 2: nil, 3: nil, 4: {DrainCount}} {
		o := after(t, "server-down:b1,drain:n1")
		o.Before, o.Drain = ledger, &DrainCounts{InFlight: inFlight}
		expect(t, "in flight", Step(o), want...)
	}
}

func TestTheCountOfAServersDrain(t *testing.T) {
	o := after(t, "kill:n1,server-drain:b1", conn(NAT, Open), conn(DSR, Open), conn(DSR, Finished))
	for _, test := range []struct {
		printed IdleCounts
		want    []Rule
	}{
		{IdleCounts{InFlight: 2}, nil},
		{IdleCounts{InFlight: 1}, []Rule{IdleCount}},
		{IdleCounts{InFlight: 3}, []Rule{IdleCount}},
		{IdleCounts{InFlight: 1, Unasked: []string{"n1"}}, nil},
	} {
		o.Idle = &test.printed
		expect(t, "server drain --idle", Step(o), test.want...)
	}
}

// counting returns the status of nodes n1, n2 and so on with so many connections to b1.
func counting(p Plane, counts ...int) map[string]NodeCounts {
	printed := map[string]NodeCounts{}
	for i, n := range counts {
		printed[plan.Nodes()[i]] = NodeCounts{n, map[Subject]int{{Plane: p, Mode: BGP}: n, {Plane: p, Server: "b1"}: n}}
	}
	return printed
}

func TestTheCountsOfStatus(t *testing.T) {
	wrongTotal := counting(User, 1)
	wrongTotal["n1"] = NodeCounts{0, wrongTotal["n1"].Of}
	for name, test := range map[string]struct {
		plane   Plane
		printed map[string]NodeCounts
		want    []Rule
	}{
		"true":                 {User, counting(User, 1), nil},
		"too few":              {User, counting(User, 0), []Rule{StatusCount}},
		"on the wrong node":    {NAT, counting(NAT, 0, 1), []Rule{StatusCount}},
		"not in the total":     {User, wrongTotal, []Rule{StatusCount}},
		"direct, on any node":  {DSR, counting(DSR, 0, 1), nil},
		"direct, on no node":   {DSR, counting(DSR, 0, 0), []Rule{StatusCount}},
		"direct, on two nodes": {DSR, counting(DSR, 1, 1), []Rule{StatusCount}},
	} {
		o := after(t, "upgrade:n1", conn(test.plane, Open))
		_, findings := Status(o, o.Conns, test.printed)
		expect(t, name, findings, test.want...)
	}
}

func TestOnlyADirectConnectionWhoseEndWasUnseenMayStillCount(t *testing.T) {
	for step, want := range map[string][]Rule{"kill:n3": nil, "drain:n3": {StatusCount}} {
		o := after(t, step)
		o.JustFinished = []Conn{conn(DSR, Finished)}
		_, findings := Status(o, nil, counting(DSR, 1))
		expect(t, "one that ended just before "+step, findings, want...)
	}
	moved := after(t, "drain:n1", conn(Tunnel, Open))
	_, findings := Status(moved, moved.Conns, counting(Tunnel, 1, 1))
	expect(t, "one that has moved", findings, StatusCount)
	_, findings = Status(after(t, "server-down:b1", conn(NAT, Broken)), nil, counting(NAT, 1))
	expect(t, "a reset that passed the node", findings, StatusCount)
	ledger, findings := Status(after(t, "server-down:b1", conn(Tunnel, Broken)), nil, counting(Tunnel, 1))
	expect(t, "a reset past the node", findings)

	later := after(t, "server-down:b1,apply-listener")
	later.Before = ledger
	_, findings = Status(later, nil, counting(Tunnel, 0, 1))
	expect(t, "a step later", findings)
	_, findings = Status(later, nil, counting(Tunnel, 1, 1))
	expect(t, "counted twice", findings, StatusCount)
}

func TestNoStepExcusesAConnectionOfAnotherSite(t *testing.T) {
	west := Conn{Listener: Listener{BGP, User}, Server: "b4", Node: "n4", Fate: Broken}
	for _, step := range []string{"kill:n1", "silence:n1", "server-down:b1", "drain-cut:n1"} {
		if found := Step(after(t, step, west)); len(found) != 1 || found[0].Rule != ConnectionBroken {
			t.Errorf("%s: %v", step, found)
		}
	}
}
