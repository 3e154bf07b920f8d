package live

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	// deadMan is how long a drill, or a fault that can be renewed, goes on after the last
	// call from this program.
	deadMan = 15 * time.Second
	// faultPoll is how often a node is asked for the state of its fault.
	faultPoll = 20 * time.Millisecond
)

// Fault implements Environment.
func (s *Cluster) Fault(kind drill.Kind, node string, from ...string) (fault.Injector, error) {
	return s.Faults(drill.Plan{Steps: []drill.Step{{Kind: kind, Node: node, From: from}}})
}

// Faults implements Whole. Each node injects its own fault.
func (s *Cluster) Faults(p drill.Plan) (fault.Injector, error) {
	for _, step := range p.Steps {
		if err := s.refuse(step); err != nil {
			return nil, err
		}
	}
	if s.processes != nil {
		return p.Each(s.processes.Fault)
	}
	if clients, ok := drill.TrafficClients[p.Steps[0].Kind]; ok {
		return drill.ExtraTraffic(p.Steps[0].Kind, clients, s.target, func(ctx context.Context, args ...string) *exec.Cmd {
			return exec.CommandContext(ctx, s.c.Binary, args...)
		}), nil
	}
	if len(p.Steps) == 1 && doneByRouter(p.Steps[0].Kind) {
		return s.atRouter(p.Steps[0])
	}
	var out fault.Several
	for _, f := range s.faults(p) {
		last := deadMan
		if injection.CutsOff(f.GetKind()) {
			last = s.c.Hold // the node cannot be reached to end the fault earlier
		}
		out = append(out, &remoteFault{env: s, fault: f, last: last})
	}
	return out, nil
}

// refuse returns an error if a fault is not possible on a real cluster.
func (s *Cluster) refuse(step drill.Step) error {
	if _, ok := drill.TrafficClients[step.Kind]; ok {
		if drill.OnlyInLabs(step.Kind) && s.processes == nil {
			return fmt.Errorf("%w: %s: it runs only in a lab: run it with --lab", drill.ErrNoFault, step.Kind)
		}
		return nil
	}
	if step.Kind == drill.UplinkDown || step.Kind == drill.LeafDown {
		return fmt.Errorf("%w: %s: it runs only in a lab, whose links are known: run it with --lab", drill.ErrNoFault, step.Kind)
	}
	server := slices.Contains(s.servers, step.Node)
	for _, n := range append([]string{step.Node}, step.From...) {
		if !server && step.Kind != drill.RouterStop && !slices.Contains(s.nodes, n) {
			return fmt.Errorf("%w: %q: the nodes and servers are %s", drill.ErrNoNode, n, strings.Join(slices.Concat(s.nodes, s.servers), ", "))
		}
	}
	switch step.Kind {
	case drill.FarLinkDown, drill.RouterStop, drill.SessionReset:
		return s.refuseAtRouter(step.Kind)
	case drill.Rogue:
		if !s.arp {
			return fmt.Errorf("%w: %s: the VIP is announced by BGP, and this fault needs a VIP in mode arp", drill.ErrNoFault, step.Kind)
		}
	}
	return nil
}

// faults converts a plan for the API. To kill a server, all nodes block the traffic to it.
func (s *Cluster) faults(p drill.Plan) (out []*pharosv1.DrillFault) {
	kind := p.Steps[0].Kind
	if _, ok := drill.TrafficClients[kind]; ok || kind == drill.Migrate {
		return nil
	}
	switch kind {
	case drill.RouterStop:
		return s.withoutRouter()
	case drill.Rogue: // on a node that does not have the VIP now
		for _, n := range s.nodes {
			if n != p.Steps[0].Node {
				return []*pharosv1.DrillFault{{Kind: injection.Rogue, Node: n, Vip: s.target.Addr().String()}}
			}
		}
	}
	var servers []string
	for _, step := range p.Steps {
		if slices.Contains(s.servers, step.Node) {
			servers = append(servers, step.Node)
			continue
		}
		out = append(out, &pharosv1.DrillFault{Kind: string(step.Kind), Node: step.Node, From: step.From})
	}
	if len(servers) == 0 {
		return out
	}
	for _, n := range s.nodes {
		out = append(out, &pharosv1.DrillFault{Kind: string(p.Steps[0].Kind), Node: n, Servers: servers})
	}
	return out
}

