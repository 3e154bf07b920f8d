package bgp

import (
	"context"
	"net"
	"net/netip"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/bgp/discover"
)

// find follows the router of a neighbor without an address, until ctx ends. The session outlives its routers, so it
// keeps its engine, routes and counters.
func (s *session) find(ctx context.Context) {
	s.params.target.Watch(ctx, s.whereabouts(), func(now discover.Result) {
		s.mu.Lock()
		was, interrupt := s.found, s.interrupt
		s.found = now
		moved := now.Router != was.Router || now.Local != was.Local
		if moved {
			s.origin.proven, s.blame, s.lastError = netip.Addr{}, blame{}, ""
		}
		s.mu.Unlock()
		if now.Problem != "" && now.Problem != was.Problem {
			s.log.Info("looking for the router", "reason", now.Problem)
		}
		if moved {
			if now.Router.IsValid() {
				s.log.Info("found the router", "address", s.params.shown(now.Router))
			}
			if interrupt != nil {
				interrupt()
			}
			s.cut(movedWords(now))
			s.tryAgain()
		}
		s.changed(true)
	})
}

func movedWords(now discover.Result) string {
	if !now.Router.IsValid() {
		return now.Problem
	}
	return "the router or this node has another address now"
}

// whereabouts returns the addresses for the next connection.
func (s *session) whereabouts() discover.Result {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.found
}

// discovers reports whether the router's address is not configured.
func (p params) discovers() bool { return p.target != discover.Target{} }

// shown returns an address with the name of its interface in place of the index.
func (p params) shown(a netip.Addr) netip.Addr {
	if p.target.Interface != "" && a.Zone() != "" {
		return a.WithZone(p.target.Interface)
	}
	return a
}

// ends returns the addresses of a session's connection, as discovery would have reported them for a target.
func (e Established) ends(t discover.Target) (r discover.Result) {
	of := func(a unix.Sockaddr, _ error) netip.Addr {
		switch a := a.(type) {
		case *unix.SockaddrInet4:
			return netip.AddrFrom4(a.Addr)
		case *unix.SockaddrInet6:
			return discover.OnLink(netip.AddrFrom16(a.Addr), int(a.ZoneId))
		}
		return netip.Addr{}
	}
	if r.Router = of(unix.Getpeername(e.FD)); t.Unnumbered() {
		r.Local = of(unix.Getsockname(e.FD))
	}
	return r
}

// localOf returns the local address of a connection, without a zone.
func localOf(conn *net.TCPConn) netip.Addr {
	return conn.LocalAddr().(*net.TCPAddr).AddrPort().Addr().Unmap().WithZone("")
}

// reroute tells the kernel whether a discovered router answers, so that the node's own traffic takes another uplink meanwhile.
func (s *session) reroute(answers bool) {
	if !s.params.discovers() || s.answers.Swap(answers) == answers {
		return
	}
	tell := discover.Avoid
	if answers {
		tell = discover.Restore
	}
	if err := tell(s.whereabouts().Router); err != nil {
		s.log.Warn("could not update the router's neighbor entries", "error", err)
	}
}
