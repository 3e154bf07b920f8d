package bgp

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/bgp/discover"
	"github.com/pharos-lb/pharos/bgp/relay"
)

// A session continues during an upgrade of this program. The relay owns the TCP
// connection to the router, so one process can stop relaying between two
// messages, and another one can continue. The router sees neither a reset nor a
// withdrawal. (With graceful restart, RFC 4724, the router would also keep the
// routes of a dead node: see DESIGN.md.)
//
// GoBGP's own state cannot be handed over. The new process's GoBGP therefore
// opens the session again, and the relay answers in place of the router. It
// sends the OPEN that the router had sent to the old process. GoBGP's own OPEN
// must be identical to the one that the router has received. Otherwise, the two
// sides would disagree about the negotiated parameters, and the connection is
// closed, as after any other change of a session's parameters.

// Established is an established session that one process hands over to the next.
type Established struct {
	Neighbor string
	FD       int    // descriptor of the TCP connection; owned by the holder of the Established
	Ours     []byte // the OPEN that this node sent
	Theirs   []byte // the OPEN that the router sent
	Begun    []byte // the first octets of a message of the router that was not read completely
	Told     []netip.Prefix
	Since    time.Time // when the session was established
	Flaps    int
	BFD      *bfd.Handover // BFD session of the same neighbor; nil: none
}

// Close closes the session's connection.
func (e Established) Close() error { return unix.Close(e.FD) }

// Detach stops the speaker without notifying the routers. It returns the
// established sessions, which must be passed to Adopt of the speaker in another
// process. Their routes stay announced. Run, whose context must not have ended
// yet, continues to send the last BFD packets of these sessions, so that no
// router considers this node dead before the other process sends its own. Run
// returns nil when its context ends.
func (s *Speaker) Detach() []Established {
	s.applying.Lock()
	defer s.applying.Unlock()
	if s.phase != running {
		return nil
	}
	s.phase = stopped
	var all sync.WaitGroup
	var mu sync.Mutex
	var out []Established
	for _, session := range s.list() {
		all.Go(func() {
			if e, ok := session.detach(); ok {
				mu.Lock()
				out = append(out, e)
				mu.Unlock()
			}
		})
	}
	all.Wait()
	var names []string
	for _, e := range out {
		names = append(names, e.Neighbor)
	}
	for _, h := range s.bfd.Detach(names) {
		for i := range out {
			if out[i].Neighbor == h.Peer {
				out[i].BFD = &h
			}
		}
	}
	s.mu.Lock()
	s.sessions = nil
	s.mu.Unlock()
	s.notify()
	return out
}

// Adopt takes ownership of the sessions of the previous process. Call it before
// Run. Run continues the sessions whose neighbors are in the present State with
// the same session parameters, and closes the others. On continued sessions, it
// withdraws routes that the State does not have.
func (s *Speaker) Adopt(sessions []Established) error {
	s.applying.Lock()
	defer s.applying.Unlock()
	if s.phase != fresh {
		for _, e := range sessions {
			_ = e.Close()
		}
		return errors.New("a BGP speaker that has run cannot adopt sessions")
	}
	s.adopted = append(s.adopted, sessions...)
	for _, e := range sessions {
		if e.BFD != nil {
			s.adoptWatch(*e.BFD, e.ends(discover.Target{}).Router)
		}
	}
	return nil
}

// takeAdopted returns the session that was handed over for p, if there is one
// and it matches p. The caller holds applying.
func (s *Speaker) takeAdopted(p params) (*inheritance, error) {
	i := slices.IndexFunc(s.adopted, func(e Established) bool { return e.Neighbor == p.name })
	if i < 0 {
		return nil, nil
	}
	e := s.adopted[i]
	s.adopted = slices.Delete(s.adopted, i, i+1)
	found := e.ends(p.target)
	file := os.NewFile(uintptr(e.FD), "BGP session with "+p.name)
	conn, err := net.FileConn(file) // duplicates the descriptor
	_ = file.Close()
	if err != nil {
		return nil, fmt.Errorf("adopt the session with neighbor %s: %w", p.name, err)
	}
	router, ok := conn.(*net.TCPConn)
	if !ok {
		_ = conn.Close()
		return nil, fmt.Errorf("adopt the session with neighbor %s: the socket has the unexpected type %T", p.name, conn)
	}
	if err := p.fits(router); err != nil {
		_ = router.Close()
		return nil, fmt.Errorf("adopt the session with neighbor %s: %w", p.name, err)
	}
	return &inheritance{Established: e, router: router, found: found}, nil
}

