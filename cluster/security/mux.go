package security

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	defaultHandshakeTimeout = 5 * time.Second
	defaultHandshakes       = 256
	queued                  = 64 // connections per protocol that may wait to be accepted after the handshake
)

// MuxConfig is the configuration of a Mux.
type MuxConfig struct {
	Listener net.Listener // It accepts plain TCP on the control port. The Mux closes it.
	Identity *Identity
	Logger   *slog.Logger
	// Refused is called for each client that is refused, but not for connections that break. It may be
	// nil.
	Refused func(remote net.Addr, reason error)
	// HandshakeTimeout limits the time for the TLS handshake of one connection. Default 5s.
	HandshakeTimeout time.Duration
	// Handshakes is how many handshakes may be under way at once. Further connections wait in
	// the kernel's queue. Default 256.
	Handshakes int
	// Guests is how many clients without a certificate may be connected at once, beside nodes that
	// join. Others are refused. Default 256.
	Guests int
}

// Mux accepts the connections of the control port, carries out their TLS handshakes, and passes
// each to the listener of its protocol. These listeners return connections of type *tls.Conn
// whose handshake is done.
type Mux struct {
	config    *tls.Config
	listener  net.Listener
	logger    *slog.Logger
	refused   func(remote net.Addr, reason error)
	timeout   time.Duration
	slots     chan struct{}
	guests    guests
	protocols map[string]*queue // never changed after NewMux
}

// NewMux makes a Mux. It starts nothing.
func NewMux(c MuxConfig) *Mux {
	if c.Refused == nil {
		c.Refused = func(net.Addr, error) {}
	}
	m := &Mux{
		config:    c.Identity.ServerTLS(),
		listener:  c.Listener,
		logger:    cmp.Or(c.Logger, slog.New(slog.DiscardHandler)),
		refused:   c.Refused,
		timeout:   cmp.Or(c.HandshakeTimeout, defaultHandshakeTimeout),
		slots:     make(chan struct{}, cmp.Or(c.Handshakes, defaultHandshakes)),
		guests:    guests{most: cmp.Or(c.Guests, defaultGuests), from: make(map[string]int)},
		protocols: make(map[string]*queue),
	}
	for _, proto := range []string{ProtoGRPC, ProtoHTTP, ProtoRaft, ProtoLease, ProtoFlows, ProtoJoin} {
		m.protocols[proto] = &queue{addr: c.Listener.Addr(), conns: make(chan net.Conn, queued), done: make(chan struct{})}
	}
	return m
}

// GRPC returns the listener for the control API. Serve its connections with
// Identity.ServerCredentials.
func (m *Mux) GRPC() net.Listener { return m.protocols[ProtoGRPC] }

// HTTP returns the listener for the HTTP API. Its clients may have no certificate.
func (m *Mux) HTTP() net.Listener { return m.protocols[ProtoHTTP] }

// Raft returns the listener for Raft's transport.
func (m *Mux) Raft() net.Listener { return m.protocols[ProtoRaft] }

// Lease returns the listener for members that ask for leases.
func (m *Mux) Lease() net.Listener { return m.protocols[ProtoLease] }

// Flows returns the listener for members that subscribe to this node's flows.
func (m *Mux) Flows() net.Listener { return m.protocols[ProtoFlows] }

// Join returns the listener for nodes that want to join.
func (m *Mux) Join() net.Listener { return m.protocols[ProtoJoin] }

// Run accepts connections until ctx ends. Then it closes the port and the listeners, and
// returns when no handshake is under way any more. It does not close connections that a
// listener has already returned. Run returns an error only if the port failed before ctx ended.
func (m *Mux) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var handshakes sync.WaitGroup
	defer func() {
		cancel()
		handshakes.Wait()
		for _, q := range m.protocols {
			_ = q.Close()
			q.discard()
		}
	}()
	stop := context.AfterFunc(ctx, func() { _ = m.listener.Close() })
	defer stop()

	backoff := 5 * time.Millisecond
	for {
		select {
		case m.slots <- struct{}{}:
		case <-ctx.Done():
			return nil
		}
		conn, err := m.listener.Accept()
		if err != nil {
			<-m.slots
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			// The process may be out of file descriptors, for example. Existing connections
			// continue, and the port accepts new ones as soon as it can.
			m.logger.Warn("the control port cannot accept connections", "error", err, "retry_in", backoff)
			select {
			case <-time.After(backoff):
			case <-ctx.Done():
				return nil
			}
			backoff = min(2*backoff, time.Second)
			continue
		}
		backoff = 5 * time.Millisecond
		handshakes.Go(func() {
			defer func() { <-m.slots }()
			m.handshake(ctx, conn)
		})
	}
}

// handshake carries out the handshake of one connection. Then it passes the connection to the
// listener of its protocol, or closes it.
func (m *Mux) handshake(ctx context.Context, accepted net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, m.timeout)
	defer cancel()
	raw := &visit{Conn: accepted}
	conn := tls.Server(raw, m.config)
	if err := conn.HandshakeContext(ctx); err != nil {
		if !errors.Is(err, io.EOF) { // Members and monitoring connect only to see that the port is open.
			m.logger.Info("control connection refused", "remote", raw.RemoteAddr().String(), "error", err)
		}
		if !broken(err) {
			m.refused(raw.RemoteAddr(), err)
		}
		_ = raw.Close()
		return
	}
	state := conn.ConnectionState()
	if err := raw.admit(&m.guests, state); err != nil {
		m.logger.Warn("control connection refused", "remote", raw.RemoteAddr().String(), "error", err)
		m.refused(raw.RemoteAddr(), err)
		_ = raw.Close()
		return
	}
	q, ok := m.protocols[cmp.Or(state.NegotiatedProtocol, ProtoHTTP)]
	if !ok {
		m.logger.Info("control connection refused", "remote", raw.RemoteAddr().String(), "error", "it asks for none of the port's protocols by ALPN")
		_ = raw.Close()
		return
	}
	if !q.put(ctx, conn) {
		m.logger.Info("control connection dropped", "remote", raw.RemoteAddr().String(), "protocol", state.NegotiatedProtocol, "error", "this node does not serve the connection's protocol now")
		_ = raw.Close()
	}
}

// broken says whether a handshake failed because the connection ended, or because the client did
// not accept this node. Any other error is a refusal.
func broken(err error) bool {
	var network net.Error // also an alert of the client
	return errors.Is(err, io.EOF) || errors.Is(err, context.Canceled) || errors.As(err, &network)
}

// queue is the listener of one protocol.
type queue struct {
	addr  net.Addr
	conns chan net.Conn
	once  sync.Once
	done  chan struct{} // closed by Close
}

func (q *queue) put(ctx context.Context, conn net.Conn) bool {
	select {
	case <-q.done:
		return false
	default:
	}
	select {
	case q.conns <- conn:
		return true
	case <-q.done:
		return false
	case <-ctx.Done():
		return false
	}
}

// Accept implements net.Listener.
func (q *queue) Accept() (net.Conn, error) {
	select {
	case <-q.done:
		return nil, net.ErrClosed
	default:
	}
	select {
	case conn := <-q.conns:
		return conn, nil
	case <-q.done:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port and its other protocols stay open.
func (q *queue) Close() error {
	q.once.Do(func() { close(q.done) })
	return nil
}

// Addr implements net.Listener: the control port's address.
func (q *queue) Addr() net.Addr { return q.addr }

// discard closes the connections that were never accepted. put must not be called afterwards.
func (q *queue) discard() {
	for {
		select {
		case conn := <-q.conns:
			_ = conn.Close()
		default:
			return
		}
	}
}
