package l7

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/walk"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// This file ends the connections of clients: for a drain, for a denial, and for a server that is down.

// Mark begins a new generation of requests. Drain reports how many of the older requests it has cut.
func (s *Server) Mark() { s.generation.Add(1) }

// CloseIdle makes the loops close the client connections of closing listeners that have been idle
// for the duration quiet. It returns at once.
func (s *Server) CloseIdle(quiet time.Duration) {
	s.post(func(w *worker) { w.closeIdle(false, quiet) })
}

// CloseIdleGradually is like CloseIdle, but spreads many closes over a part of the time until ctx's deadline.
func (s *Server) CloseIdleGradually(ctx context.Context, quiet time.Duration) {
	s.planCloses(ctx)
	s.closeGradually(false, quiet)
}

// ClosingGradually reports whether connections still wait for their turn to be closed.
func (s *Server) ClosingGradually() bool {
	return slices.Contains(collect(s, func(w *worker) bool { return s.closes[w.number].Walking() }), true)
}

// planCloses sets the rate of closeGradually. It also waits for connections that are moving from one loop to another.
func (s *Server) planCloses(ctx context.Context) {
	s.settle()
	var left time.Duration
	if deadline, ok := ctx.Deadline(); ok {
		left = max(time.Until(deadline), 1)
	}
	s.post(func(w *worker) { s.closes[w.number].Plan(len(w.sessions), len(s.loops), left) })
}

func (s *Server) closeGradually(unused bool, quiet time.Duration) {
	s.post(func(w *worker) {
		if unused {
			w.closeSilent()
		}
		walk.Paced(w.loop, &s.closes[w.number], &w.sessions, func(s *session) bool { return s.closeIdle(unused, quiet) })
	})
}

// closeIdle calls the method of that name for each session.
func (w *worker) closeIdle(unused bool, quiet time.Duration) {
	if unused {
		w.closeSilent()
	}
	walk.Each(w.loop, &w.sessions, func(s *session) { s.closeIdle(unused, quiet) }, nil)
}

// closeSilent closes the connections that have owed a PROXY header or a TLS handshake for a second.
func (w *worker) closeSilent() {
	if w.tls != nil {
		w.tls.CloseSilent(time.Second)
	}
	w.gate.CloseSilentIf(func(l *listener.Listener, since time.Duration) bool {
		return l.Closing() && w.loop.Now()-since >= time.Second
	})
}

// closeIdle closes a connection of a closing listener if it has been idle for quiet. A new connection will
// probably send its first request soon. So it is closed only if unused is set, and only after a second.
// closeIdle reports whether this call has told the client to leave.
func (s *session) closeIdle(unused bool, quiet time.Duration) (told bool) {
	idle := s.w.loop.Now() - s.active
	old := idle > time.Second
	switch {
	case !s.l.Closing(), s.phase == lingering:
	case s.m != nil:
		told = !s.m.leaving
		s.m.sendAway(unused && old)
	case s.phase == awaitHead && len(s.in) == 0 && (s.served > 0 || unused && old) && idle >= quiet:
		s.conn.Close()
		s.leave()
		told = true
	}
	return told
}

// AwaitQuiet waits until all client connections are closed or ctx ends. Unlike Drain, it aborts no
// request, and closes only connections that have been idle for the duration quiet. Active clients
// are asked to disconnect in their next response. Every listener must be closing, and every
// acceptor stopped.
func (s *Server) AwaitQuiet(ctx context.Context, quiet time.Duration) {
	s.planCloses(ctx)
	look := time.NewTicker(50 * time.Millisecond)
	defer look.Stop()
	for s.Handshaking() > 0 || s.open.Load() > 0 {
		s.closeGradually(true, quiet)
		select {
		case <-look.C:
		case <-ctx.Done():
			return
		}
	}
}

// Drain waits until all client connections are closed or ctx ends, and then cuts the rest. It returns how many
// requests it has cut, and how many of them began before the last Mark. Every listener must be closing, and every
// acceptor stopped.
func (s *Server) Drain(ctx context.Context) (cut, older int) {
	s.planCloses(ctx)
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for s.Handshaking() > 0 || s.open.Load() > 0 {
		s.closeGradually(true, 0)
		select {
		case <-look.C:
			continue
		case <-ctx.Done():
		}
		return s.abortAll()
	}
	return 0, 0
}

// Taper resets tunnels that have been idle for the duration quiet shortly before the deadline, if too many would be reset
// then. It calls cut for each, on its loop, with whether it began before the last Mark. Taper returns at once.
func (s *Server) Taper(ctx context.Context, deadline time.Time, quiet time.Duration, cut func(older bool)) {
	s.post(func(w *worker) {
		walk.Taper(ctx, w.loop, &w.sessions, len(s.loops), time.Until(deadline), func(c *session) {
			if c.phase == tunnel && w.loop.Now()-c.x.watchdog.moved >= quiet && c.conn.Pending()+c.x.attempt.up.pending() == 0 {
				_, older := c.abort()
				cut(older > 0)
			}
		})
	})
}

