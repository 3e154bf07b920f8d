package l7

import (
	"time"

	"github.com/pharos-lb/pharos/proxy/l7/reason"
	"github.com/pharos-lb/pharos/proxy/l7/transform"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
)

// upload passes the body of a request from the client to the server. upload_buffer.go holds its beginning back where a step
// or the listener asks for that.
type upload struct {
	x         *exchange
	gathering *gathering // the part of the body that no server has got yet; nil: there is none
	screening *screening // nil: no step screens the body
	spare     *gathering // It is reused for each body that the listener waits for, and is nil before the first one.
	measured  int64      // These bytes were added to w.measured.
	spliced   bool       // A part of the body may have passed by splice(2).
	unsent    []byte     // The server has not been sent this part of a held body.
}

// exceeds reports whether a body of this length is too long for the route, or for the listener until there is a route.
func (u *upload) exceeds(length int64) bool {
	x := u.x
	most := x.frontend.HTTP.MaxBody
	if x.rule != nil && x.rule.MaxBody != nil {
		most = *x.rule.MaxBody
	}
	if x.steps.effects != nil {
		for _, c := range x.steps.effects.checks {
			if c.Kind == route.BodySize && (most == 0 || *x.frontend.Rules[c.Rule].MaxBody < most) {
				most = *x.frontend.Rules[c.Rule].MaxBody
			}
		}
	}
	return most > 0 && length > most && !x.isCopy // A copy has no route, and its original was checked.
}

func (u *upload) announcesTooMuch(req *http1.Request) bool {
	return req.Body == http1.Length && u.exceeds(req.ContentLength)
}

// routeDecides reports whether the request in view has a route that may accept a longer body than the listener, or that has
// fields for the refusal. Other requests are refused before they count for any limit.
func (u *upload) routeDecides() bool {
	_, rule, _ := u.x.frontend.Decide(&u.x.w.view)
	return rule != nil && (rule.MaxBody != nil || rule.FailureHeaders != nil)
}

// ready reports whether a piece of the request's body can be written now. If not, down.more is called when it can.
func (u *upload) ready() bool {
	return (u.screening == nil || u.screening.state == collecting) && u.accepts()
}

// accepts reports whether deliver may be called.
func (u *upload) accepts() bool {
	if u.gathering != nil {
		return u.gathering.open
	}
	up := u.x.attempt.up
	return up != nil && up.open() && up.pending() == 0 && len(u.unsent) == 0
}

// shutTooLong is the time after which a connection's window counts as held by a request that its server does not read.
const shutTooLong = 250 * time.Millisecond

// usualWindow stands in for a server's windows until they are known. It is the size of both in Go's server.
const usualWindow = 1 << 20

// fits reports whether the body may share the connection m with the requests of other clients. Some servers, such as
// those of Go and Node.js, give the whole connection no larger window than one stream. So one body that waits there
// would stop all others. gRPC calls are too many for a connection each, and leave only one that has stopped.
func (u *upload) fits(m *h2Conn) bool {
	r := &u.x.request
	switch {
	case !r.withBody:
		return true
	case r.grpc:
		return m.h2 == nil || m.h2.ShutFor() < shutTooLong
	case r.announced > 0 && r.announced <= enoughBody && m.h2 != nil && m.h2.SendWindow() >= enoughBody:
		return true // It is sent at once.
	}
	stream, conn := int64(usualWindow), int64(usualWindow)
	if m.h2 != nil {
		if s, c, known := m.h2.SendWindowSizes(); known {
			stream, conn = int64(s), int64(c)
		}
	}
	var others int64
	for _, s := range m.streams {
		others += s.x.upload.mostUnread(stream)
	}
	return others == 0 || others+u.mostUnread(stream) <= conn
}

// mostUnread returns how much of the body a server can leave unread in a stream's window of this size.
func (u *upload) mostUnread(window int64) int64 {
	switch r := &u.x.request; {
	case r.done:
		return min(r.bytes, window)
	case r.announced > 0:
		return min(r.announced, window)
	}
	return window
}

