package l7

import (
	"context"

	"github.com/pharos-lb/pharos/proxy/step"
)

// paced delays the request in view if its client slows other clients down. It reports whether the
// request waits.
func (pl *pipeline) paced() bool {
	x := pl.x
	if x.site.Pacer == nil {
		return false
	}
	client := x.site.Pacer.Paced(x.request.client)
	if client == nil || x.l.Probe {
		return false
	}
	x.l.Paced.Add(1)
	longest := x.site.HTTP.Exchange / 2 // pacing must never cause a timeout
	pl.hold(func(ctx context.Context) func(step.Request) step.Result {
		ctx, cancel := context.WithTimeout(ctx, longest)
		defer cancel()
		client.Wait(ctx)
		return nil
	}, x.site.Steps)
	return true
}

// notePace tells the listener's pacer of a request that has ended.
func (ac *accounting) notePace() {
	x := ac.x
	if x.site.Pacer == nil || x.l.Probe {
		return
	}
	answer := x.answer.first - x.began
	if x.answer.first == 0 || x.attempt.sent == 0 {
		answer = 0
	}
	x.site.Pacer.Note(x.w.number, x.request.client, answer, x.w.loop.Now())
}
