package bgp

import (
	"math/rand/v2"
	"time"
)

const (
	// firstRetry is the first pause before a lost or refused session is tried
	// again. Each failure doubles the pause, up to the neighbor's ConnectRetry.
	// With the fixed timer of RFC 4271, each reconnection could take up to a
	// second longer.
	firstRetry = 100 * time.Millisecond
	// lasting is how long a session must have been established for its end to
	// count as a loss, after which the pauses begin again at firstRetry. If it
	// ends earlier, this counts as a refusal, since some routers first accept a
	// session and then refuse it, for example because of too many prefixes.
	lasting = 10 * time.Second
)

// pauses computes the pauses between attempts to open a session.
type pauses struct {
	last time.Duration
}

// next returns the next pause. established is how long the last session was
// established, or 0. most is the maximum pause.
func (p *pauses) next(established, most time.Duration) time.Duration {
	if established >= lasting {
		p.last = 0
	}
	p.last = min(max(2*p.last, firstRetry), most)
	return p.last
}

// Long pauses end at a multiple of retryStep on the wall clock. Otherwise each neighbor that is down would wake the
// node at moments of its own, and the node would look at all sessions each time.
const retryStep = 100 * time.Millisecond

// jittered returns a random time of 75 to 100 % of a pause that begins now (RFC 4271 10).
func jittered(pause time.Duration, now time.Time) time.Duration {
	if pause/4 < 2*retryStep { // The range is too short to contain several steps to choose from.
		return pause - rand.N(pause/4+1)
	}
	d := pause - rand.N(pause/4-retryStep+1)
	return d - time.Duration(now.Add(d).UnixNano()%int64(retryStep))
}

// weight says how much is known about the reason why a session is not
// established.
type weight int

const (
	unknown   weight = iota
	unreached        // no connection could be made
	closed           // the router has refused the TCP connection
	wordless         // the router accepted a connection and closed it without a reason
	stalled          // the opening of the session did not continue, without a reason
	told             // the router or this node has given a reason
	rejected         // that reason is an error in an OPEN, such as a wrong ASN
)

// blame is the reason why a session is not established, as far as it is known.
type blame struct {
	weight weight
	reason string
}

// then returns the reason to report after another failed attempt. A known reason
// is not replaced by a connection that the router closed without one, because
// some routers give the reason for a refusal only once, and then close further
// connections for a while.
func (b blame) then(next blame) blame {
	if next.weight == wordless && b.weight >= wordless {
		return b
	}
	return next
}
