package judge

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
)

// Step judges the connections of a step, and the counts that its commands printed.
func Step(o Observation) []Finding {
	broken := report(ConnectionBroken, o.Conns, func(c Conn) string {
		if c.Fate != Broken || o.Doomed(c) || o.cutByDrain(c) {
			return ""
		}
		return "to " + c.Server + through(c) + " broke"
	})
	// Until a fault is detected, new connections may still be sent into it.
	refused := report(ConnectionRefused, o.Conns, func(c Conn) string {
		if c.Fate != Refused || o.Step.Kind.Fault() {
			return ""
		}
		return "could not be opened during the step"
	})
	return slices.Concat(broken, refused, o.drainCounts(), o.idleCount())
}

// Doomed reports whether the step takes away something that the connection depends on.
func (o Observation) Doomed(c Conn) bool {
	switch step := o.Step; step.Kind {
	case plan.ServerDown:
		return c.Server == step.Target
	case plan.Silence:
		return c.Node == step.Target
	case plan.Kill: // The kernel keeps forwarding by NAT without the process, if the servers' replies reach it.
		return c.Node == step.Target && (c.Listener.Plane == User || o.OwnRoutes)
	}
	return false
}

// cutByDrain reports whether the connection stayed on its node past the deadline of a drain.
// drainCounts checks that the command has said so.
func (o Observation) cutByDrain(c Conn) bool {
	return o.Step.Kind == plan.DrainCut && o.Drain != nil && c.Node == o.Step.Target
}

// Fresh judges connections that were opened after the cluster had settled in a state.
func Fresh(state plan.State, conns []Conn) []Finding {
	refused := report(ConnectionRefused, conns, func(c Conn) string {
		if c.Fate != Refused {
			return ""
		}
		return "could not be opened after the step"
	})
	return append(refused, report(WrongTarget, conns, func(c Conn) string {
		if c.Fate == Refused || state.Server(c.Server).Usable() && (c.Node == "" || state.Node(c.Node).Serving()) {
			return ""
		}
		return "went to " + c.Server + through(c) + ", although one of them is out of service"
	})...)
}

// Closed judges connections that their clients closed between two steps.
func Closed(conns []Conn) []Finding {
	return report(ConnectionBroken, conns, func(c Conn) string {
		if c.Fate != Broken {
			return ""
		}
		return "to " + c.Server + through(c) + " broke after the step"
	})
}

func through(c Conn) string {
	if c.Node == "" {
		return ""
	}
	return " through " + c.Node
}

// report returns one finding for all connections of a listener with the same complaint.
// complain returns "" for a connection that is in order.
func report(rule Rule, conns []Conn, complain func(Conn) string) []Finding {
	type group struct {
		listener  Listener
		complaint string
	}
	var findings []Finding
	reported := map[group]bool{}
	for _, c := range conns {
		g := group{c.Listener, complain(c)}
		if g.complaint == "" || reported[g] {
			continue
		}
		reported[g] = true
		n := count(conns, func(d Conn) bool { return g == group{d.Listener, complain(d)} })
		text := fmt.Sprintf("%s: %d connection(s) %s", g.listener, n, g.complaint)
		if c.Cause != "" {
			text += ": " + c.Cause
		}
		findings = append(findings, Finding{rule, text})
	}
	return findings
}

// compare returns a finding unless the printed count is from least to most.
func compare(rule Rule, what string, printed, least, most int) []Finding {
	if least <= printed && printed <= most {
		return nil
	}
	saw := fmt.Sprint(least)
	if most > least {
		saw += fmt.Sprint(" to ", most)
	}
	return []Finding{{rule, fmt.Sprintf("%s: it printed %d, but the clients saw %s", what, printed, saw)}}
}

func (o Observation) drainCounts() []Finding {
	if o.Drain == nil {
		return nil
	}
	node := o.Step.Target
	held := count(o.Conns, func(c Conn) bool { return c.Node == node && !c.New })
	finished := count(o.Conns, func(c Conn) bool { return c.Node == node && !c.New && c.Fate == Finished })
	// A client cannot tell whether it connected just before the drain began, or just after.
	unsure := count(o.Conns, func(c Conn) bool { return c.New && (c.Node == node || c.Listener.Plane.Direct()) })
	unsureOwn := count(o.Conns, func(c Conn) bool { return c.New && c.Node == node })
	// Nor can it tell which node forwards a direct connection. Those continue on other nodes.
	stale := 0 // These entries may have expired since the status.
	for subject, n := range o.Before.printed[node].Of {
		if subject.Plane.Direct() && subject.Server == "" {
			held += n
			stale += min(n, o.Before.stale[subject])
		}
	}
	cut := count(o.Conns, func(c Conn) bool { return c.Fate == Broken })
	what := "drain " + node
	return slices.Concat(
		compare(DrainCount, what+", cut", o.Drain.Cut, cut, cut),
		compare(DrainCount, what+", in flight", o.Drain.InFlight, held-stale, held+unsure),
		compare(DrainCount, what+", finished", o.Drain.Finished, finished, finished+unsureOwn))
}

func (o Observation) idleCount() []Finding {
	if o.Idle == nil {
		return nil
	}
	open := count(o.Conns, func(c Conn) bool {
		return c.Fate == Open && c.Server == o.Step.Target && !slices.Contains(o.Idle.Unasked, c.Node)
	})
	stale := 0
	for _, plane := range Planes() {
		stale += o.Before.stale[Subject{Plane: plane, Server: o.Step.Target}]
	}
	return compare(IdleCount, "server drain --idle of "+o.Step.Target+", in flight", o.Idle.InFlight, open, open+stale)
}
