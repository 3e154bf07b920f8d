// Package admission bounds how many calls of the control API work at the same time, so that no owner and no token below
// the role admin can take a node's memory, or keep others waiting.
package admission

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/security"
)

// working is how many calls of one tenant may work at the same time, by their load.
var working = [...]int{calls.Light: 16, calls.Document: 2, calls.Search: 2, calls.Stream: 128}

const (
	ownersSearches = 6   // of all owners together
	maxOpen        = 512 // calls of one tenant, including those that wait for their turn or for an event
	patience       = 30 * time.Second
)

// Queue makes calls wait for their turn. The zero value is ready, and its methods may be called at the same time.
type Queue struct {
	mu       sync.Mutex
	tenants  map[tenant]*share // those with open calls
	searches slots             // of all owners. An owner waits here with few calls at a time, so the owners take turns.
}

// tenant is an owner, or a role of the platform.
type tenant struct {
	owner string
	role  security.Role
}

func (t tenant) String() string {
	if t.owner != config.Platform {
		return config.OwnerName(t.owner)
	}
	return "the role " + t.role.String()
}

type share struct {
	open  int
	lanes [len(working)]slots
}

// slots is a semaphore. Channels serve those who wait in the order of their arrival.
type slots chan struct{}

// turn is the place of one call in the queue.
type turn struct {
	tenant tenant
	needs  []slots

	mu   sync.Mutex
	held int // the call has this many of needs
}

type turnKey struct{}

// Enter waits until a call may work. The caller reads the request after that, and calls leave once it has sent the
// answer. The error is a gRPC status.
func (q *Queue) Enter(ctx context.Context, from security.Caller, load calls.Load) (_ context.Context, leave func(), _ error) {
	who := tenant{owner: from.Owner}
	if from.Owner == config.Platform {
		if who.role = from.Role; !from.Operator {
			who.role = security.Admin
		}
	}
	if who.role == security.Admin && load != calls.Search {
		return ctx, func() {}, nil // Whoever repairs the cluster never waits.
	}
	t, err := q.open(who, load)
	if err != nil {
		return ctx, nil, err
	}
	leave = func() {
		t.release()
		q.close(who)
	}
	if err := t.acquire(ctx); err != nil {
		leave()
		return ctx, nil, err
	}
	return context.WithValue(ctx, turnKey{}, t), leave, nil
}

func (q *Queue) open(who tenant, load calls.Load) (*turn, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.tenants == nil {
		q.tenants, q.searches = map[tenant]*share{}, make(slots, ownersSearches)
	}
	s := q.tenants[who]
	if s == nil {
		s = new(share)
		q.tenants[who] = s
	}
	if s.lanes[load] == nil {
		s.lanes[load] = make(slots, working[load])
	}
	lane := s.lanes[load]
	switch {
	case s.open == maxOpen:
		return nil, status.Errorf(codes.ResourceExhausted, "%s has %d open calls on this node, the limit: make fewer at once", who, maxOpen)
	case load == calls.Stream && len(lane) == cap(lane):
		return nil, status.Errorf(codes.ResourceExhausted, "%s has %d watches on this node, the limit: end one", who, cap(lane))
	}
	s.open++
	t := &turn{tenant: who, needs: []slots{lane}}
	if load == calls.Search && who.owner != config.Platform {
		t.needs = append(t.needs, q.searches)
	}
	return t, nil
}

func (q *Queue) close(who tenant) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.tenants[who]
	s.open--
	if s.open == 0 {
		delete(q.tenants, who)
	}
}

func (t *turn) acquire(ctx context.Context) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	limit := time.After(patience)
	for ; t.held < len(t.needs); t.held++ {
		select {
		case t.needs[t.held] <- struct{}{}:
		case <-limit:
			return status.Errorf(codes.ResourceExhausted,
				"the call of %s has waited %v for its turn on this node: make fewer at once, or try again", t.tenant, patience)
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
	return nil
}

func (t *turn) release() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.needs[:t.held] {
		<-s
	}
	t.held = 0
}

// Pause lets other calls work while that of ctx only waits.
func Pause(ctx context.Context) {
	if t, ok := ctx.Value(turnKey{}).(*turn); ok {
		t.release()
	}
}

// Resume waits until a call may work again after Pause. The caller must hold no lock. The error is a gRPC status.
func Resume(ctx context.Context) error {
	if t, ok := ctx.Value(turnKey{}).(*turn); ok {
		return t.acquire(ctx)
	}
	return nil
}
