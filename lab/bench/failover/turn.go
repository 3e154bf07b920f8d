package failover

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/inlab"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// These are the times and limits of a turn. BGP detects a silent node after at most 3 s, and
// keepalived after 3.6 s by default. If nobody tells a client after a partition where the VIP
// is, the client asks again after 8 s, or much later if it had traffic just before. The turn
// watches for 8 s, and no longer.
const (
	watchBefore = time.Second
	watchAfter  = time.Second // time after each change, once the traffic has reached its new place
	leaveLimit  = 8 * time.Second
	returnLimit = 20 * time.Second
	drainLimit  = 5 * time.Second
	turnLimit   = 3 * time.Minute
)

// turn measures one fault of a contender, in a new lab. It returns an error only if no turn
// is possible at all. If something else fails, the turn is invalid.
func (o Options) turn(ctx context.Context, c Contender, f Fault, round int) (t Turn, err error) {
	limited, cancel := context.WithTimeoutCause(ctx, turnLimit, fmt.Errorf("the turn took more than %v", turnLimit))
	defer cancel()
	t = Turn{Contender: c.Name, Fault: f, Round: round}
	var result drill.Result
	if c.names {
		err = inLab(limited, o.Lab, "l2", o.Binary, func(lab *netns.Lab) error { return t.roundRobin(limited, lab) })
	} else {
		result, err = o.drill(limited, c, f, round)
	}
	switch {
	case ctx.Err() != nil:
		return t, errors.Join(context.Cause(ctx), err)
	case errors.Is(err, netns.ErrIsUp), errors.Is(err, netns.ErrBusy), errors.As(err, new(*netns.MissingError)):
		return t, err // every other turn would fail, too
	case err != nil:
		t.Invalid = []string{err.Error()}
		return t, nil
	case c.names:
		return t, nil
	}
	t.take(result.Victim, result.Verdict)
	return t, nil
}

// inLab brings a lab up, calls do, and removes the lab.
func inLab(ctx context.Context, name, topology, binary string, do func(*netns.Lab) error) (err error) {
	bundle, err := topo.Open(topology)
	if err != nil {
		return err
	}
	lab, err := netns.Up(ctx, netns.Config{Name: name, Bundle: bundle, Binary: binary})
	if err != nil {
		return err
	}
	defer func() {
		clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
		defer cancel()
		err = errors.Join(err, netns.Down(clean, name))
	}()
	return do(lab)
}

func (o Options) drill(ctx context.Context, c Contender, f Fault, round int) (result drill.Result, err error) {
	err = inLab(ctx, o.Lab, c.topology(), o.Binary, func(lab *netns.Lab) (err error) {
		result, err = o.drillIn(ctx, lab, c, f, round)
		return err
	})
	return result, err
}

func (o Options) drillIn(ctx context.Context, lab *netns.Lab, c Contender, f Fault, round int) (drill.Result, error) {
	env, err := o.deploy(ctx, lab, c)
	if err != nil {
		return drill.Result{}, fmt.Errorf("bring %s up: %w", c.Name, err)
	}
	options := drill.DefaultOptions()
	options.Interval, options.Lenient = interval, true
	options.Before, options.Settle, options.After = watchBefore, watchAfter, watchAfter
	options.Leave, options.Return = leaveLimit, returnLimit
	if f == Partition {
		// During a partition, the node may go on answering for the VIP. So its answers do not
		// show that it has taken the VIP back.
		options.After += preemptDelay + watchAfter
	}
	options.Limits = func(oracle.Limits) oracle.Limits { return oracle.Limits{MaxLate: o.MaxLate} }
	if !c.Segment {
		// The number of connections that a router's re-hash cuts depends on the position of
		// the node.
		options.Node = env.Nodes()[(round-1)%len(env.Nodes())]
	}
	return drill.Run(ctx, env, f.scenario(), options, slog.New(slog.DiscardHandler), func(string) {})
}

// topology returns the name of the contender's lab.
func (c Contender) topology() string {
	if c.Segment {
		return "l2"
	}
	return "anycast"
}

