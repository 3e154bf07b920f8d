package tally

import (
	"cmp"
	"hash/maphash"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/observe/meter"
)

// Clients knows who causes the most load now. It has room for a thousand clients, and counts those that
// do much; a client that does little makes room for others. This is the algorithm Space-Saving (Metwally,
// Agrawal and El Abbadi, 2005), in small sets, so that a request looks at a few places only.
//
// Each event loop counts in memory of its own, which its first client makes. So a client of all loops, such as another
// proxy, does not make them wait for one another: the locks are there for Top alone.
//
// All methods are safe for concurrent use. A nil Clients counts nothing.
type Clients struct {
	seed  maphash.Seed
	loops [meter.MaxLoops]atomic.Pointer[[clientSets]clientSet]
}

const (
	clientSets   = 128
	clientPlaces = 8 // Each set has room for this many clients.
	// clientWindow is how long something counts as now. It counts for up to twice as long.
	clientWindow = 10 * time.Second
	bulk         = 16 << 10 // this many bytes are as much load as a request
)

type clientSet struct {
	mu          sync.Mutex
	window      time.Duration // the number of the window that now is for
	now, before [clientPlaces]client
}

type client struct {
	prefix netip.Prefix // zero: the place is free
	owner  string       // A client has a place for each owner that it visits.
	Load
	// weight decides who makes room. A new client begins with that of the one before: it may have done as
	// much unseen.
	weight uint64
}

// Load is what a client has caused.
type Load struct{ Requests, Connections, Bytes, Refusals uint64 }

func (l *Load) add(m Load) {
	l.Requests += m.Requests
	l.Connections += m.Connections
	l.Bytes += m.Bytes
	l.Refusals += m.Refusals
}

func (l *Load) weight() uint64 { return l.Requests + l.Connections + l.Refusals + l.Bytes/bulk }

// ClientRate is the load of one client per second.
type ClientRate struct {
	Client                                 netip.Prefix // an address, or a /64 of IPv6
	Requests, Connections, Bytes, Refusals float64
}

// NewClients returns a Clients that has seen nobody.
func NewClients() *Clients { return &Clients{seed: maphash.MakeSeed()} }

// prefixOf returns what counts as one client: a client can choose any address of its /64.
func prefixOf(a netip.Addr) netip.Prefix {
	bits := 64
	if a = a.Unmap().WithZone(""); a.Is4() {
		bits = 32
	}
	p, _ := a.Prefix(bits)
	return p
}

// sets returns the memory of a loop.
func (c *Clients) sets(loop int) *[clientSets]clientSet {
	at := &c.loops[loop%len(c.loops)]
	if s := at.Load(); s != nil {
		return s
	}
	at.CompareAndSwap(nil, new([clientSets]clientSet))
	return at.Load()
}

// Note counts what a client of a loop has caused for an owner at a time, by the clock of the event loops. Loops are numbered from 0.
func (c *Clients) Note(loop int, owner string, a netip.Addr, now time.Duration, l Load) {
	if c == nil || !a.IsValid() {
		return
	}
	p := prefixOf(a)
	bytes := p.Addr().As16()
	hash := maphash.Bytes(c.seed, bytes[:])
	if owner != "" { // A proxy in front of many owners must not crowd one set.
		hash ^= maphash.String(c.seed, owner)
	}
	s := &c.sets(loop)[hash%clientSets]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turn(now)
	least := &s.now[0]
	for i := range s.now {
		at := &s.now[i]
		if at.prefix == p && at.owner == owner {
			at.add(l)
			at.weight += l.weight()
			return
		}
		if at.weight < least.weight {
			least = at
		}
	}
	if least.owner != "" || owner != "" { // Without owners, there is nothing to share.
		least = s.fairVictim(least)
	}
	*least = client{prefix: p, owner: owner, Load: l, weight: least.weight + l.weight()}
}

// fairVictim returns the least client of an owner who has most places of a full set, or else the least of all. So the
// crowd of one owner does not hide the few clients of another.
func (s *clientSet) fairVictim(least *client) *client {
	if !least.prefix.IsValid() {
		return least
	}
	for first := range clientPlaces / 2 { // A majority has one of these places.
		own, places := &s.now[first], 0
		for i := first; i < clientPlaces; i++ {
			if at := &s.now[i]; at.owner == own.owner {
				places++
				if at.weight < own.weight {
					own = at
				}
			}
		}
		if places > clientPlaces/2 {
			return own
		}
	}
	return least
}

// turn begins a new window if it is time. The caller holds s.mu.
func (s *clientSet) turn(now time.Duration) {
	window := now / clientWindow
	switch {
	case window <= s.window: // a loop's time may be a little behind that of Top
		return
	case window == s.window+1:
		s.before = s.now
	default:
		s.before = [clientPlaces]client{}
	}
	s.window, s.now = window, [clientPlaces]client{}
}

// clients returns what the set has of the present window and the one before.
func (s *clientSet) clients(now time.Duration) []client {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.turn(now)
	return slices.Concat(s.now[:], s.before[:])
}

// Top returns the clients with the most load in the last 10 to 20 seconds, at most n of them. With an owner, only its load counts.
func (c *Clients) Top(now time.Duration, owner string, n int) []ClientRate {
	seconds := (clientWindow + now%clientWindow).Seconds()
	loads := make(map[netip.Prefix]Load)
	for loop := range c.loops {
		sets := c.loops[loop].Load()
		if sets == nil {
			continue
		}
		for i := range sets {
			for _, each := range sets[i].clients(now) {
				if each.prefix.IsValid() && (owner == "" || owner == each.owner) {
					sum := loads[each.prefix]
					sum.add(each.Load)
					loads[each.prefix] = sum
				}
			}
		}
	}
	all := make([]client, 0, len(loads))
	for prefix, load := range loads {
		all = append(all, client{prefix: prefix, Load: load})
	}
	slices.SortFunc(all, func(a, b client) int {
		return cmp.Or(cmp.Compare(b.Load.weight(), a.Load.weight()), a.prefix.Addr().Compare(b.prefix.Addr()))
	})
	rates := make([]ClientRate, 0, min(n, len(all)))
	for _, k := range all[:min(n, len(all))] {
		rates = append(rates, ClientRate{
			Client: k.prefix, Requests: float64(k.Requests) / seconds, Connections: float64(k.Connections) / seconds,
			Bytes: float64(k.Bytes) / seconds, Refusals: float64(k.Refusals) / seconds,
		})
	}
	return rates
}
