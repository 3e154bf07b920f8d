package auth

import (
	"context"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/cores"
	"github.com/pharos-lb/pharos/proxy/step"
)

// checks are the passwords and tokens that are being checked, at most one for each processor but
// one, which stays for the event loops. waiting counts those that wait for that as well, of which
// there are at most maxWaiting: others are told to come back.
var (
	checks  = make(chan struct{}, cores.BesideLoops())
	waiting atomic.Int64
)

const maxWaiting = 500

// inTurn has a request wait for a check that takes a processor long. prepare may wait for
// others, and returns the check, or a refusal.
func inTurn(prepare func() (func() step.Result, step.Refusal)) step.Result {
	if waiting.Load() >= maxWaiting {
		return step.Result{Refusal: tooMany}
	}
	waiting.Add(1)
	return step.Result{Wait: func(ctx context.Context) func(step.Request) step.Result {
		defer waiting.Add(-1)
		check, refused := prepare()
		result := step.Result{Refusal: refused}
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
