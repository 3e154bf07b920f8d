package backend

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// checkKey identifies a check. Pools whose checks have the same key share one check.
type checkKey struct {
	fingerprint fingerprint
	server      checkedServer
}

// checkedServer is the server that a check asks. The check depends on its host name, if it has
// one.
type checkedServer struct {
	address netip.AddrPort
	host    string
	port    uint16     // The check connects to this port. If it is 0, the pool's check decides.
	at      netip.Addr // The check connects to this address. If it is zero, the pool's check decides.
}

// fingerprint is a hash of all settings that a pool's checks depend on, except the server.
type fingerprint [sha256.Size]byte

// fingerprintOf returns the fingerprint of a pool that has a check.
func fingerprintOf(c Config) fingerprint {
	h := c.Health
	spec := *c.Check
	spec.TLS = nil // it is derived from the other fields
	q := struct {
		Owner     string
		Spec      string
		CheckTLS  *tls.ClientConfig
		TLS       *tls.ClientConfig
		SendProxy string
		HTTP2     bool
		Timing    [4]time.Duration
	}{Owner: c.Owner, Spec: fmt.Sprintf("%#v", spec), CheckTLS: c.CheckTLS, Timing: [...]time.Duration{h.Interval, h.FastInterval, h.DownInterval, h.Timeout}}
	if followsOptions(c) {
		q.TLS, q.SendProxy, q.HTTP2 = c.TLS, c.SendProxy, c.HTTP2
	}
	text, err := json.Marshal(q)
	if err != nil {
		panic("a check cannot be written as JSON: " + err.Error()) // cannot happen: q has only plain values
	}
	return sha256.Sum256(text)
}

// sharedCheck is the check of one server for all pools with the same check settings and
// intervals. Each pool evaluates the results separately.
type sharedCheck struct {
	key      checkKey
	interval time.Duration
	task     *check.Running

	mu      sync.Mutex
	members []checkMember // usually one, for which a map would take ten times the memory
	last    check.Result
	known   bool     // the field last has a result
	random  rand.PCG // The checks of a batch draw the same numbers.

	unmade    func(netip.AddrPort, check.Result) // logs a check that could not be made
	cutOnDown bool                               // end the connections to a server that is down
}

// checkMember is a server that gets the results of a check, with its pool.
type checkMember struct {
	server *pool.Server
	pool   *servedPool
}

// checkBatch is the number of checks that begin at the same time and get the same jitter. While their servers stay
// healthy, they wake an idle node only once. Other batches and other nodes drift apart from them.
const checkBatch = 8

// schedule returns the delay before the i-th of n checks that start together. They must all have the same seed.
func (c *sharedCheck) schedule(i, n int, seed uint64) time.Duration {
	first := i - i%checkBatch
	c.random.Seed(seed, uint64(first))
	return health.First(first, n, c.interval, c.draw())
}

// draw returns a random number in [0, 1).
func (c *sharedCheck) draw() float64 { return float64(c.random.Uint64()>>11) / (1 << 53) }

// join adds a pool's server to the receivers of the results. The server gets the last
// result at once, unless it already has one.
func (c *sharedCheck) join(p *servedPool, server *pool.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = append(c.members, checkMember{server, p})
	if c.known && !server.Health().Checked {
		p.observe(server, c.last)
	}
}

// leave removes a server from the receivers and returns how many are left.
func (c *sharedCheck) leave(server *pool.Server) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.members = slices.DeleteFunc(c.members, func(m checkMember) bool { return m.server == server })
	return len(c.members)
}

// result returns the last result, if there is one.
func (c *sharedCheck) result() (r check.Result, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last, c.known
}

// report passes a result to all receivers, and schedules the next check at the earliest
// time that any of them wants.
func (c *sharedCheck) report(r check.Result) check.Next {
	if r.Unmade {
		c.unmade(c.key.server.address, r)
		return check.Next{Wait: c.interval}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r.OK = r.OK || r.Drains // the server is up
	c.last, c.known = r, true
	next := check.Next{Wait: c.interval, Down: true}
	first := true
	for _, m := range c.members {
		server, p := m.server, m.pool
		wasDown := c.cutOnDown && server.Health().State == health.Unhealthy
		wait, down := p.observe(server, r)
		if c.cutOnDown && down && server.InFlight.Load() > 0 && !(wasDown && p.pool.Tier() == balance.FailOpen) {
			// Later results cut connections too, since some may have been opening during the first cut. But
			// a pool that fails open sends clients to servers that are down on purpose.
			p.cutDown(server)
		}
		p.cutBackups()
		if first || wait < next.Wait {
			next.Wait = wait
		}
		next.Down = next.Down && down
		first = false
	}
	next.Wait = health.Jitter(next.Wait, c.draw())
	return next
}
