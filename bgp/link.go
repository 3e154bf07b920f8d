package bgp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pharos-lb/pharos/bgp/relay"
)

// lingering is how long this side waits for the router to close the connection as
// well. Closing it with unread data would cause a reset, and a reset can overtake the
// NOTIFICATION that was sent last.
const lingering = 500 * time.Millisecond

// link relays messages between the router's connection and the one to GoBGP. It does
// not forward UPDATEs of the router. The speaker never learns routes, so their
// contents can do no harm (see DESIGN.md, "The relay"). The relay also observes which
// messages were really sent.
type link struct {
	session  *session
	router   *net.TCPConn
	engine   net.Conn
	peer     netip.Addr   // address by which the engine identifies this connection
	observer *observer    // guarded by session.mu
	filter   relay.Filter // used only by the goroutine that reads from the router

	directions sync.WaitGroup // goroutines that run waits for

	// detaching tells both directions to stop between two messages.
	detaching atomic.Bool
	detached  chan struct{} // closed after the attempt to hand over the router's connection
	stopped   chan struct{} // closed when both directions have ended
	whole     bool          // the last message to the router was complete, so more may follow; read after stopped is closed
	begun     []byte        // first octets of an incomplete message of the router, for a handover
}

func newLink(ctx context.Context, s *session, router *net.TCPConn) (*link, error) {
	if err := s.load(localOf(router)); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	conn, peer, err := s.engine.attach(ctx)
	if err != nil {
		return nil, err
	}
	return &link{
		session: s, router: router, engine: conn, peer: peer, observer: newObserver(s.params), filter: s.params.filter(),
		detached: make(chan struct{}), stopped: make(chan struct{}), whole: true,
	}, nil
}

func (p params) filter() relay.Filter {
	f := relay.Filter{Role: p.role, Unnumbered: p.target.Unnumbered()}
	if p.asn == 0 {
		f.NotASN = p.localASN
	}
	return f
}

// run relays messages until one side closes or ctx ends.
func (l *link) run(ctx context.Context) {
	cut := context.AfterFunc(ctx, l.close)
	l.directions.Go(l.toRouter)
	l.directions.Go(l.toEngine)
	l.directions.Wait()
	cut()
	close(l.stopped)
	if l.detaching.Load() {
		<-l.detached
	}
	l.close()
	l.session.engine.detach(l.peer)
}

func (l *link) close() {
	_ = l.router.Close()
	_ = l.engine.Close()
}

func (l *link) end(reason string) {
	l.session.observe(l, func(o *observer) { o.end(reason) })
}

func (l *link) toRouter() {
	buf := make([]byte, maxMessage)
	for {
		msg, err := readMessage(l.engine, buf)
		if err != nil {
			// GoBGP has closed the connection, or the other direction has ended.
			break
		}
		if l.detaching.Load() {
			return // GoBGP may end the session because of the handover, and the router must not notice this
		}
		switch typeOf(msg) {
		case typeOpen:
			msg = l.session.params.role.Offer(msg)
		case typeKeepalive:
			if l.needless() {
				continue
			}
		case typeNotification:
			// The reason is recorded before the write, since the router may close the connection before the write returns.
			l.session.observe(l, func(o *observer) { o.notifies(msg) })
		}
		// GoBGP's hold timer ends the session. This deadline only prevents the
		// goroutine from blocking for ever.
		_ = l.router.SetWriteDeadline(time.Now().Add(l.session.params.holdTime))
		if _, err := l.router.Write(msg); err != nil {
			l.whole = false
			l.broken("send to", err)
			break
		}
		l.session.observe(l, func(o *observer) { o.sent(msg) })
	}
	if l.detaching.Load() {
		return // closing for writing would also affect the next process
	}
	l.whole = false
	_ = l.router.CloseWrite()
	_ = l.router.SetReadDeadline(time.Now().Add(lingering))
}

