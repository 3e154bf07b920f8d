// Package steering keeps the kernel's programs informed about the other members and the network interfaces.
package steering

import (
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy/loop/ports"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/forward/replica"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
	"github.com/pharos-lb/pharos/vip/link"
)

// Updater tells steering, forwarding and the replication of flows about the other members and the interfaces.
type Updater struct {
	Self       nodefile.Config
	Store      *store.Store
	Logger     *slog.Logger
	Members    *member.Membership
	Reconciler *reconcile.Reconciler
	Speaker    *bgp.Speaker
	Forwarding *forward.Forwarding
	Steering   *steer.Steering
	Started    time.Time
	Flows      *replica.Exchange
	QUIC       *QUIC

	last *plan.Environment // what the reconciler was last given; nil: nothing yet
}

// setEnvironment gives the reconciler the data on which forwarding depends, besides the
// configuration: it completes next. t is the steering table. known says whether the members are known. If they
// stay unknown, because the control plane does not run, forwarding starts without them.
func (u *Updater) setEnvironment(ctx context.Context, t *steer.Table, known bool, next plan.Environment) {
	if !known && time.Since(u.Started) < reconcile.ForwardPatience {
		return
	}
	if t != nil {
		next.SteeringPort = t.Port
		// Forwarding leaves flows that it does not know to steering. Without steering, nobody
		// would start them.
		if u.Steering.Status().On {
			next.FlowIdle, next.Unrest = t.FlowIdle, t.Unrest
		}
		for _, m := range t.Nodes {
			if m.Name != u.Self.Name {
				next.Members = append(next.Members, m.Address)
			}
		}
	}
	low, high, err := ports.Range()
	if u.Self.ForwardPorts != "" && err == nil {
		next.FirstPort, next.LastPort, next.NoPorts = plan.OwnPorts(u.Self.ForwardPorts, low, high)
	} else if err != nil {
		next.NoPorts = fmt.Sprintf("the ports for forwarding by NAT could not be determined: %v", err)
	} else {
		next.FirstPort, next.LastPort, next.NoPorts = plan.FreePorts(low, high)
	}
	if before := u.last; before != nil && reflect.DeepEqual(*before, next) {
		return
	}
	u.last = &next
	u.Reconciler.SetEnvironment(ctx, next)
}

// Run keeps the steering table, and the nodes that replicate flows, up to date until ctx ends. Some changes, such as
// those of interfaces, send no event: it finds them within a second.
func (u *Updater) Run(ctx context.Context) error {
	var interfaces link.Cache
	var watching sync.WaitGroup
	defer watching.Wait()
	watching.Go(func() { interfaces.Run(ctx, u.Logger) })
	watching.Go(func() { u.Flows.Run(ctx) })
	for {
		view := u.Reconciler.View()
		live, news := u.Members.Watch()
		_, stored := u.Store.Watch() // a new member announces soon, and must be no stranger by then
		u.steer(ctx, view, live, &interfaces)
		select {
		case <-news:
		case <-stored:
		case <-view.Replaced():
		case <-reconcile.ViewOverdue():
		case <-ctx.Done():
			return nil
		}
	}
}

func (u *Updater) steer(ctx context.Context, view *reconcile.View, live []member.Member, cache *link.Cache) {
	interfaces, err := cache.List()
	if err != nil {
		u.Logger.Warn("steering: could not list the network interfaces, using the last list", "error", err)
		return
	}
	voters := u.Store.Voters()
	if u.Store.Unopened() {
		voters = heard(live)
	}
	if view.Applied && len(voters) > 0 {
		u.Flows.SetPeers(plan.FlowPeers(view.Config, u.Self.Name, voters, live))
	}
	c := view.Peering.In(view.Config)
	if len(voters) > 0 && u.QUIC.asked.Load() {
		u.QUIC.known.Store(&members{voters, u.Members, plan.OwnInterfaces(u.Self, plan.Uplinks(c, u.Self, interfaces), interfaces)})
	}
	t, known := plan.SteeringTable(c, u.Self, voters, live, interfaces)
	if t != nil {
		sessions := u.Speaker.Status()
		t.Unrest, t.CutOff = unrest(live, sessions), isCutOff(u.Self.Name, live, sessions, view.Shortfalls)
		t.Interfaces = plan.WithForwarding(t.Interfaces, u.Forwarding.Interfaces())
	}
	u.setEnvironment(ctx, t, known, plan.Environment{Interfaces: interfaces, Uplinks: plan.Uplinks(c, u.Self, interfaces), Absent: plan.AbsentNodes(u.Self.Name, voters, live)})
	if !view.Applied || !known {
		return
	}
	if err := u.Steering.Apply(t); err != nil {
		u.Logger.Warn("packets are not steered between the nodes", "reason", err)
	}
}

// isCutOff reports whether a node has probably lost its network, and is not the last one alive: it hears no other node, and has
// lost all its routers or, if it has none, servers.
func isCutOff(self string, live []member.Member, sessions []bgp.SessionStatus, lacks member.Shortfalls) bool {
	if slices.ContainsFunc(live, func(m member.Member) bool { return m.Alive && m.Name != self }) {
		return false
	}
	if len(sessions) == 0 {
		return lacks != member.Shortfalls{}
	}
	return !slices.ContainsFunc(sessions, func(s bgp.SessionStatus) bool { return s.Established })
}

// heard returns the members by their heartbeats, for a node that has lost its log. Only
// members send heartbeats. It returns nil until this node hears another one.
func heard(live []member.Member) []store.Voter {
	var all []store.Voter
	for _, m := range live {
		all = append(all, store.Voter{Name: m.Name, Address: m.Control, Voting: true})
	}
	if len(all) < 2 {
		return nil
	}
	return all
}

// unrest returns a number that changes with everything that may make routers move flows to
// other nodes, as far as this node sees it: which members are alive, what they announce and with which bandwidth, and
// the state of this node's BGP sessions.
func unrest(live []member.Member, sessions []bgp.SessionStatus) uint64 {
	h := fnv.New64a()
	for _, m := range live {
		_, _ = fmt.Fprintln(h, m.Name, m.Alive, m.Ready, m.Draining, m.AllUnwell, m.Shifts, m.Unwell)
	}
	for _, s := range sessions {
		_, _ = fmt.Fprintln(h, s.Neighbor, s.Established, s.Flaps)
	}
	return h.Sum64()
}