// closesWithin limits the wait for the kernel to close the connections.
const closesWithin = 5 * time.Second

// AwaitDelivery waits until the connections that have ended have delivered their last data, or ctx ends. It then still waits
// until their peers were told of the end, which is not possible once the node has given up its VIPs.
func (s *Server) AwaitDelivery(ctx context.Context) {
	s.awaitData(ctx)
	overdue := time.After(closesWithin)
	for _, l := range s.loops {
		for s.workers[l].shared3.Closing() {
			select {
			case <-time.After(time.Millisecond):
			case <-overdue:
				return
			}
		}
		closed := make(chan struct{})
		if l.Post(func() { l.AfterCloses(func() { close(closed) }) }) {
			select {
			case <-closed:
			case <-overdue:
				return
			}
		}
	}
}

func (s *Server) awaitData(ctx context.Context) {
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for _, l := range s.loops {
		for l.Undelivered() > 0 {
			select {
			case <-look.C:
			case <-ctx.Done():
				return
			}
		}
	}
}

func (s *Server) abortAll() (cut, older int) {
	s.eachSession(func(c *session) { c.closeIdle(true, 0) }) // These have not had their turn, and need no reset.
	s.eachSession(func(c *session) {
		n, old := c.abort()
		cut, older = cut+n, older+old
	})
	for _, n := range collect(s, func(w *worker) (n [2]int) {
		n[0], n[1] = w.abortAll()
		return n
	}) {
		cut, older = cut+n[0], older+n[1]
	}
	return cut, older
}

// abortAll resets all connections. It returns how many requests were in flight, and how many of
// them began before the present generation.
func (w *worker) abortAll() (cut, older int) {
	for len(w.sessions) > 0 {
		n, old := w.sessions[len(w.sessions)-1].abort()
		cut, older = cut+n, older+old
	}
	cut += w.gate.AbortAll()
	for m := range w.mirrors {
		m.x.cancel()
		m.gone()
	}
	return cut, older
}

// abort resets the connection. Its results are like those of abortAll.
func (s *session) abort() (cut, older int) {
	s.exchanges(func(x *exchange) {
		if x.l.Probe {
			return
		}
		cut++
		if x.generation != s.w.generation.Load() {
			older++
		}
		x.accounting.conclude(reason.CutOff)
		x.release()
	})
	s.dismiss()
	return cut, older
}

// Older is the number of requests in flight that began before the last Mark. Among many connections, it may be a little too high.
func (s *Server) Older() (n int) {
	count := func(x *exchange) {
		if x.generation != s.generation.Load() {
			n++
		}
	}
	s.eachSession(func(c *session) { c.exchanges(count) })
	return n
}

// eachSession calls visit for the sessions of one loop after the other, and waits for that.
func (s *Server) eachSession(visit func(*session)) {
	for _, l := range s.loops {
		walk.Wait(l, &s.workers[l].sessions, visit)
	}
}

// Dismiss resets the connections of some clients. It returns at once.
func (s *Server) Dismiss(who func(client netip.Addr) bool) {
	s.post(func(w *worker) { w.dismiss(who) })
}

func (w *worker) dismiss(who func(client netip.Addr) bool) {
	walk.Each(w.loop, &w.sessions, func(s *session) {
		if !s.l.Probe && who(s.peer().Addr()) {
			s.dismiss()
		}
	}, nil)
}

func (s *session) dismiss() {
	s.conn.Abort()
	s.leave()
}

var errDown = errors.New("health checks found the server down")

// Cut ends the connections to a server that is down, as if the server had broken them. A request
// that may be sent again goes to another server. Cut returns at once.
func (s *Server) Cut(server *pool.Server) {
	s.post(func(w *worker) { w.cut(server) })
}

func (w *worker) cut(server *pool.Server) {
	dropIdle := func() {
		if list := w.idle.byServer[server]; list != nil {
			list.dropAll()
		}
	}
	var busy []*serverConn
	find := func(x *exchange) {
		if u, ok := x.attempt.up.(*serverConn); ok && u.server == server && !u.broken {
			busy = append(busy, u)
		}
	}
	abort := func() {
		for _, u := range busy {
			if u.gone || u.x == nil {
				continue // closing another connection has closed this one
			}
			u.x.attempt.retried = true // this prevents a retry on a new connection to the same server
			u.conn.Abort()
			u.Closed(errDown)
		}
		busy = busy[:0]
	}
	dropIdle()
	// More connections may become idle during the walk.
	walk.Each(w.loop, &w.sessions, func(s *session) {
		w.idle.logins.Retire(s.conn, func(l *login.Binding) bool { return l.Server == server })
		s.exchanges(find)
		abort()
	}, dropIdle)
	for m := range w.mirrors {
		find(&m.x)
	}
	abort()
	if all := w.h2Conns[server]; all != nil {
		for _, m := range slices.Clone(all.conns) {
			for _, s := range m.streams {
				s.x.attempt.retried = true
			}
			m.conn.Abort()
			m.fail(errDown)
		}
	}
}
