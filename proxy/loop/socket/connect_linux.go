package socket

import (
	"errors"
	"maps"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/ports"
)

const (
	// portPause is how long a loop makes no connection to a server whose source ports are used up. The kernel
	// needs about 10 ms to find that out.
	portPause = 250 * time.Millisecond
	// A share of 1/portReserve of the source ports stays free for health checks, BGP and other programs.
	portReserve = 32
	// The operator may change the range of ports at any time, so it is read again after rangeLife uses.
	rangeLife = 4096
)

// Connect begins to connect a non-blocking TCP socket.
func Connect(fd int, server netip.AddrPort) error {
	if err := unix.Connect(fd, Sockaddr(server)); err != nil && !errors.Is(err, unix.EINPROGRESS) {
		return ports.Explain(os.NewSyscallError("connect", err), server)
	}
	return nil
}

// SourcePorts keeps the kernel's search for a source port short, since an event loop stands still during that search.
// It belongs to one loop. The zero value is ready for use.
type SourcePorts struct {
	count, highest int // These describe the machine's range. They are 0 if it cannot be read.
	untilRead      int // The range is read again after this number of uses.
	scarce         bool
	paused         map[route]time.Duration // It has the end of each pause, by the loop's clock.
	current        map[netip.AddrPort]int  // It has the number of the extra address, from 1, that had a port for each server last.
}

// route has its own supply of source ports.
type route struct {
	source netip.Addr // zero: the kernel's choice
	server netip.AddrPort
}

// Scarce reports whether ports may run short, so that the new socket fd must use p.Connect. Most nodes never have that
// many connections, and they save a system call.
func (p *SourcePorts) Scarce(fd int) bool {
	p.readRange()
	// A new descriptor gets the lowest free number. So a high number proves that many are open, but a low one proves nothing.
	p.scarce = p.scarce || p.count > 0 && fd > p.count/3 || len(ports.ExtraSources()) > 0
	return p.scarce
}

// readRange reads the machine's range of source ports, if it is time for that.
func (p *SourcePorts) readRange() {
	if p.untilRead--; p.untilRead < 0 {
		p.untilRead = rangeLife
		if low, high, err := ports.Range(); err == nil {
			p.count, p.highest = int(high-low)+1, int(high)
		}
	}
}

// RefuseItself returns ECONNREFUSED if a socket has connected to itself. That can happen if a server on this machine
// is down, and the kernel picks the server's port as the source port (for TCP, see RFC 9293 section 3.5). The
// socket would read its own request as the answer, and the server could not listen again while it is open.
func (p *SourcePorts) RefuseItself(fd int, server netip.AddrPort) error {
	p.readRange() // Loops for health checks and for UDP never call Scarce.
	// Most servers listen outside the range, and they save a system call.
	if port := int(server.Port()); port > p.highest || port <= p.highest-p.count {
		return nil
	}
	if own := Local(fd); own.Port() != server.Port() || own != Peer(fd) {
		return nil
	}
	ResetOnClose(fd) // In TIME-WAIT, the socket would keep the port for a minute.
	return os.NewSyscallError("connect", unix.ECONNREFUSED)
}

// Connect begins to connect a socket while ports are scarce. It keeps to one source address for each server until that has no port
// left, since each search of a full address takes long. Then it tries the next. It fails at once while all are paused for this server.
func (p *SourcePorts) Connect(fd int, server netip.AddrPort, now time.Duration) error {
	extra, first := ports.ExtraSources(), p.current[server]
	for step := range len(extra) + 1 {
		r, number := route{server: server}, (first+step)%(len(extra)+1)
		if number > 0 {
			if r.source = extra[number-1]; r.source.Unmap().Is4() != server.Addr().Unmap().Is4() {
				continue
			}
		}
		if err := p.connect(fd, r, step > 0, now); !errors.Is(err, ports.ErrUsedUp) {
			if step > 0 && err == nil {
				if p.current == nil {
					p.current = map[netip.AddrPort]int{}
				}
				p.current[server] = number
			}
			return err
		}
	}
	return ports.ErrUsedUp
}

// connect leaves the socket unconnected and without a port if it returns ErrUsedUp, so it can be used for another route.
// again says that it was, so that it may still have that route's address.
func (p *SourcePorts) connect(fd int, r route, again bool, now time.Duration) error {
	if now < p.paused[r] {
		return ports.ErrUsedUp
	}
	if source := r.source; source.IsValid() || again {
		if !source.IsValid() {
			if source = netip.IPv6Unspecified(); r.server.Addr().Unmap().Is4() {
				source = netip.IPv4Unspecified()
			}
		}
		// Without this option, bind would pick a port that no connection to any other server could share (ip(7)).
		_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
		if unix.Bind(fd, Sockaddr(netip.AddrPortFrom(source, 0))) != nil {
			return p.note(ports.ErrUsedUp, r, now) // The machine lacks the address, which is not the server's failure.
		}
	}
	// The kernel tries all even ports before the first odd one, which is slow as soon as half of the ports are taken. From
	// Linux 6.8 on, a socket with its own range tries both alike. The upper 16 bits are the range's end (ip(7)). Linux
	// before 6.3 refuses the option, and the socket works without it.
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_LOCAL_PORT_RANGE, (p.highest-p.count/portReserve)<<16)
	return p.note(Connect(fd, r.server), r, now)
}

// Note records the result of a connect from the usual source address, and returns it.
func (p *SourcePorts) Note(err error, server netip.AddrPort, now time.Duration) error {
	return p.note(err, route{server: server}, now)
}

func (p *SourcePorts) note(err error, r route, now time.Duration) error {
	if !errors.Is(err, ports.ErrUsedUp) {
		return err
	}
	if p.paused == nil {
		p.paused = map[route]time.Duration{}
	}
	maps.DeleteFunc(p.paused, func(_ route, until time.Duration) bool { return until <= now })
	// The pauses grow with their number, so that the searches for all servers together take little of the loop's time.
	p.paused[r] = now + portPause*time.Duration(len(p.paused)+1)
	p.scarce, p.untilRead = true, 0
	return err
}
