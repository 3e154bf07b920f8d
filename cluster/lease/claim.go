package lease

import (
	"slices"
	"time"
)

// claim is this node's lease of one resource, or its attempt to get it.
type claim struct {
	want  Want
	claim Claim // its epoch is zero while no attempt is under way
	seq   uint64
	sent  []ask // the asks whose answers still count, oldest first
	// granted has, by member, the time until which the claim relies on the member's vote. That
	// is Hold(term) after the newest ask was sent that the member granted.
	granted map[string]time.Duration
	refused map[string]bool // members that refused the attempt
	held    bool            // the claim has had a majority
	begun   time.Duration   // when the attempt was made
	renewAt time.Duration
	tryAt   time.Duration
	holder  string // the holder that another member named last
	quorate time.Duration
}

type ask struct {
	seq  uint64
	ends time.Duration // when the claim stops relying on a vote for this ask
}

// Want says whether and how this node wants to hold a resource.
type Want struct {
	// Hold says that the node wants to hold the resource. If it is false, the node gives the
	// resource back.
	Hold bool
	// Term is how long each vote is granted for: more than 0 and at most MaxTerm. Renew is how
	// often the node asks for the votes again: a third of the term or less.
	Term, Renew time.Duration
	// Delay is how long the node waits after it finds the resource free, so that others can go
	// first.
	Delay time.Duration
	// Rank decides between nodes that ask at the same time: the highest rank wins.
	Rank uint32
}

// State is what this node knows about a resource.
type State struct {
	Held  bool
	Epoch uint64 // if held
	// Until is when the lease ends, unless a quorum grants it again. Code that relies on the
	// lease must compare Until with the clock each time.
	Until time.Duration
	// Holder is the node that has this node's vote or, if there is none, the node that the last
	// refusal named. It may be out of date.
	Holder string
	// Tentative says that another node in Holder may only be trying to get the resource. It is always false with
	// up to three members, since that node's own vote and one more are a quorum then.
	Tentative bool
	// Answered is when a majority of the members last answered an ask, with a vote or a
	// refusal. Two other times count as well, if they are later: when this node's vote was last
	// with another node that may have a quorum, since this node does not ask meanwhile, and
	// when this node began to want the resource.
	Answered time.Duration
}

// SetWant sets what this node wants with a resource from now on. If the node gives up a lease,
// the lease has ended when SetWant returns, and the release is sent to the others later. So the
// caller must stop using the resource before it calls SetWant.
func (m *Machine) SetWant(resource string, w Want, now time.Duration) {
	c := m.claims[resource]
	if c == nil {
		if !w.Hold {
			return
		}
		c = &claim{}
		m.claims[resource], m.order = c, nil
	}
	if w.Hold && !c.want.Hold {
		c.tryAt, c.quorate = now+w.Delay, now
	}
	c.want = w
	if !w.Hold {
		m.giveUp(resource, c, now)
		return
	}
	m.step(resource, c, now)
}

// Forget removes a resource that is no longer configured. This node's vote for it stays.
func (m *Machine) Forget(resource string, now time.Duration) {
	if c := m.claims[resource]; c != nil {
		m.giveUp(resource, c, now)
		delete(m.claims, resource)
		m.order = nil
	}
}

// PeerReached must be called when a session has begun over which this node asks a member.
func (m *Machine) PeerReached(peer string) { m.reached = append(m.reached, peer) }

// PeerLost must be called before the session is closed over which this node asks a member. It
// drops the member's votes, before the member can notice that the session has ended.
func (m *Machine) PeerLost(peer string, now time.Duration) {
	if i := slices.Index(m.reached, peer); i >= 0 { // A peer with a new address may have two sessions for a moment.
		m.reached = slices.Delete(m.reached, i, i+1)
	}
	for _, resource := range m.resources() {
		c := m.claims[resource]
		delete(c.granted, peer)
		c.sent = nil // answers to earlier asks do not count
		if c.claim.Epoch > 0 {
			c.renewAt = now
		}
		m.step(resource, c, now)
	}
}