// heldPiece is how much of a held body is sent at a time. So the connection keeps no second copy, and the watchdog
// sees that a slow server makes progress.
const heldPiece = 128 << 10

// sendHeld sends as much of a held body as the server takes now.
func (u *upload) sendHeld(b []byte) {
	up, r := u.x.attempt.up, &u.x.request
	for len(b) > heldPiece {
		u.unsent = b[heldPiece:]
		up.body(b[:heldPiece], false, nil)
		if b = u.unsent; up.pending() > 0 {
			return
		}
	}
	if u.unsent = nil; u.x.headSent() {
		u.uncount()
	}
	up.body(b, r.done, r.late)
}

// drained is called when the server has taken all bytes that were pending.
func (u *upload) drained() {
	x := u.x
	x.watchdog.touch()
	if u.screening != nil {
		u.screening.flush()
	}
	if up := x.attempt.up; len(u.unsent) == 0 || up == nil || !up.open() {
		x.down.more()
		return
	}
	u.sendHeld(u.unsent)
	u.resume()
}

// sent reports whether the server was sent all of the request.
func (u *upload) sent() bool { return u.x.request.done && len(u.unsent) == 0 }

// write passes a piece of the request's body on, and says whether it is the last one. It
// may be called only while ready reports true.
func (u *upload) write(b []byte, done bool, trailer []http1.Field) {
	x := u.x
	r := &x.request
	r.bytes += int64(len(b))
	if u.exceeds(r.bytes) {
		x.fail(413, reason.RequestTooLarge)
		return
	}
	if u.screening != nil {
		u.screening.take(b, done, trailer)
		return
	}
	u.deliver(b, done, trailer)
}

// deliver passes on a piece that no screen holds back.
func (u *upload) deliver(b []byte, done bool, trailer []http1.Field) {
	x := u.x
	r := &x.request
	if u.gathering != nil {
		u.gathering.take(b, done, trailer)
		return
	}
	r.done = done
	trailer = u.filterTrailer(trailer)
	b, passes := u.throughSteps(b, done)
	if !passes {
		return
	}
	if u.measured != 0 { // The body was too long to hold. The rest may take hours, and other requests need the memory.
		r.forgot = true
		u.forgetBody()
	}
	if t := x.attempt.options; t != nil && t.HTTP2 && !x.headSent() {
		r.remember(b, trailer)
	}
	if x.mirror != nil {
		x.mirror.feed(b, done, trailer)
	}
	x.attempt.up.body(b, done, trailer)
}

// filterTrailer removes those fields from a request's trailer that steps remove from its head, such as the user's
// name. Some servers treat both alike.
func (u *upload) filterTrailer(trailer []http1.Field) []http1.Field {
	var edits transform.Edits
	if p := u.x.steps.effects; p != nil {
		edits = p.requestEdits
	}
	var guest []string
	if u.x.rule != nil {
		guest = u.x.rule.Identity
	}
	h := &u.x.frontend.HTTP
	if len(trailer) == 0 || len(edits)+len(h.Identity)+len(guest) == 0 {
		return trailer
	}
	var kept []http1.Field
	for _, f := range trailer {
		if !edits.Drops(f.Name) && !namesUser(h.Identity, f.Name) && !namesUser(guest, f.Name) {
			kept = append(kept, f)
		}
	}
	return kept
}

// throughSteps gives a piece of the request's body to the steps that asked for it, and reports
// false if one of them has ended the exchange for it.
func (u *upload) throughSteps(b []byte, done bool) (out []byte, passes bool) {
	x := u.x
	if x.steps.effects == nil {
		return b, true
	}
	for _, r := range x.steps.effects.senders {
		r.Read(b, done)
	}
	out, refused := x.steps.effects.request.Next(b, done)
	if refused != nil {
		x.shed(refused.Status, refused.Reason, refused.RetryAfter)
		return nil, false
	}
	return out, true
}

// resume asks the client's connection for the request's body. It is needed if the request had to
// wait before it went to a server, since the body may have come meanwhile.
func (u *upload) resume() {
	if u.screening != nil {
		u.screening.flush()
	}
	if u.x.active() && u.ready() {
		u.x.down.more()
	}
}
