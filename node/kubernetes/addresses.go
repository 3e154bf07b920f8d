package kubernetes

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/kubernetes/mirror"
	"github.com/pharos-lb/pharos/node/kubernetes/translate"
)

const (
	// holdMissing is how long a Service keeps its address after it has vanished without a deletion, as in a restore of etcd.
	holdMissing = 24 * time.Hour
	// holdDeleted is how long a deletion is remembered. A new leader may not have applied the Service's objects yet.
	holdDeleted = 10 * time.Minute
	// holdRefused is how long a listener that the nodes refuse is left out, and holdFailed how long a Service is not written
	// after an error, so that a slow admission webhook for one does not delay the others.
	holdRefused, holdFailed = time.Minute, 15 * time.Second
	// repeatEvent is less than the hour for which an API server keeps an Event.
	repeatEvent = 30 * time.Minute
	writers     = 16
	// After mostRewrites writes of the same addresses, a Service's status is left alone for holdContested. Two controllers
	// would otherwise overwrite each other as fast as the API server allows.
	mostRewrites, holdContested = 5, time.Minute
)

// addresses gives the Services of one cluster their addresses. A Service first gets the finalizer, then its objects in the
// configuration, and then the address in its status. A deleted one loses its objects before its finalizer. So a leader
// may die after any step.
type addresses struct {
	*follower
	refused expiring[string] // see translate.Input.Refused
	warned  expiring[bool]   // the Events that were created

	mu      sync.Mutex
	deleted expiring[bool]
	missing map[string]time.Time // since when the cluster lacks a Service that has objects
	failed  expiring[string]     // why a Service could not be written
	unbound map[string]string    // see Controller.Unbound
	written expiring[written]    // by the Service's UID
}

// written is how often in a row the same addresses were written to a Service's status.
type written struct {
	addresses []netip.Addr
	times     int
}

func newAddresses(f *follower) *addresses {
	return &addresses{follower: f, refused: expiring[string]{}, deleted: expiring[bool]{}, failed: expiring[string]{}, warned: expiring[bool]{}, written: expiring[written]{}}
}

// note records whether the newest event of a Service is its deletion.
func (a *addresses) note(key string, deleted bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if delete(a.deleted, key); deleted {
		a.deleted.put(key, true, holdDeleted)
	}
}

// isMissing reports whether a Service keeps its objects although the cluster lacks it.
func (a *addresses) isMissing(key string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return !a.missing[key].IsZero()
}

// assign makes one pass over all Services.
func (a *addresses) assign(ctx context.Context, client *mirror.Client, state fsm.State, o mirror.Objects) error {
	if state.Snapshot.Config.KubernetesOf(a.cluster.Owner()) == nil {
		return nil // Only a trial has the cluster.
	}
	out, err := a.commit(ctx, state, o)
	if err != nil {
		a.report(ctx, func(*fsm.KubernetesStatus) {
			a.problems[0] = []string{"the Services' changes cannot be stored: " + reasonOf(err)}
		})
		return err
	}
	a.addUnbound(out.Results)
	var problems []string
	missing, pending := map[string]time.Time{}, 0
	for _, key := range out.Missing {
		problems = append(problems, key+": the cluster has lost this Service without deleting it, so it is still served for a day; create it again to keep or to delete it")
		missing[key] = cmp.Or(a.missing[key], time.Now())
	}
	a.mu.Lock()
	a.missing = missing
	failed, writes := a.failed.current(), a.written.current()
	a.mu.Unlock()
	a.warned.current()
	var group errgroup.Group
	group.SetLimit(writers)
	for key, service := range o.Services {
		result := out.Results[key]
		last := writes[string(service.UID)]
		contested := result != nil && last.times >= mostRewrites && slices.Equal(last.addresses, result.Addresses)
		if contested {
			result.Problems = append(result.Problems, translate.Problem{Reason: "StatusContested", Message: "another controller keeps overwriting its status: make that one ignore this Service"})
		}
		if result != nil {
			for _, p := range result.Problems {
				problems = append(problems, key+": "+p.Message)
			}
		}
		if translate.Claims(a.cluster, service) && (result == nil || len(result.Addresses) == 0) {
			pending++
		}
		if failed[key] == "" {
			a.write(ctx, &group, client, key, service, result, contested)
		}
	}
	_ = group.Wait() // The writers keep their errors.
	a.mu.Lock()
	for key, why := range a.failed.current() {
		problems = append(problems, key+": "+why)
	}
	a.mu.Unlock()
	a.report(ctx, func(s *fsm.KubernetesStatus) {
		s.Services, s.Pending, a.problems[0] = len(out.Missing), pending, problems
		for _, r := range out.Results {
			s.Services += min(len(r.Addresses), 1)
		}
	})
	return nil
}