// fits returns an error if the addresses of a connection do not match the
// parameters of the session.
func (p params) fits(router *net.TCPConn) error {
	remote, local := router.RemoteAddr().(*net.TCPAddr).AddrPort(), router.LocalAddr().(*net.TCPAddr).AddrPort()
	switch {
	case p.target.Unnumbered() && remote.Addr().Zone() != p.target.Interface:
		return fmt.Errorf("the session is with %s, but the router is on %s now", remote, p.target.Interface)
	case p.target.Gateway != 0 && remote.Addr().Unmap().Is4() != (p.target.Gateway == discover.IPv4):
		return fmt.Errorf("the session is with %s, but the gateway is of the other address family now", remote)
	case !p.discovers() && remote.Addr().Unmap() != p.router.Addr(), remote.Port() != p.router.Port() && local.Port() != p.router.Port():
		return fmt.Errorf("the session is with %s, but the router's address is %s now", remote, p.router)
	case p.source.IsValid() && local.Addr().Unmap() != p.source:
		return fmt.Errorf("the session is from %s, but the source address is %s now", local.Addr(), p.source)
	}
	return nil
}

// dropAdopted closes the sessions that no neighbor has taken. The caller holds
// applying.
func (s *Speaker) dropAdopted() {
	for _, e := range s.adopted {
		s.log.Info("upgrade: closed the BGP session of a neighbor that is not configured any more", "neighbor", e.Neighbor)
		_ = e.Close()
	}
	s.adopted = nil
}

// inheritance is an established session of the previous process that this one
// continues.
type inheritance struct {
	Established
	router *net.TCPConn
	found  discover.Result
}

// detach stops the session's goroutine and engine. It returns the router's
// connection if its state allows a handover.
func (s *session) detach() (Established, bool) {
	s.mu.Lock()
	s.stopping = true
	l := s.link
	established := s.state == stateEstablished
	since, flaps := s.since, s.flaps
	s.mu.Unlock()
	var e Established
	ok := false
	if l != nil && established {
		e, ok = l.detach()
	}
	if s.cancel != nil {
		s.cancel()
		<-s.done
	}
	s.closeDoor()
	s.engine.stop()
	e.Neighbor, e.Since, e.Flaps = s.params.name, since, flaps
	return e, ok
}

// detach stops relaying between two messages, and returns a new descriptor of
// the router's connection. The link itself ends as if the connection had been
// closed.
func (l *link) detach() (Established, bool) {
	l.detaching.Store(true)
	defer close(l.detached)
	past := time.Unix(1, 0)
	_ = l.engine.SetReadDeadline(past)
	_ = l.router.SetReadDeadline(past)
	<-l.stopped
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	o := l.observer
	if !l.whole || o.state != stateEstablished || o.reason != "" {
		return Established{}, false
	}
	raw, err := l.router.SyscallConn()
	if err != nil {
		return Established{}, false
	}
	fd := -1
	controlErr := raw.Control(func(from uintptr) {
		fd, err = unix.FcntlInt(from, unix.F_DUPFD_CLOEXEC, 0)
	})
	if errors.Join(controlErr, err) != nil {
		return Established{}, false
	}
	e := Established{FD: fd, Ours: o.ours, Theirs: o.theirs, Begun: l.begun}
	for p := range o.told {
		e.Told = append(e.Told, p)
	}
	slices.SortFunc(e.Told, comparePrefix)
	o.end("another process continues the session")
	return e, true
}

// replayTimeout limits how long GoBGP may take to open a session in which the
// relay answers.
const replayTimeout = 5 * time.Second

