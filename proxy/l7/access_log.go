package l7

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// asked holds the parts of a request that the access log needs. They are copied, since the client's buffer is reused
// before the request ends.
type asked struct {
	text                       []byte // method, host, target and agent, one behind the other
	method, host, target, name int    // the offset in text at which each part ends
}

// keep copies what the log needs of req. User agents are cut at 256 bytes.
func (a *asked) keep(req *http1.Request) {
	a.text = append(a.text[:0], req.Method...)
	a.method = len(a.text)
	a.text = append(a.text, req.Host...)
	a.host = len(a.text)
	a.text = append(a.text, req.Target...)
	a.target = len(a.text)
	for i := range req.Fields {
		if f := &req.Fields[i]; len(f.Name) == len("user-agent") && http1.EqualFold(f.Name, "user-agent") {
			a.text = append(a.text, f.Value[:min(len(f.Value), 256)]...)
			break
		}
	}
	a.name = len(a.text)
}

// note copies the parts of the request in view that its line in the access log needs.
func (ac *accounting) note(req *http1.Request) {
	ac.asked.keep(req)
	notes, noted := &ac.notes, ac.x.frontend.HTTP.Noted
	if len(noted) == 0 {
		return
	}
	notes.Reset()
	for i := range noted {
		notes.Add(func(dst []byte) []byte { return noted[i].Append(dst, &ac.x.w.view) })
	}
}

// flushLogEvery is how long a line waits at most before it is handed over.
const flushLogEvery = 500 * time.Millisecond

// logs reports whether the exchange is to be logged.
func (ac *accounting) logs() bool {
	return ac.x.w.accessed != nil && ac.x.frontend.HTTP.Log && !ac.x.isCopy
}

// record logs the end of the exchange.
func (ac *accounting) record(why *step.Reason) {
	x := ac.x
	w, a, now := x.w, &ac.asked, x.w.loop.Now()
	r := accesslog.Record{
		At: w.wall(), Listener: x.l.Name, Client: netip.AddrPortFrom(x.request.client, 0), Protocol: x.request.spoken, Secure: x.frontend.HTTP.Secure,
		Method: a.text[:a.method], Host: a.text[a.method:a.host], Target: a.text[a.host:a.target], Agent: a.text[a.target:a.name],
		Status: x.answer.status, Tries: x.attempt.tried, BytesIn: x.request.bytes, BytesOut: x.answer.bytes,
		Wait: x.admission.waited, Total: now - x.began, Format: x.frontend.HTTP.LogFormat, Notes: &ac.notes,
		Owner: x.frontend.Owner,
	}
	if x.request.client == x.peer.Addr() {
		r.Client = x.peer
	} else {
		r.Proxied = x.peer.Addr()
	}
	if x.steps.effects != nil {
		r.User, r.ID = x.steps.effects.user, x.steps.effects.id
	}
	if x.rule != nil {
		r.Route, r.Owner = x.rule.Name, cmp.Or(x.rule.Owner, r.Owner)
	}
	if x.admission.pool != nil {
		r.Pool = x.admission.pool.Name()
	}
	if x.attempt.server != nil {
		r.Server = x.attempt.server.Name
	}
	if x.steps.effects != nil && x.steps.effects.log != nil {
		x.steps.effects.log.Complete(new(x.later()))
		r.Fields = x.steps.effects.log.Set
	}
	if x.attempt.sent > 0 {
		r.Connect = x.attempt.sent - x.began
	}
	if x.answer.first > 0 {
		r.First = x.answer.first - x.began
	}
	if why != nil {
		r.Why, r.Failed = why.String(), !reason.Blameless(why) && x.headSent()
	}
	w.accessed.Add(&r)
	if !w.logTimer.Armed() {
		w.loop.Arm(&w.logTimer, flushLogEvery)
	}
}

// recordRefused logs a refused request.
func (w *worker) recordRefused(l *listener.Listener, peer netip.AddrPort, status int, detail, protocol string) {
	at := l.Frontend()
	h := &at.HTTP
	if w.accessed == nil || !h.Log {
		return
	}
	w.accessed.Add(&accesslog.Record{
		At: w.wall(), Listener: l.Name, Client: peer, Protocol: protocol, Secure: h.Secure,
		Status: status, Why: reason.OfStatus(status).String(), Detail: detail, Format: h.LogFormat, Owner: at.Owner,
	})
	if !w.logTimer.Armed() {
		w.loop.Arm(&w.logTimer, flushLogEvery)
	}
}

// recordConnection logs a connection that was refused before it sent a request.
func (w *worker) recordConnection(l *listener.Listener, peer netip.AddrPort, why *step.Reason) {
	at := l.Frontend()
	h := &at.HTTP
	if w.accessed == nil || !h.Log {
		return
	}
	w.accessed.Add(&accesslog.Record{At: w.wall(), Listener: l.Name, Client: peer, Protocol: "tcp", Why: why.String(), Format: h.LogFormat, Owner: at.Owner})
	if !w.logTimer.Armed() {
		w.loop.Arm(&w.logTimer, flushLogEvery)
	}
}

// wall returns the time of day. It is read once in each round of the loop, which takes about
// a millisecond.
func (w *worker) wall() time.Time {
	if now := w.loop.Now(); now != w.wallAt || w.wallTime.IsZero() {
		w.wallAt, w.wallTime = now, time.Now()
	}
	return w.wallTime
}
