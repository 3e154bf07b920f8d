package l7

import (
	"slices"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/reply"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// answer passes a server's response on to the client. If the proxy answers itself, only the status is set.
type answer struct {
	x      *exchange
	begun  bool          // the client has got a part of it, or an informational response
	held   bool          // the rest of it waits until the client has taken what is pending
	status int           // 0: none yet
	first  time.Duration // when its head came
	bytes  int64         // length of the body as the client got it

	inspection *inspection // nil: no step holds the response back
}

// interim passes an informational response on. It is sent at once, since a step may hold the final response back, and
// nothing may stay in the worker's buffer meanwhile.
func (a *answer) interim(res *http1.Response) {
	a.begun = true
	a.x.down.interim(res)
	a.x.down.flush()
}

// head passes the final head on.
func (a *answer) head(res *http1.Response) {
	if a.inspected(res) {
		return
	}
	x := a.x
	x.become(responding)
	x.upload.forgetBody()
	a.begun, a.status, a.first = true, res.Status, x.w.loop.Now()
	x.attempt.outcome = pool.OK
	if x.attempt.said == 0 {
		a.timed(res.Status)
	}
	if x.steps.effects != nil {
		if status := x.steps.effects.respond(x, res); status != 0 {
			res = new(*res) // The caller continues with the server's head.
			res.Status, res.Reason = status, []byte(reply.Phrase(status))
		}
	}
	x.down.head(res)
}

// timed tells the pool how long its server took for the head of a response that has just come.
func (a *answer) timed(status int) {
	if p := a.x.admission.pool; p != nil && status < 500 {
		p.Limits.Answered(a.first-a.x.attempt.sent, a.first)
	}
}

// data passes on a piece of the body, or of what the server sends through a tunnel. It
// reports false if a step has ended the exchange for it.
func (a *answer) data(b []byte) bool {
	if t := a.inspection; t != nil {
		t.take(b)
		return true
	}
	if p := a.x.steps.effects; p != nil && a.x.state == responding {
		p.read(b, false)
		return a.through(p, b, false)
	}
	a.bytes += int64(len(b))
	a.x.down.data(b)
	return true
}

// through passes a piece on that steps may change.
func (a *answer) through(p *effects, b []byte, last bool) bool {
	if p.offload != nil {
		p.offload.take(b)
		return true
	}
	b, refused := p.response.Next(b, last)
	if refused != nil {
		a.x.down.flush()
		a.x.shed(refused.Status, refused.Reason, refused.RetryAfter)
		return false
	}
	a.bytes += int64(len(b))
	if len(b) > 0 {
		a.x.down.data(b)
	}
	return true
}

// end passes the end of the body on, and reports false as data does.
func (a *answer) end(trailer []http1.Field) bool {
	if t := a.inspection; t != nil {
		t.end(trailer)
		return true
	}
	if p := a.x.steps.effects; p != nil {
		p.read(nil, true)
		if p.witness != nil && len(trailer) > 0 {
			p.witness.Trailer(trailer)
		}
		if p.offload != nil {
			p.offload.end(trailer)
			a.x.down.flush() // the head, which must not wait for the steps
			return true
		}
		if !a.through(p, nil, true) {
			return false
		}
	}
	a.x.down.end(trailer)
	a.x.down.flush()
	return true
}

// pending is the number of bytes that came from the server, and that the client has not
// taken yet.
func (a *answer) pending() int {
	if a.inspection != nil {
		return a.inspection.pending()
	}
	if a.changing() {
		return a.x.steps.effects.offload.pending()
	}
	return a.x.down.pending()
}

// tellHeld notes whether the client delays the response, and tells the steps that read the body. It must be called
// wherever the response begins to wait for the client.
func (a *answer) tellHeld() {
	a.held = a.x.down.pending() > 0
	p := a.x.steps.effects
	if p == nil {
		return
	}
	for _, r := range p.readers {
		if r, ok := r.(step.HeldReader); ok {
			r.Held(a.held || p.throttled())
		}
	}
}

// drained is called when the client has taken all bytes that were pending.
func (a *answer) drained() {
	x := a.x
	if a.held { // Otherwise the bytes may have been those of another stream, which is no progress of this one.
		x.watchdog.touch()
	}
	a.tellHeld()
	if x.attempt.up != nil && !a.changing() && a.inspection == nil {
		x.attempt.up.resume()
	}
}

// switched passes a 101 response on. It reports false if the client has not asked for that protocol.
func (a *answer) switched(res *http1.Response) bool {
	x := a.x
	// The client speaks the new protocol once all of its request is sent (RFC 9110
	// section 7.8).
	if r := &x.request; len(r.protocol) == 0 || !x.upload.sent() || !http1.EqualNames(res.Upgrade, r.protocol) {
		return false
	}
	x.become(tunnelling)
	a.begun, a.status, a.first = true, res.Status, x.w.loop.Now()
	x.attempt.outcome = pool.OK
	x.watchdog.arm(x.frontend.HTTP.Tunnel)
	x.down.switched(res)
	return true
}

// outFraming is how a response's body goes to the client.
type outFraming uint8

const (
	asIs     outFraming = iota // none, or as long as Content-Length says
	chunked                    // the proxy encodes the body in chunks
	untilEnd                   // until the connection ends, for HTTP/1.0
	empty                      // there is no body, and the HTTP/2 server has sent no Content-Length
)

// fieldsOut lists the fields of a response for the client, except those that the connection's protocol writes
// itself. The list and its values are valid until the next call.
func (a *answer) fieldsOut(res *http1.Response) []http1.Field {
	x, w := a.x, a.x.w
	out := w.fields[:0]
	var edits transform.Edits
	var kept []http1.Field
	recoded := false
	if x.steps.effects != nil {
		edits, recoded = x.steps.effects.responseEdits, x.steps.effects.recoded
		x.steps.effects.complete(x, res)
		if res.Status >= 200 || res.Status == 101 {
			out = edits.AppendKept(out)
			kept = slices.Clone(out) // Steps may amend out.
		}
	}
	dated := false
	x.affinity.theirs = false
	for i := range res.Fields {
		f := &res.Fields[i]
		switch f.Kind {
		case http1.Connection, http1.HopByHop, http1.Dropped, http1.TransferEncoding:
			continue
		case http1.Upgrade:
			if res.Status != 101 && res.Status != 426 {
				continue
			}
		case http1.ContentLength:
			// The field stays for HEAD and 304, where it describes a body that is not sent. It is not allowed for
			// 1xx and 204 (RFC 9110 section 8.6).
			if res.Status < 200 || res.Status == 204 || recoded {
				continue
			}
		case http1.Date:
			dated = true
		}
		if len(edits) > 0 && edits.Drops(f.Name) {
			continue
		}
		if f.Kind == http1.SetCookie && x.affinity.replaces(f.Value) {
			continue
		}
		out = append(out, *f)
		if x.steps.effects != nil && len(x.steps.effects.fields) > 0 {
			x.steps.effects.change(&out[len(out)-1])
		}
	}
	if res.Status >= 200 || res.Status == 101 {
		out = x.affinity.appendCookie(out, x)
	}
	if len(x.frontend.HTTP.HSTS) > 0 && x.rule != nil && x.rule.Owner != x.frontend.Owner {
		out = http1.Without(out, nameHSTS) // Browsers follow the first one (RFC 6797 section 8.1), and the platform's must hold.
	}
	if res.Status >= 200 {
		if !dated && !edits.Drops(nameDate) {
			out = append(out, http1.Field{Name: nameDate, Value: w.replies.Date(), Kind: http1.Date})
		}
		h := &x.frontend.HTTP
		if len(h.HSTS) > 0 && !edits.Drops(nameHSTS) {
			out = append(out, http1.Field{Name: nameHSTS, Value: h.HSTS})
		}
		if len(h.AltSvc) > 0 && !edits.Drops(nameAltSvc) {
			out = a.offerHTTP3(http1.Without(out, nameAltSvc)) // A server's own offer is about the server's ports.
		}
		if h.Via != "" && !edits.Drops(nameVia) {
			w.viaText = http1.AppendVia(w.viaText[:0], h.Via, res.Minor, res.HTTP2)
			out = append(out, http1.Field{Name: nameVia, Value: w.viaText})
		}
	}
	if len(edits) > 0 {
		if out = edits.AppendAdded(out); res.Status < 200 {
			out = slices.DeleteFunc(out, step.Unfinished)
		}
	}
	if x.steps.effects != nil && x.steps.effects.mark != nil && (res.Status >= 200 || res.Status == 101) {
		for _, f := range x.steps.effects.mark.Set {
			out = append(http1.Without(out, f.Name), f)
		}
	}
	if x.steps.effects != nil && x.steps.effects.receipts != nil {
		out = x.steps.effects.receipts.AppendReceipts(out, kept)
	}
	out = transform.AppendPrivate(out, kept)
	w.fields = out
	return out
}

// offerHTTP3 adds the listener's Alt-Svc to the fields of a response, unless they have one. It names a port of the
// client's host. So it would be wrong if the client has connected to a proxy in front, or to another listener.
func (a *answer) offerHTTP3(fields []http1.Field) []http1.Field {
	x := a.x
	offer := x.frontend.HTTP.AltSvc
	if len(offer) == 0 || x.request.reported || x.request.client != x.peer.Addr() || x.port != nil || accept.Introduced(x.front) {
		return fields
	}
	return http1.AppendMissing(fields, []http1.Field{{Name: nameAltSvc, Value: offer}})
}

var (
	nameAltSvc = []byte("Alt-Svc")
	nameDate   = []byte("Date")
	nameVia    = []byte("Via")
	nameHSTS   = []byte("Strict-Transport-Security")
)

// appendHead appends a response's head in HTTP/1.1.
func appendHead(dst []byte, status int, reason []byte, fields []http1.Field, out outFraming, connection string) []byte {
	dst = append(dst, "HTTP/1.1 "...)
	dst = strconv.AppendInt(dst, int64(status), 10)
	dst = append(dst, ' ')
	dst = append(dst, reason...)
	dst = append(dst, '\r', '\n')
	for i := range fields {
		dst = http1.AppendField(dst, fields[i].Name, fields[i].Value)
	}
	switch out {
	case chunked:
		dst = append(dst, "Transfer-Encoding: chunked\r\n"...)
	case empty:
		dst = append(dst, "Content-Length: 0\r\n"...)
	}
	if connection != "" {
		dst = append(dst, "Connection: "...)
		dst = append(dst, connection...)
		dst = append(dst, '\r', '\n')
	}
	return append(dst, '\r', '\n')
}