// commit puts the objects of the Services into the configuration. It leaves out the listeners that the cluster refuses.
func (a *addresses) commit(ctx context.Context, state fsm.State, o mirror.Objects) (translate.Output, error) {
	owner, present := a.cluster.Owner(), state.Snapshot.Config
	a.mu.Lock()
	deleted := a.deleted.current()
	a.mu.Unlock()
	gone := func(key string) bool {
		since, missing := a.missing[key]
		return deleted[key] || missing && time.Since(since) > holdMissing
	}
	for {
		refused := a.refused.current()
		out := translate.Services(translate.Input{Cluster: a.cluster, Present: present, Service: o.Services, Gone: gone, Refused: refused})
		changes := diff.Changes(present.Part(owner), out.Part)
		if len(changes) == 0 {
			return out, nil
		}
		err := a.Apply(ctx, owner, state.Snapshot.Version, out.Part, "Kubernetes: "+servicesIn(changes, present, out.Part))
		faults, _ := apierr.Detail[*pharosv1.Faults](err)
		for _, f := range faults.GetFaults() {
			for _, name := range listenersAt(out.Part, f.GetPath()) {
				a.refused.put(name, f.GetMessage(), holdRefused)
			}
		}
		if len(a.refused) == len(refused) {
			return out, err
		}
	}
}

func reasonOf(err error) string {
	if faults, _ := apierr.Detail[*pharosv1.Faults](err); len(faults.GetFaults()) > 0 {
		return faults.GetFaults()[0].GetMessage()
	}
	return err.Error()
}

var objectPath = regexp.MustCompile(`^(vips|listeners|pools)\[(\d+)\]`)

// listenersAt returns the listeners that are, or use, the object with the path of an error.
func listenersAt(part config.Config, path string) (names []string) {
	m := objectPath.FindStringSubmatch(path)
	if m == nil {
		return nil
	}
	at, _ := strconv.Atoi(m[2]) // It has only digits.
	for i, l := range part.Listeners {
		if m[1] == "listeners" && i == at || m[1] == "vips" && l.VIP == part.VIPs[at].Name || m[1] == "pools" && l.Pool == part.Pools[at].Name {
			names = append(names, l.Name)
		}
	}
	return names
}

// servicesIn names some of the Services whose listeners or pools change, for the history.
func servicesIn(changes []diff.Change, configs ...config.Config) string {
	var keys []string
	for _, c := range configs {
		index := c.Index()
		for _, change := range changes {
			pool := index.Pool(change.Name)
			if l := index.Listener(change.Name); l != nil {
				pool = index.Pool(l.Pool)
			}
			if pool != nil && len(pool.Services) > 0 {
				keys = append(keys, pool.Services[0].Service)
			}
		}
	}
	return cmp.Or(listing.Some(slices.Compact(slices.Sorted(slices.Values(keys)))), "all Services")
}

// write starts the calls that bring a Service's finalizer, status and Events up to date. result is nil if it has no objects.
func (a *addresses) write(ctx context.Context, group *errgroup.Group, client *mirror.Client, key string, service *corev1.Service, result *translate.Result, contested bool) {
	call := func(what string, do func() error) {
		group.Go(func() error {
			// After a conflict, the watch brings the Service's next version.
			if err := do(); err != nil && ctx.Err() == nil && !apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
				a.mu.Lock()
				defer a.mu.Unlock()
				a.failed.put(key, fmt.Sprintf("%s: %.300s", what, err), holdFailed)
			}
			return nil
		})
	}
	update := func(finalizers []string, addresses []netip.Addr) {
		call("its status cannot be written", func() error {
			err := client.Update(ctx, service, finalizers, addresses)
			if err == nil {
				a.countWrite(service, addresses)
			}
			return err
		})
	}
	others := slices.DeleteFunc(slices.Clone(service.Finalizers), func(f string) bool { return f == translate.Finalizer })
	switch claimed, marked := translate.Claims(a.cluster, service), len(others) < len(service.Finalizers); {
	case claimed && !marked:
		update(append(others, translate.Finalizer), translate.Shown(service))
	case len(a.cluster.Addresses) == 0 && service.DeletionTimestamp == nil:
		// It only supplies servers, so the finalizer and the address may be those of another Pharos.
	case !claimed && marked:
		update(others, nil)
	case claimed && !contested && !result.Foreign && !equality.Semantic.DeepEqual(service.Status.LoadBalancer.Ingress, translate.Ingress(service, result.Addresses)):
		update(service.Finalizers, result.Addresses)
	}
	for _, p := range cmp.Or(result, &translate.Result{}).Problems {
		id := strings.Join([]string{string(service.UID), p.Reason, p.Message}, " ")
		if a.warned.has(id) {
			continue
		}
		a.warned.put(id, true, repeatEvent)
		call("its Event cannot be created", func() error { return client.Warn(ctx, service, a.Self, p.Reason, p.Message) })
	}
}

func (a *addresses) countWrite(service *corev1.Service, addresses []netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	id, now := string(service.UID), written{addresses, 1}
	if last := a.written[id].value; slices.Equal(last.addresses, addresses) {
		now.times += last.times
	}
	a.written.put(id, now, holdContested)
}

// expiring is a map whose entries expire.
type expiring[V any] map[string]expiry[V]

type expiry[V any] struct {
	value V
	until time.Time
}

func (e expiring[V]) put(key string, value V, d time.Duration) {
	e[key] = expiry[V]{value, time.Now().Add(d)}
}

func (e expiring[V]) has(key string) bool { return time.Now().Before(e[key].until) }

// current removes the entries that have expired, and returns the others.
func (e expiring[V]) current() map[string]V {
	all := make(map[string]V, len(e))
	for key, entry := range e {
		if e.has(key) {
			all[key] = entry.value
		} else {
			delete(e, key)
		}
	}
	return all
}
