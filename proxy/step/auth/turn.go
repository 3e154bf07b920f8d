package auth

import (
	"context"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/cores"
	"github.com/pharos-lb/pharos/proxy/step"
)

// checks limits how many passwords and tokens are verified at a time, so that one processor stays
// free for the event loops. waiting counts the running checks and those that wait for their turn.
// Beyond maxWaiting, clients are told to try again later.
var (
	checks  = make(chan struct{}, cores.BesideLoops())
	waiting atomic.Int64
)

const maxWaiting = 500

// inTurn makes a request wait for a check that needs much CPU time. prepare may wait for other
// servers, and returns the check or a refusal.
func inTurn(prepare func() (check func() step.Result, refused step.Result)) step.Result {
	if waiting.Load() >= maxWaiting {
		return step.Result{Refusal: tooMany}
	}
	waiting.Add(1)
	return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result {
		defer waiting.Add(-1)
		check, result := prepare()
		if check != nil {
			select {
			case checks <- struct{}{}:
				result = check()
				<-checks
			case <-ctx.Done():
				result.Refusal = tooMany
			}
		}
		return func(step.Request) step.Result { return result }
	}}
}
