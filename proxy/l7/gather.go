package l7

import (
	"context"

	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// gathering is the beginning of a request's body, which no server has got yet. A step wants to see
// it first, or the listener waits for bodies. It goes on to the server with the request.
type gathering struct {
	x       *exchange
	h       *held      // the step that waits; nil: the listener does
	target  *pool.Pool // where the request goes if the listener waits
	most    int        // no more is taken than this, and what came with it
	wait    func(context.Context, []byte, bool) func(step.Request) step.Result
	open    bool // more is taken
	body    []byte
	whole   bool
	trailer []http1.Field
	counted int64 // of w.gathered
}

// maxGathered bounds what is gathered of all bodies together, since their clients' windows were
// given back. Beyond it, steps see less than they want.
const maxGathered = 256 << 20

// gather has the request in view wait until a step has seen its body.
func (x *exchange) gather(want *step.Gather, rest []step.Step) {
	g := x.gathering
	if g == nil {
		g = &gathering{x: x, whole: !x.request.withBody}
		x.gathering = g
	}
	expects := x.w.view.req.Continue
	g.h, g.most, g.wait = x.suspend(rest), want.Most, want.Wait
	g.open = !g.whole && len(g.body) < g.most
	if !g.open {
		g.finish()
		return
	}
	if expects {
		g.h.request.Continue = false // the server must not say it again
		x.inviteBody()
	}
}

// inviteBody says "100 Continue" to a client that waits for that before it sends its body (RFC 9110
// section 10.1.1).
func (x *exchange) inviteBody() {
	res := &x.w.response
	res.Make(100, []byte("Continue"), nil, 0, true)
	x.down.interim(res)
	x.down.flush()
}

// take takes a piece of the body.
func (g *gathering) take(b []byte, done bool, trailer []http1.Field) {
	g.body, g.whole = append(g.body, b...), done
	g.trailer = cloneFields(g.trailer, trailer)
	g.counted += int64(len(b))
	if all := g.x.w.gathered.Add(int64(len(b))); done || len(g.body) >= g.most || all > maxGathered {
		g.finish()
	}
}

// finish shows the step what has come, or lets the request go to its pool.
func (g *gathering) finish() {
	g.open = false
	if g.h == nil {
		g.x.bodyHasCome(g.target)
		return
	}
	seen, whole := g.body, g.whole
	if len(seen) > g.most {
		seen, whole = seen[:g.most], false
	}
	g.x.await(g.h, func(ctx context.Context) func(step.Request) step.Result { return g.wait(ctx, seen, whole) })
}

// ungather gives the body back to the request, so that the next server gets it behind the
// head. It reports false if a step has ended the exchange for it.
func (x *exchange) ungather() bool {
	g := x.gathering
	if g == nil {
		return true
	}
	body, whole, trailer := g.body, g.whole, g.trailer
	x.dropGathered()
	if !x.request.withBody {
		return true
	}
	b, passes := x.throughSteps(body, whole)
	if !passes {
		return false
	}
	r := &x.request
	r.done, r.late = whole, x.allowed(trailer)
	r.again = append(r.again[:0], b...)
	if x.mirror != nil {
		x.mirror.feed(b, whole, r.late)
	}
	return true
}

// dropGathered forgets what was gathered.
func (x *exchange) dropGathered() {
	if g := x.gathering; g != nil {
		x.w.gathered.Add(-g.counted)
		x.request.done = x.request.done || g.whole
		x.gathering = nil
		if g == x.upload {
			*g = gathering{} // an idle connection must not keep the body and the pool in memory
		}
	}
}
