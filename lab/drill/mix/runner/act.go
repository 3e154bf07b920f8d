package runner

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	// cutDeadline is the deadline of a drain that clients outstay. It leaves time for the
	// routers, and for the other clients to finish.
	cutDeadline = 1500 * time.Millisecond
	// ampleDeadline is the deadline of a drain whose clients finish.
	ampleDeadline = 20 * time.Second
)

// act carries out a step, and notes in o what its commands print.
func (s *environment) act(ctx context.Context, o *judge.Observation) error {
	target := o.Step.Target
	run := func(node string, args ...string) error { return s.pharos(ctx, node, call{args: args}) }
	operator := o.State.Running()[0]
	switch o.Step.Kind {
	case plan.Upgrade:
		return run(target, "upgrade")
	case plan.Drain, plan.DrainCut:
		return s.drain(ctx, o)
	case plan.Undrain:
		return run(target, "undrain", target)
	case plan.Kill:
		return s.signal(ctx, target, unix.SIGKILL)
	case plan.Start:
		return s.lab.Start(ctx, target)
	case plan.Silence:
		if s.Topology != "" {
			return s.isolate(ctx, target, true)
		}
		return s.plug(ctx, target, "nomaster")
	case plan.Resume:
		if s.Topology != "" {
			return s.isolate(ctx, target, false)
		}
		return s.plug(ctx, target, "master", "sw1")
	case plan.Leave:
		return s.leave(ctx, o)
	case plan.Join:
		return deploy.Join(ctx, s.lab, target)
	case plan.ServerDown:
		s.servers[target].stop()
		s.servers[target].reset(func(e ends) bool { return s.reachable(e.peer) }) // forgetLost has the others.
		return nil
	case plan.ServerUp:
		return s.servers[target].start()
	case plan.ServerDrain, plan.ServerIdle:
		return run(operator, s.serverCommand("drain", target, "--wait")...)
	case plan.ServerReady:
		// Without --wait, which also waits for the health of a server that may be down.
		return run(operator, s.serverCommand("ready", target)...)
	case plan.ApplyWeight, plan.ApplyRemove, plan.ApplyAdd, plan.ApplyListener:
		return s.pharos(ctx, operator, call{args: []string{"apply", "-f", "-", "--wait"}, input: s.document(s.lab.Sites()[0], o.State)})
	}
	return fmt.Errorf("unknown step %s", o.Step)
}

// drain drains a node. Its clients finish once the node says that it is draining, so the
// command must have counted them all.
func (s *environment) drain(ctx context.Context, o *judge.Observation) error {
	node, deadline := o.Step.Target, ampleDeadline
	own := func(c judge.Conn) bool { return c.Node == node && c.Fate == judge.Open }
	var staying []*client
	if o.Step.Kind == plan.DrainCut {
		deadline, staying = cutDeadline, everySecond(s.pool.where(own))
	}
	stop := wait.Go(ctx, func(running context.Context) {
		_ = await(running, stepLimit, func() error { // If it never drains, the command says why.
			st, err := s.statuses(running, node)
			if err == nil && !st[0].Draining {
				err = errors.New("not draining")
			}
			return err
		})
		for wait.Pause(running, arriveEvery) == nil {
			each(slices.DeleteFunc(s.pool.where(own), func(c *client) bool { return slices.Contains(staying, c) }), (*client).finish)
		}
	})
	var counts judge.DrainCounts
	err := s.pharos(ctx, node, call{args: []string{"drain", node, "--deadline", deadline.String()}, answer: &counts})
	stop()
	if err == nil {
		o.Drain = &counts
	}
	return err
}

func everySecond(clients []*client) (half []*client) {
	for i := 0; i < len(clients); i += 2 {
		half = append(half, clients[i])
	}
	return half
}

// leave removes a node as the manual says: drain, stop, remove.
func (s *environment) leave(ctx context.Context, o *judge.Observation) error {
	node := o.Step.Target
	if !s.state.Node(node).Drained {
		if err := s.drain(ctx, o); err != nil {
			return err
		}
	}
	if err := s.signal(ctx, node, unix.SIGTERM); err != nil {
		return err
	}
	return deploy.Remove(ctx, s.lab, node)
}

// signal signals all processes of a node, also those from before an upgrade, and waits for their end.
func (s *environment) signal(ctx context.Context, node string, signal unix.Signal) error {
	pids, err := s.lab.Pids(node)
	if err != nil {
		return err
	}
	for _, pid := range pids {
		_ = unix.Kill(pid, signal) // It may have ended meanwhile.
	}
	return await(ctx, stepLimit, func() error {
		pids, err := s.lab.Pids(node)
		if _, stopped := s.lab.Pid(node); err == nil && (len(pids) > 0 || stopped == nil) {
			err = fmt.Errorf("%s still has the processes %v after %s", node, pids, unix.SignalName(signal))
		}
		return err
	})
}

// plug takes a node's port out of the bridge, or puts it back. The node keeps its carrier.
func (s *environment) plug(ctx context.Context, node string, how ...string) error {
	end, err := s.lab.SwitchPort(node)
	if err != nil {
		return err
	}
	if out, err := s.lab.Command(ctx, end.Node, append([]string{"ip", "link", "set", end.Interface}, how...)...).CombinedOutput(); err != nil {
		return fmt.Errorf("change the switch port of %s: %w: %s", node, err, out)
	}
	return nil
}

// reachable reports whether a server's packets reach a peer.
func (s *environment) reachable(peer netip.AddrPort) bool {
	node := s.nodeAt(peer.Addr())
	if node != "" && s.Topology == Fabric {
		return s.state.Node(node).Life == plan.Running
	}
	return node == "" || s.state.Node(node).Life != plan.Silent
}

// serverCommand returns the arguments of "pharos server" for a server in all pools.
func (s *environment) serverCommand(verb, server string, flags ...string) []string {
	args := []string{"server", verb}
	for _, p := range s.Planes {
		args = append(args, string(p)+"/"+server)
	}
	return append(args, flags...)
}

// askIdle runs "server drain --idle" for a server that is drained, while no client comes or goes.
func (s *environment) askIdle(ctx context.Context, server string) (*judge.IdleCounts, error) {
	var err error
	// The command waits this long while connections are open. A busy machine may need more.
	for timeout := 300 * time.Millisecond; timeout < stepLimit; timeout *= 4 {
		var answer struct {
			InFlight int `json:"in_flight"`
			Nodes    []struct{ Applied bool }
			Unasked  []struct{ Node string }
		}
		err = s.pharos(ctx, s.state.Running()[0], call{args: s.serverCommand("drain", server, "--idle", "--timeout", timeout.String()), answer: &answer})
		counts := &judge.IdleCounts{InFlight: answer.InFlight}
		for _, u := range answer.Unasked {
			counts.Unasked = append(counts.Unasked, u.Node)
		}
		inTime := !slices.ContainsFunc(answer.Nodes, func(n struct{ Applied bool }) bool { return !n.Applied }) &&
			!slices.ContainsFunc(counts.Unasked, func(n string) bool { return s.state.Node(n).Life == plan.Running })
		switch busy := counts.InFlight > 0 || len(counts.Unasked) > 0; {
		case err == nil && busy:
			return nil, fmt.Errorf("server drain --idle succeeded with %d in flight, and without the counts of %v", counts.InFlight, counts.Unasked)
		case err == nil, busy && inTime:
			return counts, nil
		}
	}
	return nil, err
}
