package bgp

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp/relay"
)

// The names of the session states (RFC 4271 8.2.2).
const (
	stateIdle        = "idle"
	stateConnect     = "connect"
	stateActive      = "active"
	stateOpenSent    = "opensent"
	stateOpenConfirm = "openconfirm"
	stateEstablished = "established"
)

// observer derives the state of a session, and the routes that were sent to the
// router, from the relayed messages of one connection. It is pure: the relay
// calls it for each message.
type observer struct {
	params params
	state  string     // opensent or a later state; it never goes back
	blame             // This says why the connection ends. Only the first reason is kept.
	peer   relay.Open // the router's OPEN, if had is set
	had    bool
	agreed bool // this side has accepted the router's OPEN by a KEEPALIVE
	alive  bool // the router has accepted this side's OPEN by a KEEPALIVE

	// ours and theirs are the OPENs as they were sent, or nil before that.
	ours, theirs []byte

	// told has the prefixes that are announced to the router. announced and
	// withdrawn count the UPDATEs of each prefix, so that callers can wait for
	// the next one.
	told      map[netip.Prefix]bool
	announced map[netip.Prefix]uint64
	withdrawn map[netip.Prefix]uint64
	updates   uint64 // number of UPDATEs for all prefixes
}

func newObserver(p params) *observer {
	return &observer{
		params: p, state: stateOpenSent,
		told:      map[netip.Prefix]bool{},
		announced: map[netip.Prefix]uint64{},
		withdrawn: map[netip.Prefix]uint64{},
	}
}

// sent records a message that was sent to the router.
func (o *observer) sent(msg []byte) {
	switch typeOf(msg) {
	case typeOpen:
		o.ours = slices.Clone(msg)
	case typeUpdate:
		withdrawn, announced, err := parseUpdate(msg)
		if err != nil {
			o.end(fmt.Sprintf("this node's own UPDATE cannot be decoded: %v", err))
			return
		}
		o.updates++
		for _, p := range withdrawn {
			delete(o.told, p)
			o.withdrawn[p]++
		}
		for _, p := range announced {
			o.told[p] = true
			o.announced[p]++
		}
	case typeKeepalive:
		o.agreed = true
		o.establish()
	}
}

// notifies records a NOTIFICATION that is about to be sent to the router.
func (o *observer) notifies(msg []byte) {
	if n, err := parseNotification(msg); err == nil {
		o.endBy(blame{o.weigh(n), o.sentWords(n)})
	}
}

// received records a message of the router that the relay has accepted.
func (o *observer) received(msg []byte) {
	switch typeOf(msg) {
	case typeOpen:
		if peer, err := relay.ParseOpen(msg); err == nil {
			o.peer, o.had = peer.Usable(o.params.target.Unnumbered()), true
		}
		o.theirs = slices.Clone(msg)
		if o.state == stateOpenSent {
			o.state = stateOpenConfirm
		}
	case typeKeepalive:
		o.alive = true
		o.establish()
	case typeNotification:
		if n, err := parseNotification(msg); err == nil {
			o.endBy(blame{o.weigh(n), o.receivedWords(n)})
		}
	}
}

// establish changes the state to established if both sides have accepted the
// other's OPEN. One side is not enough, since a router may accept this node's
// OPEN while this node refuses the router's.
func (o *observer) establish() {
	if o.state == stateOpenConfirm && o.agreed && o.alive {
		o.state = stateEstablished
	}
}

// end records why the connection ends. Later reasons are ignored, since they are
// only consequences.
func (o *observer) end(reason string) { o.endBy(blame{told, reason}) }

func (o *observer) endBy(b blame) {
	if o.reason == "" {
		o.blame = b
	}
}

// weigh returns how much a notification explains. A router that waits for BFD may
// report an expired hold time or that BFD is down.
func (o *observer) weigh(n notification) weight {
	if o.state != stateEstablished && (n.code == codeHoldExpired || n.code == codeCease && n.subcode == ceaseBFDDown) {
		return stalled
	}
	if n.code == codeOpen {
		return rejected
	}
	return told
}

// untimed reports whether the router has requested a session without periodic
// KEEPALIVEs (RFC 4271 4.2). Both sides then consider the session established as
// long as its connection exists.
func (o *observer) untimed() bool { return o.had && o.peer.HoldTime == 0 }

func (o *observer) sentWords(n notification) string {
	p := o.params
	switch {
	case n.code == codeOpen && n.subcode == openBadPeerAS && o.had:
		return fmt.Sprintf("the router reports AS %d, but asn is %d for this neighbor: correct one of them", o.peer.ASN, p.asn)
	case n.code == codeHoldExpired:
		return fmt.Sprintf("hold timer expired: no message from the router for %s", o.holdTime())
	}
	return "this node ended the session: " + n.String()
}

func (o *observer) receivedWords(n notification) string {
	if role := o.params.role; n.code == codeOpen && n.subcode == openRoleMismatch && role == 0 {
		return "the router refused the session: it requires a BGP role (RFC 9234), and this neighbor has none: set its local_role, to customer if the router is the provider"
	} else if n.code == codeOpen && n.subcode == openRoleMismatch {
		return fmt.Sprintf("the router refused the session: role mismatch: local_role %s on this node needs the role %s on the router (RFC 9234): correct one of them", role, role.Counterpart())
	}
	if n.code == codeOpen && n.subcode == openBadPeerAS {
		return fmt.Sprintf("the router refused the session: bad peer AS: it expects an ASN other than %d, which is local_asn here: correct one of them", o.params.localASN)
	}
	return "the router ended the session: " + n.String()
}

// negotiated reports whether the prefix's address family was negotiated. This
// node always offers both families.
func (o *observer) negotiated(p netip.Prefix) bool {
	if p.Addr().Is4() {
		return o.peer.IPv4
	}
	return o.peer.IPv6
}

// holdTime returns the negotiated hold time, which is the smaller of both sides'
// values (RFC 4271 4.2).
func (o *observer) holdTime() time.Duration {
	if d := time.Duration(o.peer.HoldTime) * time.Second; o.had && d < o.params.holdTime {
		return d
	}
	return o.params.holdTime
}
