package drill

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Counted is an Environment whose answers do not name their node or server, but which counts the
// traffic of each. The counts include other clients.
type Counted interface {
	// Carried returns how many connections each node has accepted on the probed listener, or how
	// many each server behind it has got.
	Carried(ctx context.Context, servers bool) (map[string]uint64, error)
	// Serving returns the servers that get new connections now.
	Serving() []string
}

// watchVictim observes the traffic for the time before the fault. It returns a reason if the
// victim carries none of it. Breaking that victim would pass whatever the cluster does.
func (r *run) watchVictim(ctx context.Context) (*oracle.Reason, error) {
	before, err := r.carried(ctx)
	if err != nil {
		return nil, err
	}
	if err := wait.Pause(ctx, r.options.Before); err != nil {
		return nil, err
	}
	after, err := r.carried(ctx)
	if err != nil {
		return nil, err
	}
	why := r.standsBy()
	if env, ok := r.env.(OneHolder); ok && r.holder != "" && r.scenario.hasVictim() && !r.scenario.Servers {
		now, err := env.Holder(ctx) // no record would show that the VIP has moved
		if err != nil {
			return nil, err
		}
		if now != r.holder {
			why = fmt.Sprintf("VIP %s moved from %s to %s before the fault: run the drill again", r.env.Target().Addr(), r.holder, now)
		}
	}
	if after != nil {
		why = r.idleBy(before, after)
	}
	if why == "" {
		return nil, nil
	}
	return &oracle.Reason{Code: oracle.VictimIdle, Message: why}, nil
}

// hasVictim reports whether the drill breaks certain nodes or servers.
func (s Scenario) hasVictim() bool {
	_, extra := TrafficClients[s.Kind]
	return !extra && s.Kind != RouterStop && s.Kind != Rogue && s.Kind != Migrate
}

// carried returns the environment's counts, or nil if the drill does not need them. In a lab and on a
// stage, the answers name their node and server, and the oracle judges by that.
func (r *run) carried(ctx context.Context) (map[string]uint64, error) {
	env, counted := r.env.(Counted)
	if !counted || r.scenario.Staged || !r.scenario.hasVictim() || r.holder != "" && !r.scenario.Servers {
		return nil, nil
	}
	counts, err := env.Carried(ctx, r.scenario.Servers)
	if err != nil {
		return nil, fmt.Errorf("ask whether %s carries traffic: %w", r.plan.name(), err)
	}
	return counts, nil
}

// standsBy returns a reason if one node holds the VIP, and the fault does not concern it.
func (r *run) standsBy() string {
	if r.holder == "" || r.scenario.Servers || !r.scenario.hasVictim() || r.plan.concerns(r.env.Nodes(), r.holder) {
		return ""
	}
	return fmt.Sprintf("%s carries no traffic, because %s holds VIP %s: use --node %s", r.plan.Node, r.holder, r.env.Target().Addr(), r.holder)
}

// concerns reports whether a plan breaks a node, or takes the quorum from it.
func (p Plan) concerns(nodes []string, node string) bool {
	if p.cuts() {
		return p.Node == node || len(p.reached(nodes, node)) < len(nodes)/2+1
	}
	return slices.Contains(p.broken(), node)
}

// idleBy returns a reason if the count of no victim has grown.
func (r *run) idleBy(before, after map[string]uint64) string {
	var busy []string
	for _, name := range slices.Sorted(maps.Keys(after)) {
		if earlier, known := before[name]; known && after[name] > earlier {
			busy = append(busy, name)
		}
	}
	victims := r.plan.broken()
	if r.scenario.Splits && r.options.Split == "" { // the others only lose this node
		victims = []string{r.plan.Node}
	}
	if slices.ContainsFunc(victims, func(name string) bool { return slices.Contains(busy, name) }) {
		return ""
	}
	why := fmt.Sprintf("%s carried no traffic in the %v before the fault", strings.Join(victims, ", "), r.options.Before)
	if len(busy) == 0 {
		return why + ", and neither did any other: probe something that is not answered from a cache or by another machine (--path, --port)"
	}
	return fmt.Sprintf("%s, but %s did: use --node %s, or a longer --before", why, strings.Join(busy, ", "), busy[0])
}
