package shed

import (
	"cmp"
	"net/netip"
	"strings"
	"sync/atomic"
	"time"
)

// ClientLimiter limits each client of a listener: its rate of requests, by a
// token bucket, and its number of open connections. Both are stored in tables of
// fixed size, with two entries, of 16 and 8 bytes, for each client of Table. All
// methods are safe for concurrent use. While the tables have room, a request takes no lock and allocates nothing.
//
// A full table still limits, and its entries in use are never evicted: see [overflow] for rates and bans, and [excess]
// for connections.
//
// Clients choose the values of fields and cookies themselves. With [ByHeader] and
// [ByCookie], a client that invents a new value for each request gets a full
// bucket each time, until the table is full. It cannot use up the bucket of another
// client unless it knows that client's value. Over TCP, a client cannot invent addresses,
// provided that forwarding fields are trusted only from trusted peers.
type ClientLimiter struct {
	config ClientConfig // guarded by mu, except for the fields that Retune does not change
	name   string       // name of the field, in lower case, or of the cookie
	seed   *Seed
	sharedState

	// Each table is nil until its limit is first set. It is kept when the limit
	// is removed, since its counted connections must still be released.
	rates       atomic.Pointer[rates]
	connections atomic.Pointer[connections]

	bans atomic.Pointer[rates] // nil: the limit bans nobody; see ban.go

	exempt atomic.Pointer[[]netip.Prefix] // nil: no client is exempt

	overflow atomic.Pointer[atomic.Uint64] // See CountOverflow.
	recorded recorded
}

// NewClientLimiter returns a limiter without clients, whose limits are those of this node
// alone: see Join.
func NewClientLimiter(c ClientConfig, seed *Seed) *ClientLimiter {
	c.Table = cmp.Or(c.Table, clientTable)
	l := &ClientLimiter{config: c, name: c.Name, seed: seed}
	if c.Key == ByHeader || c.Key == ByHeaderAddress {
		l.name = strings.ToLower(c.Name)
	}
	l.Retune(c)
	return l
}

