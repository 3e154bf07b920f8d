package l7

import (
	"cmp"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/proxyproto"
)

// attempt sends a request to a server. If that server fails, another one may get the request. The fields describe
// the present server, but the counters cover all servers.
type attempt struct {
	x         *exchange
	selection pool.Selection    // the servers, in the order in which they are tried
	server    *pool.Server      // the present server, one of whose slots the request holds; nil: none
	options   *pool.ConnOptions // TLS, HTTP version and timeouts for that server; nil while a step answers
	name      string            // the server name for TLS; empty: that of the options
	up        upstream          // the connection or stream that carries the request; nil: none
	began     time.Duration     // when it was chosen
	sent      time.Duration     // when the request was sent to it
	outcome   pool.OutcomeKind
	// said is the status of a response that a step inspects before the client gets it, and saidAt is when it came.
	// If said is 0, the answer has these values.
	said   int
	saidAt time.Duration

	tried     int          // number of servers that were tried
	full      bool         // at least one server was skipped, since it was at its limit
	unmade    *step.Reason // This says why the last connection could not be made.
	refusals  int          // This counts how often a server said that it did not process the request.
	plain     bool         // the server asks for HTTP/1.1 for this request (RFC 9113 section 7)
	retried   bool         // a kept connection was dead, and a new one was made
	elsewhere bool         // a server closed a new connection without an answer, and another server was chosen
	streamed  bool         // with a witness: the request was sent by HTTP/2
	sends     int          // with a witness: how often the request was sent to the present server
}

// freshEnough is how long a kept connection may have been idle and still carry a request that
// cannot be sent again. After a longer time, the server is more likely to be closing the connection
// just now.
const freshEnough = time.Second

// next sends the request to the next server that may take it.
func (a *attempt) next() {
	x := a.x
	server := a.nextServer()
	if server == nil {
		switch {
		case a.unmade == nil && a.full: // none has failed
			x.admission.refuse(shed.ServersFull)
		case a.unmade == nil:
			x.fail(503, reason.NoServer)
		default:
			x.fail(statusOf(a.unmade, &x.frontend.HTTP), a.unmade)
		}
		return
	}
	if a.tried++; a.tried > 1 {
		x.admission.pool.Retries.Add(1)
	}
	a.server, a.outcome = server, pool.Cancelled
	a.options = x.admission.pool.ConnOptionsOf(server)
	if a.name = ""; a.options.SendHost {
		a.name = x.request.serverName()
	}
	x.watchdog.touch()
	a.began = x.watchdog.moved
	a.reach(false)
}

// nextServer takes a slot of the next server that has one.
func (a *attempt) nextServer() *pool.Server {
	a.leaveServer()
	for {
		server := a.selection.Next()
		if server == nil || a.x.admission.pool.Begin(server) {
			return server
		}
		a.full = true
		a.x.affinity.passed(server)
	}
}

// leaveServer releases the server's slot, and reports the outcome to the pool.
func (a *attempt) leaveServer() {
	if a.server == nil {
		return
	}
	a.witnessed(a.unmade)
	x := a.x
	now := x.w.loop.Now()
	o := pool.Outcome{Kind: a.outcome, Now: now}
	switch {
	case a.outcome == pool.OK:
		o.Status, o.Latency = cmp.Or(a.said, x.answer.status), cmp.Or(a.saidAt, x.answer.first)-a.sent
	case a.sent > 0:
		o.Latency = now - a.sent
	}
	x.admission.pool.End(a.server, o)
	if o.Kind != pool.Cancelled {
		a.measure(&o)
	}
	a.server = nil
}

// givenUp tells the pool how long the request has waited in vain for a response.
func (a *attempt) givenUp() {
	x := a.x
	if a.server != nil && a.up != nil && a.up.open() && x.request.done && !x.headSent() {
		now := x.w.loop.Now()
		x.admission.pool.Limits.GivenUp(now-a.sent, now)
	}
}

// reach sends the request to the server. It reuses a connection if it can, unless fresh is set.
func (a *attempt) reach(fresh bool) {
	x := a.x
	x.become(connecting)
	if how := x.steps.gateway(); how != nil {
		a.reachGateway(how)
		return
	}
	if x.request.login.Bound && !fresh && a.reuseLogin() {
		return
	}
	if a.mayStream() {
		x.w.multiplexed(x, fresh)
		return
	}
	if !fresh && a.reuse() {
		return
	}
	a.up = x.w.dial(x)
}

// mayStream reports whether the request may use HTTP/2. A request to switch protocols may not, since HTTP/2 has no Upgrade.
func (a *attempt) mayStream() bool { return a.options.HTTP2 && a.x.request.protocol == nil && !a.plain }

// reuse sends the request on an idle connection of HTTP/1.1, and reports false if there
// is none that may carry it.
func (a *attempt) reuse() bool {
	within := freshEnough
	if a.x.request.replayable {
		within = 0
	}
	u := a.x.w.idle.take(a.x, within)
	if u == nil {
		return false
	}
	u.x = a.x
	a.up = u
	a.send()
	return true
}

// opened is called when a new connection to the server has been made.
func (a *attempt) opened() {
	a.send()
	a.x.upload.resume()
}

func (a *attempt) send() {
	x := a.x
	x.become(awaiting)
	x.watchdog.touch()
	a.sent = x.watchdog.moved
	a.server.Connections.Inc(a.x.w.number)
	if x.steps.effects != nil && x.steps.effects.witness != nil {
		_, a.streamed = a.up.(*serverStream)
		a.sends++
	}
	if x.request.login.Leg != login.None {
		a.logIn()
	}
	a.up.start(x.request.head)
	if r := &x.request; r.withBody && (r.done || r.bytes > 0) {
		x.upload.sendHeld(r.again) // The part of the body that was sent before must be sent again.
	}
}

// connect opens a connection to x's server. If the parameter "only" is true, the TLS handshake offers only HTTP/1.1.
func (w *worker) connect(x *exchange, only bool, h loop.Handler) loop.Conn {
	t, server := x.attempt.options, x.attempt.server
	var greeting []byte
	if t.SendProxy > 0 {
		greeting = x.attempt.proxyHeader()
	}
	if t.TLS == nil {
		c := w.loop.Dial(server.Address, h)
		c.Send(greeting)
		return c
	}
	config := server.TLSConfig(t, only)
	if name := x.attempt.name; name != "" {
		config = config.Clone() // The copy shares the sessions, which are kept by name.
		config.ServerName = name
	}
	return w.tls.DialAfter(greeting, server.Address, config, h)
}

// proxyHeader returns the PROXY protocol header, which tells the server the client's address. A mirrored request has
// no connection, so its header has no addresses.
func (a *attempt) proxyHeader() []byte {
	x := a.x
	from, to := x.peer, x.localAddress()
	if a.options.SendProxy == 1 {
		return proxyproto.AppendV1(nil, from, to)
	}
	var extra proxyproto.Extra
	if a.options.TellsTLS {
		extra = proxyproto.OfTLS(x.front)
	}
	header, err := proxyproto.AppendV2(nil, proxyproto.Header{Source: from, Destination: to}, extra)
	if err != nil {
		x.w.log.Error("a PROXY header cannot be made", "listener", x.l.Name, "error", err)
	}
	return header
}
