package peers

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/calls"
)

// defaultIdle is how long a change of the configuration is awaited by default, not counting a change of neighbors or VIPs.
const defaultIdle = 25 * time.Second

var errInProgress = errors.New("the change of neighbors or VIPs is still in progress")

// Wait says how long a call waits for the members to run a revision.
type Wait struct {
	Limit time.Duration
	Idle  time.Duration // The wait ends early when no change of neighbors or VIPs has been in progress for this long. 0: never
}

// WaitFor returns the wait for the timeout of a request, which may be nil. most limits how far the default is extended.
func WaitFor(asked *durationpb.Duration, most time.Duration) (Wait, error) {
	if asked == nil {
		return Wait{Limit: min(max(most, defaultIdle), calls.MaxWait), Idle: defaultIdle}, nil
	}
	timeout, err := calls.WaitTimeout(asked)
	return Wait{Limit: timeout}, err
}

// start returns a context that ends with the wait.
func (w Wait) start(ctx context.Context, inProgress func() bool) (_ context.Context, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, w.Limit)
	if w.Idle == 0 {
		return ctx, cancel
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		defer cancel()
		tick := time.NewTicker(gossipPoll)
		defer tick.Stop()
		for last := time.Now(); time.Since(last) < w.Idle; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if inProgress() {
				last = time.Now()
			}
		}
	})
	return ctx, func() { cancel(); watching.Wait() }
}

// changing returns the live members that have yet to finish a change of neighbors or VIPs. After a failure there are none,
// since the others then wait for a correction.
func (g *Group) changing() (names []string) {
	for _, m := range g.liveness.Members() {
		if m.Alive && m.ChangeFailed {
			return nil
		} else if m.Alive && m.Changing {
			names = append(names, m.Name)
		}
	}
	return names
}