// start starts a contender in a running lab, and returns the lab as it is then. theirs is nil for Pharos.
func (c Contender) start(ctx context.Context, lab *netns.Lab) (_ *netns.Lab, theirs *machines, err error) {
	if err := c.configureRouters(ctx, lab); err != nil {
		return nil, nil, err
	}
	if c.Ours {
		if lab, err = c.configure(lab); err == nil {
			err = deploy.Cluster(ctx, lab, nil)
		}
	} else if theirs, err = c.prepare(lab); err == nil {
		begin := theirs.announced
		if c.Segment {
			begin = theirs.shared
		}
		err = begin(ctx)
	}
	if err == nil && c.bfd > 0 {
		err = c.awaitBFD(ctx, lab)
	}
	return lab, theirs, err
}

// deploy starts a contender for a drill.
func (o Options) deploy(ctx context.Context, lab *netns.Lab, c Contender) (drill.Environment, error) {
	lab, theirs, err := c.start(ctx, lab)
	if err != nil {
		return nil, err
	}
	for _, n := range lab.Nodes() {
		if err := allAhead(lab, n.Name); err != nil {
			return nil, err
		}
	}
	env, err := inlab.NewLab(ctx, lab, inlab.LabConfig{Binary: o.Binary, Port: httpPort, DrainDeadline: drainLimit})
	if err != nil {
		return nil, err
	}
	if s, ok := env.(*inlab.SegmentLab); ok {
		return segment{SegmentLab: s, own: ownFaults(lab, theirs), lab: lab, theirs: theirs}, nil
	}
	return routed{Lab: env.(*inlab.Lab), own: ownFaults(lab, theirs), lab: lab}, nil
}

// configure changes the cluster configuration that the lab will apply.
func (c Contender) configure(lab *netns.Lab) (*netns.Lab, error) {
	document, err := os.ReadFile(lab.ClusterFile())
	if err == nil && c.Segment {
		document, err = clusterConfig(document, c.lease, lab.NodesOf(topo.RoleNode)[0].Name)
	} else if err == nil {
		document, err = withBFD(document, c.bfd)
	}
	if err == nil {
		err = os.WriteFile(lab.ClusterFile(), document, 0o644)
	}
	if err != nil {
		return nil, fmt.Errorf("set the lab's configuration: %w", err)
	}
	return netns.Open(lab.Name()) // the lab may have other VIPs now
}

// onMachine returns a function that runs scripts on a machine of a lab.
func onMachine(lab *netns.Lab, machine string) fault.Shell {
	return func(ctx context.Context, script string) *exec.Cmd {
		return lab.Command(ctx, machine, "sh", "-c", script)
	}
}

// take copies the results of the clients from a verdict. Its windows are: before the fault,
// after the fault, after the revert, and after the traffic has settled.
func (t *Turn) take(victim string, v oracle.Verdict) {
	t.Victim = victim
	for _, r := range v.Invalid {
		t.Invalid = append(t.Invalid, r.Message)
	}
	for _, k := range v.By {
		t.Failures = append(t.Failures, fmt.Sprintf("%d %s (%s)", k.Count, k.Outcome, k.Stage))
	}
	if len(v.Windows) != 4 || len(v.Steps) != 2 {
		t.Invalid = append(t.Invalid, fmt.Sprintf("the drill has %d steps in %d windows, expected 2 steps in 4 windows", len(v.Steps), len(v.Windows)))
		return
	}
	t.Took = v.Steps[0].Took
	t.During, t.After = seen(v.Windows[1]), seen(v.Windows[2:]...)
	for _, s := range v.Windows[3].Spread.Shares {
		t.Returned = t.Returned || s.Node == victim && s.Count > 0
	}
}

// seen returns the sum of several windows. New connections that a router's re-hash has cut
// count as failed, since they failed for the client.
func seen(windows ...oracle.Window) (s Seen) {
	for _, w := range windows {
		s.Gap = max(s.Gap, w.LongestGap)
		s.Failed += w.Failed + w.Cut
		s.Sent += w.Sent
	}
	return s
}
