package l4

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/walk"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// Open is the number of connections being served.
func (f *Forwarder) Open() int { return int(f.open.Load()) }

// OpenSince is the number of open connections that began before a time. It
// must not be called on a loop.
func (f *Forwarder) OpenSince(before time.Time) (older int) {
	f.eachRelay(func(r *relay) {
		if r.began.Before(before) {
			older++
		}
	})
	return older
}

// eachRelay calls visit for the relays of one loop after the other, and waits for that.
func (f *Forwarder) eachRelay(visit func(*relay)) {
	for loop, w := range f.crews {
		walk.Wait(loop, &w.relays, visit)
	}
}

// Drain waits until all connections have ended. When ctx ends, it resets the
// remaining ones. It returns their number, and how many of them began before
// since. All acceptors must be stopped before. It must not be called on a loop.
func (f *Forwarder) Drain(ctx context.Context, since time.Time) (cut, older int) {
	// Wait for connections that one loop is passing to another.
	f.visit(func(*crew) (int, int) { return 0, 0 })
	for f.open.Load() > 0 && ctx.Err() == nil {
		select {
		case <-f.empty:
		case <-ctx.Done():
		}
	}
	f.eachRelay(func(r *relay) {
		cut++
		if r.began.Before(since) {
			older++
		}
		r.cut(cutOff)
	})
	f.visit(func(w *crew) (int, int) { w.flush(); return 0, 0 })
	return cut, older
}

// Taper resets connections that have been idle for the duration quiet shortly before the deadline, if too many would be reset
// then. It calls cut for each, on its loop, with whether it began before since. Taper returns at once.
func (f *Forwarder) Taper(ctx context.Context, deadline, since time.Time, quiet time.Duration, cut func(older bool)) {
	for loop, w := range f.crews {
		loop.Post(func() {
			walk.Taper(ctx, loop, &w.relays, len(f.crews), time.Until(deadline), func(r *relay) {
				if r.idleFor(quiet) {
					cut(r.began.Before(since))
					r.cut(cutOff)
				}
			})
		})
	}
}

// idleFor reports whether the relay has been silent for some time, and has no data or answer to deliver.
func (r *relay) idleFor(quiet time.Duration) bool {
	return r.phase == relaying && !r.asked && !r.server.eof && r.crew.loop.Now()-r.moved >= quiet &&
		r.client.conn.Pending()+r.server.conn.Pending() == 0
}

// visit calls look on every loop that has not ended, and returns the sums of
// the results.
func (f *Forwarder) visit(look func(*crew) (int, int)) (a, b int) {
	type answer struct{ a, b int }
	answers := make(chan answer, len(f.crews))
	waiting := 0
	for loop, w := range f.crews {
		if loop.Post(func() {
			a, b := look(w)
			answers <- answer{a, b}
		}) {
			waiting++
		}
	}
	for range waiting {
		n := <-answers
		a, b = a+n.a, b+n.b
	}
	return a, b
}

var errDown = errors.New("health checks found the server down")

// Cut resets the connections to a server that is down. Clients that still wait for it are given
// another server. It returns at once.
func (f *Forwarder) Cut(server *pool.Server) {
	for loop, w := range f.crews {
		loop.Post(func() {
			walk.Each(loop, &w.relays, func(r *relay) {
				switch {
				case r.pick.server != server, r.server.broken: // The client still gets what the server sent before it broke.
				case r.phase == connecting:
					r.server.conn.Abort()
					r.refused(errDown)
				default:
					r.cut(serverDown)
				}
			}, nil)
		})
	}
}

// Dismiss resets the connections of some clients. It must not be called on a loop.
func (f *Forwarder) Dismiss(who func(client netip.Addr) bool) {
	f.cutIf(notAllowed, func(r *relay) bool { return who(r.source.Addr()) })
}

// Dismiss ends the flows of some clients.
func (d *Datagrams) Dismiss(who func(client netip.Addr) bool) {
	d.visit(func(p *packets) (int, int) {
		for f := p.oldest.next; f != &p.oldest; {
			next := f.next
			if who(f.client.Addr()) {
				p.end(f, notAllowed)
			}
			f = next
		}
		return 0, 0
	})
}
