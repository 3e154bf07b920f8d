package relay

import (
	"fmt"
	"slices"
	"time"
)

// Filter decides which messages of a router's connection are passed to the engine.
// It is pure: the caller passes the time and complete messages, in the order in
// which the router sent them. CheckHeader must have accepted their headers. The
// zero value is for a new connection without a BGP role.
//
// An UPDATE is replaced by a KEEPALIVE, since both restart the hold timer (RFC 4271
// 8.2.2, events 26 and 27). OPEN and NOTIFICATION are replaced by new messages with
// only the parts that the engine needs.
type Filter struct {
	Role       Role   // this node's role towards the router
	NotASN     uint32 // the local ASN, if the router may have any other; 0: the engine checks the router's ASN
	Unnumbered bool   // see Open.Usable
	phase      phase
	heard      time.Time // when the engine last got a KEEPALIVE
	// For each address family, asks says that the router has requested all routes
	// again, and asked says when such a request was last passed to the engine.
	asks  [len(refreshes)]bool
	asked [len(refreshes)]time.Time
}

// phase is the state of the session according to the router's messages (RFC 4271
// 8.2.2).
type phase uint8

const (
	waitsForOpen      phase = iota // opensent
	waitsForKeepalive              // openconfirm
	open                           // established
	closed                         // after a NOTIFICATION
)

// often is the minimum time between two KEEPALIVEs for the engine. The shortest
// hold time is 3 s, while a router with a full table may send thousands of messages
// a second.
const often = 200 * time.Millisecond

// seldom is the minimum time between two requests for all routes that are passed to
// the engine (RFC 2918). Each request uses memory until the router has read the
// answer. If the router sends several requests in the meantime, only one is passed
// on, at its next message.
const seldom = time.Second

// refreshes are the requests of a router, and passed are the messages that the
// engine gets for them. These include a KEEPALIVE, since a request does not restart
// the hold timer. Both must not be changed.
var (
	refreshes = [...][]byte{
		AppendMessage(nil, TypeRouteRefresh, ipv4Unicast[:]...),
		AppendMessage(nil, TypeRouteRefresh, ipv6Unicast[:]...),
	}
	passed = [...][]byte{
		AppendMessage(slices.Clone(refreshes[0]), TypeKeepalive),
		AppendMessage(slices.Clone(refreshes[1]), TypeKeepalive),
	}
)

// Refusal says why a message of the router ends the connection.
type Refusal struct {
	Code, Subcode uint8 // code and subcode of the NOTIFICATION for the router
	Reason        string
}

// Refusals of unexpected messages, by the phase in which they arrived (RFC 6608 3).
var undue = [...]Refusal{
	waitsForOpen:      {5, 1, "the router sent another message before its OPEN"},
	waitsForKeepalive: {5, 2, "the router sent another message before its KEEPALIVE"},
	open:              {5, 3, "the router sent a second OPEN"},
	closed:            {5, 0, "the router sent a message after its NOTIFICATION"},
}

var malformed = Refusal{2, 0, "the router's OPEN is malformed: the lengths of its fields do not add up"}

// keepalive is the message that replaces UPDATEs. It must not be changed.
var keepalive = AppendMessage(nil, TypeKeepalive)

// Judge returns the messages to pass to the engine for one message of the router,
// or nil if there are none. If the connection must be closed, it returns the reason
// instead. The caller must not change the result.
func (f *Filter) Judge(msg []byte, now time.Time) (pass []byte, refusal *Refusal) {
	switch t := TypeOf(msg); {
	case f.phase == closed:
		return nil, &undue[closed]
	case t == TypeNotification:
		f.phase = closed
		// Pass only code and subcode. The text for operators is read elsewhere.
		return AppendMessage(nil, TypeNotification, msg[HeaderLen:HeaderLen+2]...), nil
	case t == TypeOpen && f.phase == waitsForOpen:
		o, err := ParseOpen(msg)
		if err != nil {
			f.phase = closed
			return nil, &malformed
		}
		if r := f.Role.refusal(o.Role, o.secondRole); r != nil {
			f.phase = closed
			return nil, r
		}
		if f.NotASN != 0 && (o.ASN == f.NotASN || o.ASN == 0) { // RFC 7607 2
			f.phase = closed
			return nil, &Refusal{2, 2, fmt.Sprintf("the router reports AS %d, but asn is external for this neighbor, and the local ASN is %d: correct one of them", o.ASN, f.NotASN)}
		}
		f.phase = waitsForKeepalive
		return o.Usable(f.Unnumbered).message(), nil
	case t == TypeKeepalive && f.phase == waitsForKeepalive:
		f.phase, f.heard = open, now
		return keepalive, nil
	case t == TypeOpen || f.phase != open:
		r := &undue[f.phase]
		f.phase = closed
		return nil, r
	case t == TypeRouteRefresh:
		// Ignore longer messages, which request a filter (RFC 5291) or mark the
		// beginning or end of a refresh (RFC 7313), and requests for other address
		// families.
		for i, r := range refreshes {
			f.asks[i] = f.asks[i] || slices.Equal(r, msg)
		}
	}
	return f.due(now), nil
}

// due returns the delayed messages that are now due for the engine.
func (f *Filter) due(now time.Time) []byte {
	for i := range passed {
		if f.asks[i] && now.Sub(f.asked[i]) >= seldom {
			f.asks[i], f.asked[i], f.heard = false, now, now
			return passed[i]
		}
	}
	if now.Sub(f.heard) < often {
		return nil
	}
	f.heard = now
	return keepalive
}
