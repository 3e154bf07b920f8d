// Package pace slows down a client that takes everything from the others. It refuses no request.
//
// To slow a client down is harmful if that client is a proxy with thousands of users. So a
// client is paced only if all of this holds:
//
//   - It sends most of the listener's requests, and these are several times as many as usual. A
//     client that has always been large is part of what is usual.
//   - Other clients send requests too, and many of these take twice as long as is usual.
//   - It sends less when its answers come later. The users of a proxy do not.
//   - The other clients are served sooner for it.
//
// The last two are known only by trying. A client that fails them is left alone for some time.
//
// The rate of the client then falls while other clients are late, and rises while they are not.
// Each node decides locally, from its own requests.
package pace

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

const (
	// A decision needs a period with this many answers to other clients. A monitoring system
	// alone does not send as many within the longest period.
	enoughAnswers  = 10
	shortestPeriod = 80 * time.Millisecond
	longestPeriod  = 2 * time.Second

	surge = 4 // a client is watched when the listener has this many times its usual requests
	// Late answers beyond harmlessShare are added up (Page's CUSUM test), and pacing begins at enoughHarm of
	// them. So a few slow requests by chance do not start it, and one bad period does.
	harmlessShare = 0.15
	enoughHarm    = 5
	// roundTrip is what a client on the Internet may need to send its next request.
	roundTrip = 100 * time.Millisecond

	uselessAfter = 2 * time.Second  // this long, others are late although the client has its lowest rate
	modestAfter  = 5 * time.Second  // this long, the client uses less than half of its rate
	sparedFor    = 10 * time.Minute // A client is not paced for this long after it was paced by mistake.
)

// Pacer watches the clients of one listener. All methods are safe for concurrent use.
type Pacer struct {
	log *slog.Logger
	// loops keeps the event loops from waiting for one another. Each adds its counts to the period from time to time.
	loops   [meter.MaxLoops]atomic.Pointer[loop]
	watched atomic.Pointer[Client] // nil: no client stands out

	mu          sync.Mutex
	exempt      []netip.Prefix
	period      period
	usual       usual
	spared      netip.Addr
	sparedUntil time.Duration
}

type loop struct {
	mu sync.Mutex
	period
}

// New returns a Pacer that does not know yet what is usual.
func New(log *slog.Logger) *Pacer { return &Pacer{log: log} }

// Exempt sets the networks whose clients are never paced.
func (p *Pacer) Exempt(networks []netip.Prefix) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.exempt = networks
	if c := p.watched.Load(); c != nil && p.exempts(c.address) {
		p.release(c, "it is exempt now")
	}
}

func (p *Pacer) exempts(client netip.Addr) bool {
	all := netip.PrefixFrom(client, min(client.BitLen(), 64)) // see shed.Client
	return slices.ContainsFunc(p.exempt, all.Overlaps)
}

// Paced returns the client at an address if its requests have to wait, and otherwise nil.
func (p *Pacer) Paced(address netip.Addr) *Client {
	if c := p.watched.Load(); c != nil && c.paced.Load() && c.address == shed.Client(address) {
		return c
	}
	return nil
}

// Note counts a request that has ended on a loop. answer is how long its client has waited for the head of a
// server's response, or 0 if no server has answered.
func (p *Pacer) Note(number int, address netip.Addr, answer, now time.Duration) {
	at := &p.loops[number%len(p.loops)]
	l := at.Load()
	if l == nil {
		at.CompareAndSwap(nil, new(loop))
		l = at.Load()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if c := p.watched.Load(); c != l.watched || l.began == 0 {
		l.period = period{began: now, watched: c}
	}
	l.count(shed.Client(address), answer)
	if now-l.began >= shortestPeriod/4 {
		p.collect(&l.period, now)
		l.period = period{began: now, watched: l.watched}
	}
}

// collect takes over the counts of a loop, and decides if the period is over.
func (p *Pacer) collect(counts *period, now time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.watched.Load()
	if p.period.began == 0 {
		p.period.began = counts.began
	}
	if counts.watched == c {
		p.period.add(counts)
	}
	length := now - p.period.began
	if length < shortestPeriod || length < longestPeriod && c != nil && p.period.others.count() < enoughAnswers {
		return
	}
	switch {
	case c == nil:
		p.look(length, now)
	case c.paced.Load():
		p.adjust(c, length, now)
	default:
		p.judge(c, length, now)
	}
	p.period = period{began: now}
}

// look begins to watch a client that stands out. Otherwise the period is an example of what is usual.
func (p *Pacer) look(length, now time.Duration) {
	client, leads := p.period.leader()
	if leads && p.usual.known() && perSecond(p.period.requests, length) >= surge*p.usual.rate() &&
		!p.exempts(client) && (client != p.spared || now >= p.sparedUntil) {
		p.watched.Store(newClient(p, client, now))
		return
	}
	p.usual.learn(&p.period, length)
}

// judge begins to pace the watched client if the others suffer.
func (p *Pacer) judge(c *Client, length, now time.Duration) {
	rate, others := perSecond(p.period.own, length), &p.period.others
	if others.count() >= enoughAnswers {
		c.harm = max(c.harm+others.above(p.usual.late())-harmlessShare*others.count(), 0)
	}
	switch {
	case rate < surge/2*p.usual.rate() || !p.usual.known():
		p.watched.Store(nil)
	case c.harm < enoughHarm:
		if now-c.since >= memory { // sooner, a flood would become usual before its harm is certain
			p.usual.learn(&p.period, length)
		}
	default:
		c.rate = newRate(rate, p.usual.rate())
		// By Little's law, a client that waits for its answers has no more requests than this at a time.
		c.mostWaiting = enoughAnswers + int(2*(p.period.ownTime.Seconds()/length.Seconds()+rate*roundTrip.Seconds()))
		c.helped, c.eager, c.seen = now, now, now
		c.paced.Store(true)
		p.log.Warn("one client slows down the others, so its requests are delayed (pacing)", "client", c.address,
			"requests_per_second", int(rate), "usual_of_all_clients", int(p.usual.rate()))
	}
}

// adjust sets the rate of the paced client for the next period.
func (p *Pacer) adjust(c *Client, length, now time.Duration) {
	c.seen = now
	if p.period.others.count() < enoughAnswers {
		p.release(c, "there are hardly any other clients")
		return
	}
	late := p.period.others.shareAbove(p.usual.late())
	if late < 0.5 || c.rate.now > c.rate.least {
		c.helped = now
	}
	eager := perSecond(p.period.own, length) >= c.rate.now/2
	if eager {
		c.eager = now
	}
	if eager || late > lateShare {
		c.rate.adjust(late)
	}
	switch {
	case now-c.helped >= uselessAfter:
		p.spare(c, "pacing it does not help the other clients")
	case now-c.eager >= modestAfter:
		p.release(c, "it sends less than its pace allows")
	}
}

// spare releases a client that should not have been paced.
func (p *Pacer) spare(c *Client, reason string) {
	p.spared, p.sparedUntil = c.address, c.seen+sparedFor
	p.release(c, reason)
}

// release lets all requests of the watched client continue at once. The caller holds p.mu.
func (p *Pacer) release(c *Client, reason string) {
	p.watched.Store(nil)
	close(c.released)
	if c.paced.Swap(false) {
		p.log.Info("the requests of a client are no longer paced", "client", c.address, "reason", reason)
	}
}

func perSecond(n int, d time.Duration) float64 { return float64(n) / d.Seconds() }
