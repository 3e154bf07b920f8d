package drill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// newRun returns a run on the stage of its drill, or an error if the drill is impossible. It changes nothing.
func newRun(ctx context.Context, env Environment, s Scenario, o Options) (*run, Stage, error) {
	if err := o.Validate(); err != nil {
		return nil, Stage{}, err
	}
	if err := s.fitsSites(env); err != nil {
		return nil, Stage{}, err
	}
	stage, err := s.staged(ctx, env, o)
	if err != nil {
		return nil, Stage{}, err
	}
	r := &run{env: stage.Environment, scenario: s, options: o}
	return r, stage, r.refuse()
}

// refuse returns an error if the drill is impossible, before it changes anything.
func (r *run) refuse() error {
	node, err := r.scenario.choose(r.env, r.options.Node)
	if err != nil {
		return err
	}
	if !r.scenario.Splits && (r.options.Split != "" || r.options.OneWay) {
		return fmt.Errorf("%w: %s does not take --split", ErrNoFault, r.scenario.Name)
	}
	if r.scenario.Splits {
		if _, err := parseSplit(r.options.Split, node, r.env.Nodes()); err != nil {
			return err
		}
	}
	if r.scenario.Kind == Migrate {
		if _, segment := r.env.(Segment); segment {
			return fmt.Errorf("%w: %s needs a router that spreads ports over the nodes, and %s has no router", ErrNoFault, r.scenario.Name, r.env.Name())
		}
		return nil
	}
	_, err = r.env.Fault(r.scenario.Kind, node)
	return err
}

// prepare decides what the drill breaks, and how it is judged.
func (r *run) prepare(ctx context.Context) error {
	node, err := r.scenario.choose(r.env, r.options.Node)
	if err != nil {
		return err
	}
	segment, _ := r.env.(Segment)
	holder := ""
	if segment != nil {
		if holder, err = segment.Holder(ctx); err != nil {
			return err
		}
		if r.options.Node == "" && !r.scenario.Servers {
			node = holder
		}
	}
	alone := "" // the node that has the VIP, if no record shows that
	if h, ok := r.env.(OneHolder); ok && segment == nil {
		if alone, err = h.Holder(ctx); err != nil {
			return err
		}
		if r.options.Node == "" && alone != "" && !r.scenario.Servers {
			node = alone
		}
	}
	r.holder = cmp.Or(holder, alone)
	options := r.options
	if r.holder != "" && !r.scenario.Servers && !r.scenario.Picks { // no Planner may avoid the holder
		options.Node = node
	}
	plan := r.scenario.Plan
	if plan == nil {
		plan = one
	}
	if r.plan, err = plan(ctx, r.env, r.scenario.Kind, node, options); err != nil {
		return err
	}
	if r.node = r.plan.Node; r.scenario.Servers {
		if r.node, err = choose(r.env, r.env.Nodes(), alone); err != nil { // this node must keep its traffic
			return err
		}
	}
	if segment != nil {
		r.node, r.scenario = holder, r.scenario.onSegment(r.plan, segment.Nodes(), holder)
	}
	if alone != "" {
		if r.scenario.Segment.Story == "" {
			return fmt.Errorf("%w: %s does not apply to a VIP in mode arp", ErrNoFault, r.scenario.Name)
		}
		r.scenario, r.history.Anonymous = r.scenario.onSegment(r.plan, r.env.Nodes(), alone), true
	}
	r.history.Demands = r.scenario.demands(r.env, r.plan)
	if r.options.HTTP3 {
		r.history.Demands = append(r.history.Demands, r.scenario.demandsOfHTTP3()...)
	}
	if r.plan.Found > 0 { // the time after that is judged as well
		r.options.Hold = max(r.options.Hold, r.plan.Found+r.options.After)
	}
	r.options.Timeout = max(r.options.Timeout, r.scenario.Patience)
	if r.scenario.Kind == Hang || r.scenario.Kind == Freeze {
		// The node's kernel still accepts probes. If the node went on before their timeout, it would answer them, and hide the gap.
		r.options.Settle = max(r.options.Settle, r.options.Timeout)
	}
	usual := r.scenario.limitsOn(r.env)
	if d, ok := r.env.(Detector); ok && r.options.DetectedGap && r.scenario.BeyondDetection > 0 {
		var found time.Duration
		// A lab that was just started has no BFD session yet.
		if err := Insist(ctx, func(ctx context.Context) (err error) { found, err = d.Detection(ctx, r.node); return err }); err != nil {
			return err
		}
		usual.MaxGap = new(found + r.scenario.BeyondDetection)
	}
	r.limits = r.options.limits(usual)
	if _, ok := r.env.(Controller); ok && (r.scenario.Meanwhile != nil || r.scenario.Afterwards != nil) {
		if r.operator, err = newOperator(ctx, r.env); err != nil {
			return err
		}
	}
	return nil
}

