package probe

import (
	"context"
	"sync"
	"time"
)

// Probes of hundreds of listeners at once take longer together than each of them may take. They are
// then answered late, count as failed, and are repeated at once, so a node that is short of CPU
// time would do little else from then on. Therefore targets that have just answered late take turns.
// So do the first probes of new targets, which all come at once, and have no traffic yet that they
// would have to protect. A target that gives no answer, or a wrong one, never waits: it falls as soon
// as ever.
const (
	// turns is how many targets that are new or have answered late are probed at a time.
	turns = 8
	// turnLimit is for how long after a late answer a target takes turns. So no probe is put off longer.
	turnLimit = time.Second
)

// isNew reports whether nothing is known about a target yet.
func (v *SelfCheck) isNew(t Target) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.state.Targets[t.Key] == Verdict{}
}

// takeTurn waits until a target that was new or answered late at some time may be probed. Call done
// after the probe.
func (v *SelfCheck) takeTurn(ctx context.Context, t Target, answered time.Time) (done func()) {
	left := turnLimit - time.Since(answered)
	if left <= 0 {
		return func() {}
	}
	select {
	case v.turns <- struct{}{}:
		give := sync.OnceFunc(func() { <-v.turns })
		overdue := time.AfterFunc(t.Timeout, give) // a target that hangs must not hold up the others
		return func() {
			overdue.Stop()
			give()
		}
	case <-time.After(left):
	case <-ctx.Done():
	}
	return func() {}
}
