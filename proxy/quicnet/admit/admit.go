// Package admit decides which QUIC clients get a handshake, and sets the limits of their connections.
//
// The source of an Initial packet can be forged. So until a client has proved its address (RFC 9000 section 8.1), it
// gets at most one of a few places, and nothing is counted in its name.
package admit

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// Engine serves the connections. Its methods are called on any goroutine.
type Engine interface {
	// AdoptQUIC takes a connection whose handshake is complete.
	AdoptQUIC(*listener.Listener, *quic.Conn)
	// RefusedQUIC counts and logs a client that got no handshake.
	RefusedQUIC(*listener.Listener, netip.AddrPort, accept.Refusal)
	// Opening counts the handshakes in progress, so that drains wait for them.
	Opening() *atomic.Int64
}

// Port is the address at which a transport listens.
type Port interface {
	// Owner returns the listener that takes new connections, or nil.
	Owner() *listener.Listener
	// Hold keeps the port open for a handshake or a connection, until release is called. It returns nil if the port is closing.
	Hold() (release func())
	// Connected reports a connection whose handshake is complete.
	Connected(*quic.Conn)
}

// Admission has the limits that all ports of a process share.
type Admission struct {
	log    *slog.Logger
	engine Engine
	room   func() bool   // whether the node's budgets allow another connection
	turns  chan struct{} // see awaitTurn

	mu     sync.Mutex
	places places
	warned time.Time
}

// New returns an Admission that starts nothing. room reports whether the node's budgets allow another connection.
func New(log *slog.Logger, engine Engine, room func() bool) *Admission {
	return &Admission{log: log, engine: engine, room: room, turns: make(chan struct{}, cores.BesideLoops())}
}

// door admits the clients of one transport.
type door struct {
	*Admission
	port    Port
	refused netip.AddrPort // the last one; quic-go uses it on one goroutine
	adapted atomic.Pointer[adaptedTLS]
}

// Listen accepts the connections of a transport, in the background, until it is closed. It never accepts 0-RTT data,
// which an observer could replay (RFC 8470).
func (a *Admission) Listen(t *quic.Transport, port Port) error {
	d := &door{Admission: a, port: port}
	queued := newRetries()
	t.ConnContext, t.Tracer = d.begin, queued
	t.VerifySourceAddress = func(source net.Addr) bool {
		needed := d.needsProof(source)
		if needed {
			queued.await()
		}
		return needed
	}
	// This configuration has no certificate, so it refuses the clients for which tlsFor has none.
	refusing := &tls.Config{GetConfigForClient: d.tlsFor, NextProtos: protocols, SessionTicketsDisabled: true}
	accepted, err := t.Listen(refusing, connectionLimits())
	if err != nil {
		return err
	}
	go func() {
		for {
			c, err := accepted.Accept(context.Background())
			if err != nil {
				return
			}
			go d.complete(c) // quic-go refuses connections while 32 wait for Accept.
		}
	}()
	return nil
}

// needsProof decides whether a client without a token gets a Retry packet, which costs the node no memory.
func (d *door) needsProof(source net.Addr) bool {
	if l := d.port.Owner(); l != nil && accept.Foresee(l, addressOf(source).Addr(), clock.Now()) != accept.Admitted {
		return true // The refusal is counted, so it must be the client's own.
	}
	d.mu.Lock()
	crowded := d.places.crowded(time.Now())
	warn := d.places.unproved >= mostUnproved && time.Since(d.warned) >= time.Minute
	if warn {
		d.warned = time.Now()
	}
	d.mu.Unlock()
	if warn {
		d.log.Warn("many QUIC handshakes are incomplete, as in a flood with forged sources, so new clients must first prove their address (Retry)")
	}
	return crowded
}

var errRefused = errors.New("the connection is refused")

// begin starts a handshake, or refuses it with CONNECTION_REFUSED. Browsers then use TCP.
func (d *door) begin(ctx context.Context, info *quic.ClientInfo) (context.Context, error) {
	l, peer := d.port.Owner(), addressOf(info.RemoteAddr)
	if l == nil || !d.room() {
		return nil, errRefused
	}
	c := &client{admission: d.Admission, listener: l, address: peer.Addr(), proved: info.AddrVerified}
	why := accept.Foresee(l, c.address, clock.Now())
	if why == accept.Admitted && !c.takePlace() {
		why = accept.Overloaded
	}
	if why != accept.Admitted {
		if c.proved && peer != d.refused { // A ClientHello often fills two packets.
			d.refused = peer
			d.engine.RefusedQUIC(l, peer, why)
		}
		return nil, errRefused
	}
	d.engine.Opening().Add(1)
	release := d.port.Hold()
	if release == nil {
		c.endHandshake(c.leavePlace)
		return nil, errRefused
	}
	context.AfterFunc(ctx, func() {
		c.endHandshake(func() { c.failed(context.Cause(ctx)) })
		release()
	})
	return context.WithValue(ctx, clientKey{}, c), nil
}

// complete passes a connection to the engine.
func (d *door) complete(conn *quic.Conn) {
	c := clientOf(conn.Context())
	c.endHandshake(func() {
		c.succeeded()
		d.port.Connected(conn)
		d.engine.AdoptQUIC(c.listener, conn)
	})
}

func addressOf(a net.Addr) netip.AddrPort { return accept.Unmapped(a.(*net.UDPAddr).AddrPort()) }
