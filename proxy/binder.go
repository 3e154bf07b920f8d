package proxy

import (
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/netip"
	"syscall"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/listener/share"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// bindKey identifies a listening socket: its transport and address, so that it
// survives a listener's change of name or protocol. For port 0 every address of
// every listener is a socket of its own.
type bindKey struct {
	udp      bool // else TCP
	address  netip.AddrPort
	listener string // with port 0 only
	index    int    // with port 0 only
}

func keyOf(l Listener, i int) bindKey {
	if a := l.Addresses[i]; a.Port() != 0 {
		return bindKey{udp: l.Protocol == UDP, address: a}
	}
	return bindKey{l.Protocol == UDP, l.Addresses[i], l.Name, i}
}

// socketsOf yields the sockets that a listener needs, with their protocols.
func socketsOf(l *Listener) iter.Seq2[bindKey, Protocol] {
	return func(yield func(bindKey, Protocol) bool) {
		for i := range l.Addresses {
			key := keyOf(*l, i)
			if !yield(key, l.Protocol) {
				return
			}
			if key.udp = true; l.HTTP3 && !yield(key, overQUIC) {
				return
			}
		}
	}
}

// binding is a listening socket with its acceptor and the listener that owns it.
type binding struct {
	socket   *listener.Socket
	owner    *listener.Listener
	protocol Protocol
	accept   acceptor
}

// acceptor accepts connections from one socket for one listener.
type acceptor interface {
	// Start begins accepting; it cannot fail.
	Start()
	// Stop ends accepting. After it returns, no further connection is accepted.
	// If the acceptor was never started, Stop only releases its resources.
	Stop()
	// Yield is like Stop, for a socket that another process also has open.
	Yield()
}

// binder opens and closes the listening sockets. Its caller holds Proxy.turn.
type binder struct {
	log        *slog.Logger
	dispatcher dispatcher
	clients    *tally.Clients  // for new listeners
	denied     *sources.Denied // for new listeners
	ports      *share.Ports
	// inherited has the listening sockets of the previous process that Apply has not used yet.
	inherited map[bindKey]*listener.Socket
}

// prepare makes the bindings of config. It opens sockets for new addresses, and
// makes acceptors for addresses that are new or have another listener or protocol
// than before. It does not change what is served.
func (bd *binder) prepare(config Config, old *state) (map[bindKey]*binding, error) {
	const tries = 20 // With port 0, the port that the kernel chooses for TCP may be taken for QUIC.
	for try := 1; ; try++ {
		next, err := bd.prepareOnce(config, old)
		if failed, ok := errors.AsType[*BindError](err); !ok || failed.Address.Port() != 0 || try == tries {
			return next, err
		}
	}
}

func (bd *binder) prepareOnce(config Config, old *state) (map[bindKey]*binding, error) {
	next := make(map[bindKey]*binding)
	var bound []*listener.Socket
	fail := func(l Listener, failed bindKey, err error) error {
		for key, b := range next {
			was := old.bindings[key]
			if b != was {
				b.accept.Stop()
			}
			if was != nil && was.protocol == UDP && b.protocol == overQUIC {
				was.accept.Start() // It restores the options of the socket.
			}
		}
		for _, s := range bound {
			_ = s.Close()
		}
		bd.release(old.bindings)
		return &BindError{Listener: l.Name, Address: failed.address, UDP: failed.udp, Err: err}
	}
	before := make(map[string]*Listener, len(old.config.Listeners))
	for i := range old.config.Listeners {
		before[old.config.Listeners[i].Name] = &old.config.Listeners[i]
	}
	for _, l := range config.Listeners {
		owner := old.listeners[l.Name]
		if was := before[l.Name]; owner == nil || was != nil && was.mustReconnect(&l) {
			owner = listener.New(l.Name, &frontend.Frontend{})
			owner.Clients, owner.Denied = bd.clients, bd.denied
		}
		for key, protocol := range socketsOf(&l) {
			was := old.bindings[key]
			if was != nil && was.owner == owner && was.protocol == protocol {
				next[key] = was
				continue
			}
			b := &binding{owner: owner, protocol: protocol}
			if was != nil {
				b.socket = was.socket
			} else {
				at := key
				if protocol == overQUIC { // The kernel may have chosen the port for TCP.
					at.address = next[bindKey{false, key.address, key.listener, key.index}].socket.Address()
				}
				s, err := bd.bind(at)
				if err != nil {
					return nil, fail(l, key, err)
				}
				bound = append(bound, s)
				b.socket = s
			}
			accept, err := bd.dispatcher.newAcceptor(b)
			if err != nil {
				return nil, fail(l, key, err)
			}
			b.accept = accept
			next[key] = b
		}
	}
	return next, nil
}

// bind opens the socket of a listener's address, or uses the inherited one. If
// flows of a removed UDP listener still use a socket at the address, bind uses that
// socket.
func (bd *binder) bind(key bindKey) (*listener.Socket, error) {
	if s := bd.inherited[key]; s != nil {
		fd, err := s.Dup() // the original stays until Apply has succeeded
		if err != nil {
			return nil, err
		}
		return bd.adopt(transportOf(key.udp, s), key.address, fd)
	}
	if key.udp && key.address.Port() != 0 {
		fd, ok := bd.dispatcher.forwarders.udp.Dup(key.address)
		if !ok {
			fd, ok = bd.dispatcher.forwarders.quic.Dup(key.address)
		}
		if ok {
			return bd.adopt(TransportSharedUDP, key.address, fd) // This also fits a socket that is bound to the port itself.
		}
	}
	return bd.ports.Bind(share.Address{UDP: key.udp, AddrPort: key.address})
}

// adopt makes a socket of a descriptor, which it owns, and directs the clients of a shared port to it.
func (bd *binder) adopt(t Transport, address netip.AddrPort, fd int) (*listener.Socket, error) {
	s, err := adoptSocket(t, address, fd)
	if err != nil || s.StandInPort() == 0 {
		return s, err
	}
	if err := bd.ports.Adopt(share.Address{UDP: t.udp(), AddrPort: address}, s); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// release gives back the shared ports that these bindings do not have.
func (bd *binder) release(keep map[bindKey]*binding) {
	bd.ports.Release(func(a share.Address) bool { return keep[bindKey{udp: a.UDP, address: a.AddrPort}] != nil })
}

// switchOver starts the new bindings, and closes those that are gone.
func (bd *binder) switchOver(old, next map[bindKey]*binding) {
	// If a socket gets another owner, stop the old owner's acceptor before the
	// new one starts. New connections wait in the kernel's queue meanwhile.
	for key, b := range next {
		was := old[key]
		if was == b {
			continue
		}
		if was != nil {
			was.accept.Stop()
		}
		switch b.protocol { // What lingers on the socket must not take the new owner's datagrams.
		case UDP:
			bd.dispatcher.forwarders.quic.Cede(b.socket.Address())
		case overQUIC:
			bd.dispatcher.forwarders.udp.Cede(b.socket.Address())
		}
		b.accept.Start()
		bd.log.Info("listening", "listener", b.owner.Name, "address", b.socket.Address(), "protocol", string(b.protocol))
	}
	for key, b := range old {
		if next[key] == nil {
			bd.closeBinding(b)
		}
	}
	bd.release(next)
}

// closeBinding stops listening on an address. Connections that the kernel has
// already established are still served.
func (bd *binder) closeBinding(b *binding) {
	b.accept.Stop()
	for b.protocol != UDP && b.protocol != overQUIC {
		fd, ok := b.socket.AcceptQueued()
		if !ok {
			break
		}
		bd.dispatcher.forwarders.http.Adopt(fd, bd.dispatcher.accept(b))
	}
	if err := b.socket.Close(); err != nil {
		bd.log.Error("closing a listening socket failed", "address", b.socket.Address(), "error", err)
	}
	bd.log.Info("stopped listening", "listener", b.owner.Name, "address", b.socket.Address())
}

// inherit keeps the sockets of the previous process for bind.
func (bd *binder) inherit(sockets []ListeningSocket) error {
	adopted := make(map[bindKey]*listener.Socket, len(sockets))
	var errs []error
	for _, s := range sockets {
		if s.Transport != TransportTCP && s.Transport != TransportUDP && !s.Transport.shared() {
			// A newer version may pass further kinds of sockets. This version does not
			// need them.
			_ = s.Close()
			continue
		}
		socket, err := adoptSocket(s.Transport, s.Address, s.FD)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		key := bindKey{udp: s.Transport.udp(), address: s.Address}
		if twice := adopted[key]; twice != nil {
			_ = twice.Close()
		}
		adopted[key] = socket
	}
	if err := errors.Join(errs...); err != nil {
		for _, s := range adopted {
			_ = s.Close()
		}
		return fmt.Errorf("inherit listening sockets: %w", err)
	}
	bd.inherited = adopted
	return nil
}

// dropInherited closes the inherited sockets. Apply has its own descriptors of the
// sockets that it uses.
func (bd *binder) dropInherited() {
	for _, s := range bd.inherited {
		_ = s.Close()
	}
	bd.inherited = nil
}

// mustReconnect reports whether a listener must give up its connections when it changes to next. That is necessary
// if the protocol changes, since the connections need the old settings until they end. It is also
// necessary if client certificates become required, or if one of their CAs is no longer trusted.
func (l *Listener) mustReconnect(next *Listener) bool {
	requires := func(l *Listener) bool { return l.TLS != nil && l.TLS.ClientAuth == tls.RequireClientCert }
	return l.Owner != next.Owner || l.Protocol != next.Protocol || requires(next) && !requires(l) || l.TLS != nil && next.TLS != nil && next.TLS.Distrusts(*l.TLS)
}

// BindError reports that a listener's address could not be bound. No part of
// the configuration was applied.
type BindError struct {
	Listener string
	Address  netip.AddrPort
	UDP      bool
	Err      error
}

func (e *BindError) Error() string {
	why := e.Err.Error()
	switch {
	case errors.Is(e.Err, syscall.EADDRINUSE):
		why = "port taken: another process, or another address of this proxy, listens there; stop it or choose another port (" + why + ")"
	case errors.Is(e.Err, syscall.EACCES):
		why = "not permitted: ports below 1024 need root or CAP_NET_BIND_SERVICE (" + why + ")"
	}
	at := e.Address.String()
	if e.UDP {
		at = "UDP " + at
	}
	return fmt.Sprintf("listener %s: bind %s: %s", e.Listener, at, why)
}

// Unwrap returns the system's error.
func (e *BindError) Unwrap() error { return e.Err }
