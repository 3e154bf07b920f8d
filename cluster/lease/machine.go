// Package lease decides which node may hold a resource, such as a VIP in ARP mode. At most one
// node holds it at a time. This needs the votes of a majority of the members, but neither a
// disk nor a leader.
//
// The algorithm is PaxosLease (Trencseni, Gazso, Reinhardt 2012) without its first phase. That
// phase finds out what other acceptors have accepted, so that a value that was chosen once
// stays chosen. A lease does not need this. It is enough that no acceptor votes for two
// claimants at the same time, since two majorities always have a member in common. Without the
// first phase, there is no order between claimants that ask at the same time. Ranks and random
// delays decide between them. So a claim takes only one round trip.
//
// Nodes do not compare their clocks. A claimant measures the time of a lease from before it
// asked, and a member from when it granted its vote. Clocks may run up to 10 % fast or slow.
// After a start or a change of the members, a member grants no new votes until all votes have
// ended that it may not know of: see Promise.
package lease

import (
	"hash/fnv"
	"maps"
	"slices"
	"time"
)

// Session is a connection over which a claimant asks for votes. The claimant stops relying on
// the votes that it got over a session before it closes the session: see Machine.SessionEnded.
// The value 0 is for the node's own vote, which needs no connection.
type Session uint64

// Hold returns how long a claimant may rely on a vote: 9/11 of the term, measured on its own
// clock from before it asked. If all clocks run at 0.9 to 1.1 times the true speed, this time
// never ends later than the vote.
func Hold(term time.Duration) time.Duration { return term / 11 * 9 }

// Machine is the part of one node, as a member that votes and as a claimant. It does no input
// or output. The caller passes in the time, which must come from a clock that also runs while
// the machine is suspended, and sends the messages that Take returns. A Machine is not safe for
// concurrent use.
type Machine struct {
	self   string
	life   uint64
	epoch  uint64
	chance func(below time.Duration) time.Duration

	members    []string // sorted, this node included if it is one
	view       uint64   // digest of the members
	reached    []string // This node has sessions to these peers.
	quietUntil time.Duration
	retired    bool // another process of the node has taken over: see HandOver

	remember func(Promise) bool
	promise  Promise       // the promise that was saved last
	longest  time.Duration // the longest term for which a vote was granted

	voices map[string]*voice
	claims map[string]*claim
	order  []string // the result of resources; nil after the keys of claims have changed
	out    []Envelope
}

// Setup holds the parameters of New.
type Setup struct {
	Self string
	// Life is a random number that distinguishes this process from others of the same node.
	Life uint64
	// Epoch is the number above which epochs start. Safety does not depend on it.
	Epoch uint64
	// Chance returns a random duration, at least 0 and less than below. It is required.
	Chance func(below time.Duration) time.Duration
	// Before is the promise of the node's previous process, or zero if it is unknown.
	Before Promise
	// Remember saves a promise for the node's next process, in place of the previous one. A
	// zero Promise means that nothing is promised. Remember returns false if it could not
	// change what was saved. If Remember is nil, nothing is saved.
	Remember func(Promise) bool
}

// New makes the machine of a process that starts now.
func New(s Setup, now time.Duration) *Machine {
	return &Machine{
		self: s.Self, life: s.Life, epoch: s.Epoch, chance: s.Chance,
		quietUntil: now, remember: s.Remember, promise: s.Before,
		voices: make(map[string]*voice), claims: make(map[string]*claim),
	}
}

// SetMembers sets the members, which are the nodes that have a vote. A member grants its vote
// only to nodes that know the same members. Otherwise, if two lists of members differ by more
// than one change, they can have majorities without a common member.
func (m *Machine) SetMembers(names []string, now time.Duration) {
	members := slices.Clone(names)
	slices.Sort(members)
	members = slices.Compact(members)
	if m.retired || slices.Equal(members, m.members) {
		return
	}
	first := m.members == nil
	m.members = members
	h := fnv.New64a()
	for _, name := range members {
		_, _ = h.Write([]byte(name))
		_, _ = h.Write([]byte{0})
	}
	m.view = h.Sum64()
	quiet := MaxTerm
	if first && m.promise.View == m.view {
		quiet = m.promise.Term
	} else if m.remember != nil && m.remember(Promise{}) {
		m.promise = Promise{}
	}
	m.quietUntil = max(m.quietUntil, now+quiet)
	for _, c := range m.claims {
		for peer := range c.granted {
			if !slices.Contains(members, peer) {
				delete(c.granted, peer)
			}
		}
	}
}

// quorum returns how many votes are a quorum.
func (m *Machine) quorum() int { return len(m.members)/2 + 1 }

// ReachesMajority reports whether this node has sessions to enough members to get a lease.
func (m *Machine) ReachesMajority() bool { return m.reachesMajorityWith(m.self) }

// reachesMajorityWith reports whether this node, its reached peers and one more member are a quorum.
func (m *Machine) reachesMajorityWith(other string) bool {
	n := 0
	for _, member := range m.members {
		if member == m.self || member == other || slices.Contains(m.reached, member) {
			n++
		}
	}
	return n >= m.quorum()
}

// Take returns the messages to send since the last call. It does no harm if some of them are
// lost.
func (m *Machine) Take() []Envelope {
	out := m.out
	m.out = nil
	return out
}

// Receive handles a message from a member. After a call of SessionEnded or PeerLost for a
// session, no more messages from that session may be passed to Receive.
func (m *Machine) Receive(from string, session Session, msg Message, now time.Duration) {
	if msg.check() != nil || !slices.Contains(m.members, from) {
		return
	}
	switch msg.Kind {
	case Ask:
		if msg.Claim.Node == from {
			m.send(from, m.asked(session, msg, now))
		}
	case Release:
		if msg.Claim.Node == from {
			m.released(msg.Claim, msg.Resource, msg.Keep, now)
		}
	case Grant, Refuse:
		m.answered(from, msg, now)
	}
}

// Tick does everything that is due at the given time. Call it at the time that Next returns;
// more calls do no harm.
func (m *Machine) Tick(now time.Duration) {
	for _, resource := range m.resources() {
		m.step(resource, m.claims[resource], now)
	}
}

// Next returns when Tick has something to do.
func (m *Machine) Next(now time.Duration) time.Duration {
	next := now + MaxTerm
	for resource, c := range m.claims {
		next = min(next, m.nextOf(resource, c, now))
	}
	return max(next, now)
}

// NextOf returns when Tick has something to do for one resource.
func (m *Machine) NextOf(resource string, now time.Duration) time.Duration {
	if c := m.claims[resource]; c != nil {
		return m.nextOf(resource, c, now)
	}
	return now + MaxTerm
}

// send adds a message to those that Take returns.
func (m *Machine) send(to string, msg Message) {
	m.out = append(m.out, Envelope{To: to, Message: msg})
}

// resources returns the keys of claims in a fixed order, so that a test can repeat a run.
func (m *Machine) resources() []string {
	if m.order == nil {
		m.order = slices.Sorted(maps.Keys(m.claims))
	}
	return m.order
}