func (l *link) toEngine() {
	// Closing the engine's connection also ends toRouter.
	defer func() { _ = l.engine.Close() }()
	late := l.expectOpen()
	defer late.Stop()
	ended := make(chan struct{})
	defer close(ended)
	l.feed(ended) // needed if another process has opened the session
	buf := make([]byte, maxMessage)
	from := &resumed{conn: l.router, before: l.begun}
	for {
		from.n = 0
		msg, err := readMessage(from, buf)
		if err != nil {
			if l.detaching.Load() && errors.Is(err, os.ErrDeadlineExceeded) {
				l.begun = slices.Clone(buf[:from.n])
				return
			}
			l.broken("read from", err)
			if subcode, ok := relay.HeaderSubcode(err); ok {
				_, _ = l.router.Write(appendMessage(nil, typeNotification, codeHeader, subcode))
			}
			return
		}
		heard, refusal := l.filter.Judge(msg, time.Now())
		if refusal != nil {
			l.end(refusal.Reason)
			_, _ = l.router.Write(appendMessage(nil, typeNotification, refusal.Code, refusal.Subcode))
			return
		}
		late.Stop()
		if typeOf(msg) != typeUpdate {
			l.session.observe(l, func(o *observer) { o.received(msg) })
		}
		if heard != nil {
			// Ignore errors: if GoBGP has closed its end, continue to read until the
			// router closes as well.
			_, _ = l.engine.Write(heard)
		}
		if typeOf(msg) == typeOpen {
			l.feed(ended)
		}
	}
}

// needless reports whether further KEEPALIVEs must not be sent to the router. This is
// so if it has requested a hold time of 0 and has already got the KEEPALIVE that
// accepts its OPEN (RFC 4271 4.4).
func (l *link) needless() bool {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	return l.observer.untimed() && l.observer.agreed
}

// feed sends KEEPALIVEs to the engine until the channel is closed, if the router
// sends none because of a hold time of 0. The engine expects them, since package relay has
// replaced the hold time of 0 in the router's OPEN.
func (l *link) feed(until <-chan struct{}) {
	l.session.mu.Lock()
	untimed := l.observer.untimed()
	l.session.mu.Unlock()
	if !untimed {
		return
	}
	l.directions.Go(func() {
		tick := time.NewTicker(l.session.params.holdTime / 3)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				_, _ = l.engine.Write(appendMessage(nil, typeKeepalive))
			case <-until:
				return
			}
		}
	})
}

// openPatience is how long the node waits for the first message of a router. RFC 4271
// 8.2.2 suggests four minutes. But if TTL security drops the router's packets, or if
// the router is half dead, no error would be reported during this time.
const openPatience = 10 * time.Second

// expectOpen closes the connection if the router sends nothing in time. The timer does
// not run if the previous process has received the OPEN, since a router with a hold time
// of 0 need not send anything more.
func (l *link) expectOpen() *time.Timer {
	l.session.mu.Lock()
	defer l.session.mu.Unlock()
	late := time.AfterFunc(max(openPatience, l.session.params.holdTime), func() {
		why := blame{stalled, "the router accepted the connection, but sent nothing: " + l.session.options().Suspicion()}
		l.session.observe(l, func(o *observer) { o.endBy(why) })
		l.close()
	})
	if l.observer.had {
		late.Stop()
	}
	return late
}

// resumed first reads the part of a message that another process has already read,
// and then the connection. It counts the octets, so that this process can hand over
// an incomplete message as well.
type resumed struct {
	conn   io.Reader
	before []byte
	n      int // octets read since n was last set to 0
}

func (r *resumed) Read(b []byte) (n int, err error) {
	if len(r.before) > 0 {
		n = copy(b, r.before)
		r.before = r.before[n:]
	} else {
		n, err = r.conn.Read(b)
	}
	r.n += n
	return n, err
}

// broken records that the connection cannot be used any more.
func (l *link) broken(what string, err error) {
	l.session.observe(l, func(o *observer) {
		switch {
		case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.Is(err, syscall.EPIPE):
			o.endBy(blame{wordless, l.closedWords(o.had)})
		case errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded):
			o.endBy(blame{wordless, "this node closed the connection"})
		default:
			o.end(fmt.Sprintf("cannot %s the router: %v", what, err))
		}
	})
}

// closedWords returns the error for a connection that the router has closed. Before
// an OPEN, it includes the local address, because a router that does not know this
// address accepts the connection and closes it at once.
func (l *link) closedWords(opened bool) string {
	words := "the router closed the connection without a reason"
	if opened {
		return words
	}
	return fmt.Sprintf("%s: check whether it has %s as a neighbor, whether that neighbor is shut down there, and whether it waits for BFD", words, localOf(l.router))
}
