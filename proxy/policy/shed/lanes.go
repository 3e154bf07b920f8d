package shed

import "net/netip"

// Client returns one address that stands for all addresses of a client. An IPv6 client can use any
// address of its /64.
func Client(address netip.Addr) netip.Addr {
	address = address.Unmap().WithZone("")
	if address.Is6() {
		network, _ := address.Prefix(64)
		return network.Addr()
	}
	return address
}

// lanes sorts the waiters of a queue by client. The clients take turns, and the requests of
// each one keep their order (fair queuing, RFC 970). So a request waits for one request of each
// other client, however many these have sent. It is guarded by the gate's lock.
type lanes struct {
	of   map[netip.Addr]*lane // none of them is empty
	turn *lane                // A waiter of this lane is admitted next. It is nil if nobody waits.
	// longest was the longest lane when its client asked last. To know the longest one at all
	// times would take a search.
	longest *lane
	spare   *lane // to be used again, linked by next
}

// lane has the waiters of one client.
type lane struct {
	client      netip.Addr
	first, last *Waiter
	length      int
	next, prev  *lane // in the ring of turns
}

// push puts w at the end of its client's lane. A new lane has its turn after all others.
func (s *lanes) push(w *Waiter) {
	client := Client(w.Client)
	l := s.of[client]
	if l == nil {
		l = s.open(client)
	}
	w.lane, w.ahead, w.behind = l, l.last, nil
	if l.last == nil {
		l.first = w
	} else {
		l.last.behind = w
	}
	l.last = w
	l.length++
	s.compare(l)
}

func (s *lanes) compare(l *lane) {
	if s.longest == nil || l.length > s.longest.length {
		s.longest = l
	}
}

func (s *lanes) open(client netip.Addr) *lane {
	l := s.spare
	if l == nil {
		l = new(lane)
	} else {
		s.spare = l.next
	}
	if s.of == nil {
		s.of = make(map[netip.Addr]*lane)
	}
	s.of[client] = l
	*l = lane{client: client, next: l, prev: l}
	if s.turn == nil {
		s.turn = l
	} else {
		l.next, l.prev = s.turn, s.turn.prev
		l.next.prev, l.prev.next = l, l
	}
	return l
}

// remove takes w out of its lane.
func (s *lanes) remove(w *Waiter) {
	l := w.lane
	if w.ahead == nil {
		l.first = w.behind
	} else {
		w.ahead.behind = w.behind
	}
	if w.behind == nil {
		l.last = w.ahead
	} else {
		w.behind.ahead = w.ahead
	}
	w.lane, w.ahead, w.behind = nil, nil, nil
	if l.length--; l.length == 0 {
		s.close(l)
	}
}

func (s *lanes) close(l *lane) {
	delete(s.of, l.client)
	l.prev.next, l.next.prev = l.next, l.prev
	if l.next == l {
		s.turn = nil
	} else if s.turn == l {
		s.turn = l.next
	}
	if s.longest == l {
		s.longest = nil
	}
	l.next, s.spare = s.spare, l
}

// next returns the waiter whose turn it is, and passes the turn on. Somebody must be waiting.
func (s *lanes) next() *Waiter {
	l := s.turn
	s.turn = l.next
	return l.first
}

// A client can have 1/greedyShare of a queue without losing a place to others. In an overload by
// many clients, nobody is pushed out.
const greedyShare = 10

// yielding returns the waiter that must give its place in a full queue to w, or nil. It is the
// newest one of a client that has far more than its share of capacity.
func (s *lanes) yielding(w *Waiter, capacity int) *Waiter {
	own := 0
	if l := s.of[Client(w.Client)]; l != nil {
		s.compare(l)
		own = l.length
	}
	if l := s.longest; l != nil && l.length > own+1 && l.length > capacity/greedyShare {
		return l.last
	}
	return nil
}
