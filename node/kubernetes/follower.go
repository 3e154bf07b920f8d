package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/kubernetes/mirror"
	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

const (
	// settle is how long after a list a Service keeps its servers if the objects for them are missing. After a restore
	// of etcd, the cluster's controllers and kubelets need a moment to write them again.
	settle = 5 * time.Minute
	// revisit is the longest time between two passes over the Services, for what depends on the time.
	revisit = 10 * time.Second
	// pause lets a burst of changes become one entry of the log.
	pause        = 20 * time.Millisecond
	mostProblems = 10
)

// follower follows one cluster. Endpoints and addresses have a goroutine each, so that a slow write to a Service delays
// no endpoint.
type follower struct {
	*Controller
	cluster   config.Kubernetes
	logger    *slog.Logger
	addresses *addresses

	mu         sync.Mutex
	listed     time.Time
	lostSlices map[string]bool // the Services with an EndpointSlice whose deletion was seen since the last list
	read       time.Time       // of the last check of the API server that has passed
	reported   time.Time       // when the status got its failure
	status     fsm.KubernetesStatus
	problems   [2][]string // those of the addresses, and of the endpoints

	reporting sync.Mutex // keeps the reports in their order
}

func newFollower(c *Controller, cluster config.Kubernetes) *follower {
	f := &follower{Controller: c, cluster: cluster, logger: c.Logger.With("cluster", cluster.Name), lostSlices: map[string]bool{}}
	f.addresses = newAddresses(f)
	state, _ := c.Cluster.Watch()
	var known bool
	if f.status, known = state.Kubernetes[cluster.Name]; known && f.status.Failure == "" {
		f.read = time.Now() // The last leader has read it until now.
	} else {
		f.read = f.status.Read
	}
	return f
}

// run starts again after each failure, with new lists and with the kubeconfig as it is then.
func (f *follower) run(ctx context.Context) {
	for {
		err := f.session(ctx)
		if ctx.Err() != nil {
			return
		}
		f.report(ctx, func(s *fsm.KubernetesStatus) {
			if s.Failure == "" {
				f.logger.Warn("the Kubernetes cluster cannot be read, so its Services stay as they are", "error", err)
			}
			if s.Failure == "" || time.Since(f.reported) > time.Minute { // Errors differ in their port numbers, and each would be an entry of the log.
				s.Failure, s.Read, f.reported = fmt.Sprintf("%s: %.500s", f.Self, err), f.read.Round(0).UTC(), time.Now()
			}
		})
		select {
		case <-time.After(retryInterval):
		case <-ctx.Done():
			return
		}
	}
}

// session follows the cluster until its API server fails.
func (f *follower) session(ctx context.Context) error {
	client, err := mirror.NewClient(f.cluster.Kubeconfig)
	if err != nil {
		return err
	}
	var loops sync.WaitGroup
	defer loops.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	services, endpoints := make(chan struct{}, 1), make(chan struct{}, 1)
	m := mirror.New(client, func(e mirror.Event) {
		f.note(e)
		if wake(endpoints); !e.Slice {
			wake(services)
		}
	})
	loops.Go(func() { f.loop(ctx, m, endpoints, f.copyEndpoints) })
	loops.Go(func() {
		f.loop(ctx, m, services, func(ctx context.Context, state fsm.State, o mirror.Objects) error {
			return f.addresses.assign(ctx, client, state, o)
		})
	})
	loops.Go(func() { f.addresses.watchPorts(ctx, func() { wake(services) }) })
	return m.Run(ctx, func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.read = time.Now()
	})
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (f *follower) note(e mirror.Event) {
	if !e.Slice {
		f.addresses.note(e.Service, e.Deleted)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case e.Listed:
		f.listed = time.Now()
		clear(f.lostSlices)
	case e.Deleted && time.Since(f.listed) < settle:
		f.lostSlices[e.Service] = true
	}
}

