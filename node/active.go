package node

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// leaderGrace is the time that a new leader gets to report the failovers that happened while the
// cluster had none. Until then, the other nodes do not return to the servers that were agreed on before.
const leaderGrace = 3 * time.Second

// activeCluster lists the methods of store.Store that the activator uses.
type activeCluster interface {
	WatchLeader() (name, address string, changed <-chan struct{})
	State() fsm.State
	Submit(context.Context, fsm.Command) (fsm.Result, error)
}

// activeProxy lists the methods of proxy.Proxy that the activator uses.
type activeProxy interface {
	Active() map[string]pool.Active
	FollowCluster(bool)
}

// activator makes all nodes use the same server of each pool with balance active_passive. Each proxy
// fails over by itself, since traffic must not wait for the cluster. The leader then stores its own
// choice, and the other nodes take it over. Only the leader does so: two nodes that reach different
// servers would otherwise move the clients back and forth.
type activator struct {
	self    string
	cluster activeCluster
	proxy   activeProxy
	view    func() *View // There is a new View after each change of a server's health, and at least once a second.
	logger  *slog.Logger

	failure string // This error was logged last.
}

// Run works until ctx ends.
func (a *activator) Run(ctx context.Context) error {
	defer a.proxy.FollowCluster(false)
	var known string
	var since time.Time
	for {
		v := a.view()
		leader, _, changed := a.cluster.WatchLeader()
		if leader != known {
			known, since = leader, time.Now()
		}
		if active := a.proxy.Active(); len(active) > 0 {
			a.proxy.FollowCluster(leader != "" && leader != a.self && time.Since(since) >= leaderGrace)
			if leader == a.self {
				a.report(ctx, active)
			}
		}
		select {
		case <-v.replaced:
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}

// report stores the choices of this node that differ from those of the cluster. Run repeats what fails.
func (a *activator) report(ctx context.Context, active map[string]pool.Active) {
	ctx, cancel := context.WithTimeout(ctx, leaderGrace)
	defer cancel()
	for name, one := range active {
		if !one.Usable || one.Own == one.Agreed {
			continue
		}
		command := fsm.Command{By: a.self, Activate: &fsm.Activate{Pool: name, From: one.Agreed, To: one.Own}}
		if state := a.cluster.State(); state.Active[name] != one.Agreed || !state.Snapshot.Config.ActivePassive()[name] {
			continue // The proxy is behind the cluster, or has the pool only on trial. Refused commands would fill the log.
		}
		result, err := a.cluster.Submit(ctx, command)
		if err == nil {
			err = result.Err()
		}
		switch {
		case err == nil, errors.Is(err, fsm.ErrConflict): // After a conflict, the proxy gets the newer state.
			a.failure = ""
		case !errors.Is(err, context.Canceled) && err.Error() != a.failure:
			a.failure = err.Error()
			a.logger.Error("the other nodes could not be told which server is active", "pool", name, "server", one.Own, "error", err)
		}
	}
}
