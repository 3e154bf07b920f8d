package bgp

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/bgp/relay"
)

// transport has the settings for making a session's connection. A change does not
// end an established session; the new settings are applied to its connection.
type transport struct {
	relay.Options
	connectRetry time.Duration
}

func transportOf(n Neighbor) transport {
	return transport{
		Options:      relay.Options{Router: n.Address, Password: n.Password, TTLSecurity: n.TTLSecurity, Multihop: n.Multihop},
		connectRetry: n.ConnectRetry,
	}
}

// patience returns the timeout of an attempt to connect, after which an error is
// reported. The kernel repeats a lost SYN after a second at the earliest. A new
// attempt is as fast, and also resolves the neighbor's MAC address again.
func (t transport) patience() time.Duration {
	return min(max(t.connectRetry, time.Second), openPatience)
}

// entry accepts the connections of a passive neighbor. It stays open while a
// session is established. A router that was restarted may connect before its old
// session is detected as dead, and would wait for minutes if it were refused.
type entry struct {
	mu      sync.Mutex
	door    *relay.Door   // nil: none
	options relay.Options // the transport settings with which the door was opened
}

// options returns the present transport settings.
func (s *session) options() transport {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.transport.to(s.found.Router)
}

func (t transport) to(router netip.Addr) transport {
	t.Router = router
	return t
}

// tune updates the session's transport settings and the list of the node's own
// addresses.
func (s *session) tune(t transport, own []netip.Addr) {
	s.mu.Lock()
	s.origin.own = own
	if s.transport == t {
		s.mu.Unlock()
		return
	}
	retunes := s.transport.Options != t.Options && s.state == stateEstablished
	s.transport = t
	l, interrupt := s.link, s.interrupt
	s.mu.Unlock()
	if interrupt != nil {
		interrupt()
	}
	s.tryAgain()
	if _, err := s.openDoor(); err != nil {
		s.log.Warn("cannot listen for the router's connection", "error", err) // run will try again
	}
	if l != nil {
		if err := s.options().Change(l.router); err != nil {
			s.log.Warn("could not change the options of the BGP connection", "error", err)
		}
		if retunes {
			s.testOptions(l)
		}
	}
}

// connect dials the router or, for a passive neighbor, waits until the router
// connects.
func (s *session) connect(ctx context.Context) (*net.TCPConn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s.mu.Lock()
	t := s.transport.to(s.found.Router)
	s.interrupt = cancel
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.interrupt = nil
		s.mu.Unlock()
	}()
	door, err := s.openDoor()
	switch {
	case err != nil:
		return nil, err
	case !t.Router.IsValid():
		return nil, context.Canceled // The router was lost just now.
	case door != nil:
		return s.wait(ctx, door, t.patience())
	}
	source := s.sourceOf(t.Router)
	conn, err := t.Dial(ctx, s.params.router.Port(), source, t.patience())
	if ctx.Err() != nil {
		if err == nil {
			_ = conn.Close()
		}
		return nil, ctx.Err()
	}
	if err != nil {
		if source.IsValid() {
			return nil, fmt.Errorf("cannot connect from %s: %w", source, err)
		}
		return nil, fmt.Errorf("cannot connect: %w", err)
	}
	return conn, nil
}

// wait returns the next connection of a passive neighbor.
func (s *session) wait(ctx context.Context, door *relay.Door, patience time.Duration) (*net.TCPConn, error) {
	s.setState(stateActive)
	overdue := time.NewTicker(patience)
	defer overdue.Stop()
	for reported := false; ; reported = true {
		select {
		case conn := <-door.Came():
			return conn, nil
		case <-overdue.C:
			if !reported {
				s.setError("the router has not connected, which it must do since this neighbor is passive: " + door.Suspicion() +
					"; also check that the router is not passive too")
			}
			s.missed()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// openDoor returns the door of a passive neighbor, and opens it with the present
// transport settings if necessary. It returns nil if the session dials or is
// stopping.
func (s *session) openDoor() (*relay.Door, error) {
	s.entry.mu.Lock()
	defer s.entry.mu.Unlock()
	t := s.options()
	wanted := s.params.passive && !s.isStopping()
	if s.entry.door != nil {
		if wanted && s.entry.options == t.Options {
			return s.entry.door, nil
		}
		s.entry.door.Close()
		s.entry.door = nil
	}
	if !wanted {
		return nil, nil
	}
	local := s.params.source
	if !local.IsValid() {
		local = netip.IPv4Unspecified()
		if t.Router.Is6() {
			local = netip.IPv6Unspecified()
		}
	}
	door, err := s.ports.Listen(netip.AddrPortFrom(local, s.params.router.Port()), t.Options)
	if err != nil {
		return nil, err
	}
	s.entry.door, s.entry.options = door, t.Options
	return door, nil
}

// closeDoor closes the door of a session that has ended.
func (s *session) closeDoor() {
	s.entry.mu.Lock()
	defer s.entry.mu.Unlock()
	if s.entry.door != nil {
		s.entry.door.Close()
		s.entry.door = nil
	}
}