// State returns the state of a resource at the given time.
func (m *Machine) State(resource string, now time.Duration) State {
	s := State{Tentative: m.quorum() > 2}
	if v := m.voices[resource]; v != nil {
		s.Answered = min(v.other, now)
		if v.given(now) {
			s.Holder, s.Tentative = v.claim.Node, s.Tentative && !v.held
		}
	}
	c := m.claims[resource]
	if c == nil {
		return s
	}
	s.Answered = max(s.Answered, c.quorate)
	if s.Holder == "" {
		s.Holder = c.holder
	}
	if until, ok := m.until(c); ok && now < until {
		s.Held, s.Until, s.Epoch, s.Holder = true, until, c.claim.Epoch, m.self
	}
	return s
}

// until returns when the claim loses its quorum, if it has one.
func (m *Machine) until(c *claim) (time.Duration, bool) {
	if c.claim.Epoch == 0 || len(m.members) == 0 || len(c.granted) < m.quorum() {
		return 0, false
	}
	ends := make([]time.Duration, 0, 8) // This stays on the stack.
	for _, end := range c.granted {
		ends = append(ends, end)
	}
	slices.Sort(ends)
	return ends[len(ends)-m.quorum()], true
}

// step does what is due for one resource.
func (m *Machine) step(resource string, c *claim, now time.Duration) {
	if !c.want.Hold {
		return
	}
	until, majority := m.until(c)
	if c.claim.Epoch > 0 && majority && now >= until || c.claim.Epoch > 0 && c.held && !majority {
		stalled := majority && now >= c.renewAt
		m.giveUp(resource, c, now) // the quorum is lost, and a claim never gets it back
		c.tryAt = now + m.chance(c.want.Renew)
		if stalled {
			// This node was too late to renew, and the members may be fine. Their votes outlast the lease. If the new ask
			// reaches them together with the release, no other node gets in between.
			c.tryAt = now
		}
	}
	switch {
	case c.claim.Epoch == 0:
		m.attempt(resource, c, now)
	case !majority && now-c.begun >= c.want.Renew:
		m.giveUp(resource, c, now)
		m.backOff(c, now)
	case now >= c.renewAt:
		m.askAll(resource, c, now)
	}
}

// attempt begins a new claim, unless this node's own vote shows that another claim has the
// resource.
func (m *Machine) attempt(resource string, c *claim, now time.Duration) {
	v := m.voiceOf(resource)
	if now < c.tryAt || !slices.Contains(m.members, m.self) {
		return
	}
	if v.given(now) && !v.claim.sameProcess(Claim{Node: m.self, Life: m.life}) && !v.keptFor(m.self) {
		return // Next returns when that vote ends
	}
	m.epoch = max(m.epoch, v.seen) + 1
	c.claim = Claim{Node: m.self, Life: m.life, Epoch: m.epoch}
	c.granted, c.refused, c.held, c.begun, c.sent = make(map[string]time.Duration), make(map[string]bool), false, now, nil
	c.seq = 0
	m.askAll(resource, c, now)
}

// askAll asks every member for its vote. The time of the lease starts here.
func (m *Machine) askAll(resource string, c *claim, now time.Duration) {
	c.seq++
	c.sent = slices.DeleteFunc(c.sent, func(a ask) bool { return now >= a.ends })
	c.sent = append(c.sent, ask{c.seq, now + Hold(c.want.Term)})
	c.renewAt = c.nextRenewal(now)
	if !c.held {
		c.renewAt = now + c.want.Renew/4 // members that refused may be free soon
	}
	msg := Message{Kind: Ask, Resource: resource, Claim: c.claim, Seq: c.seq, View: m.view, Term: c.want.Term, Rank: c.want.Rank, Held: c.held}
	for _, peer := range m.members {
		if peer != m.self {
			m.send(peer, msg)
		}
	}
	m.answered(m.self, m.asked(0, msg, now), now)
}

