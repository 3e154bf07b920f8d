package l7

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// This file keeps a client on its server: by a cookie, or by a login of the server's connection.

// affinity binds a request to a server by the pool's persistence cookie. Package sticky defines the cookie.
type affinity struct {
	codec *sticky.Codec // nil: the pool does not keep sessions
	// server has the client's session. It is nil if the client has no session, or if that server is no
	// longer available.
	server *pool.Server
	right  bool      // the client's cookie names that server, and needs no renewal
	first  time.Time // when the session began; zero: it begins
	away   bool      // the server is at its limit: the request goes elsewhere, the session stays
	theirs bool      // the server has set the cookie itself, and the pool allows that

	goes     bool // the client has the cookie of an existing session
	unusable bool // the client's cookie is forged, expired or malformed
}

// read reads the cookie of the request in view, which is x's.
func (b *affinity) read(x *exchange, target *pool.Pool) {
	*b = affinity{codec: target.Sessions.CookieCodec()}
	if b.codec == nil {
		return
	}
	d := b.codec.Parse(&x.w.view, x.w.wall(), &x.w.sticky)
	if d.Verdict != sticky.Valid {
		b.unusable = d.Verdict != sticky.Absent
		return
	}
	b.first, b.goes = d.First, true
	if b.server = target.Persisted(d.Server); b.server != nil {
		b.right = d.Stays(b.server.Name)
	}
}

// among returns the route's target that has the client's session, or nil. Weights apply only to new sessions.
func (b *affinity) among(x *exchange, targets []*pool.Pool) *pool.Pool {
	for _, target := range targets {
		if b.read(x, target); b.server != nil {
			return target
		}
	}
	return nil
}

// home returns the server that has the client's session and is tried first; nil: there is
// none. The server may have left the pool while the request waited in the queue.
func (b *affinity) home(x *exchange) *pool.Server {
	if b.server != nil && x.admission.waited > 0 {
		b.server = x.admission.pool.Persisted([]byte(b.server.Name))
	}
	if x.request.login.Bound {
		return b.homeWithLogin(x)
	}
	return b.server
}

// passed is called when a server did not take the request.
func (b *affinity) passed(server *pool.Server) {
	if server == b.server {
		b.away = server.Full()
	}
}

// replaces reports whether a Set-Cookie field of the server is left out, since it sets the
// cookie that the proxy sets itself.
func (b *affinity) replaces(setCookie []byte) bool {
	if b.codec == nil || !b.codec.Sets(setCookie) {
		return false
	}
	b.theirs = b.codec.Preserves()
	return !b.theirs
}

// appendCookie appends the cookie that binds the client to the server that has answered,
// unless the client has it already.
func (b *affinity) appendCookie(out []http1.Field, x *exchange) []http1.Field {
	w := x.w
	if b.codec == nil || b.theirs || b.away || b.right && x.attempt.server == b.server {
		return out
	}
	text, err := b.codec.Append(w.cookieText[:0], &w.sticky, x.attempt.server.Name, b.first, w.wall())
	if err != nil {
		return out // the configuration has no such names
	}
	if x.request.secure(&x.frontend.HTTP) {
		text = b.codec.Secured(text)
	}
	w.cookieText = text
	switch n := &x.admission.pool.Sessions; {
	case !b.goes:
		n.Begun.Add(1)
		if b.unusable {
			n.Unusable.Add(1)
		}
	case x.attempt.server != b.server:
		n.Moved.Add(1)
	}
	return append(out,
		http1.Field{Name: nameSetCookie, Value: text, Kind: http1.SetCookie},
		transform.Private)
}

// appendCookies appends a Cookie field without the codec's own cookie. If the field has no
// other, it appends nothing.
func appendCookies(dst []byte, f *http1.Field, codec *sticky.Codec) []byte {
	begin := len(dst)
	dst = append(append(dst, f.Name...), ':', ' ')
	value := len(dst)
	if dst, _ = codec.AppendWithout(dst, f.Value); len(dst) == value {
		return dst[:begin]
	}
	return append(dst, '\r', '\n')
}

var nameSetCookie = []byte("Set-Cookie")