// Retune changes Rate, Burst, Statuses, Ban, Connections and Exempt, and keeps the counts. If c differs
// in other settings, it changes nothing and returns false. The caller then needs
// a new limiter, but must release existing connections at the old one.
// Connections that were opened while their limit was off stay uncounted. Retune
// must not be called concurrently.
func (l *ClientLimiter) Retune(c ClientConfig) bool {
	c.Table = cmp.Or(c.Table, clientTable)
	if c.Key != l.config.Key || c.Name != l.config.Name || c.OnlyNamed != l.config.OnlyNamed || c.PrefixV6 != l.config.PrefixV6 || c.Table != l.config.Table ||
		c.Zone != l.config.Zone || c.Per != l.config.Per {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config.Rate, l.config.Burst, l.config.Statuses, l.config.Connections = c.Rate, c.Burst, c.Statuses, c.Connections
	l.config.Ban = c.Ban
	r, t := l.rates.Load(), l.connections.Load()
	if r == nil && c.Rate > 0 {
		r = newRates(c.Table)
	}
	if t == nil && c.Connections > 0 {
		t = newConnections(c.Table)
	}
	if len(c.Exempt) > 0 {
		l.exempt.Store(&c.Exempt)
	} else {
		l.exempt.Store(nil)
	}
	l.rates.Store(r)
	l.connections.Store(t)
	l.tune()
	l.tuneBans()
	return true
}

// Allow takes one token from the bucket of a client. key is the result of Key or
// AddressKey. If there is no token, or the client is banned, wait is the time until it
// is served again, for use with [RetryAfter].
func (l *ClientLimiter) Allow(key Key, now time.Duration) (ok bool, wait time.Duration) {
	r := l.rates.Load()
	if r == nil || Exempt(key) {
		return true, 0
	}
	if left := l.Banned(key, now); left > 0 {
		return false, max(left, r.wait(key, now))
	}
	o, wait, news := r.take(key, now)
	l.note(key, news)
	switch o {
	case exceeds:
		return false, l.exceeded(key, now, wait)
	case noEntry:
		l.overflowed()
	}
	return true, 0
}

// Peek is like Allow, but it takes no token. It is for limits with Statuses, where only the end of a request shows whether it
// counts.
func (l *ClientLimiter) Peek(key Key, now time.Duration) (ok bool, wait time.Duration) {
	r := l.rates.Load()
	if r == nil || Exempt(key) {
		return true, 0
	}
	wait = r.wait(key, now)
	if left := l.Banned(key, now); left > 0 {
		return false, max(left, wait)
	}
	if wait > 0 {
		return false, l.exceeded(key, now, wait)
	}
	return true, 0
}

// Spend takes one token for a request that Peek has let pass. If there is none left, the client gets into debt: otherwise
// it would gain by sending all its requests at the same time.
func (l *ClientLimiter) Spend(key Key, now time.Duration) {
	r := l.rates.Load()
	if r == nil || Exempt(key) {
		return
	}
	o, _, news := r.takeUpTo(key, now, true)
	l.noteRecord()
	l.note(key, news)
	if o == noEntry {
		l.overflowed()
	}
}

// ClientSlot is one counted connection of a client. The zero value is a
// connection that is not counted.
type ClientSlot struct {
	position int64 // Above 0, it is the position in the table, plus 1. Below 0, it is the key in the excess.
}

// Acquire counts a new connection from address, and reports whether it is within
// the limit. If so, the caller must call Release once with the slot.
func (l *ClientLimiter) Acquire(address netip.Addr) (ClientSlot, bool) {
	return l.AcquireKey(l.AddressKey(address))
}

// AcquireKey does the same as Acquire for a client with a key, which is the result of Key or
// AddressKey.
func (l *ClientLimiter) AcquireKey(key Key) (ClientSlot, bool) {
	t := l.connections.Load()
	if t == nil || Exempt(key) {
		return ClientSlot{}, true
	}
	elsewhere, s := int64(0), l.shared.Load()
	if s != nil {
		elsewhere = max(s.elsewhere.get(key.hash), 0)
	}
	at, o := t.acquire(key.hash, uint64(elsewhere+t.excess.count(key.hash)))
	slot := ClientSlot{int64(at) + 1}
	switch {
	case o == exceeds:
		return ClientSlot{}, false
	case o == noEntry:
		l.overflowed()
		if !t.excess.acquire(key.hash, t.limit.Load()-elsewhere) {
			return ClientSlot{}, false
		}
		slot = ClientSlot{excessKey(key.hash)}
	case s == nil || at < 0 || int64(t.words[at].Load()&countMask)+elsewhere <= s.notable.Load():
		return slot, true
	}
	if s != nil {
		s.opened.add(key.hash, 1)
		s.bell.Ring()
	}
	return slot, true
}

// Full reports whether Acquire would refuse an address now. It counts nothing.
func (l *ClientLimiter) Full(address netip.Addr) bool {
	t, key := l.connections.Load(), l.AddressKey(address)
	if t == nil || Exempt(key) {
		return false
	}
	open, limit := int64(t.count(key.hash)), t.limit.Load()
	if s := l.shared.Load(); s != nil {
		open += max(s.elsewhere.get(key.hash), 0)
	}
	return limit > 0 && open >= limit
}

// Release reverts an Acquire that was within the limit.
func (l *ClientLimiter) Release(s ClientSlot) {
	switch {
	case s.position > 0:
		l.connections.Load().release(int(s.position - 1))
	case s.position < 0:
		l.connections.Load().excess.release(s.position)
	}
}

// CountOverflow makes l add one to n for each request or connection for which a table has no room.
func (l *ClientLimiter) CountOverflow(n *atomic.Uint64) { l.overflow.Store(n) }

func (l *ClientLimiter) overflowed() {
	if n := l.overflow.Load(); n != nil {
		n.Add(1)
	}
}
