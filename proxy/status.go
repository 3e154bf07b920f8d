package proxy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Status is a snapshot of the proxy's state.
type Status struct {
	// Engine is the name of the I/O engine, epoll or io_uring. If io_uring was
	// configured but the kernel refused it, the reason is included. Empty before Run.
	Engine      string
	Listeners   []ListenerStatus
	Pools       []backend.PoolStatus
	Connections int      // client connections open now, on all listeners
	InFlight    int      // HTTP requests, TCP connections and UDP flows being served now
	Warnings    []string // for example, certificates that expire soon
	// Certificates has the expiry times of all certificates that clients can trust.
	Certificates []CertificateStatus
	Datagrams    DatagramStatus
}

// CertificateStatus says until when a certificate is valid.
type CertificateStatus = tls.End

// DatagramStatus counts the datagrams of all UDP listeners since start.
type DatagramStatus struct {
	Forwarded uint64 // in both directions
	Dropped   uint64 // because of a limit, no available server, a full socket buffer, or a drain
	Evicted   uint64 // flows removed to make room for new ones
}

// ListenerStatus is the state of one listener.
type ListenerStatus struct {
	Name        string
	Protocol    Protocol
	HTTP3       bool
	Addresses   []netip.AddrPort
	Accepting   bool   // bound, and accepting
	Connections int    // open now
	Accepted    uint64 // since start
	Requests    uint64 // HTTP requests answered, or TCP connections and UDP flows ended, since start
	Failed      uint64 // the part of Requests that the proxy itself refused or aborted
	Cached      uint64 // the part of Requests that a cache answered
	Paced       uint64 // HTTP requests that had to wait for their turn, since start
	Delayed     uint64 // connections that had to wait for an accept rate, since start
	Overflow    uint64 // requests and connections that a client limit admitted because its table was full, since start
	Handshakes  uint64 // TLS handshakes that did not succeed, since start
	Refused     uint64 // connections and flows of clients that Listener.Sources refuses, since start
	// Unintroduced is the number, since start, of connections from sources in
	// AcceptProxy that were closed because they did not begin with a PROXY protocol
	// header.
	Unintroduced uint64
}

// Status returns the present state of the proxy. Listeners and pools are those of
// the last applied configuration, sorted by name. Connections and InFlight also
// count the remaining connections of removed listeners.
func (p *Proxy) Status() Status { return p.status(true) }

// Summary does the same as Status, but leaves out the servers of the pools. With
// thousands of servers it takes a small part of the time.
func (p *Proxy) Summary() Status { return p.status(false) }

// Certificates returns only the certificates of Status, without a look at any server.
func (p *Proxy) Certificates() []CertificateStatus { return p.certificates.store.Ends() }

func (p *Proxy) status(servers bool) Status {
	p.mu.RLock()
	defer p.mu.RUnlock()
	st := Status{Engine: p.forwarders.engine(), Pools: p.Pools.Status(servers)}
	st.Listeners = slices.Grow(st.Listeners, len(p.state.config.Listeners))
	for _, l := range p.state.config.Listeners {
		r := p.state.listeners[l.Name]
		ls := ListenerStatus{
			Name:        l.Name,
			Protocol:    l.Protocol,
			HTTP3:       l.HTTP3,
			Connections: int(r.Open.Load()),
			Accepted:    r.Accepted.Load(),
			Requests:    r.Requests.Load(),
			Failed:      r.Failed.Load(),
			Cached:      r.Cached.Load(),
			Paced:       r.Paced.Load(),
			Delayed:     r.Delayed.Load(),
			Overflow:    r.Overflow.Load(),
			Handshakes:  r.Handshakes.Load(),

			Refused:      r.Refused.Load(),
			Unintroduced: r.Unintroduced.Load(),
		}
		ls.Addresses, ls.Accepting = p.state.addresses(&l)
		st.Listeners = append(st.Listeners, ls)
	}
	slices.SortFunc(st.Listeners, func(a, b ListenerStatus) int { return strings.Compare(a.Name, b.Name) })
	st.Warnings = append(slices.Clone(p.state.warnings), p.files.Warnings()...)
	st.Certificates = p.certificates.store.Ends()
	for _, e := range p.certificates.store.Expiring(time.Now()) {
		st.Warnings = append(st.Warnings, fmt.Sprintf("certificate %s for %s expires at %s: renew it", e.Name, strings.Join(e.Names, ", "), e.NotAfter.UTC().Format(time.RFC3339)))
	}
	if p.forwarders.running() {
		d := p.forwarders.udp
		st.Datagrams = DatagramStatus{d.Forwarded.Load(), d.Dropped.Load(), d.Evicted.Load()}
	}
	st.Connections = p.forwarders.connections()
	st.InFlight = p.forwarders.inFlight()
	return st
}

// addresses returns the addresses of a listener with the ports that are bound, and whether all are bound.
func (s *state) addresses(l *Listener) (all []netip.AddrPort, accepting bool) {
	accepting = true
	for i, a := range l.Addresses {
		if b := s.bindings[keyOf(*l, i)]; b != nil {
			a = netip.AddrPortFrom(a.Addr(), b.socket.Address().Port())
		} else {
			accepting = false
		}
		all = append(all, a)
	}
	return all, accepting
}
