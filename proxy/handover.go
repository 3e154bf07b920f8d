package proxy

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/l4"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// An upgrade hands the listening sockets of this process to the next one, in
// three steps:
//
//  1. The old process passes descriptors of its sockets (Sockets) to the new one,
//     which takes them (Inherit) and applies the same configuration. Both processes
//     now accept from the same queues, so no connection is refused.
//  2. Only then does the old process stop accepting (Retire). The queues continue to
//     exist, because the sockets are open in the new process.
//  3. Connections that the old process has accepted stay with it until they end.

// Transport is the transport protocol of a socket.
type Transport string

// The transports.
const (
	TransportTCP Transport = "tcp" // a listening socket
	TransportUDP Transport = "udp"
	// These sockets are bound to a stand-in port: see package share. A release that does not support them binds the address itself.
	TransportSharedTCP Transport = "shared-tcp"
	TransportSharedUDP Transport = "shared-udp"
)

func (t Transport) udp() bool    { return t == TransportUDP || t == TransportSharedUDP }
func (t Transport) shared() bool { return t == TransportSharedTCP || t == TransportSharedUDP }

func transportOf(udp bool, s *listener.Socket) Transport {
	switch shared := s.StandInPort() != 0; {
	case udp && shared:
		return TransportSharedUDP
	case shared:
		return TransportSharedTCP
	case udp:
		return TransportUDP
	}
	return TransportTCP
}

// adoptSocket makes a socket of a descriptor, which it owns.
func adoptSocket(t Transport, address netip.AddrPort, fd int) (*listener.Socket, error) {
	adopt, bound := listener.Adopt, address
	if t.udp() {
		adopt = listener.AdoptUDP
	}
	if t.shared() {
		bound = netip.AddrPortFrom(address.Addr(), listener.PortOf(fd))
	}
	s, err := adopt(bound, fd)
	if err == nil && bound != address {
		s.StandIn(address.Port())
	}
	return s, err
}

// ListeningSocket is a socket for client traffic that one process passes to the next.
type ListeningSocket struct {
	Transport Transport
	Address   netip.AddrPort // as configured; identifies the socket
	FD        int            // owned by the holder of the ListeningSocket
}

// Close closes the descriptor. The socket stays open if another descriptor of it
// exists.
func (s ListeningSocket) Close() error { return unix.Close(s.FD) }

// Sockets returns a further descriptor of each listening socket, for the process that
// will replace this one; the caller closes them. Sockets whose port the kernel chose
// are not included, since the next process could not identify them by address.
func (p *Proxy) Sockets() ([]ListeningSocket, error) {
	if !p.takeRunning() {
		return nil, ErrStopped
	}
	defer func() { <-p.turn }()
	var out []ListeningSocket
	for key, b := range p.state.bindings {
		if key.address.Port() == 0 {
			continue
		}
		fd, err := b.socket.Dup()
		if err != nil {
			for _, s := range out {
				_ = s.Close()
			}
			return nil, fmt.Errorf("hand over the listening socket of %v: %w", key.address, err)
		}
		out = append(out, ListeningSocket{Transport: transportOf(key.udp, b.socket), Address: key.address, FD: fd})
	}
	return out, nil
}

// Inherit takes ownership of the listening sockets of the previous process. The next
// successful Apply uses the sockets whose addresses are in its configuration, instead
// of binding these addresses, and closes the others. If a socket does not match its
// Transport or Address, Inherit closes all sockets and returns an error.
func (p *Proxy) Inherit(ctx context.Context, sockets []ListeningSocket) error {
	if err := p.take(ctx); err != nil {
		closeAll(sockets)
		return fmt.Errorf("inherit listening sockets: %w", err)
	}
	defer func() { <-p.turn }()
	return p.binder.inherit(sockets)
}

func closeAll(sockets []ListeningSocket) {
	for _, s := range sockets {
		_ = s.Close()
	}
}

// Flow says which server a UDP client has.
type Flow = l4.Flow

// Flows returns the UDP flows, for the process that will replace this one.
func (p *Proxy) Flows() []Flow { return p.forwarders.udp.Flows() }

// InheritFlows keeps the UDP clients of the previous process with their servers. Call it after Inherit.
func (p *Proxy) InheritFlows(flows []Flow) { p.forwarders.udp.Inherit(flows) }

// ContinuedFlows returns the inherited flows whose clients have sent again since the last call, for the previous process's Supersede.
func (p *Proxy) ContinuedFlows() []Flow {
	if !p.forwarders.running() {
		return nil
	}
	return p.forwarders.udp.TakeContinued()
}