// loop makes a pass whenever the mirror, the configuration or the trials have changed.
func (f *follower) loop(ctx context.Context, m *mirror.Mirror, woken <-chan struct{}, pass func(context.Context, fsm.State, mirror.Objects) error) {
	failure := ""
	for ctx.Err() == nil {
		state, next := f.Cluster.Watch()
		wait := revisit
		if objects, ok := m.Objects(); ok {
			if err := pass(ctx, state, objects); err == nil {
				failure = ""
			} else if wait = retryInterval; ctx.Err() == nil && err.Error() != failure {
				failure = err.Error()
				f.logger.Warn("a change from Kubernetes could not be stored, and is tried again", "error", err)
			}
			time.Sleep(pause)
		}
		for again, due := time.After(wait), false; !due; {
			select {
			case <-next:
				var now fsm.State
				now, next = f.Cluster.Watch()
				due = now.Snapshot.Version != state.Snapshot.Version || !slices.Equal(now.Trials(), state.Trials())
			case <-woken:
				due = true
			case <-again:
				due = true
			case <-ctx.Done():
				return
			}
		}
	}
}

// copyEndpoints brings the servers of the Services that pools use up to date.
func (f *follower) copyEndpoints(ctx context.Context, state fsm.State, o mirror.Objects) error {
	f.mu.Lock()
	settled, lost := time.Since(f.listed) >= settle, maps.Clone(f.lostSlices)
	f.mu.Unlock()
	found, used := map[string]fsm.Endpoints{}, fsm.ServicesOf(state.Desired)
	var problems []string
	for source, wanted := range used {
		if wanted.Cluster != f.cluster.Name {
			continue
		}
		was, known := state.Endpoints[source]
		now, certain, err := f.endpointsOf(wanted, o)
		if err != nil && !f.addresses.isMissing(wanted.Service) {
			problems = append(problems, wanted.Service+": "+err.Error())
		}
		// A Service that has lost its last server by a gap in a list keeps them.
		if certain = certain || lost[wanted.Service] || settled && !f.addresses.isMissing(wanted.Service); !known || certain && !maps.Equal(was, now) {
			found[source] = now
		}
	}
	unused := slices.ContainsFunc(slices.Collect(maps.Keys(state.Endpoints)), func(source string) bool { _, is := used[source]; return !is })
	if len(found) > 0 || unused {
		if err := f.tell(ctx, fsm.FollowKubernetes{Endpoints: found}); err != nil {
			return err
		}
	}
	f.report(ctx, func(s *fsm.KubernetesStatus) { s.Failure, s.Read, f.problems[1] = "", time.Time{}, problems })
	return nil
}

// endpointsOf returns the servers of a Service's port. certain is false if objects for them are missing.
func (f *follower) endpointsOf(wanted config.ServiceServers, o mirror.Objects) (_ fsm.Endpoints, certain bool, _ error) {
	service := o.Services[wanted.Service]
	if service == nil {
		return nil, false, errors.New("a pool uses this Service, but the cluster does not have it")
	}
	port := translate.PortOf(service, wanted)
	if port == nil {
		return nil, true, fmt.Errorf("a pool uses its port %d, which it does not have", wanted.Port)
	}
	found, complete := translate.Endpoints(f.cluster, service, port, o.Slices[wanted.Service], o.Nodes)
	if len(found) == 0 {
		return found, complete, translate.CheckNodes(f.cluster, service, port, o.Nodes)
	}
	return found, complete, nil
}

// report changes the cluster's status, and writes it to the log if the state has another one. change runs with f.mu held.
func (f *follower) report(ctx context.Context, change func(*fsm.KubernetesStatus)) {
	f.reporting.Lock()
	defer f.reporting.Unlock()
	f.mu.Lock()
	change(&f.status)
	if f.status.Failure == "" {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(f.problems[:]...))))
		if len(all) > mostProblems {
			all = append(all[:mostProblems], fmt.Sprintf("%d more: see the Events of the Services", len(all)-mostProblems))
		}
		f.status.Problems = all
	}
	status := f.status
	f.mu.Unlock()
	state, _ := f.Cluster.Watch()
	if was, known := state.Kubernetes[f.cluster.Name]; !known || !reflect.DeepEqual(was, status) {
		_ = f.tell(ctx, fsm.FollowKubernetes{Statuses: map[string]fsm.KubernetesStatus{f.cluster.Name: status}}) // The next pass repeats it.
	}
}
