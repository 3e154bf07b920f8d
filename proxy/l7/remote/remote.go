// Package remote makes pools for the servers of subrequests, which are named by a URL and not by the configuration's pools.
// Such a pool has one server for each address of the host, no health checks and no limits.
package remote

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/hostwatch"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/tls"
)

const (
	// idle is how long an unused connection is kept, and also the addresses of an unused name.
	idle = 10 * time.Second
	// pollEvery limits how often the loops write to a Host, and ask its watch.
	pollEvery = time.Second
	// forgetAfter is how long an unused Host is kept, at least. It may have left the configuration.
	forgetAfter = 10 * time.Minute
)

// Hosts has the hosts that subrequests go to. The zero value is ready for use, by all loops.
type Hosts struct {
	// Lookup and Every are as in [hostwatch.Watch]. Set them before the first call.
	Lookup hostwatch.Lookup
	Every  time.Duration

	mu  sync.Mutex                            // one writer at a time
	all atomic.Pointer[map[step.Remote]*Host] // replaced, and never changed
}

// Of returns the Host of r. now is the loop's time. It locks only for a new one.
func (hs *Hosts) Of(r step.Remote, now time.Duration) *Host {
	if all := hs.all.Load(); all != nil {
		if h := (*all)[r]; h != nil {
			return h
		}
	}
	hs.mu.Lock()
	defer hs.mu.Unlock()
	next := map[step.Remote]*Host{}
	if all := hs.all.Load(); all != nil {
		maps.Copy(next, *all)
	}
	if next[r] == nil {
		maps.DeleteFunc(next, func(_ step.Remote, h *Host) bool { return now-time.Duration(h.polled.Load()) > forgetAfter })
		next[r] = hs.newHost(r, now)
		hs.all.Store(&next)
	}
	return next[r]
}

// Host is one server of subrequests, with all its addresses. It is safe for concurrent use.
type Host struct {
	// Pool has the addresses. It may be used while Ready reports true, or after Resolve has succeeded.
	Pool *pool.Pool

	remote    step.Remote
	named     bool // The host is a name, and not an address.
	lookup    hostwatch.Lookup
	watch     hostwatch.Watch
	ready     atomic.Bool
	polled    atomic.Int64 // the loops' time of the last use, to within pollEvery
	preferred atomic.Pointer[pool.Server]

	mu      sync.Mutex
	waiting []func(error) // nil: no lookup is running
}

func (hs *Hosts) newHost(r step.Remote, now time.Duration) *Host {
	h := &Host{Pool: pool.New(r.Host, slog.New(slog.DiscardHandler), func() {}), remote: r, lookup: hs.Lookup}
	h.watch.Lookup, h.watch.Every = hs.Lookup, hs.Every
	if h.lookup == nil {
		h.lookup = net.DefaultResolver.LookupNetIP
	}
	h.polled.Store(int64(now))
	address, err := netip.ParseAddr(r.Host)
	if h.named = err != nil; !h.named {
		h.update([]netip.Addr{address})
	}
	return h
}

// Named reports whether the addresses come from DNS.
func (h *Host) Named() bool { return h.named }

// Ready reports whether the pool has addresses that are still valid. Otherwise the caller must wait for Resolve. While a name is
// in use, it is watched in the background, and its addresses stay valid until it moves. So a DNS outage fails no request.
func (h *Host) Ready(now time.Duration) bool {
	last := h.polled.Load()
	unused := now - time.Duration(last)
	if h.named && unused > idle+pollEvery {
		h.ready.Store(false)
	}
	if unused >= pollEvery && h.polled.CompareAndSwap(last, int64(now)) && h.watch.Moved() {
		h.ready.Store(false)
	}
	return h.ready.Load()
}

// Preferred returns the server to try first: the last one that has responded, or else the resolver's first choice. So
// an address that cannot be reached, such as one of IPv6, does not delay requests again and again.
func (h *Host) Preferred() *pool.Server { return h.preferred.Load() }

// Responded records that a server of the pool has sent a response.
func (h *Host) Responded(s *pool.Server) {
	if s == h.preferred.Load() {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.has(s) { // The name may have moved while the request was in flight.
		h.prefer(s)
	}
}

func (h *Host) has(s *pool.Server) bool {
	return slices.ContainsFunc(h.Pool.Members(), func(m pool.Member) bool { return m.Server == s })
}

func (h *Host) prefer(s *pool.Server) {
	h.preferred.Store(s)
	h.watch.Add(h.remote.Host, net.TCPAddrFromAddrPort(s.Address))
}

// Resolve looks the name up and updates the pool. It returns at once, and calls done on another goroutine, within the
// timeout. Concurrent calls share one lookup. A failure changes nothing.
func (h *Host) Resolve(done func(error)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.waiting = append(h.waiting, done); len(h.waiting) == 1 {
		go h.resolve()
	}
}

func (h *Host) resolve() {
	ctx, cancel := context.WithTimeout(context.Background(), h.remote.Timeout)
	defer cancel()
	addresses, err := h.lookup(ctx, "ip", h.remote.Host)
	if err == nil && len(addresses) == 0 {
		err = &net.DNSError{Err: "no addresses", Name: h.remote.Host, IsNotFound: true}
	}
	h.mu.Lock()
	if err == nil {
		h.update(addresses)
	}
	waiting := h.waiting
	h.waiting = nil
	h.mu.Unlock()
	for _, done := range waiting {
		done(err)
	}
}

// update gives the pool its addresses. Those that it had before keep their connections.
func (h *Host) update(addresses []netip.Addr) {
	spec := pool.Spec{FailOpen: true, Limits: shed.Config{RetryBudget: -1}}
	for _, address := range addresses {
		at := netip.AddrPortFrom(address.Unmap(), h.remote.Port)
		s := pool.ServerSpec{Name: at.String(), Address: at, Weight: 1}
		if h.named {
			s.Host = h.remote.Host
		}
		if !slices.Contains(spec.Servers, s) {
			spec.Servers = append(spec.Servers, s)
		}
	}
	// As in package net, the addresses share the time for connecting, but each gets two seconds if there are enough.
	timeout := h.remote.Timeout
	connect := max(timeout/time.Duration(len(spec.Servers)), min(timeout/2, 2*time.Second))
	if h.Pool.ConnOptions().Connect != connect {
		options := &pool.ConnOptions{HTTP2: h.remote.TLS, Connect: connect, Response: timeout, Idle: idle}
		if h.remote.TLS {
			options.TLS = tls.SystemClient()
		}
		h.Pool.SetConnOptions(options)
	}
	h.Pool.Update(spec)
	first := h.preferred.Load()
	if !h.has(first) {
		first = h.Pool.Members()[0].Server
	}
	h.prefer(first)
	h.ready.Store(true)
}