// restore restores the cluster's configuration if a check may have left it changed.
func (r *run) restore(ctx context.Context) error {
	if r.operator == nil || !r.operator.changed {
		return nil
	}
	return Insist(context.WithoutCancel(ctx), func(ctx context.Context) error { return r.operator.restore(ctx, r.node) })
}

// limitsOn returns the default limits of a drill on an environment. A node can repeat an HTTP request, but
// not a TCP connection or a datagram that was at a server when it died.
func (s Scenario) limitsOn(env Environment) oracle.Limits {
	limits := s.Limits
	if p, ok := probeOf(env); ok && p.Relayed && (s.Kind == ServerKill || s.Kind == ServerFlap) && limits.MaxFailed != nil {
		limits.MaxFailed, limits.MaxGap = nil, new(120*time.Millisecond)
	}
	return limits
}

// demands returns the demands of the drill that can be judged on this environment. Only the servers
// of a lab or of a stage tell their names in their answers.
func (s Scenario) demands(env Environment, p Plan) (out []oracle.Demand) {
	if s.Demands == nil {
		return nil
	}
	_, backed := env.(Backed)
	_, remote := env.(Remote)
	for _, d := range s.Demands(p) {
		switch d.(type) {
		case oracle.ServersOut, oracle.ServerSlow:
			if !backed || remote && !s.Staged {
				continue
			}
		case oracle.Refusals:
			if probe, ok := probeOf(env); ok && probe.Exchange.Network() == "udp" { // it has no refusal
				continue
			} else if ok {
				d = oracle.Refusals{ByReset: probe.Relayed}
			}
		case oracle.Claimed:
			if remote { // the neighbor tables are not known
				continue
			}
		}
		out = append(out, d)
	}
	return out
}

// breakable returns everything that a drill may break, one at a time.
func (s Scenario) breakable(env Environment) []string {
	if backed, ok := env.(Backed); ok && s.Servers {
		return backed.Servers()
	}
	return env.Nodes()
}

// Turns returns what a repeated drill breaks in turn if the user has not chosen anything. It
// returns nothing if the drill itself chooses.
func (s Scenario) Turns(env Environment) []string {
	if _, segment := env.(Segment); s.Picks || segment && !s.Servers { // it breaks the VIP's holder
		return nil
	}
	return s.likely(env)
}

// likely returns what a drill may break without being told to. That leaves out servers that get
// no traffic, such as a standby.
func (s Scenario) likely(env Environment) []string {
	if counted, ok := env.(Counted); ok && s.Servers && len(counted.Serving()) > 0 {
		return counted.Serving()
	}
	return s.breakable(env)
}

func (s Scenario) choose(env Environment, name string) (string, error) {
	if across, ok := env.(AcrossSites); ok && s.Sites { // the first site is the default, since a later one may be a standby
		return choose(env, env.Nodes(), cmp.Or(across.SiteOf(name), env.Nodes()[0]))
	}
	if name == "" {
		return choose(env, s.likely(env), name)
	}
	return choose(env, s.breakable(env), name)
}

func choose(env Environment, nodes []string, node string) (string, error) {
	switch {
	case node == "" && len(nodes) == 0:
		return "", fmt.Errorf("%w: select the target node with --node", ErrNoNode)
	case node == "":
		return nodes[len(nodes)/2], nil
	case len(nodes) > 0 && !slices.Contains(nodes, node):
		return "", fmt.Errorf("%w: %q: %s has %s", ErrNoNode, node, env.Name(), strings.Join(nodes, ", "))
	}
	return node, nil
}
