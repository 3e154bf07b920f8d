package route

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tunnel is the socket at which other nodes reach this one. Each process of the node has one, and takes messages for all.
type tunnel struct {
	address netip.AddrPort
	conn    *net.UDPConn
}

func (t *tunnel) move(m *Mesh, address netip.AddrPort) error {
	if t.conn != nil && t.address != address {
		_ = t.conn.Close()
		t.conn = nil
	}
	if t.conn != nil || !address.IsValid() {
		return nil
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1) }) // Else bind fails.
	}}
	c, err := config.ListenPacket(context.Background(), "udp", address.String())
	if err != nil {
		return err
	}
	conn := c.(*net.UDPConn)
	enlarge(conn)
	t.address, t.conn = address, conn
	var sender netip.AddrPort
	read := func(b []byte) []byte {
		n, from, err := conn.ReadFromUDPAddrPort(b)
		if sender = from; err != nil {
			return nil
		}
		return b[:n]
	}
	m.running.Go(func() { m.receive(nil, read, func(b []byte) { _, _ = conn.WriteToUDPAddrPort(b, sender) }) })
	return nil
}

// peer is the link to another node.
type peer struct {
	Peer // for Step only
	mesh *Mesh
	// conn is connected, so that it gets ICMP errors, and the answers to this process and not to another of the node.
	conn atomic.Pointer[net.UDPConn]

	mu      sync.Mutex
	signs   signs // of this round
	verdict verdict
	waiting map[connectionID]trigger // the last packet of each connection, since the node was last heard
}

// follow opens and closes sockets, as the cluster has changed.
func (m *Mesh) follow(c Cluster) {
	moved := m.tunnel.address != c.Tunnel
	trouble := m.tunnel.move(m, c.Tunnel)
	before, peers := m.view.Load().peers, make(map[nodeID]*peer, len(c.Peers))
	for _, now := range c.Peers {
		id := nodeOf(now.Name)
		p := before[id]
		if p == nil || p.Tunnel != now.Tunnel || moved && trouble == nil {
			p = &peer{Peer: now, mesh: m}
		}
		if !now.Heartbeat.Equal(p.Heartbeat) && !now.Heartbeat.IsZero() {
			p.note(func(s *signs) { s.heard = true })
		}
		p.Peer, peers[id] = now, p
	}
	m.change(func(v *view) { v.peers, v.trouble = peers, trouble })
	for id, p := range before {
		if peers[id] != p {
			p.close()
		}
	}
}

// dial opens the socket, unless it is open. That fails while there is no route to the node.
func (p *peer) dial(from netip.Addr) {
	if p.conn.Load() != nil {
		return
	}
	conn, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(from, 0)), net.UDPAddrFromAddrPort(p.Tunnel))
	if err != nil {
		return
	}
	enlarge(conn)
	keepErrors(conn)
	p.conn.Store(conn)
	p.mesh.running.Go(func() { p.mesh.receive(p, func(b []byte) []byte { return p.read(conn, b) }, func([]byte) {}) })
}

// read waits for the node's next message. It returns nil once conn is closed.
func (p *peer) read(conn *net.UDPConn, b []byte) []byte {
	for {
		n, err := conn.Read(b)
		if errors.Is(err, net.ErrClosed) {
			return nil
		} else if p.check(conn, err) {
			return b[:n]
		} else if !errors.As(err, new(syscall.Errno)) {
			// After an ICMP error on a socket that cannot send, Go's poller fails every read until the next event.
			time.Sleep(Round / 10)
		}
	}
}

func (p *peer) close() {
	if conn := p.conn.Swap(nil); conn != nil {
		_ = conn.Close()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget()
}

func (p *peer) note(set func(*signs)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	set(&p.signs)
}

// check reports whether a system call has succeeded. The next one of either kind gets an ICMP error.
func (p *peer) check(conn *net.UDPConn, err error) bool {
	if err != nil && refusedByPeer(conn) {
		p.note(func(s *signs) { s.refused = true })
	}
	return err == nil
}

func (p *peer) send(message []byte) bool {
	conn := p.conn.Load()
	if conn == nil {
		return false
	}
	for range 2 { // The first error may be about an earlier message, and then this one was not sent.
		if p.check(conn, writeNow(conn, message)) {
			return true
		}
	}
	return false
}

// forward sends a packet to the node, unless it is dead. The kernel fragments what does not fit the path.
func (p *peer) forward(v *view, packet Packet, k *Key) (alive bool) {
	if !p.await(packet, k) {
		return false
	}
	if p.send(v.ring[0].sign(packetMessage(packet))) {
		p.mesh.Count(Forwarded)
	} else {
		p.mesh.Count(Failed)
	}
	return true
}

// await remembers a packet, unless the node is dead. Clients back off, so their next packet may come long after the verdict.
func (p *peer) await(packet Packet, k *Key) (alive bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.signs.wanted = true; p.verdict.dead && !p.signs.acked && !p.signs.heard {
		return false
	}
	if !IsLong(packet.Data) && p.mesh.waiting.Load() < mostWaiting {
		if p.waiting == nil {
			p.waiting = map[connectionID]trigger{}
		}
		had := len(p.waiting)
		p.waiting[connectionID(destination(packet.Data))] = trigger{packet.From, packet.To, k, len(packet.Data)}
		p.mesh.waiting.Add(int64(len(p.waiting) - had))
	}
	return true
}

// forget empties waiting. The caller holds mu.
func (p *peer) forget() {
	p.mesh.waiting.Add(-int64(len(p.waiting)))
	p.waiting = nil
}

// acknowledged handles the node's answer to a ping.
func (p *peer) acknowledged(v *view, vouched []byte) {
	p.note(func(s *signs) { s.acked = true; p.forget() })
	v.named(vouched, func(_ nodeID, other *peer) { other.note(func(s *signs) { s.vouched = true }) })
}

func (p *peer) hasAcknowledged() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.signs.acked
}

// judge ends a round, and resets the waiting connections if the node is dead.
func (p *peer) judge(company, paused bool) verdict {
	p.mu.Lock()
	s := p.signs
	s.company, s.paused = company, paused
	s.listed, s.gone, s.doubted = p.Alive, p.KernelSilent, p.KernelMissed
	v, waiting := p.verdict.next(s), p.waiting
	if p.verdict, p.signs = v, (signs{}); v.dead {
		p.forget()
	}
	p.mu.Unlock()
	if v.dead {
		for id, t := range waiting {
			p.mesh.reset(id[:], t)
		}
	}
	return v
}

// named calls f for each peer in a list of nodeIDs.
func (v *view) named(list []byte, f func(nodeID, *peer)) {
	for id := range slices.Chunk(list[:len(list)/nodeLength*nodeLength], nodeLength) {
		if p := v.peers[nodeID(id)]; p != nil {
			f(nodeID(id), p)
		}
	}
}

// hear notes a sign of life from the node with an ID.
func (v *view) hear(id []byte) {
	v.named(id, func(_ nodeID, p *peer) { p.note(func(s *signs) { s.heard = true }) })
}

// vouch returns the answer to a ping.
func (v *view) vouch(missed []byte) []byte {
	ack := []byte{kindAck}
	v.named(missed, func(id nodeID, p *peer) {
		p.mu.Lock()
		defer p.mu.Unlock()
		if p.verdict.lately() || p.signs.acked || p.signs.heard {
			ack = append(ack, id[:]...)
		}
	})
	return ack
}
