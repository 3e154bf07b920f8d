package l7

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// idlePool has the idle HTTP/1.1 connections of one loop to its servers.
type idlePool struct {
	loop     loop.Loop
	surplus  *surplusRoom // shared by all loops
	byServer map[*pool.Server]*idleServers
	private  map[loop.Conn][]*serverConn // These have named a client connection in their PROXY header.
	logins   login.Table                 // These connections are in no stack, and may be busy or use HTTP/2.
}

func newIdlePool(l loop.Loop, surplus *surplusRoom) idlePool {
	return idlePool{loop: l, surplus: surplus, byServer: map[*pool.Server]*idleServers{}, private: map[loop.Conn][]*serverConn{}}
}

// idleServers is a stack of the idle connections to one server. The most recent one is used first, so that the
// others can time out.
type idleServers struct {
	newest *serverConn
	count  int
}

// idlePlace is the position of a connection in such a stack.
type idlePlace struct {
	in           *idleServers // nil: the connection is not idle
	older, newer *serverConn
	surplus      bool
}

const (
	// A loop can always keep usualIdle idle connections to each server. Further ones are surplus. They serve the next
	// burst of requests, which would otherwise need new connections, and TLS handshakes too.
	usualIdle = 256
	// All loops together keep at most maxSurplus of these, since each holds a source port. That is about a quarter of
	// Linux's default range. Each is kept for at most surplusFor.
	maxSurplus = 7000
	surplusFor = 4 * time.Second
)

// surplusRoom counts how many more surplus connections the loops may keep.
type surplusRoom struct{ atomic.Int64 }

func (r *surplusRoom) take() bool {
	if r.Add(-1) < 0 {
		r.Add(1)
		return false
	}
	return true
}

// isPrivate reports whether u can carry only requests of one client connection, which its PROXY header has named.
func (u *serverConn) isPrivate() bool { return u.options.SendProxy > 0 }

// take returns an idle connection that may carry x's request and that was used within
// the given time (0: at any time); nil: there is none. It closes connections that were made
// before the pool's options changed.
func (p *idlePool) take(x *exchange, within time.Duration) *serverConn {
	u := p.newest(x)
	for ; u != nil && u.options != x.attempt.options; u = p.newest(x) {
		u.drop()
	}
	if u == nil || within > 0 && p.loop.Now()-u.since > within {
		return nil
	}
	u.unlist()
	u.reused = true
	p.loop.Disarm(&u.timer)
	return u
}

// newest returns the most recent idle connection to x's server, or nil. If the server gets PROXY headers, only
// those of x's client count.
func (p *idlePool) newest(x *exchange) *serverConn {
	list := p.byServer[x.attempt.server]
	if list == nil || list.newest == nil {
		return nil
	}
	if u := list.newest; u.options != x.attempt.options {
		return u
	} else if !u.isPrivate() {
		return list.newestNamed(x.attempt.name)
	}
	for _, u := range slices.Backward(p.private[x.front]) {
		if u.place.in == list && u.name == x.attempt.name {
			return u
		}
	}
	return nil
}

// release keeps u for another exchange.
func (p *idlePool) release(u *serverConn) {
	list := p.byServer[u.server]
	if list == nil {
		list = &idleServers{}
		p.byServer[u.server] = list
	}
	surplus, keep := list.count >= usualIdle, u.options.Idle
	if u.isPrivate() && u.front == nil || surplus && !p.surplus.take() {
		u.drop()
		return
	}
	if surplus {
		keep = min(keep, surplusFor)
	}
	if u.isPrivate() {
		p.private[u.front] = append(p.private[u.front], u)
	}
	u.x = nil
	u.in = reclaim(u.in)
	u.since = p.loop.Now()
	u.place = idlePlace{in: list, older: list.newest, surplus: surplus}
	if list.newest != nil {
		list.newest.place.newer = u
	}
	list.newest = u
	list.count++
	p.loop.Arm(&u.timer, keep)
	u.conn.Resume()
}

// hold keeps u, on which a login has started, for its client.
func (p *idlePool) hold(u *serverConn) {
	if u.login.Ended() {
		u.drop()
		return
	}
	u.in = reclaim(u.in)
	p.loop.Arm(&u.timer, u.login.Keep())
	u.conn.Resume()
}

// unlist takes u out of its stack, wherever it is.
func (u *serverConn) unlist() {
	at := u.place
	u.place = idlePlace{}
	at.in.count--
	if at.older != nil {
		at.older.place.newer = at.newer
	}
	if at.newer != nil {
		at.newer.place.older = at.older
	} else {
		at.in.newest = at.older
	}
	if at.surplus {
		u.w.idle.surplus.Add(1)
	}
	if u.isPrivate() {
		u.w.idle.private[u.front] = slices.DeleteFunc(u.w.idle.private[u.front], func(other *serverConn) bool { return other == u })
	}
}

// forget removes all traces of a connection that is closed. Its server may have left the configuration, and its
// client may have gone. unlist leaves empty lists, so that release does not allocate.
func (p *idlePool) forget(u *serverConn) {
	p.logins.Forget(u.login)
	if u.place.in != nil {
		u.unlist()
	}
	if list := p.byServer[u.server]; list != nil && list.count == 0 {
		delete(p.byServer, u.server)
	}
	if u.isPrivate() && len(p.private[u.front]) == 0 {
		delete(p.private, u.front)
	}
}

// dropAll closes the connections of the stack.
func (list *idleServers) dropAll() {
	for list.newest != nil {
		list.newest.drop()
	}
}

// dropPrivate closes the idle connections that only a client that has gone could use.
func (p *idlePool) dropPrivate(front loop.Conn) {
	p.logins.Retire(front, func(*login.Binding) bool { return true })
	for len(p.private[front]) > 0 {
		p.private[front][0].drop()
	}
}

// newestNamed returns the most recent of the idle connections that have this name, or nil. Clients can invent names, so the
// search has a limit.
func (list *idleServers) newestNamed(name string) *serverConn {
	for u, left := list.newest, usualIdle; u != nil && left > 0; u, left = u.place.older, left-1 {
		if u.name == name {
			return u
		}
	}
	return nil
}

// closeAll closes all connections except each client's latest login, and returns their number.
func (p *idlePool) closeAll() (closed int) {
	closed = p.logins.Shrink()
	for _, list := range p.byServer {
		closed += list.count
		list.dropAll()
	}
	return closed
}
