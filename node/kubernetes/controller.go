// Package kubernetes does the leader's work with Kubernetes clusters. It gives Services of type LoadBalancer their
// addresses and objects, and copies the endpoints of Services into the replicated state. So nodes serve them without
// an API server, also after a restart, and the next leader continues where this one was.
package kubernetes

import (
	"cmp"
	"context"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/tasks"
)

// Cluster lists the methods of store.Store that a Controller needs.
type Cluster interface {
	WatchLeader() (name, address string, changed <-chan struct{})
	Watch() (fsm.State, <-chan struct{})
	Submit(context.Context, fsm.Command) (fsm.Result, error)
}

// Controller follows the Kubernetes clusters of the configuration while this node leads.
type Controller struct {
	Self    string
	Cluster Cluster
	// Apply replaces an owner's part of the configuration: see configure.Service.ApplyPart.
	Apply func(ctx context.Context, owner string, base uint64, part config.Config, comment string) error
	// Unbound says where and why listeners cannot be bound: see peers.Group.UnboundListeners. It may be nil.
	Unbound func(context.Context) map[string]string
	Logger  *slog.Logger
}

// retryInterval is the time until the next attempt after an error.
const retryInterval = time.Second

// Run starts and stops a follower for each cluster, as the leader and the configuration change.
func (c *Controller) Run(ctx context.Context) error {
	type job struct {
		cluster config.Kubernetes
		stop    func()
	}
	var jobs []job
	keep := func(wanted []config.Kubernetes) {
		jobs = slices.DeleteFunc(jobs, func(j job) bool {
			ends := !slices.ContainsFunc(wanted, func(k config.Kubernetes) bool { return reflect.DeepEqual(k, j.cluster) })
			if ends {
				j.stop()
			}
			return ends
		})
	}
	defer keep(nil)
	for {
		leader, _, led := c.Cluster.WatchLeader()
		state, next := c.Cluster.Watch()
		var wanted []config.Kubernetes
		var again <-chan time.Time
		if leader == c.Self {
			wanted = fsm.KubernetesOf(state.Desired)
			// An empty command removes what belongs to a cluster that is gone.
			if len(state.Kubernetes) > len(wanted) && c.tell(ctx, fsm.FollowKubernetes{}) != nil {
				again = time.After(retryInterval)
			}
		}
		keep(wanted)
		for _, k := range wanted {
			if !slices.ContainsFunc(jobs, func(j job) bool { return j.cluster.Name == k.Name }) {
				jobs = append(jobs, job{k, tasks.Start(ctx, newFollower(c, k).run)})
			}
		}
		select {
		case <-led:
		case <-next:
		case <-again:
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *Controller) tell(ctx context.Context, found fsm.FollowKubernetes) error {
	result, err := c.Cluster.Submit(ctx, fsm.Command{By: c.Self, FollowKubernetes: &found})
	return cmp.Or(err, result.Err())
}
