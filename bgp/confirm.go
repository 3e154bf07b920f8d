package bgp

import (
	"context"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/bgp/relay"
)

// receipt is used to wait for the UPDATE that sends one step to the router.
type receipt struct {
	link   *link
	action action
	prefix netip.Prefix
	after  uint64 // number of such UPDATEs before the step
}

// receiptFor returns the receipt for a step that is about to be executed. It
// returns false if no UPDATE will be sent for it at once.
func (s *session) receiptFor(st step) (r receipt, due bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	l, prefix := s.link, st.route.Prefix
	if l == nil || s.state != stateEstablished || !l.observer.negotiated(prefix) {
		return r, false
	}
	count := l.observer.announced
	if st.action == withdraw {
		count = l.observer.withdrawn
	}
	return receipt{l, st.action, prefix, count[prefix]}, true
}

// confirm waits until the router's TCP has acknowledged the UPDATEs of all
// receipts. If the connection ends meanwhile, its receipts count as settled,
// since the router drops the routes of a lost session, and the next session
// begins with all current routes. confirm returns false if ctx ends first.
func (s *session) confirm(ctx context.Context, receipts []receipt) bool {
	for {
		s.mu.Lock()
		var open *receipt
		for i := range receipts {
			if !s.settled(receipts[i]) {
				open = &receipts[i]
				break
			}
		}
		news := s.news
		s.mu.Unlock()
		if open == nil {
			break
		}
		select {
		case <-news:
		case <-ctx.Done():
			return false
		}
	}
	for _, r := range receipts {
		if !s.acknowledged(ctx, r.link) {
			return false
		}
	}
	return true
}

// settled reports whether the UPDATE of a receipt was sent or is not needed, or
// whether its connection has ended. The caller holds mu.
func (s *session) settled(r receipt) bool {
	if s.link != r.link {
		return true
	}
	if r.action == withdraw {
		// At the start of a session, the engine may not have announced the route yet.
		// Then it sends nothing, or the withdrawal right behind the announcement.
		return r.link.observer.withdrawn[r.prefix] > r.after || !r.link.observer.told[r.prefix]
	}
	return r.link.observer.announced[r.prefix] > r.after
}

// acknowledged waits until the socket's send queue is empty. The kernel has no
// event for this, so the queue is checked every millisecond.
func (s *session) acknowledged(ctx context.Context, l *link) bool {
	tick := time.NewTicker(time.Millisecond)
	defer tick.Stop()
	for {
		if n, err := relay.Unacknowledged(l.router); err != nil || n == 0 {
			return true // an error means that the connection is closed: settled
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
}

// testOptions gives the router's TCP something to acknowledge after the password or the TTL has changed. The kernels drop
// packets that do not match, so a mistake would otherwise show only when the hold time expires.
func (s *session) testOptions(l *link) {
	if n, err := relay.Unacknowledged(l.router); err == nil && n == 0 { // With an empty queue, the write cannot block.
		_ = l.router.SetWriteDeadline(time.Now().Add(s.params.holdTime))
		_, _ = l.router.Write(appendMessage(nil, typeKeepalive)) // The relay reports a broken connection.
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.retuned = l
}

// awaitsAcknowledgement reports whether testOptions has had no answer on the present connection. The caller holds mu.
func (s *session) awaitsAcknowledgement() bool {
	if s.retuned == s.link {
		if n, err := relay.Unacknowledged(s.link.router); err != nil || n > 0 {
			return true
		}
	}
	s.retuned = nil
	return false
}
