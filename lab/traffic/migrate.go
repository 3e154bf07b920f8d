package traffic

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

const (
	// maxPorts is how many source ports a connection tries, to find one that the router sends to another node.
	maxPorts = 24
	// maxScouts is how many connections search for a port at the same time. Each try costs a handshake.
	maxScouts = 4
)

// Migrate makes each held HTTP/3 connection change its source port once, to one that the router sends to another node.
// It may be called at any time, from any goroutine.
func (p *Prober) Migrate() { p.migration.asked.Store(true) }

// migration is shared by all held connections.
type migration struct {
	asked  atomic.Bool
	scouts chan struct{} // has a value for each connection that searches for a port
}

// nextPath returns the socket that a connection must move to now, or nil. To learn where the router sends a port,
// it makes a request from there on another connection, whose answer names the node.
func (h *heldConn) nextPath(ctx context.Context, life *record.Held) *natSocket {
	if !h.migration.asked.Load() || h.scouted || life.Peer+life.Node == "" {
		return nil
	}
	h.scouted = true
	h.migration.scouts <- struct{}{}
	defer func() { <-h.migration.scouts }()
	for range maxPorts {
		socket, err := newNATSocket()
		if err != nil {
			return nil
		}
		var a answer
		err = h.within(ctx, func(ctx context.Context) error {
			scout, err := dialHTTP3(ctx, h.probes, socket)
			if err != nil {
				return err
			}
			defer scout.close()
			a, err = scout.ask(ctx, h.probes.Path, nil)
			return err
		})
		if a.node != "" && a.node != life.Node || a.node == "" && a.peer != "" && a.peer != life.Peer {
			return socket
		}
		if _ = socket.Close(); err != nil {
			break
		}
	}
	return nil
}

// move changes a connection's source port. Even slots keep their connection ID, as behind a NAT (RFC 9000 section 9.3).
// Odd ones probe the new path, and migrate with a new ID (section 9.2). Either way, the old port receives nothing more.
func (h *heldConn) move(ctx context.Context, c *h3Conn, life *record.Held) error {
	life.Moved = h.clock.now()
	if h.slot%2 == 0 {
		c.socket.rebind(c.next)
		return nil
	}
	life.NewID = true
	transport := &quic.Transport{Conn: c.next}
	c.transports = append(c.transports, transport)
	path, err := c.conn.AddPath(transport)
	if err == nil {
		err = path.Probe(ctx)
	}
	if err == nil {
		err = path.Switch()
	}
	if err != nil {
		return fmt.Errorf("migrate to a new path: %w", err)
	}
	c.socket.deaf.Store(true)
	return nil
}

// natSocket is a UDP socket whose port can change without its user's knowledge.
type natSocket struct {
	conn atomic.Pointer[net.UDPConn]
	deaf atomic.Bool // it drops what it receives
}

func newNATSocket() (*natSocket, error) {
	conn, err := net.ListenUDP("udp", nil)
	if err != nil {
		return nil, err
	}
	s := &natSocket{}
	s.conn.Store(conn)
	return s, nil
}

// rebind swaps the ports of two sockets, and closes the old one.
func (s *natSocket) rebind(to *natSocket) {
	to.conn.Store(s.conn.Swap(to.conn.Load()))
	_ = to.Close()
}

func (s *natSocket) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		conn := s.conn.Load()
		if n, from, err := conn.ReadFrom(b); conn == s.conn.Load() && (err != nil || !s.deaf.Load()) {
			return n, from, err
		}
	}
}

func (s *natSocket) WriteTo(b []byte, to net.Addr) (int, error) {
	conn := s.conn.Load()
	n, err := conn.WriteTo(b, to)
	if errors.Is(err, net.ErrClosed) && conn != s.conn.Load() {
		return s.WriteTo(b, to)
	}
	return n, err
}

func (s *natSocket) Close() error                       { return s.conn.Load().Close() }
func (s *natSocket) LocalAddr() net.Addr                { return s.conn.Load().LocalAddr() }
func (s *natSocket) SetDeadline(t time.Time) error      { return s.conn.Load().SetDeadline(t) }
func (s *natSocket) SetReadDeadline(t time.Time) error  { return s.conn.Load().SetReadDeadline(t) }
func (s *natSocket) SetWriteDeadline(t time.Time) error { return s.conn.Load().SetWriteDeadline(t) }

// quic-go warns if it cannot set the buffers. The default ones are enough for small answers.
func (s *natSocket) SetReadBuffer(int) error  { return nil }
func (s *natSocket) SetWriteBuffer(int) error { return nil }
