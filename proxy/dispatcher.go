package proxy

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
)

// dispatcher gives each accepted connection to the handler of its listener, or answers it as a probe.
type dispatcher struct {
	forwarders *forwarders
	probes     *listener.Probes // the TCP ports of the node's own probes
}

// newAcceptor makes the acceptor that fits the binding's protocol.
func (d *dispatcher) newAcceptor(b *binding) (acceptor, error) {
	fd, err := b.socket.Dup()
	if err != nil {
		return nil, err
	}
	if b.protocol == overQUIC {
		return d.forwarders.quic.Acceptor(fd, b.socket.Address(), b.owner)
	}
	if b.protocol == UDP {
		a, err := d.forwarders.udp.Acceptor(fd, b.socket.Address(), b.owner)
		if err != nil {
			return nil, err
		}
		return a, nil
	}
	budget.Descriptors.Begin()
	return streamAcceptor{d.forwarders.http.Acceptor(fd, b.owner.Name, d.accept(b)).Within(d.forwarders.room)}, nil
}

// accept returns the function that makes handlers for the connections of a binding. If other
// listeners serve some of its clients, these are sorted first. A probe always tests the binding's
// own listener, which also refuses the clients that bypass the proxies in front.
func (d *dispatcher) accept(b *binding) frontend.Accept {
	own := d.serving(b, nil)
	return func(loop loop.Loop, c loop.Conn) loop.Handler {
		if at := b.owner.Frontend(); at.Sorted && !d.probes.Are(c.Peer()) && !at.Bypasses(c.Peer().Addr()) {
			return newProtocolMux(loop, c, at, own, &d.forwarders.undecided)
		}
		return own(loop, c)
	}
}

// serving is like accept, but for clients that are known to belong to this listener. port is the
// listener that has sorted them, and may be nil.
func (d *dispatcher) serving(b *binding, port *listener.Listener) frontend.Accept {
	if port == b.owner {
		port = nil
	}
	if b.protocol.web() {
		return d.sessions(b.owner, port)
	}
	return d.relay(b.owner, port)
}

// sessions returns the function that makes handlers for the HTTP connections of l,
// including probes.
func (d *dispatcher) sessions(l, port *listener.Listener) func(loop.Loop, loop.Conn) loop.Handler {
	clients, probes := d.forwarders.http.Sessions(l, port), d.forwarders.http.Sessions(l.Probed(), nil)
	return func(loop loop.Loop, c loop.Conn) loop.Handler {
		if d.probes.Are(c.Peer()) {
			return probes(loop, c)
		}
		return clients(loop, c)
	}
}

// relay returns the function that makes handlers for the TCP connections of l. They
// forward connections of clients and answer probes.
func (d *dispatcher) relay(l, port *listener.Listener) func(loop.Loop, loop.Conn) loop.Handler {
	return func(loop loop.Loop, c loop.Conn) loop.Handler {
		if d.probes.Are(c.Peer()) {
			return answerProbe(loop, c)
		}
		return d.forwarders.tcp.AcceptAt(loop, c, l, port)
	}
}

// streamAcceptor accepts connections on the event loops.
type streamAcceptor struct{ *loop.Acceptor }

// Yield implements acceptor: connections that were accepted stay with this process.
func (a streamAcceptor) Yield() { a.Stop() }

// withOthers returns a copy of a listener's frontend that hands clients to its other listeners.
// These may have another protocol than before, even if the listener itself has not changed.
func (d *dispatcher) withOthers(at *frontend.Frontend, l *Listener, config Config, bindings map[bindKey]*binding) *frontend.Frontend {
	serving := func(name string) frontend.Accept {
		if i := slices.IndexFunc(config.Listeners, func(l Listener) bool { return l.Name == name }); i >= 0 {
			return d.serving(bindings[keyOf(config.Listeners[i], 0)], bindings[keyOf(*l, 0)].owner)
		}
		return nil
	}
	next, o := *at, l.Others
	next.Sorted, next.ByName, next.ByProtocol = true, nil, nil
	next.PortSteps, next.RatesRequests = portStepsOf(at, l.Protocol.web()), l.Protocol.web()
	for _, n := range o.ALPN {
		for _, protocol := range n.Protocols {
			taker := frontend.ProtocolTaker{Protocol: protocol, Listener: n.Listener, Accept: serving(n.Listener)}
			next.ByProtocol = append(next.ByProtocol, taker)
		}
	}
	for i, name := range o.names() {
		next.Others[i] = serving(name)
	}
	if len(o.ServerNames)+len(o.ALPN) > 0 || o.TLS != "" && len(l.ServerNames) > 0 {
		next.ByName = takersOfTLS(l, serving)
	}
	next.Takers = takersOfTLS(l, func(taker string) string { return taker })
	next.SpeakFirst = o.TCP == "" && (next.ByName != nil && (l.Protocol != TCP || l.TLS != nil) || l.FirstBytes != nil && l.Pool == "")
	return &next
}