// nextRenewal returns the next multiple of the interval. So a node renews all its leases together, in one batch.
func (c *claim) nextRenewal(now time.Duration) time.Duration {
	return now.Truncate(c.want.Renew) + c.want.Renew
}

// answered handles a member's answer to an ask.
func (m *Machine) answered(from string, msg Message, now time.Duration) {
	c := m.claims[msg.Resource]
	m.epoch = max(m.epoch, msg.Seen)
	if c == nil || c.claim.Epoch == 0 || msg.Claim != c.claim {
		return
	}
	i := slices.IndexFunc(c.sent, func(a ask) bool { return a.seq == msg.Seq })
	if i < 0 {
		return
	}
	if msg.Kind == Grant {
		c.granted[from] = max(c.granted[from], c.sent[i].ends)
		delete(c.refused, from)
		if len(c.granted) >= m.quorum() {
			if !c.held {
				c.renewAt = now + c.want.Renew
			}
			c.held, c.holder = true, ""
		}
	} else {
		c.refused[from] = true
		if msg.Holder != "" {
			c.holder = msg.Holder
		}
	}
	if len(c.granted)+len(c.refused) >= m.quorum() {
		c.quorate = now
	}
	// The claim was refused only because its epoch is too low. The answer contains the highest
	// epoch that the member has seen, so try again at once with a higher one.
	if msg.Refusal == RefusedEpoch && !c.held && msg.Seen >= c.claim.Epoch {
		m.giveUp(msg.Resource, c, now)
		c.tryAt = now
		return
	}
	// The claim cannot get a quorum any more. Give back its votes, so that another node can
	// try.
	if !c.held && len(m.members)-len(c.refused) < m.quorum() {
		m.giveUp(msg.Resource, c, now)
		m.backOff(c, now)
	}
}

// backOff delays the next attempt by a random time. So others can go first, and nodes that
// failed at the same time do not fail together again.
func (m *Machine) backOff(c *claim, now time.Duration) {
	c.tryAt = now + c.want.Renew/4 + m.chance(c.want.Renew)
}

// giveUp ends the attempt or the lease, first on this node and then at the other members.
func (m *Machine) giveUp(resource string, c *claim, now time.Duration) {
	m.giveUpFor(resource, c, now, false)
}

// giveUpFor does the same as giveUp. If keep is true, the members keep their votes for this
// node's next process.
func (m *Machine) giveUpFor(resource string, c *claim, now time.Duration, keep bool) {
	if c.claim.Epoch == 0 {
		return
	}
	ended := c.claim
	c.claim, c.granted, c.refused, c.sent, c.held = Claim{}, nil, nil, nil, false
	m.released(ended, resource, keep, now)
	for _, peer := range m.members {
		if peer != m.self {
			m.send(peer, Message{Kind: Release, Resource: resource, Claim: ended, Keep: keep})
		}
	}
}

// hurry makes this node try soon, because its own vote has become free.
func (m *Machine) hurry(resource string, now time.Duration) {
	if c := m.claims[resource]; c != nil && c.want.Hold && c.claim.Epoch == 0 {
		c.holder = ""
		c.tryAt = now + c.want.Delay
	}
}

// nextOf returns when a resource needs the next call of step.
func (m *Machine) nextOf(resource string, c *claim, now time.Duration) time.Duration {
	if !c.want.Hold || !slices.Contains(m.members, m.self) {
		return now + MaxTerm
	}
	if c.claim.Epoch == 0 {
		next := c.tryAt
		if v := m.voices[resource]; v != nil && v.given(now) && !v.keptFor(m.self) {
			next = max(next, v.until)
		}
		return next
	}
	next := c.renewAt
	if until, ok := m.until(c); ok {
		next = min(next, until)
	} else {
		next = min(next, c.begun+c.want.Renew)
	}
	return next
}
