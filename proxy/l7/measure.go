package l7

import (
	"cmp"
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/meter"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tally"
)

// measure counts the exchange for the metrics of its listener and its route.
func (x *exchange) measure(why reason) {
	now := x.w.loop.Now()
	r := meter.Request{
		Method: x.request.method, Status: x.answer.status, First: meter.Unknown, Total: now - x.began,
		In: x.request.bytes, Out: x.answer.bytes, Refused: why != nil && x.answer.status/100 == 4,
	}
	if r.Status > 0 {
		r.First = cmp.Or(x.answer.first, now) - x.began
	}
	if r.Status == 101 {
		r.Total = meter.Unknown // a tunnel lasts as long as its client likes
	}
	x.l.Traffic.Request(x.w.number, &r)
	if x.rule != nil && x.rule.Traffic != nil {
		x.rule.Traffic.Request(x.w.number, &r)
	}
	if why != nil {
		x.l.Ended.Add(why.Word)
	}
}

// measure counts the attempt for the metrics of the pool and the server.
func (a *attempt) measure(o *pool.Outcome) {
	x := a.x
	r := meter.Request{Method: x.request.method, Status: o.Status, First: meter.Unknown, Total: meter.Unknown}
	if a.sent > 0 && o.Status != 101 {
		r.Total = o.Now - a.sent
	}
	if o.Kind == pool.OK {
		r.First, r.In, r.Out = o.Latency, x.request.bytes, x.answer.bytes
	}
	x.admission.pool.Traffic.Request(x.w.number, &r)
	a.server.Responses[meter.ClassOf(o.Status)].Add(1)
	a.server.Traffic.Request(&r)
}

// refused counts and logs a request that could not be read, or was refused before anything
// was known of it.
func (w *worker) refused(l *listener.Listener, peer netip.AddrPort, status int, detail, protocol string) {
	l.Requests.Add(1)
	l.Failed.Add(1)
	l.Ended.Add(refusal(status).Word)
	l.Traffic.Request(w.number, &meter.Request{Status: status, First: meter.Unknown, Total: meter.Unknown})
	l.Clients.Note(w.number, peer.Addr(), w.loop.Now(), tally.Load{Requests: 1, Refusals: 1})
	w.recordRefused(l, peer, status, detail, protocol)
}