// homeWithLogin is home for a client that has logged in a connection. Its cookie takes precedence, except during a
// handshake. A client can always log in again, but it cannot move its session.
func (b *affinity) homeWithLogin(x *exchange) *pool.Server {
	p, logins := x.admission.pool, &x.w.idle.logins
	client, _ := loginClientOf(x)
	logins.Retire(client, func(l *login.Binding) bool {
		return l.Pool == p && (l.Options != p.ConnOptionsOf(l.Server) || l.Server != b.server && !p.Keeps(l.Server, l.Challenged()))
	})
	l := logins.Find(client, &x.request.login, func(l *login.Binding) bool { return l.Pool == p })
	hasCookie := b.codec != nil && b.server != nil
	if l == nil || hasCookie && !l.Challenged() {
		return b.server
	}
	b.away = hasCookie && b.server != l.Server
	return l.Server
}

// sideOf returns the target of a split that has the client's session or login, or nil.
func (b *affinity) sideOf(x *exchange, r *frontend.Rule) *pool.Pool {
	session := b.among(x, r.Targets)
	if !x.request.login.Bound {
		return session
	}
	shares := r.Split.Shares()
	l := x.w.idle.logins.Find(x.front, &x.request.login, func(l *login.Binding) bool {
		i := slices.Index(r.Targets, l.Pool)
		return i >= 0 && (l.Challenged() || session == nil && shares[i] > 0)
	})
	if l == nil || l.Pool == session {
		return session
	}
	*b = affinity{}
	return l.Pool
}

// loginClientOf returns the connection that owns the logins of x, and its idle timeout. A subrequest logs in for its
// parent's client. Mirrored and detached requests have no client.
func loginClientOf(x *exchange) (loop.Conn, time.Duration) {
	if s, is := x.down.(*subrequest); is {
		x = s.parent
	}
	if x.isCopy {
		return nil, 0
	}
	return x.front, x.frontend.HTTP.Idle
}

// loginFor describes the request in view, on its way to one of the pools that uses reports.
func (v *view) loginFor(leg login.Leg, uses func(*pool.Pool) bool) login.Request {
	x := v.x
	client, _ := loginClientOf(x)
	r := login.Request{Leg: leg}
	r.Bound = !x.w.idle.logins.Empty() && x.w.idle.logins.Has(client, func(l *login.Binding) bool { return uses(l.Pool) })
	if r.Bound || leg != login.None {
		r.Identify(v.req, x.request.client, x.peer.Addr())
	}
	return r
}

// findLogin notes whether the client of the request in view has a login at a pool of its route.
func (v *view) findLogin() {
	x := v.x
	x.request.login = v.loginFor(login.In(v.req.Fields), func(p *pool.Pool) bool { return x.frontend.Uses(x.rule, p) })
}

// noteCredentials notes whether the head that was just written logs in the server's connection.
func (v *view) noteCredentials() {
	x := v.x
	r := &x.request.login
	r.Leg = login.In(v.req.Fields)
	if p := x.steps.effects; p != nil && len(p.requestEdits) > 0 && max(r.Leg, login.In(v.added)) != login.None {
		r.Leg = login.In(v.Onward().Fields) // Steps may have removed or added credentials.
	}
	if r.Leg != login.None {
		r.Identify(v.req, x.request.client, x.peer.Addr())
	}
}

// reuseLogin sends the request on a connection that belongs to its client, and reports false if there is none for it.
func (a *attempt) reuseLogin() bool {
	x := a.x
	client, _ := loginClientOf(x)
	l := x.w.idle.logins.Take(client, &x.request.login, func(l *login.Binding) bool {
		_, streams := l.Conn.(*h2Conn)
		return l.Server == a.server && l.Options == a.options && l.Name == a.name && (!streams || a.mayStream())
	})
	if l == nil {
		return false
	}
	switch c := l.Conn.(type) {
	case *h2Conn:
		c.take(x)
	case *serverConn:
		x.w.loop.Disarm(&c.timer)
		c.x, c.reused = x, true
		a.up = c
		a.send()
	}
	return true
}

// logIn reserves the connection for the client, before it carries credentials. A gateway's carries only one request anyway.
func (a *attempt) logIn() {
	switch u := a.up.(type) {
	case *serverConn:
		a.bind(u, &u.login).Sent(&a.x.request.login)
	case *serverStream:
		a.bind(u.m, &u.m.login).Sent(&a.x.request.login)
	}
}

// bind returns the binding of c, which c keeps in own. It reserves c for the client if c has none yet.
func (a *attempt) bind(c login.Conn, own **login.Binding) *login.Binding {
	if *own == nil {
		client, idle := loginClientOf(a.x)
		*own = &login.Binding{Conn: c, Pool: a.x.admission.pool, Server: a.server, Options: a.options, Name: a.name, Idle: idle}
		a.x.w.idle.logins.Add(client, *own)
	}
	return *own
}
