package reconcile

import (
	"context"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// A node postpones a change whose servers are not resolved or checked yet, since applying it at once would cost traffic.
// Meanwhile it serves the running configuration, and reacts to faults as usual.

// postponement is a state that waits to be applied. The zero value is none.
type postponement struct {
	desired *fsm.Desired
	since   time.Time // A newer state keeps this time, so that a series of changes cannot prolong the wait.
	until   time.Time
	retry   bool // The configuration has failed before.
}

// schedule applies a state, or postpones it. The caller must call it again for the postponed state after each event.
func (r *Reconciler) schedule(ctx context.Context, desired fsm.Desired, now time.Time) {
	p := &r.postponed
	retry := r.failed != nil && r.failed.Snapshot.Config.Is(desired.Snapshot.Config)
	if p.desired == nil || p.retry && !retry {
		p.since = now
	}
	if r.running != nil {
		p.desired, p.retry, p.until = &desired, retry, p.since.Add(r.names.Prefetch(desired, *r.running))
	}
	switch {
	case !now.Before(p.until):
		*p = postponement{}
		r.names.EndPrefetch()
		r.try(ctx, desired)
	case retry && desired.Revision != r.failed.Revision: // A failure can last for days, and must not delay each denial.
		r.failed = &desired
		r.applyWithoutConfig(ctx, desired)
	}
}
