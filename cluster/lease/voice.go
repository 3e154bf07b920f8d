package lease

import (
	"cmp"
	"time"
)

// voice is a member's vote for one resource. One rule makes a lease safe: the vote is for one
// claim at a time. Another claim can get it only after it has expired, or after the first
// claimant has said that it no longer relies on it.
type voice struct {
	claim   Claim         // the claim that has the vote; zero if there is none, or if it gave the vote back
	until   time.Duration // when the vote ends, on this node's clock; no claim has it after that
	seq     uint64        // number of the newest ask of the claim
	session Session       // session of the newest ask
	seen    uint64        // the highest epoch of all claims that ever had the vote
	// kept says that the claim has ended, and that any claim of the same node may get the vote
	// until then.
	kept bool
	// ended has, by node, the highest epoch of the claims that the node has given up.
	ended map[string]uint64
	other time.Duration // when the last vote for another node that may have a quorum ended or will end; 0 if there was none
	held  bool          // The claim had a quorum at its newest ask.
}

func (v *voice) given(now time.Duration) bool { return now < v.until }

func (v *voice) keptFor(node string) bool { return v.kept && v.claim.Node == node }

// asked answers one ask.
func (m *Machine) asked(session Session, ask Message, now time.Duration) Message {
	v := m.voiceOf(ask.Resource)
	m.yield(v, ask, now)
	answer := Message{Kind: Refuse, Resource: ask.Resource, Claim: ask.Claim, Seq: ask.Seq, Seen: v.seen}
	mine := v.given(now) && v.claim == ask.Claim && !v.kept
	switch {
	case ask.View != m.view:
		answer.Refusal = RefusedView
	case v.given(now) && !mine && !v.keptFor(ask.Claim.Node):
		answer.Refusal, answer.Holder = RefusedHeld, v.claim.Node
	case now < m.quietUntil && !mine:
		answer.Refusal = RefusedQuiet
	case v.claim == ask.Claim && ask.Seq <= v.seq:
		// This is an old ask that arrives late. Its claimant has newer answers, or has closed
		// its session.
		answer.Refusal = RefusedEpoch
	case v.claim != ask.Claim && ask.Claim.Epoch <= v.ended[ask.Claim.Node]:
		answer.Refusal = RefusedEpoch
	case v.claim != ask.Claim && ask.Claim.Epoch <= v.seen && !ask.Held:
		// Each new holder needs a higher epoch than the one before. But a claim that is already
		// held may get more votes, even if a failed attempt had a higher epoch. Otherwise, the
		// holder might have to rely on a bare quorum.
		answer.Refusal = RefusedEpoch
	case !m.mayGrant(ask.Term, now):
		answer.Refusal = RefusedQuiet
	default:
		v.kept = false
		v.claim, v.seq, v.session, v.seen = ask.Claim, ask.Seq, session, max(v.seen, ask.Claim.Epoch)
		// A claim that asks for a shorter term may still rely on the vote that it got before.
		if !mine || now+ask.Term > v.until {
			v.until = now + ask.Term
		}
		v.held = ask.Held
		// The nodes of a minority vote for each other's attempts for ever. Such a vote is no sign of a quorum.
		if ask.Claim.Node != m.self && (ask.Held || m.reachesMajorityWith(ask.Claim.Node)) {
			v.other = v.until
		}
		answer.Kind = Grant
	}
	return answer
}

// yield ends this node's own attempt if it has no quorum yet and the ask is from a better
// claimant. So two nodes that ask at the same time do not block each other. A node may end its
// own claim at any time.
func (m *Machine) yield(v *voice, ask Message, now time.Duration) {
	c := m.claims[ask.Resource]
	if c == nil || c.held || c.claim.Epoch == 0 || !v.given(now) || v.claim != c.claim || ask.View != m.view || ask.Claim.Node == m.self {
		return
	}
	if cmp.Or(cmp.Compare(ask.Rank, c.want.Rank), cmp.Compare(m.self, ask.Claim.Node)) > 0 {
		m.giveUp(ask.Resource, c, now)
		m.backOff(c, now)
	}
}

// released revokes the vote for a claim that has ended. The next claim that asks can get
// the vote, or the vote is kept for the claimant's next process. Asks of the ended claim that
// are still on their way will be refused.
func (m *Machine) released(claim Claim, resource string, keep bool, now time.Duration) {
	v := m.voiceOf(resource)
	switch {
	case v.claim != claim || v.kept:
	case keep && v.given(now):
		v.kept, v.session, v.until = true, 0, now+keepFor
		if claim.Node != m.self {
			v.other = v.until
		}
	default:
		m.free(resource, v, now)
		v.claim = Claim{}
	}
	v.seen = max(v.seen, claim.Epoch)
	v.ended[claim.Node] = max(v.ended[claim.Node], claim.Epoch)
}

func (m *Machine) free(resource string, v *voice, now time.Duration) {
	if v.given(now) {
		v.until, v.other = now, min(v.other, now)
		m.hurry(resource, now)
	}
}

// SessionEnded must be called when the claimant at the other end of a session has closed the
// session or has ended. The claimant no longer relies on the votes that it got over the
// session. It must not be called if the connection broke in another way, such as by a reset,
// since any device on the path can forge a reset.
func (m *Machine) SessionEnded(session Session, now time.Duration) {
	for resource, v := range m.voices {
		if v.session == session && v.session != 0 {
			m.free(resource, v, now)
		}
	}
}

func (m *Machine) voiceOf(resource string) *voice {
	v := m.voices[resource]
	if v == nil {
		v = &voice{ended: make(map[string]uint64)}
		m.voices[resource] = v
	}
	return v
}
