// Package events streams the changes of the configuration, members, servers and VIPs to callers of Watch.
package events

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/pharos-lb/pharos/cluster/api/access"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/scope"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config"
)

// Service implements Watch.
type Service struct {
	host.Host
	Peers    *peers.Group
	Access   *access.Service
	Stopping <-chan struct{} // closed when the server stops, which ends the calls that wait

	watchers watchers
}

// The kinds of events.
const (
	eventConfig    = "config"
	eventOperation = "operation"
	eventServer    = "server"
	eventMember    = "member"
	eventVIP       = "vip"
)

var eventKinds = []string{eventConfig, eventOperation, eventServer, eventMember, eventVIP}

// eventsKept is how many events a caller may be behind when the next change comes. One change can
// give an event for each server, and several such changes can follow each other at once. The events
// take about 20 MB, and all callers share them.
const eventsKept = 1 << 16

// watchers has the callers of Watch. The node is looked at only while there are any.
type watchers struct {
	mu      sync.Mutex
	all     map[*watcher]bool
	stop    context.CancelFunc // ends the present look
	looking sync.WaitGroup
}

// watcher has the events that wait for one caller.
type watcher struct {
	owner string        // The caller wants only what this owner may see, or everything if it is empty.
	kinds []string      // The caller wants these kinds, or all if there are none.
	news  chan struct{} // It has a value if next should be called.

	mu      sync.Mutex
	waiting []*pharosv1.Event
	slow    bool // The caller was too far behind, and has lost events.
}

// subscribe adds a caller.
func (s *Service) subscribe(request *pharosv1.WatchRequest) *watcher {
	w := &watcher{owner: request.GetOwner(), kinds: request.GetKinds(), news: make(chan struct{}, 1)}
	all := &s.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	if len(all.all) == 0 {
		ctx, cancel := context.WithCancel(context.Background())
		all.all, all.stop = make(map[*watcher]bool), cancel
		changes := s.Node.Changes()
		before := s.observe(ctx) // no later change is lost
		all.looking.Go(func() { s.followChanges(ctx, changes, before) })
	}
	all.all[w] = true
	return w
}

func (s *Service) unsubscribe(w *watcher) {
	all := &s.watchers
	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.all, w)
	if len(all.all) == 0 {
		all.stop()
	}
}

// followChanges sends events to all callers until ctx ends.
func (s *Service) followChanges(ctx context.Context, changes <-chan struct{}, before observation) {
	for {
		select {
		case <-changes:
		case <-ctx.Done():
			return
		}
		changes = s.Node.Changes()
		now := s.observe(ctx)
		events := s.between(before, now)
		before = now
		s.watchers.mu.Lock()
		if ctx.Err() == nil { // otherwise, another look may have begun
			for w := range s.watchers.all {
				w.take(events)
			}
		}
		s.watchers.mu.Unlock()
	}
}

func (w *watcher) wants(e *pharosv1.Event) bool {
	// Members and VIPs serve all owners. Without a history, an event does not say whose change it is, or anything else.
	common := e.GetKind() == eventMember || e.GetKind() == eventVIP || e.GetKind() == eventConfig && e.GetBy()+e.GetComment()+e.GetOwner() == ""
	return (len(w.kinds) == 0 || slices.Contains(w.kinds, e.GetKind())) && (w.owner == config.Platform || w.owner == e.GetOwner() || common)
}

// take keeps all events of one change, however many they are, unless the caller is too far behind.
func (w *watcher) take(events []*pharosv1.Event) {
	if len(events) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	defer w.wake()
	if !slices.ContainsFunc(events, w.wants) {
		return
	}
	if w.slow || len(w.waiting) >= eventsKept {
		w.waiting, w.slow = nil, true
		return
	}
	for _, e := range events {
		if w.wants(e) {
			w.waiting = append(w.waiting, e)
		}
	}
}

func (w *watcher) wake() {
	select {
	case w.news <- struct{}{}:
	default:
	}
}

// next returns the oldest event that waits, or nil if there is none.
func (w *watcher) next() (*pharosv1.Event, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.slow {
		return nil, status.Error(codes.ResourceExhausted, "the caller reads events too slowly: watch again with after_revision")
	}
	if len(w.waiting) == 0 {
		return nil, nil
	}
	e := w.waiting[0]
	w.waiting[0] = nil // The array must not keep the event in memory.
	if w.waiting = w.waiting[1:]; len(w.waiting) > 0 {
		w.wake()
	} else {
		w.waiting = nil
	}
	return e, nil
}

// Watch implements pharosv1.ControlServer.
func (s *Service) Watch(request *pharosv1.WatchRequest, stream grpc.ServerStreamingServer[pharosv1.Event]) error {
	for _, kind := range request.GetKinds() {
		if !slices.Contains(eventKinds, kind) {
			return listing.Known("kind of event", kind, eventKinds)
		}
	}
	state := s.Cluster.State()
	after := request.AfterRevision
	if after != nil && (!history.Reaches(state, *after) || history.MergedSince(state, request.GetOwner(), *after)) {
		return status.Errorf(codes.OutOfRange, "the history does not reach back to revision %d: read the current state, and watch without after_revision", *after)
	}
	w := s.subscribe(request)
	defer s.unsubscribe(w)
	revision, version := *cmp.Or(request.AfterRevision, &state.Revision), state.Snapshot.Version
	state = s.Cluster.State()
	// The caller may have to wait long for the first event, but knows now that it will come.
	if err := stream.SendHeader(metadata.Pairs(transport.SinceHeader, strconv.FormatUint(revision, 10))); err != nil {
		return err
	}
	send := func(e *pharosv1.Event) error {
		if err := s.Access.CheckStillAuthorized(stream.Context()); err != nil {
			return err
		}
		if e == nil || !w.wants(e) {
			return nil // Such a change still ends the call of one who has lost access.
		}
		if e.GetKind() == eventVIP && w.owner != config.Platform {
			seen := scope.Of(w.owner, s.Node.Running())
			if !seen.VIPs()(e.GetName()) {
				return nil
			}
			e = proto.CloneOf(e) // All callers share it.
			e.Reason = seen.Reason(e.GetState(), e.GetReason())
		}
		return stream.Send(e)
	}
	for _, e := range committedSince(history.Of(state, w.owner).State, revision, version) {
		if err := send(e); err != nil {
			return err
		}
	}
	for {
		select {
		case <-w.news:
			e, err := w.next()
			if err != nil {
				return err
			}
			if (e.GetKind() == eventConfig || e.GetKind() == eventOperation) && e.GetRevision() <= state.Revision {
				continue // it was sent above
			}
			if err := send(e); err != nil {
				return err
			}
		case <-s.Stopping:
			return status.Errorf(codes.Unavailable, "%s is stopping: watch another node", s.Identity.Name())
		case <-stream.Context().Done():
			return status.FromContextError(stream.Context().Err()).Err()
		}
	}
}

// Wait returns when the goroutine that feeds the callers has ended. All calls must have ended first.
func (s *Service) Wait() { s.watchers.looking.Wait() }
