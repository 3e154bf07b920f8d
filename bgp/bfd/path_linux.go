package bfd

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"
)

// path says whether packets take one hop or several. This determines their port
// and their required TTL.
type path uint8

const (
	direct path = iota // one hop: RFC 5881
	routed             // several hops: RFC 5883
)

var paths = [...]path{direct, routed}

// routedPort is the UDP port for packets over several hops (RFC 5883 5).
const routedPort = 4784

// arrival has the metadata of a received packet.
type arrival struct {
	from source
	to   netip.Addr // destination address; invalid: unknown
	hops int        // TTL or hop limit; -1: unknown
	path path
}

// ways returns the paths on which the session sends now. Once packets from the
// router have arrived, it is the path that the router uses.
func (s *session) ways() []path {
	switch {
	case s.machine.remoteDiscr != 0:
		return paths[s.path : s.path+1]
	case s.peer.Multihop:
		return paths[:]
	}
	return paths[:1]
}

// least returns the minimum TTL of a packet on a path. All systems send packets
// with 255 (RFC 5881 5, RFC 5883 5), and each router on the way subtracts one.
func (p Peer) least(w path) int {
	switch {
	case w == direct:
		return hopLimit
	case p.Hops > 0:
		return hopLimit + 1 - p.Hops
	case p.Multihop:
		return 0
	}
	return hopLimit // the router is on the same link, but uses the multihop port
}

// takes reports whether a packet belongs to the session. This depends on this
// node's discriminator in the packet, and on its source (RFC 5880 6.8.6, RFC 5881
// 3). Without a discriminator, the packet must also have been sent to the local
// address of the session (RFC 5883 4.1), since the router may have other sessions
// with this node.
func (s *session) takes(p Packet, a arrival) bool {
	switch {
	case s.source != a.from, a.hops < s.peer.least(a.path):
		return false
	case s.machine.state >= Init && a.path != s.path:
		return false
	case p.YourDiscriminator != 0:
		// While the session is on hold, the router may still use an earlier
		// session.
		return p.YourDiscriminator == s.machine.localDiscr || s.held()
	}
	return s.until.IsZero() && (!s.peer.Source.IsValid() || !a.to.IsValid() || s.peer.Source == a.to)
}

// port returns the destination port for packets on a path.
func (l *loop) port(w path) uint16 {
	if w == routed {
		return l.engine.options.toRouted
	}
	return l.engine.options.to
}

// send sends a packet now.
func (l *loop) send(s *session, p Packet) {
	b := p.Append(l.out[:0])
	s.sendErr = nil
	for _, w := range s.ways() {
		if err := unix.Sendto(s.fd, b, unix.MSG_DONTWAIT, s.to[w]); err != nil {
			s.sendErr = err
			l.engine.lateness.unsent.Add(1)
		}
	}
}

// prepare opens the socket on which the session sends.
func (l *loop) prepare(s *session) {
	if s.fd >= 0 {
		return
	}
	var err error
	if s.source, err = resolve(s.peer.Address); err == nil {
		for _, w := range paths {
			s.to[w] = s.source.sockaddr(l.port(w))
		}
		from := source{addr: s.peer.Source, scope: s.source.scope}
		if !from.addr.IsValid() {
			from.addr = unspecified(s.source.addr.Is4())
		}
		port := s.port
		s.fd, s.port, err = openSender(from, port, l.random)
		if err != nil && port != 0 {
			s.fd, s.port, err = openSender(from, 0, l.random)
		}
	}
	if s.sendErr = err; err == nil {
		s.stamps.enable(s.fd)
	}
}

// shut closes a session's socket. It first cancels the packets that the kernel
// has not sent yet.
func (l *loop) shut(s *session) {
	l.takeBack(s, time.Now())
	if s.fd >= 0 {
		_ = unix.Close(s.fd)
	}
	s.fd = -1
}

// open opens the sockets that are needed, closes the others, and updates the
// filters.
func (l *loop) open(now time.Time) {
	l.reopenAt = time.Time{}
	for _, s := range l.order {
		if l.prepare(s); s.fd < 0 {
			l.reopenAt = now.Add(reopenEach)
		}
	}
	for i := range l.receivers {
		l.openReceiver(i, now)
	}
	for _, s := range l.order {
		l.note(s, Unchanged, now)
	}
}

// openReceiver opens, updates or closes one receiver. There is one for each
// address family and path; receiverOf returns its index.
func (l *loop) openReceiver(i int, now time.Time) {
	ipv4, way := i%2 == 0, path(i/2)
	var sources []source
	var discriminators []uint32
	least, anybody := hopLimit, false
	for _, s := range l.order {
		if s.source.addr.IsValid() && s.source.addr.Is4() == ipv4 {
			sources = append(sources, s.source)
			discriminators = append(discriminators, s.machine.localDiscr)
			least = min(least, s.peer.least(way))
			anybody = anybody || s.peer.Hold // see takes
		}
	}
	if anybody {
		discriminators = nil
	}
	if len(sources) == 0 {
		if l.receivers[i] != nil {
			l.receivers[i].close()
		}
		l.receivers[i], l.faults[i] = nil, nil
		return
	}
	var err error
	if l.receivers[i] == nil {
		port := l.engine.options.listen
		if way == routed {
			port = l.engine.options.listenRouted
		}
		l.receivers[i], err = openReceiver(ipv4, way, port)
	}
	if err == nil {
		// Ignore errors: without the filter, the receiver only works less well
		// during a flood.
		_ = l.receivers[i].filter(filterProgram(ipv4, least, sources, discriminators))
	} else {
		l.reopenAt = now.Add(reopenEach)
	}
	l.faults[i] = err
}

func receiverOf(ipv4 bool, w path) int {
	i := 2 * int(w)
	if !ipv4 {
		i++
	}
	return i
}

func (l *loop) closeReceivers() {
	for i, r := range l.receivers {
		if r != nil {
			r.close()
		}
		l.receivers[i] = nil
	}
}