// replay brings GoBGP into the same session state as the router.
func (l *link) replay(in *inheritance) error {
	_ = l.engine.SetDeadline(time.Now().Add(replayTimeout))
	defer func() { _ = l.engine.SetDeadline(time.Time{}) }()
	buf := make([]byte, maxMessage)
	ours, err := readMessage(l.engine, buf)
	if err != nil {
		return fmt.Errorf("wait for the engine's OPEN: %w", err)
	}
	ours = l.session.params.role.Offer(ours)
	if !bytes.Equal(ours, in.Ours) {
		return errors.New("this version of pharos opens sessions with other parameters than the previous one")
	}
	if n := len(in.Theirs); n < headerLen {
		return errTruncated
	} else if whole, err := relay.CheckHeader(in.Theirs[:headerLen]); err != nil || whole != n || typeOf(in.Theirs) != typeOpen {
		return errors.New("the data that was handed over is not the router's OPEN")
	}
	l.session.observe(l, func(o *observer) { o.sent(ours) })
	heard, refusal := l.filter.Judge(in.Theirs, time.Now())
	if refusal != nil {
		return errors.New(refusal.Reason)
	}
	if _, err := l.engine.Write(heard); err != nil {
		return fmt.Errorf("answer the engine's OPEN: %w", err)
	}
	l.session.observe(l, func(o *observer) { o.received(in.Theirs) })
	// With a KEEPALIVE, GoBGP accepts the OPEN. It is not forwarded, since the
	// router already got one.
	msg, err := readMessage(l.engine, buf)
	if err != nil {
		return fmt.Errorf("wait for the engine's KEEPALIVE: %w", err)
	}
	if typeOf(msg) != typeKeepalive {
		return errors.New("the BGP engine refuses the router's OPEN")
	}
	l.session.observe(l, func(o *observer) { o.sent(msg) })
	return nil
}

// goOn completes the replay. It withdraws the routes that the router has but
// this speaker does not announce, and tells GoBGP that the session is
// established.
func (l *link) goOn(in *inheritance) error {
	s := l.session
	s.giving.Lock() // During a change, s.routes still has routes that the engine has lost.
	s.mu.Lock()
	var stale []netip.Prefix
	for _, p := range in.Told {
		l.observer.told[p] = true
		if _, ok := s.routes[p]; !ok {
			stale = append(stale, p)
		}
	}
	s.mu.Unlock()
	s.giving.Unlock()
	for _, p := range stale {
		msg := withdrawal(p)
		if _, err := l.router.Write(msg); err != nil {
			return fmt.Errorf("withdraw %s: %w", p, err)
		}
		s.observe(l, func(o *observer) { o.sent(msg) })
	}
	keepalive := appendMessage(nil, typeKeepalive)
	if _, refusal := l.filter.Judge(keepalive, time.Now()); refusal != nil {
		return errors.New(refusal.Reason)
	}
	if _, err := l.engine.Write(keepalive); err != nil {
		return err
	}
	s.observe(l, func(o *observer) { o.received(keepalive) })
	s.mu.Lock()
	s.since, s.flaps = in.Since, in.Flaps
	s.mu.Unlock()
	return nil
}

// awaitRepeated waits until the engine has announced a route that the router has from the previous process. The
// engine sends a withdrawal only for a route that it has announced itself.
func (s *session) awaitRepeated(p netip.Prefix) {
	var limit <-chan time.Time
	for {
		s.mu.Lock()
		l, news := s.link, s.news
		inherited := l != nil && l.observer.told[p] && l.observer.announced[p] == 0
		s.mu.Unlock()
		if !inherited {
			return
		}
		if limit == nil {
			limit = time.After(replayTimeout)
		}
		select {
		case <-news:
		case <-limit:
			l.end("the BGP engine has not announced its routes again after the upgrade")
			l.close() // The router then drops all routes, and the next session begins with the right ones.
			return
		}
	}
}

// runInherited is like run, for a session that another process has established.
func (l *link) runInherited(ctx context.Context, in *inheritance) {
	cut := context.AfterFunc(ctx, l.close)
	err := l.replay(in)
	if err == nil {
		err = l.goOn(in)
	}
	cut()
	if err != nil {
		l.end(fmt.Sprintf("the session could not be continued after the upgrade: %v", err))
		// Close the connection without a NOTIFICATION. A reset would not be
		// better, and after a CEASE, FRR would wait for its retry timer.
		l.close()
		l.session.engine.detach(l.peer)
		return
	}
	l.begun = in.Begun
	l.run(ctx)
}

// withdrawal is an UPDATE that withdraws p (RFC 4271 4.3, RFC 4760 4).
func withdrawal(p netip.Prefix) []byte {
	nlri := append([]byte{byte(p.Bits())}, p.Addr().AsSlice()[:(p.Bits()+7)/8]...)
	if p.Addr().Is4() {
		body := append([]byte{0, byte(len(nlri))}, nlri...)
		return appendMessage(nil, typeUpdate, append(body, 0, 0)...)
	}
	const optional, mpUnreach = 0x80, 15
	attribute := append([]byte{optional, mpUnreach, byte(3 + len(nlri)), 0, 2, 1}, nlri...)
	return appendMessage(nil, typeUpdate, append([]byte{0, 0, 0, byte(len(attribute))}, attribute...)...)
}