// Destination is what a flow is counted for.
type Destination = l4.Destination

// Supersede notes that a later process has continued some flows, and counts all such flows that are still open here.
func (p *Proxy) Supersede(flows []Flow) map[Destination]int {
	if !p.forwarders.running() {
		return nil
	}
	return p.forwarders.udp.Supersede(flows)
}

// Hasten makes a proxy that retires spread its closes over the time until the deadline of ctx, which is that of the node's
// drain. It returns when ctx ends.
func (p *Proxy) Hasten(ctx context.Context) {
	p.mu.RLock()
	drain := p.state.drain
	p.mu.RUnlock()
	deadline, ok := ctx.Deadline()
	if !ok || !drain.finished {
		return
	}
	f := &p.forwarders
	count := func(bool) { f.tapered.Add(1) }
	f.tcp.Taper(ctx, deadline, drain.since, askedLately, count)
	f.http.Taper(ctx, deadline, askedLately, count)
	f.http.AwaitQuiet(ctx, askedLately)
	<-ctx.Done()
}

// Tapered returns how many connections Hasten has reset.
func (p *Proxy) Tapered() int { return int(p.forwarders.tapered.Load()) }

// Settle closes the idle HTTP connections of a proxy that retires, so that no further request goes by its outdated
// configuration. It takes up to a second. Clients that have sent a request since Retire were asked to leave in the response.
func (p *Proxy) Settle() {
	p.mu.RLock()
	drain := p.state.drain
	p.mu.RUnlock()
	if !drain.finished {
		return
	}
	time.Sleep(time.Until(drain.since.Add(askedLately)))
	p.forwarders.http.CloseIdle(askedLately) // Busy HTTP/2 clients may not have had their turn yet.
	latest := clock.Now() - askedLately
	p.forwarders.http.CloseIdleIf(func(since time.Duration) bool { return since <= latest })
}

// retireQuiet is how long a connection between two requests must have been idle before
// Retire closes it. A client may send its next request just as the proxy closes the
// connection, and that request would be lost. Connections in use are therefore ended
// by "Connection: close" in a response, and idle connections are closed only after a
// pause that makes a new request unlikely.
const retireQuiet = 5 * time.Second

// Retire shuts this process down after another one has inherited its sockets and
// accepts on them. It stops accepting and waits until all accepted connections have
// ended. When ctx ends, it closes the remaining ones. The next response on each HTTP
// connection asks the client to close it. Established TCP connections continue until
// they end. Do not call Apply after Retire.
func (p *Proxy) Retire(ctx context.Context) DrainReport {
	if !p.takeRunning() {
		return DrainReport{}
	}
	defer func() { <-p.turn }()
	p.mu.Lock()
	p.state.drain = drainState{begun: true, finished: true, since: time.Now(), inFlight: p.forwarders.inFlight()}
	drain := p.state.drain
	bindings := p.state.bindings
	p.state.setBindings(nil)
	p.forwarders.http.Mark()
	for _, l := range p.state.listeners {
		l.SetClosing(true)
	}
	p.mu.Unlock()
	p.binder.ports.Close()
	for _, b := range bindings {
		if b.socket.StandInPort() != 0 && b.protocol != UDP && b.protocol != overQUIC {
			p.binder.closeBinding(b) // The new process may not have taken this socket, so its queue is emptied here.
			continue
		}
		// The connections in the queue are left there, because the new process accepts
		// them.
		b.accept.Yield()
		if err := b.socket.Close(); err != nil {
			p.log.Error("closing a listening socket failed", "address", b.socket.Address(), "error", err)
		}
	}
	p.binder.dropInherited()
	p.log.Info("upgrade: the new process accepts the connections now", "connections", p.forwarders.connections())
	var rules []*waf.Rules
	for i := range p.state.config.Listeners {
		for _, s := range firewalls(&p.state.config.Listeners[i]) {
			if loaded := s.Loaded(); loaded != nil {
				rules = append(rules, loaded)
			}
		}
	}
	defer giveUpMemory(&p.forwarders, rules)()
	cut, older := p.forwarders.finish(ctx, drain.since, retireQuiet)
	report := DrainReport{Finished: max(drain.inFlight-older-p.Tapered(), 0), Cut: cut + p.Tapered()}
	p.log.Info("upgrade: all connections of the old process have ended", "finished", report.Finished, "cut", report.Cut)
	return report
}
