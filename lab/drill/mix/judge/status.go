package judge

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
)

// Subject is what a count stands for: the listener of a plane with a Mode, or a Server in its pool.
type Subject struct {
	Plane  Plane
	Mode   Mode
	Server string
}

func (s Subject) String() string {
	if s.Server == "" {
		return "listener " + Listener{s.Mode, s.Plane}.String()
	}
	return fmt.Sprintf("server %s/%s", s.Plane, s.Server)
}

func (s Subject) has(c Conn) bool {
	if c.Server != "" && !slices.Contains(plan.Servers(), c.Server) { // another site counts it
		return false
	}
	return c.Listener.Plane == s.Plane && (c.Listener.Mode == s.Mode || s.Server != "" && c.Server == s.Server)
}

// subjects returns all that "pharos status" may count.
func subjects() (all []Subject) {
	for _, plane := range Planes() {
		for _, mode := range Modes() {
			all = append(all, Subject{Plane: plane, Mode: mode})
		}
		for _, server := range plan.Servers() {
			all = append(all, Subject{Plane: plane, Server: server})
		}
	}
	return all
}

// NodeCounts are the counts that "pharos status" printed on a node.
type NodeCounts struct {
	Connections int
	Of          map[Subject]int
}

// Ledger is what the oracle remembers from step to step. The zero value is that of a new lab.
type Ledger struct {
	printed map[string]NodeCounts // by node, after the last step
	// stale is the sum of unseenEnds. These connections may count until the idle timeout.
	stale map[Subject]int
}

// Status judges what "pharos status" printed on each running node after a step, while conns
// were open and no other connection came or went. It returns the ledger for the next step.
func Status(o Observation, conns []Conn, printed map[string]NodeCounts) (Ledger, []Finding) {
	next := Ledger{printed: printed, stale: map[Subject]int{}}
	maps.Copy(next.stale, o.Before.stale)
	var findings []Finding
	for _, subject := range subjects() {
		if subject.Plane.Direct() {
			next.stale[subject] += o.unseenEnds(subject)
		}
		if subject.Server != "" && o.State.Server(subject.Server).Removed {
			continue
		}
		open := func(node string) int {
			return count(conns, func(c Conn) bool { return c.Fate == Open && subject.has(c) && c.Node == node })
		}
		sum := 0
		for _, node := range o.State.Running() {
			n := printed[node].Of[subject]
			if sum += n; !subject.Plane.Direct() {
				findings = append(findings, compare(StatusCount, fmt.Sprintf("status on %s, %s", node, subject), n, open(node), open(node))...)
			}
		}
		if subject.Plane.Direct() {
			findings = append(findings, compare(StatusCount, fmt.Sprintf("status on all nodes, %s", subject), sum, open(""), open("")+next.stale[subject])...)
		}
	}
	for _, node := range o.State.Running() {
		sum := 0
		for subject, n := range printed[node].Of {
			if subject.Server == "" {
				sum += n
			}
		}
		findings = append(findings, compare(StatusCount, "status on "+node+", all connections", printed[node].Connections, sum, sum)...)
	}
	return next, findings
}

// EndLag is how long a node may take to tell the others that a direct connection has ended.
const EndLag = 1500 * time.Millisecond

// unseenEnds returns the number of direct connections whose end no running node may know after
// the step: their server has reset them, or they ended just before their node died.
func (o Observation) unseenEnds(subject Subject) int {
	switch o.Step.Kind {
	case plan.ServerDown:
		return count(o.Conns, func(c Conn) bool {
			if c.Fate == Refused {
				c.Server = o.Step.Target // The reset did not say who sent it.
			}
			return subject.has(c) && o.Doomed(c)
		})
	case plan.Kill, plan.Silence:
		return count(slices.Concat(o.JustFinished, o.Conns), func(c Conn) bool { return subject.has(c) && c.Fate == Finished })
	}
	return 0
}
