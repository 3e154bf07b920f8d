// Package quicnet serves QUIC on the UDP ports of HTTPS listeners.
package quicnet

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/quicnet/admit"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// Server has the QUIC ports of a process.
type Server struct {
	log       *slog.Logger
	admission *admit.Admission

	mu    sync.Mutex
	ports map[netip.AddrPort]*port
}

// New returns a server without ports. It costs nothing until it has one.
func New(log *slog.Logger, admission *admit.Admission) *Server {
	return &Server{log: log, admission: admission, ports: map[netip.AddrPort]*port{}}
}

// port is a UDP socket with its connections. It stays open until its last acceptor has stopped and its last connection has ended.
type port struct {
	server    *Server
	address   netip.AddrPort
	socket    *socket
	transport *quic.Transport
	owner     atomic.Pointer[listener.Listener] // nil: new connections are refused
	holds     atomic.Int64                      // handshakes and connections; see Hold

	// Server.mu guards these.
	acceptors int
	conns     map[*quic.Conn]struct{}
}

// Acceptor accepts the connections of one port for one listener.
type Acceptor struct {
	port  *port
	owner *listener.Listener
	stop  sync.Once
}

// Acceptor returns an acceptor for a bound UDP socket, whose descriptor it owns. It does nothing until Start.
func (s *Server) Acceptor(fd int, address netip.AddrPort, owner *listener.Listener) (*Acceptor, error) {
	file := os.NewFile(uintptr(fd), address.String())
	defer file.Close()
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.ports[address]
	if p == nil {
		conn, err := net.FilePacketConn(file)
		if err != nil {
			return nil, fmt.Errorf("serve QUIC: %w", err)
		}
		p = &port{server: s, address: address, socket: newSocket(conn.(*net.UDPConn)), conns: map[*quic.Conn]struct{}{}}
		if err := p.listen(); err != nil {
			return nil, errors.Join(fmt.Errorf("serve QUIC: %w", err), conn.Close())
		}
		s.ports[address] = p
	}
	p.acceptors++
	return &Acceptor{port: p, owner: owner}, nil
}

// Start begins to accept.
func (a *Acceptor) Start() { a.port.owner.Store(a.owner) }

// Stop refuses new connections. The open ones continue.
func (a *Acceptor) Stop() {
	a.stop.Do(func() {
		a.port.owner.CompareAndSwap(a.owner, nil)
		a.port.release(func() { a.port.acceptors-- })
	})
}

// Yield is like Stop, for a socket that the next process has too.
func (a *Acceptor) Yield() { a.Stop() }

// Dup returns a descriptor of the socket at an address, if connections of a removed listener still use one.
func (s *Server) Dup(address netip.AddrPort) (fd int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.ports[address]
	if p == nil {
		return 0, false
	}
	return p.socket.dup()
}

// Close ends all connections, and closes the ports.
func (s *Server) Close() {
	s.mu.Lock()
	ports := s.ports
	s.ports = map[netip.AddrPort]*port{}
	var conns []*quic.Conn
	for _, p := range ports {
		for c := range p.conns {
			conns = append(conns, c)
		}
	}
	s.mu.Unlock()
	for _, c := range conns {
		_ = c.CloseWithError(quic.ApplicationErrorCode(http3.NoError), "")
	}
	for _, p := range ports {
		p.close()
	}
}

func (p *port) listen() error {
	p.transport = &quic.Transport{Conn: p.socket}
	return p.accept(p.transport)
}

// release removes a user of the port, and closes the port after the last one.
func (p *port) release(remove func()) {
	s := p.server
	s.mu.Lock()
	defer s.mu.Unlock()
	if remove(); p.acceptors == 0 && p.holds.Load() == 0 && s.ports[p.address] == p {
		delete(s.ports, p.address)
		p.close()
	}
}

func (p *port) close() {
	if err := errors.Join(p.transport.Close(), p.socket.Close()); err != nil {
		p.server.log.Error("closing a QUIC socket failed", "address", p.address, "error", err)
	}
}
