package runner

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
	"github.com/pharos-lb/pharos/lab/topo"
)

// countLag is how long the counts of "pharos status" may lag behind the clients.
const countLag = 5 * time.Second

// step plays a step, waits until the cluster has settled, and judges what the clients saw.
func (s *environment) step(ctx context.Context, step plan.Step, next plan.State) []judge.Finding {
	o := judge.Observation{Step: step, State: next, Before: s.ledger, JustFinished: s.pool.justFinished(), OwnRoutes: s.Topology == Fabric}
	stopArrivals := func() {}
	if step.Kind != plan.DrainCut { // Without new connections, all three counts of the drain are exact.
		stopArrivals = s.pool.arrive(ctx)
	}
	trouble := finding(judge.CommandFailed, s.act(ctx, &o))
	s.state = next
	if trouble == nil {
		trouble = finding(judge.NotSettled, s.settle(ctx))
	}
	stopArrivals()
	if step.Kind == plan.Silence || step.Kind == plan.Kill && o.OwnRoutes { // These may never get a reset.
		each(s.pool.where(o.Doomed), (*client).abandon)
	}
	each(s.pool.all(), func(c *client) { c.echo() })
	if trouble == nil && (step.Kind == plan.ServerDrain || step.Kind == plan.ServerIdle) {
		trouble = s.awaitIdle(ctx, &o)
	}
	clients := s.pool.all()
	o.Conns = views(clients)
	if findings := append(judge.Step(o), trouble...); len(findings) > 0 {
		return findings
	}
	s.forgetLost(s.pool.forget(clients, o.Conns))
	return s.rest(ctx, o)
}

// awaitIdle notes what "server drain --idle" prints.
func (s *environment) awaitIdle(ctx context.Context, o *judge.Observation) []judge.Finding {
	if o.Step.Kind == plan.ServerIdle {
		each(s.pool.where(func(c judge.Conn) bool { return c.Server == o.Step.Target }), (*client).finish)
	}
	var err error
	o.Idle, err = s.askIdle(ctx, o.Step.Target)
	return finding(judge.CommandFailed, err)
}

// rest replaces some connections by new ones, and compares the nodes' counts with those that are open.
func (s *environment) rest(ctx context.Context, o judge.Observation) []judge.Finding {
	findings := judge.Fresh(s.state, views(s.pool.replenish(ctx)))
	if len(findings) > 0 {
		return findings
	}
	each(s.pool.surplus(), (*client).finish)
	_ = await(ctx, countLag, func() error { // The findings have the result.
		all, err := s.statuses(ctx, s.state.Running()...)
		if findings = finding(judge.CommandFailed, err); err != nil {
			return err
		}
		printed := map[string]judge.NodeCounts{}
		for _, st := range all {
			printed[st.Node] = st.counts(s.listeners())
		}
		if s.ledger, findings = judge.Status(o, views(s.pool.all()), printed); len(findings) > 0 {
			return errors.New("the counts differ")
		}
		return nil
	})
	clients := s.pool.all()
	conns := views(clients)
	s.pool.forget(clients, conns)
	return append(judge.Closed(conns), findings...)
}

// forgetLost makes the servers reset the connections that their clients have lost, as their
// timeouts would in the end. A node that was silent cannot know before that these are gone.
func (s *environment) forgetLost(broken []*client) {
	s.lost = slices.DeleteFunc(append(s.lost, broken...), func(c *client) bool {
		if !s.reachable(c.peer) {
			return false
		}
		s.servers[c.view().Server].reset(func(e ends) bool { return e == ends{c.peer, port(c.view().Listener.Plane)} })
		return true
	})
}

// settle waits until the router and all nodes have caught up with the state.
func (s *environment) settle(ctx context.Context) error {
	return await(ctx, stepLimit, func() error {
		if err := s.routed(ctx); err != nil {
			return err
		}
		all, err := s.statuses(ctx, s.state.Running()...)
		if err != nil {
			return err
		}
		for _, st := range all {
			if err := st.differs(s.state); err != nil {
				return fmt.Errorf("%s: %w", st.Node, err)
			}
		}
		return nil
	})
}

// routed returns an error unless the router sends the BGP VIP to just the serving nodes.
func (s *environment) routed(ctx context.Context) error {
	if !slices.Contains(s.Modes, judge.BGP) {
		return nil
	}
	for _, router := range s.lab.NodesOf(topo.RoleRouter) {
		ports := s.lab.PortsOf(router.Name)
		if s.Topology == TwoSites && router.Site == "" {
			if err := s.allSitesRouted(ctx, router); err != nil {
				return err
			}
		}
		if !topo.FacesNodes(ports) || router.Site != s.lab.Sites()[0] {
			continue
		}
		hops, err := deploy.RouterNextHops(ctx, s.lab, router.Name, vip(judge.BGP))
		if err != nil {
			return err
		}
		var nodes []string
		for _, hop := range hops {
			if i := slices.IndexFunc(ports, func(p topo.Port) bool { return p.Interface == hop.Zone() }); i >= 0 {
				nodes = append(nodes, ports[i].Peer.Node)
			} else {
				nodes = append(nodes, s.nodeAt(hop))
			}
		}
		if slices.Sort(nodes); !slices.Equal(nodes, s.state.Serving()) {
			return fmt.Errorf("%s sends the VIP to %v instead of %v", router.Name, nodes, s.state.Serving())
		}
	}
	return nil
}

func finding(rule judge.Rule, err error) []judge.Finding {
	if err == nil {
		return nil
	}
	return []judge.Finding{{Rule: rule, Text: err.Error()}}
}
