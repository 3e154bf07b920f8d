package l7

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// ageUnit is the unit of session.opened. With it, 32 bits last for 13 years.
const ageUnit = 100 * time.Millisecond

// Connections lists the connections of clients. It must not be called on a loop.
func (s *Server) Connections(q census.Query, mark census.Mark) census.Result {
	lists := map[loop.Loop]*[]*session{}
	for l, w := range s.workers {
		lists[l] = &w.sessions
	}
	r := census.Walk(q, mark, lists, countSession)
	r.Opening = s.Handshaking() + s.sum(func(w *worker) int { return w.gate.Waiting() })
	return r
}

// censusStates has the state of a connection by that of its request.
var censusStates = [...]census.State{
	routing: census.Opening, waiting: census.Opening, queued: census.Queued, connecting: census.Connecting,
	awaiting: census.Waiting, responding: census.Responding, tunnelling: census.Open,
}

// countSession adds a session with only those of its requests that match, so that an owner learns nothing about the others.
func countSession(c *census.Census, s *session) {
	if s.l.Probe || !c.First(&s.counted) {
		return
	}
	at := s.l.Frontend()
	bare := census.Connection{
		Client: s.peer(), Protocol: s.protocol(), TLS: at.HTTP.Secure, State: census.Idle, Owner: at.Owner, Listener: s.l.Name,
		Age: time.Duration(uint32(s.w.loop.Now()/ageUnit)-s.opened) * ageUnit,
	}
	switch {
	case s.phase == lingering:
		bare.State = census.Closing
	case s.waiting:
		bare.State = census.Opening
	}
	if s.m != nil {
		bare.Protocol = s.m.protocol
	}
	shown, busy := bare, false
	var began time.Duration
	var requests int
	var in, out int64
	s.exchanges(func(x *exchange) {
		busy = true
		if one := describeExchange(x, bare); c.Matches(&one) {
			if requests++; requests == 1 || x.began < began {
				shown, began = one, x.began
			}
			in, out = in+x.request.bytes, out+x.answer.bytes
		}
	})
	if requests > 0 || !busy {
		shown.Requests, shown.BytesIn, shown.BytesOut = requests, in, out
		c.Add(&shown)
	}
}

// describeExchange adds what is known of a request to the description of its connection.
func describeExchange(x *exchange, c census.Connection) census.Connection {
	c.State, c.Owner = censusStates[x.state], x.frontend.Owner
	if x.request.client != x.peer.Addr() {
		c.Behind = x.request.client
	}
	if x.state == tunnelling && http1.EqualFold(x.request.protocol, "websocket") {
		c.Protocol = "websocket"
	}
	if x.rule != nil {
		c.Route, c.Owner = x.rule.Name, x.rule.Owner
	}
	if x.admission.pool != nil {
		c.Pool = x.admission.pool.Name()
	}
	if x.attempt.server != nil {
		c.Server = x.attempt.server.Name
	}
	return c
}
