package quicnet

import (
	"net"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/quicnet/admit"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/quicnet/udpio"
)

// port is a UDP socket with its connections. It stays open until its last acceptor has stopped and its last connection has ended.
type port struct {
	address netip.AddrPort
	socket  *udpio.Socket
	mesh    *route.Mesh
	turn    chan struct{} // has a value while no lane reads the socket

	// These change only under Server.mu.
	lanes     atomic.Pointer[[]*lane] // The first gets the new connections, and reads the socket.
	owner     atomic.Pointer[listener.Listener]
	acceptors atomic.Int64
	stopped   time.Time // when an acceptor last stopped

	reading atomic.Bool // false: datagrams are left to whoever else has the socket
}

func newPort(s *udpio.Socket, address netip.AddrPort, mesh *route.Mesh) *port {
	p := &port{address: address, socket: s, mesh: mesh, turn: make(chan struct{}, 1)}
	p.turn <- struct{}{}
	p.lanes.Store(new([]*lane))
	return p
}

// use makes new connections use a key.
func (p *port) use(key *route.Key, admission *admit.Admission) error {
	lanes := *p.lanes.Load()
	i := slices.IndexFunc(lanes, func(l *lane) bool { return l.key.Equal(key) })
	if i == 0 {
		return nil
	}
	var first *lane
	if i > 0 {
		first, lanes = lanes[i], slices.Delete(slices.Clone(lanes), i, i+1)
	} else {
		first = newLane(p, key)
		if err := admission.Listen(first.transport, first); err != nil {
			first.close()
			return err
		}
	}
	p.lanes.Store(new(append([]*lane{first}, lanes...)))
	p.wake()
	return nil
}

// prune closes the lanes without connections, and reports whether any is left. The first closes last, and not while it is needed.
func (p *port) prune(needed bool) (open bool) {
	lanes := *p.lanes.Load()
	if len(lanes) > 1 {
		lanes = append(lanes[:1:1], slices.DeleteFunc(slices.Clone(lanes[1:]), (*lane).closeIfUnused)...)
		p.lanes.Store(new(lanes))
	}
	return needed || len(lanes) > 1 || !lanes[0].closeIfUnused()
}

func (p *port) setReading(on bool) {
	p.reading.Store(on)
	p.wake()
}

func (p *port) wake() {
	for _, l := range *p.lanes.Load() {
		l.wake()
	}
}

func (p *port) reader() *lane {
	if lanes := *p.lanes.Load(); len(lanes) > 0 && p.reading.Load() {
		return lanes[0]
	}
	return nil
}

func (p *port) accepts() bool { return p.acceptors.Load() > 0 && p.owner.Load() != nil }

// Deliver implements [route.Port].
func (p *port) Deliver(packet route.Packet, key *route.Key) bool {
	for _, l := range *p.lanes.Load() {
		if key == nil && p.accepts() || key != nil && l.key.Equal(key) {
			l.inject(packet)
			return true
		}
	}
	return false
}

// Send implements [route.Port].
func (p *port) Send(data []byte, to netip.AddrPort) {
	if _, _, err := p.socket.WriteMsgUDP(data, nil, net.UDPAddrFromAddrPort(to)); err != nil {
		p.mesh.Count(route.Failed)
	}
}
