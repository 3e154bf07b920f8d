package admit

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

const (
	// mostUnproved is how many clients may be in a handshake without having proved their address. One that fails keeps
	// its place for handshakeSilence. So a flood gets 51 handshakes a second, and the rate of real clients has no limit.
	mostUnproved = 256
	// Beyond a burst, these places are taken only one at a time, so that real clients do not wait behind the first
	// handshakes of a flood. A handshake that succeeds does not count.
	unprovedBurst, unprovedEvery = 64, 2 * time.Millisecond
	// mostProved is the limit for the other handshakes, as for TCP.
	mostProved = 4096
	// One client may have mostOfOne of these, and only fewOfOne once half are taken. So a few clients cannot take all.
	mostOfOne, fewOfOne = 512, 16
	// handshakeSilence is how long a handshake waits for a packet. It may take twice as long in all, as with TCP.
	handshakeSilence = 5 * time.Second
)

// places counts handshakes.
type places struct {
	unproved, proved int
	byClient         map[netip.Addr]int // the proved ones, by shed.Client
	paidOff          time.Time          // From then on, a whole burst may come.
	freed            time.Time          // when the last place of a failed handshake becomes free
}

// crowded reports whether clients must prove their address.
func (p *places) crowded(now time.Time) bool {
	return p.unproved >= mostUnproved || p.paidOff.Sub(now) >= unprovedBurst*unprovedEvery
}

// freeAt returns when the place of an unproved handshake that has failed becomes free. The places that a flood has
// taken together become free one by one, or it would come in waves.
func (p *places) freeAt(began time.Time) time.Time {
	p.freed = latest(p.freed.Add(handshakeSilence/mostUnproved), began.Add(handshakeSilence))
	return p.freed
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// take counts a handshake, if there is room for it.
func (p *places) take(address netip.Addr, proved bool, now time.Time) bool {
	if !proved {
		p.unproved++ // needsProof has checked the limit. Each other transport may have added one since.
		p.paidOff = latest(p.paidOff, now).Add(unprovedEvery)
		return true
	}
	key := shed.Client(address)
	if n := p.byClient[key]; p.proved >= mostProved || n >= mostOfOne || n >= fewOfOne && p.proved >= mostProved/2 {
		return false
	}
	if p.byClient == nil {
		p.byClient = map[netip.Addr]int{}
	}
	p.proved++
	p.byClient[key]++
	return true
}

func (p *places) leave(address netip.Addr, proved bool) {
	if !proved {
		p.unproved--
		return
	}
	key := shed.Client(address)
	p.proved--
	if p.byClient[key]--; p.byClient[key] == 0 {
		delete(p.byClient, key)
	}
}

// client is the state of a connection from its first packet on. The connection's context carries it.
type client struct {
	admission *Admission
	listener  *listener.Listener
	address   netip.Addr
	proved    bool // before the handshake, by a token
	began     time.Time
	handshake sync.Once
}

type clientKey struct{}

func clientOf(ctx context.Context) *client { return ctx.Value(clientKey{}).(*client) }

func (c *client) takePlace() bool {
	c.began = time.Now()
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	return c.admission.places.take(c.address, c.proved, c.began)
}

func (c *client) leavePlace() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	c.admission.places.leave(c.address, c.proved)
}

// endHandshake runs the first outcome that it gets, since a connection may close just when its handshake is complete.
func (c *client) endHandshake(outcome func()) {
	c.handshake.Do(func() {
		outcome()
		c.admission.engine.Opening().Add(-1)
	})
}

// succeeded ends a handshake that is complete.
func (c *client) succeeded() {
	c.admission.mu.Lock()
	defer c.admission.mu.Unlock()
	p := &c.admission.places
	if p.leave(c.address, c.proved); !c.proved {
		p.paidOff = p.paidOff.Add(-unprovedEvery)
	}
}

// failed ends a handshake that has not led to a connection.
func (c *client) failed(cause error) {
	l := c.listener
	if closed, ok := errors.AsType[*quic.ApplicationError](cause); ok && closed.Remote { // It was complete, and the client has left at once.
		l.Accepted.Add(1)
		c.succeeded()
		return
	}
	// An unproved client that stays silent is like a SYN without an answer, which is not counted either.
	if timeout, ok := errors.AsType[net.Error](cause); c.proved || !ok || !timeout.Timeout() {
		l.HandshakeFailed()
	}
	if !c.proved {
		c.admission.mu.Lock()
		defer c.admission.mu.Unlock()
		time.AfterFunc(time.Until(c.admission.places.freeAt(c.began)), c.leavePlace)
		return
	}
	l.Tally.Note(true, 0)
	if o := l.Frontend().Openings; o != nil { // The gate takes the token of a handshake that succeeds.
		o.Allow(o.AddressKey(c.address), clock.Now())
	}
	c.leavePlace()
}
