package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"reflect"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/uplink"
)

// advertiser gives the BGP speaker the routes of the open gates.
type advertiser struct {
	self    nodefile.Config
	secrets plan.Secrets
	speaker bgpSpeaker
	logger  *slog.Logger
	uplinks *uplink.Keeper
	peering *uplink.Peering              // nil: the node announces no address of its own
	routes  *plan.RoutePlan              // This has the routes of the running configuration. It is nil until they are computed.
	ranks   map[netip.Addr]announce.Rank // see announce.Decider.Ranks
	ranker  plan.Ranker
	last    *bgp.State // the state that the speaker was last given; nil: it must be given again
	err     error      // This says why the speaker did not accept the last state.

	weigher  announce.Weigher
	weighted plan.Weighted
}

// state returns the state for the speaker in which the node announces those addresses of the running configuration for
// which open returns true.
func (a *advertiser) state(running *fsm.Desired, open func(netip.Addr) bool) (bgp.State, error) {
	if a.peering != nil {
		running = new(*running)
		running.Snapshot.Config = a.peering.In(running.Snapshot.Config)
	}
	if a.routes == nil || !a.routes.Holds(running) {
		routes, err := plan.NewRoutePlan(running, a.secrets, a.self)
		if err != nil {
			return bgp.State{}, err
		}
		a.routes = routes
	}
	return a.weighted.State(a.ranker.Ranked(a.routes.Announced(open), a.ranks), a.weigher.Bandwidths), nil
}

// update announces the open addresses, if that is a change. With leaving, the routes are the routers' last choice.
func (a *advertiser) update(ctx context.Context, running *fsm.Desired, open func(netip.Addr) bool, leaving bool) {
	state, err := a.state(running, open)
	if err != nil {
		a.err = err
		return
	}
	if leaving {
		state = state.GracefulShutdown()
	}
	if a.last == nil || !plan.SameRoutes(*a.last, state) && !reflect.DeepEqual(*a.last, state) {
		a.send(ctx, state)
	}
}

// send gives the speaker a new state, and records whether the speaker accepted it.
func (a *advertiser) send(ctx context.Context, state bgp.State) {
	err := a.speaker.Reconcile(ctx, a.peering.AddTo(state))
	if unconfirmed, ok := errors.AsType[*bgp.UnconfirmedError](err); ok {
		// The speaker has accepted the new state. The router has just not confirmed it yet,
		// or the session is about to end.
		a.logger.Warn("a router did not acknowledge an announcement", "neighbors", unconfirmed.Neighbors)
		err = nil
	}
	if err != nil {
		if a.err == nil || a.err.Error() != err.Error() {
			a.logger.Error("could not update the BGP announcements", "error", err)
		}
		a.err, a.last = err, nil
		return
	}
	a.err, a.last = nil, &state
}

// followUplinks decides how the node announces its own addresses. agreed is the cluster's newest state, without its trials.
func (a *advertiser) followUplinks(running, agreed *fsm.Desired, now time.Time) {
	if len(running.Trials()) == 0 {
		agreed = running
	}
	if p := a.uplinks.Step(running.Snapshot.Config, agreed.Snapshot.Config, a.speaker.Status, now); p != a.peering {
		a.peering, a.last = p, nil
	}
}
