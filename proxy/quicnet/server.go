// Package quicnet serves QUIC on the UDP ports of HTTPS listeners.
package quicnet

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/quicnet/admit"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/quicnet/udpio"
)

// Server has the QUIC ports of a process.
type Server struct {
	log       *slog.Logger
	admission *admit.Admission
	cluster   func() route.Cluster
	mesh      *route.Mesh // It is open while there are ports.
	watching  sync.WaitGroup

	mu     sync.Mutex // No reader of a socket takes it, because its holder may wait for them to end.
	ports  map[netip.AddrPort]*port
	shared bool          // see [route.Cluster]
	idle   chan struct{} // closed when the last port has closed
}

// New returns a server without ports. It costs nothing until it has one. From then on, it calls cluster ten times
// a second. That is nil for a proxy on its own.
func New(log *slog.Logger, admission *admit.Admission, node string, cluster func() route.Cluster) *Server {
	if cluster == nil {
		cluster = func() route.Cluster { return route.Cluster{} }
	}
	return &Server{log: log, admission: admission, cluster: cluster, mesh: route.New(node), ports: map[netip.AddrPort]*port{}}
}

// Status says what became of the packets of other processes' connections.
func (s *Server) Status() route.Status { return s.mesh.Status() }

// Ports returns the addresses of the open ports, including those that only have connections left.
func (s *Server) Ports() []netip.AddrPort {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.ports))
}

// Acceptor accepts the connections of one port for one listener.
type Acceptor struct {
	server *Server
	port   *port
	owner  *listener.Listener
	stop   sync.Once
}

// Acceptor returns an acceptor for a bound UDP socket, whose descriptor it owns. It does nothing until Start.
func (s *Server) Acceptor(fd int, address netip.AddrPort, owner *listener.Listener) (*Acceptor, error) {
	defer unix.Close(fd)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ports[address] == nil {
		if err := s.open(fd, address); err != nil {
			s.sweep()
			return nil, fmt.Errorf("serve QUIC: %w", err)
		}
	}
	p := s.ports[address]
	p.acceptors.Add(1)
	return &Acceptor{server: s, port: p, owner: owner}, nil
}

func (s *Server) open(fd int, address netip.AddrPort) error {
	if s.idle == nil {
		if err := s.mesh.Open(s.cluster()); err != nil {
			return err
		}
		idle := make(chan struct{})
		s.idle = idle
		s.watching.Go(func() { s.watch(idle) })
	}
	socket, err := udpio.New(fd)
	if err != nil {
		return err
	}
	cores.MakeRoomForQUIC()
	silenceQUIC()
	p := newPort(socket, address, s.mesh)
	if err := p.use(s.mesh.Key(), s.admission); err != nil {
		return errors.Join(err, p.socket.Close())
	}
	s.checkBuffer(socket)
	s.ports[address] = p
	s.mesh.Add(address, p)
	return nil
}

// Start begins to accept.
func (a *Acceptor) Start() {
	a.server.mu.Lock()
	defer a.server.mu.Unlock()
	a.port.owner.Store(a.owner)
	a.port.setReading(true)
}

// Stop ignores new connections, so that their next attempt can reach another node. The open ones continue.
func (a *Acceptor) Stop() {
	a.stop.Do(func() {
		a.server.mu.Lock()
		defer a.server.mu.Unlock()
		a.port.acceptors.Add(-1)
		a.port.stopped = time.Now()
		a.server.sweepPort(a.port)
		a.server.rest()
	})
}

// Yield is like Stop, for a socket that the next process has too. That one reads it from now on, and forwards the packets
// of this process.
func (a *Acceptor) Yield() {
	a.port.setReading(false)
	a.Stop()
}

// Cede stops reading at an address that a UDP listener has taken over.
func (s *Server) Cede(address netip.AddrPort) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.ports[address]; p != nil {
		p.setReading(false)
	}
}

// Dup returns a descriptor of the socket at an address, if connections of a removed listener still use one.
func (s *Server) Dup(address netip.AddrPort) (fd int, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.ports[address]
	if p == nil {
		return 0, false
	}
	return p.socket.Dup()
}

// Close ends all connections, and closes the ports.
func (s *Server) Close() {
	s.mu.Lock()
	for _, p := range s.ports {
		for _, l := range *p.lanes.Load() {
			l.close()
		}
		s.remove(p)
	}
	s.rest()
	s.mu.Unlock()
	s.watching.Wait()
}

// watch runs the rounds of the mesh until idle is closed.
func (s *Server) watch(idle chan struct{}) {
	timer := time.NewTimer(route.Round)
	defer timer.Stop()
	for {
		select {
		case <-idle:
			return
		case <-timer.C:
		}
		s.mu.Lock()
		if s.idle == idle {
			s.step()
		}
		s.mu.Unlock()
		// Rounds share the node's other wake-ups, but answers must have time to arrive.
		timer.Reset(route.Round/2 + (clock.UntilNext(route.Round)+route.Round/2)%route.Round)
	}
}

func (s *Server) step() {
	c := s.cluster()
	s.shared = c.Shared
	var busy []netip.AddrPort
	var used []*route.Key
	for _, p := range s.ports {
		held := false
		for _, l := range *p.lanes.Load() {
			if l.holds.Load() > 0 {
				if held = true; !slices.Contains(used, l.key) {
					used = append(used, l.key)
				}
			}
		}
		if held {
			busy = append(busy, p.address)
		}
	}
	s.mesh.Step(c, busy, used)
	for _, p := range s.ports {
		if err := p.use(s.mesh.Key(), s.admission); err != nil {
			s.log.Error("a QUIC port keeps its old key", "address", p.address, "error", err)
		}
	}
	s.sweep()
}

// sweep closes what is no longer used.
func (s *Server) sweep() {
	for _, p := range s.ports {
		s.sweepPort(p)
	}
	s.rest()
}

// retryWithin is how long a port that has stopped accepting still serves the clients to which it has sent a Retry.
const retryWithin = 2 * time.Second

func (s *Server) sweepPort(p *port) {
	accepts := p.acceptors.Load() > 0
	if !accepts && time.Since(p.stopped) > retryWithin {
		p.owner.Store(nil)
	}
	if s.ports[p.address] == p && !p.prune(accepts || s.shared && p.reading.Load()) {
		s.remove(p)
	}
}

func (s *Server) remove(p *port) {
	delete(s.ports, p.address)
	s.mesh.Remove(p.address)
	if err := p.socket.Close(); err != nil {
		s.log.Error("closing a QUIC socket failed", "address", p.address, "error", err)
	}
}

// rest closes the mesh after the last port.
func (s *Server) rest() {
	if len(s.ports) == 0 && s.idle != nil {
		close(s.idle)
		s.idle = nil
		s.mesh.Close()
	}
}
