// Package share lets a listener use a port at which another program listens on all addresses, such as 22 beside sshd.
//
// The kernel refuses to bind both sockets, in either order. So the listener's socket is bound to a free port of its address, the
// stand-in port, and a socket lookup program gives it the packets for the shared port (lookup.go). The other program can then
// start and stop at any time. Accepted connections have the shared port as their local port. UDP sockets send from the stand-in
// port, which the port filter translates. The port filter also keeps clients from the other program once this process has died.
package share

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"syscall"

	"github.com/pharos-lb/pharos/proxy/listener"
)

// Port is a port of all addresses.
type Port struct {
	UDP    bool   `json:"udp"`
	Number uint16 `json:"number"`
}

// ssh is shared even if nothing listens there: a listener must never keep the machine's sshd from starting.
var ssh = Port{Number: 22}

// Address is where clients reach a socket.
type Address struct {
	UDP bool
	netip.AddrPort
}

func (a Address) port() Port { return Port{a.UDP, a.Port()} }

func (a Address) bind() (*listener.Socket, error) {
	if a.UDP {
		return listener.BindUDP(a.AddrPort)
	}
	return listener.Bind(a.AddrPort)
}

// Ports opens sockets, and shares their ports where necessary. It is safe for concurrent use. A nil Ports shares no port.
type Ports struct {
	remember func([]Port)

	mu       sync.Mutex
	held     bool               // see Hold
	known    []Port             // other programs have listened at these
	lookup   *lookup            // nil until a port is shared
	standIns map[Address]uint16 // also of sockets that have been closed since
}

// New returns Ports that share the known ports even while the other program does not run, as after a boot. remember is called with
// all known ports when there is a new one.
func New(known []Port, remember func([]Port)) *Ports {
	return &Ports{known: known, remember: remember, standIns: map[Address]uint16{}}
}

// Hold makes Bind share only the known ports, or ends that.
func (p *Ports) Hold(held bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = held
}

// Bind opens a socket as [listener.Bind] or [listener.BindUDP] do.
// The error is EADDRINUSE if another socket is bound to the address itself.
func (p *Ports) Bind(a Address) (*listener.Socket, error) {
	if p == nil || a.Port() == 0 || a.Addr().IsUnspecified() {
		return a.bind()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if a.port() == ssh || slices.Contains(p.known, a.port()) {
		if s, err := p.share(a); err == nil {
			return s, nil
		}
	}
	s, taken := a.bind()
	if p.held || !errors.Is(taken, syscall.EADDRINUSE) {
		return s, taken
	}
	s, err := p.share(a)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, taken
	case err != nil:
		return nil, fmt.Errorf("%w; to share the port with a program that listens on all addresses, the node needs CAP_BPF: %v", taken, err)
	}
	if !slices.Contains(p.known, a.port()) {
		p.known = append(p.known, a.port())
		p.remember(p.known)
	}
	return s, nil
}

func (p *Ports) share(a Address) (*listener.Socket, error) {
	switch bound, err := isBound(a); {
	case err != nil:
		return nil, fmt.Errorf("list the sockets: %w", err)
	case bound:
		return nil, syscall.EADDRINUSE
	}
	s, err := Address{a.UDP, netip.AddrPortFrom(a.Addr(), 0)}.bind()
	if err != nil {
		return nil, err
	}
	s.StandIn(a.Port())
	if err := p.add(a, s); err != nil {
		_ = s.Close()
		return nil, err
	}
	return s, nil
}

// Adopt directs the clients of a shared port to a socket that Bind has opened earlier, possibly in another process.
func (p *Ports) Adopt(a Address, s *listener.Socket) error {
	if p == nil {
		return errors.New("the socket stands in for a shared port, and this process shares none")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.add(a, s)
}

func (p *Ports) add(a Address, s *listener.Socket) (err error) {
	if p.lookup == nil {
		if p.lookup, err = newLookup(); err != nil {
			return err
		}
	}
	fd, err := s.Dup()
	if err != nil {
		return err
	}
	defer func() { _ = syscall.Close(fd) }()
	if err := p.lookup.add(a, fd); err != nil {
		return err
	}
	p.standIns[a] = s.StandInPort()
	return nil
}

// Release gives the shared ports back to the other programs, unless they are still wanted. Until then, the kernel finds no socket at
// the address of a closed one, so steering sends its clients to other nodes. A socket that is still open keeps its port.
func (p *Ports) Release(wanted func(Address) bool) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for a := range p.standIns {
		if !wanted(a) {
			p.lookup.release(a)
		}
	}
	p.prune()
}

// StandIns returns the stand-in port of each shared address. A UDP socket outlasts its listener until its flows have ended.
func (p *Ports) StandIns() map[Address]uint16 {
	if p == nil {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.prune()
	return maps.Clone(p.standIns)
}

// prune forgets the addresses that are not in use. After the last one, it detaches the program, which runs for all ports.
func (p *Ports) prune() {
	maps.DeleteFunc(p.standIns, func(a Address, _ uint16) bool { return !p.lookup.has(a) })
	if len(p.standIns) == 0 {
		p.lookup.close()
		p.lookup = nil
	}
}

// Close stops directing clients to the sockets. A process that has inherited them has its own program.
func (p *Ports) Close() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	clear(p.standIns)
	p.prune()
}
