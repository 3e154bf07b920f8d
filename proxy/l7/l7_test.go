package l7

import (
	"context"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

func (s state) String() string {
	return [...]string{"idle", "routing", "waiting", "queued", "connecting", "awaiting", "responding", "tunnelling"}[s]
}

// slow is a step that takes time.
type slow struct {
	wait func(context.Context) func(step.Request) step.Result
}

func (s *slow) Request(step.Request) step.Result { return step.Result{Wait: s.wait} }

// The table at the top of the package is all that requests do, and nothing more: each
// of its transitions happens here, and newRig refuses others in all tests.
func TestTransitions(t *testing.T) {
	type act func(t *testing.T, r *rig, c *inmem.Peer)
	send := func(request string) act {
		return func(_ *testing.T, r *rig, c *inmem.Peer) { c.Write(request); r.loop.Run() }
	}
	answer := func(i int, response string) act {
		return func(t *testing.T, r *rig, _ *inmem.Peer) { r.server(t, i).Write(response); r.loop.Run() }
	}
	leave := func(_ *testing.T, r *rig, c *inmem.Peer) { c.Abort(); r.loop.Run() }
	breakOff := func(i int) act {
		return func(t *testing.T, r *rig, _ *inmem.Peer) { r.server(t, i).Abort(); r.loop.Run() }
	}
	silent := func(_ *testing.T, r *rig, _ *inmem.Peer) { r.loop.Mute = true }
	busy := func(t *testing.T, r *rig, _ *inmem.Peer) { // another client has the server's only slot
		server := specOf(1)
		server.MaxInFlight = 1
		r.pool.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{server}, Limits: shed.Config{Queue: 5, QueueTimeout: time.Second}}))
		r.client().Write(get)
		r.loop.Run()
		r.server(t, 0)
	}
	twoServers := func(_ *testing.T, r *rig, _ *inmem.Peer) {
		r.pool.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(1), specOf(2)}}))
	}
	otherPool := func(t *testing.T, r *rig, _ *inmem.Peer) { // for errors, whose only place is taken
		other := frontendtest.Pool("other", r.w.log)
		other.Update(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(2)}, Limits: shed.Config{MaxInFlight: 1, Queue: 5, QueueTimeout: time.Minute}})
		other.Limits.Gate().Admit(nil, r.loop.Now())
		r.routes(t, frontend.Rule{Targets: r.targets(), ErrorPools: map[int]frontend.ErrorPool{404: {Pool: other}, 502: {Pool: other}, 503: {Pool: other}}})
	}
	waitFor := func(f func(context.Context) func(step.Request) step.Result) act {
		return func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.serve(func(s *frontend.Frontend) { s.Steps = []step.Step{&slow{f}} })
		}
	}
	standingIn := func(_ *testing.T, r *rig, _ *inmem.Peer) {
		r.serve(func(s *frontend.Frontend) { s.Steps = []step.Step{standIn{}} })
	}
	settle := func(_ *testing.T, r *rig, _ *inmem.Peer) { synctest.Wait(); r.loop.Run() }
	const upgrade = "GET / HTTP/1.1\r\nHost: x\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"
	tests := []struct {
		name string
		acts []act
		want []state // after the first, which is idle
	}{
		{"a response", []act{send(get), answer(0, okResponse)}, []state{routing, connecting, awaiting, responding, idle}},
		{"an answer of the proxy's own", []act{func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.serve(func(s *frontend.Frontend) { s.Pool = nil })
		}, send(get)}, []state{routing, idle}},
		{"a response that a step has", []act{func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.serve(func(s *frontend.Frontend) {
				s.Steps = []step.Step{&wanting{Content: &step.Content{Status: 200, Length: 2, Body: []byte("ok")}}}
			})
		}, send(get)}, []state{routing, responding, idle}},
		{"a response that a step has for the place of an error", []act{standingIn, func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.loop.Accept = func(netip.AddrPort, *inmem.Peer) error { return inmem.ErrRefused }
		}, send(get)}, []state{routing, connecting, responding, idle}},
		{"and while the request is in a queue", []act{busy, standingIn, send(get), func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.loop.Advance(2 * time.Second)
		}}, []state{routing, queued, responding, idle}},
		{"a queue", []act{busy, send(get), answer(0, okResponse), answer(0, okResponse)}, []state{routing, queued, connecting, awaiting, responding, idle}},
		{"a client that leaves the queue", []act{busy, send(get), leave}, []state{routing, queued, idle}},
		{"a step that waits", []act{waitFor(func(context.Context) func(step.Request) step.Result { return nil }), send(get), settle, answer(0, okResponse)}, []state{routing, waiting, routing, connecting, awaiting, responding, idle}},
		{"a client that leaves while a step waits", []act{waitFor(func(ctx context.Context) func(step.Request) step.Result {
			<-ctx.Done()
			return nil
		}), send(get), leave, settle}, []state{routing, waiting, idle}},
		{"a client that leaves while a connection is made", []act{silent, send(get), leave}, []state{routing, connecting, idle}},
		{"a client that leaves a server", []act{send(get), leave}, []state{routing, connecting, awaiting, idle}},
		{"a server that does not listen", []act{twoServers, func(_ *testing.T, r *rig, _ *inmem.Peer) {
			accept, refused := r.loop.Accept, false
			r.loop.Accept = func(a netip.AddrPort, p *inmem.Peer) error {
				if !refused {
					refused = true
					return inmem.ErrRefused
				}
				return accept(a, p)
			}
		}, send(get), answer(0, okResponse)}, []state{routing, connecting, connecting, awaiting, responding, idle}},
		{"a server that dies", []act{twoServers, send(get), breakOff(0), answer(1, okResponse)}, []state{routing, connecting, awaiting, connecting, awaiting, responding, idle}},
		{"an answer that has another pool asked", []act{otherPool, send(get), answer(0, "HTTP/1.1 404 N\r\nContent-Length: 0\r\n\r\n"), leave}, []state{routing, connecting, awaiting, queued, idle}},
		{"a server that cannot be reached", []act{otherPool, func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.loop.Accept = func(netip.AddrPort, *inmem.Peer) error { return inmem.ErrRefused }
		}, send(get), leave}, []state{routing, connecting, queued, idle}},
		{"a queue that does not move", []act{busy, otherPool, send(get), func(_ *testing.T, r *rig, _ *inmem.Peer) {
			r.loop.Advance(2 * time.Second)
		}, leave}, []state{routing, queued, queued, idle}},
		{"another protocol", []act{send(upgrade), answer(0, "HTTP/1.1 101 S\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n"), leave}, []state{routing, connecting, awaiting, tunnelling, idle}},
	}
	taken := map[[2]state]bool{}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := newRig()
				c := r.client()
				mine := r.w.sessions[0]
				check := r.w.watch
				var got []state
				r.w.watch = func(x *exchange, to state) {
					check(x, to)
					if x.down == mine {
						got = append(got, to)
					}
				}
				for _, act := range tt.acts {
					act(t, r, c)
				}
				if diff := cmp.Diff(fmt.Sprint(tt.want), fmt.Sprint(got)); diff != "" {
					t.Errorf("(-want +got):\n%s", diff)
				}
				at := idle
				for _, to := range got {
					taken[[2]state{at, to}] = true
					at = to
				}
			})
		})
	}
	for from, all := range transitions {
		for _, to := range all {
			if !taken[[2]state{state(from), to}] {
				t.Errorf("the table has a transition from %v to %v, which no request has made", state(from), to)
			}
		}
	}
}