// sessionReset makes the router end its sessions with a node. It works with FRR. The fault
// ends by itself. vtysh reads its commands from standard input, since ssh would split
// arguments with spaces.
func (s *Cluster) sessionReset(node string) fault.Injector {
	var commands strings.Builder
	for _, address := range slices.Sorted(maps.Keys(s.names)) {
		if s.names[address] == node {
			fmt.Fprintf(&commands, "clear bgp %s\n", address)
		}
	}
	return &fault.Command{
		InjectWith: func(ctx context.Context) *exec.Cmd {
			cmd := s.Sender(ctx, "vtysh")
			cmd.Stdin = strings.NewReader(commands.String())
			return cmd
		},
		RevertWith: func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "true") },
	}
}

// remoteFault is a fault that a node injects into itself.
type remoteFault struct {
	env   *Cluster
	fault *pharosv1.DrillFault
	last  time.Duration

	began     bool
	armed     bool      // Inject has succeeded before the node could tell whether the fault works
	until     time.Time // end of a fault that cuts the node off, by this machine's clock
	stopRenew func()
}

// answered is the answer of a node, with the difference of its clock to this machine's. The
// node has read its clock at some time between the call and the answer.
type answered struct {
	*pharosv1.FaultStatus
	ahead time.Duration
}

func (a answered) moment(began, done interface{ AsTime() time.Time }) fault.Moment {
	return fault.Moment{Began: began.AsTime().Add(-a.ahead), Done: done.AsTime().Add(-a.ahead)}
}

func (f *remoteFault) ask(ctx context.Context, question func(context.Context, *client.Client) (*pharosv1.FaultStatus, error)) (answered, error) {
	return f.askWithin(ctx, askLimit, question)
}

func (f *remoteFault) askWithin(ctx context.Context, limit time.Duration, question func(context.Context, *client.Client) (*pharosv1.FaultStatus, error)) (answer answered, err error) {
	err = f.env.askWithin(ctx, limit, f.fault.GetNode(), func(ctx context.Context, c *client.Client) error {
		before := time.Now()
		status, err := question(ctx, c)
		if err != nil {
			return err
		}
		answer = answered{status, status.GetNow().AsTime().Sub(before.Add(time.Since(before) / 2))}
		return nil
	})
	return answer, err
}

// Inject implements fault.Injector. A fault that cuts the node off starts at the time that
// the node has announced.
func (f *remoteFault) Inject(ctx context.Context) (fault.Moment, error) {
	f.began = true
	status, err := f.askWithin(ctx, injectLimit, func(ctx context.Context, c *client.Client) (*pharosv1.FaultStatus, error) {
		return c.InjectFault(ctx, &pharosv1.InjectFaultRequest{Drill: f.env.running(), Fault: f.fault, For: durationpb.New(f.last)})
	})
	if err != nil {
		// The drill was aborted, which explains the first error.
		if aborted := f.env.renew(ctx, durationpb.New(deadMan)); aborted != nil {
			err = aborted
		}
		return fault.Moment{}, err
	}
	if injection.CutsOff(f.fault.GetKind()) {
		m := status.moment(status.GetBreakBegan(), status.GetBreakBegan())
		f.armed, f.until = true, status.GetUntil().AsTime().Add(-status.ahead)
		f.env.forget(f.fault.GetNode())
		return m, wait.Pause(ctx, time.Until(m.Began))
	}
	f.renew(ctx)
	return f.broken(ctx, func(ctx context.Context) (answered, error) { return f.ask(ctx, f.status) })
}

// broken asks the node until its fault has started. The fault may be over already if somebody
// has aborted the drill. If the node does not answer, it may only be busy with the fault, for
// example while a new process takes over.
func (f *remoteFault) broken(ctx context.Context, ask func(context.Context) (answered, error)) (fault.Moment, error) {
	heard := time.Now()
	for {
		status, err := ask(ctx)
		switch answer, ok := errors.AsType[*client.Error](err); {
		case ok && answer.Unreached && time.Since(heard) < deadMan:
		case err != nil:
			return fault.Moment{}, err
		case status.GetState() == injection.Active, status.GetState() == injection.Reverted:
			return status.moment(status.GetBreakBegan(), status.GetBreakDone()), nil
		case status.GetState() == injection.Armed:
			heard = time.Now()
		default:
			return fault.Moment{}, fmt.Errorf("%s of %s: %s: %s", f.fault.GetKind(), f.fault.GetNode(), status.GetState(), status.GetError())
		}
		if err := wait.Pause(ctx, faultPoll); err != nil {
			return fault.Moment{}, err
		}
	}
}

