package route

import (
	"errors"
	"fmt"
	"maps"
	"net"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// siblings links the processes of a node, which run side by side after an upgrade. Each listens at an abstract Unix
// socket that is named after its generation. The kernel removes the name with the process, so a refusal proves that the generation is dead.
//
// The sockets are connected, because an unconnected one queues only 10 datagrams by default (net.unix.max_dgram_qlen).
type siblings struct {
	mesh *Mesh

	mu       sync.Mutex
	listener *net.UnixListener // nil: closed
	links    map[owner]*net.UnixConn
	all      map[*net.UnixConn]struct{} // links, and those of other processes to this one
}

// mostLinks limits what other programs of the machine can make the process hold.
const mostLinks = 128

func (o owner) address() *net.UnixAddr {
	return &net.UnixAddr{Net: "unixpacket", Name: fmt.Sprintf("@pharos-quic-%x", o[:])}
}

func (s *siblings) open(m *Mesh) error {
	l, err := net.ListenUnix("unixpacket", m.self.address())
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mesh, s.listener, s.links, s.all = m, l, map[owner]*net.UnixConn{}, map[*net.UnixConn]struct{}{}
	m.running.Go(func() {
		for {
			c, err := l.AcceptUnix()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err != nil {
				time.Sleep(Round) // The process lacks descriptors.
				continue
			}
			s.mu.Lock()
			if s.listener != l || len(s.all) >= mostLinks {
				_ = c.Close()
			} else {
				s.serve(c)
			}
			s.mu.Unlock()
		}
	})
	return nil
}

// serve reads from a link until it is closed. The caller holds mu.
func (s *siblings) serve(c *net.UnixConn) {
	m := s.mesh
	s.all[c] = struct{}{}
	read := func(b []byte) []byte {
		n, err := c.Read(b)
		if err != nil {
			return nil
		}
		return b[:n]
	}
	m.running.Go(func() {
		m.receive(nil, read, func(b []byte) { _ = writeNow(c, b) }) // The client repeats its packet.
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.all, c)
		maps.DeleteFunc(s.links, func(_ owner, link *net.UnixConn) bool { return link == c })
		_ = c.Close()
	})
}

// link returns the connection to a generation. The caller holds mu.
func (s *siblings) link(o owner) (*net.UnixConn, error) {
	if s.listener == nil {
		return nil, net.ErrClosed
	} else if c := s.links[o]; c != nil {
		return c, nil
	}
	c, err := net.DialUnix("unixpacket", nil, o.address())
	if err == nil {
		enlarge(c)
		s.links[o] = c
		s.serve(c)
	}
	return c, err
}

// ended reports whether a generation is dead.
func (s *siblings) ended(o owner) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.link(o)
	return errors.Is(err, unix.ECONNREFUSED)
}

// send passes a message to a generation, unless that is dead.
func (s *siblings) send(o owner, message []byte) (alive bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c, err := s.link(o)
	if errors.Is(err, unix.ECONNREFUSED) {
		return false
	}
	if err == nil && writeNow(c, message) == nil {
		s.mesh.Count(Forwarded)
	} else {
		s.mesh.Count(Failed)
	}
	return true
}

func (s *siblings) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.listener != nil {
		_ = s.listener.Close()
		s.listener = nil
	}
	for c := range s.all {
		_ = c.Close()
	}
}