// errNothingBroken means that a node knows of no fault. So there was none: the faults are
// held by a process of their own, and remain known for minutes after their end.
var errNothingBroken = errors.New("has no record of a fault")

// status asks the node for the state of the fault.
func (f *remoteFault) status(ctx context.Context, c *client.Client) (*pharosv1.FaultStatus, error) {
	answer, err := c.ListFaults(ctx, &pharosv1.ListFaultsRequest{Node: f.fault.GetNode()})
	switch {
	case err != nil:
		return nil, err
	case len(answer.GetUnasked()) > 0:
		return nil, &client.Error{Message: f.fault.GetNode() + ": " + answer.GetUnasked()[0].GetReason(), Unreached: true} // by this node
	case len(answer.GetFaults()) == 0:
		return nil, fmt.Errorf("%s %w", f.fault.GetNode(), errNothingBroken)
	}
	return answer.GetFaults()[0], nil
}

// renew renews the fault again and again until Revert. If this program ends, the fault ends
// soon after.
func (f *remoteFault) renew(ctx context.Context) {
	f.stopRenew = wait.Go(context.WithoutCancel(ctx), func(ctx context.Context) {
		for wait.Pause(ctx, f.last/3) == nil {
			// An error means that the fault ends, which the record shows.
			_, _ = f.ask(ctx, func(ctx context.Context, c *client.Client) (*pharosv1.FaultStatus, error) {
				return c.RenewFault(ctx, &pharosv1.RenewFaultRequest{Drill: f.env.running(), Node: f.fault.GetNode(), For: durationpb.New(f.last)})
			})
		}
	})
}

// Revert implements fault.Injector. A fault that cuts the node off ends by itself. Revert
// then waits until the node can be asked, and has confirmed the end. If the node says that
// such a fault has failed, the error wraps fault.ErrNotInjected.
func (f *remoteFault) Revert(ctx context.Context) (fault.Moment, error) {
	if !f.began {
		return fault.Now(), nil
	}
	if f.stopRenew != nil {
		f.stopRenew()
	}
	question := f.status
	if !injection.CutsOff(f.fault.GetKind()) {
		question = func(ctx context.Context, c *client.Client) (*pharosv1.FaultStatus, error) {
			return c.RevertFault(ctx, &pharosv1.RevertFaultRequest{Drill: f.env.running(), Node: f.fault.GetNode()})
		}
	} else if err := wait.Pause(ctx, time.Until(f.until)); err != nil {
		return fault.Moment{}, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, fault.RevertTimeout, fmt.Errorf("timed out after %v", fault.RevertTimeout))
	defer cancel()
	var last error
	for {
		status, err := f.ask(ctx, question)
		if err == nil && status.GetDrill() == f.env.running() && status.GetState() == injection.Reverted {
			return status.moment(status.GetMendBegan(), status.GetMendDone()), nil
		}
		if err == nil && f.armed && status.GetState() == injection.Failed {
			return fault.Moment{}, fmt.Errorf("%s of %s: %w: %s", f.fault.GetKind(), f.fault.GetNode(), fault.ErrNotInjected, status.GetError())
		}
		if errors.Is(err, errNothingBroken) || err == nil && status.GetState() != injection.Armed && status.GetState() != injection.Active {
			return fault.Now(), nil // the fault never started
		}
		if last = err; err == nil {
			last = errors.New(status.GetError())
		}
		if err := wait.Pause(ctx, faultPoll); err != nil {
			return fault.Moment{}, fmt.Errorf("wait for %s of %s to be reverted automatically: %w (%w)", f.fault.GetKind(), f.fault.GetNode(), err, last)
		}
	}
}

// Count implements fault.Counter, for faults during which the node can be reached.
func (f *remoteFault) Count(ctx context.Context) (uint64, error) {
	if injection.CutsOff(f.fault.GetKind()) {
		return 0, fault.ErrNoCount
	}
	status, err := f.ask(ctx, f.status)
	if err != nil {
		return 0, err
	}
	if status.Met == nil {
		return 0, fault.ErrNoCount
	}
	return status.GetMet(), nil
}
