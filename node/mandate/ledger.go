// Package mandate keeps the nodes from sending clients to different servers of a pool with balance active_passive.
//
// The leader stores the active server in the log. A node uses it under two conditions:
//
//   - The node holds a lease: within the last [Term], the leader or enough voters have confirmed its active servers.
//     Otherwise, it closes the pool's connections.
//   - No other node uses an earlier server: each has said that it has applied the change, or a Term has passed.
//
// Only authenticated answers count. A refused connection proves nothing, since a firewall can refuse for a node that still serves.
// Each node measures these times on its own clock. [Ledger] decides, and [Enforcer] passes the result to the proxy.
package mandate

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// Term is how long a lease lasts. It outlasts an election and the pause of the control plane in an upgrade. A failover
// takes this much longer while a member is stopped or unreachable.
const Term = 5 * time.Second

// margin is the time in which a node closes its connections after the end of its lease.
const margin = 250 * time.Millisecond

// Lease is what a node may do. Its times are those of [Now].
type Lease struct {
	Pools map[string]pool.Mandate `json:"pools"`
	Until time.Duration           `json:"until"` // From then on, all mandates are lapsed.
}

// Ledger has what a node has learned about the active servers. It does no I/O.
type Ledger struct {
	entries   map[string]entry
	until     time.Duration
	held      bool          // until is the end of a lease, and not of the wait for the first one
	confirmed time.Duration // The active servers were still the cluster's at this time.
	members   []string
	unasked   time.Duration // Until this time, a node that is no longer a member may have a lease.
}

type entry struct {
	pool.Mandate
	// The node has learned of this server at this time and revision. A revision of 0 means that it has to learn that again.
	since    time.Duration
	revision uint64
}

// NewLedger returns a Ledger that continues a lease, which may be the zero value.
func NewLedger(l Lease) *Ledger {
	b := &Ledger{entries: map[string]entry{}, until: l.Until, held: true}
	for name, m := range l.Pools {
		b.entries[name] = entry{Mandate: m}
	}
	return b
}

// Agree records the active servers at a revision of the cluster's state, for all pools that this node runs. Their rights
// are Pending, or Alone. Call it between Renew and Lease.
func (b *Ledger) Agree(agreed map[string]pool.Mandate, revision uint64, now time.Duration) {
	if len(b.entries) == 0 && !b.Holds(now) {
		b.until, b.held = now+Term, false
	}
	entries := make(map[string]entry, len(agreed))
	for name, m := range agreed {
		e, known := b.entries[name]
		switch {
		case m.Right == pool.Alone, !known, e.Right == pool.Alone:
			e = entry{Mandate: m}
		case m.Server == "", m.Server == e.Server && !m.Address.IsValid():
			// The pool or the server has been removed, and this node has yet to apply that.
		case e.Server == "", m.Address.IsValid() && m.Address == e.Address:
			// Nobody has used another server.
			e.Server, e.Address = m.Server, m.Address
		default:
			e = entry{Mandate: m}
		}
		if e.revision == 0 {
			e.since, e.revision = now, revision
		}
		if e.Right == pool.Pending && b.Holds(now) && (e.Server == "" || b.confirmed >= e.since+Term+margin) {
			e.Right = pool.Granted
		}
		entries[name] = e
	}
	b.entries = entries
}

// Holds reports whether the node has a lease.
func (b *Ledger) Holds(now time.Duration) bool { return b.held && now < b.until }

// Overdue reports whether the leader has missed a renewal, so that the node has to ask the voters.
func (b *Ledger) Overdue(now time.Duration) bool { return !b.Holds(now + Term - 2*renewLeaseEvery) }

// Renew starts a new term at the time when the node asked for the confirmation that it has now.
func (b *Ledger) Renew(asked, now time.Duration) {
	if !b.Holds(now) { // The cluster may have had any other server meanwhile.
		for name, e := range b.entries {
			if e.Right != pool.Alone {
				b.entries[name] = entry{Mandate: pool.Mandate{Server: e.Server, Address: e.Address}}
			}
		}
	}
	b.confirmed = max(b.confirmed, asked) // Answers may overtake each other.
	b.until, b.held = b.confirmed+Term, true
}

// SetMembers records the members whom the node asks whether they have applied a revision.
func (b *Ledger) SetMembers(names []string, now time.Duration) {
	if slices.ContainsFunc(b.members, func(name string) bool { return !slices.Contains(names, name) }) {
		b.unasked = now + Term + margin
	}
	b.members = names
}

// Awaited returns the revision that the other nodes have to apply, or 0 if no pool waits for that.
func (b *Ledger) Awaited(now time.Duration) (revision uint64) {
	for _, e := range b.entries {
		if e.Right == pool.Pending && b.Holds(now) && now >= b.unasked {
			revision = max(revision, e.revision)
		}
	}
	return revision
}

// Applied records that all other nodes have applied a revision. The node asked them at that time.
func (b *Ledger) Applied(revision uint64, asked time.Duration) {
	for name, e := range b.entries {
		if e.Right == pool.Pending && b.held && e.revision != 0 && e.revision <= revision && e.since <= asked {
			e.Right = pool.Granted
			b.entries[name] = e
		}
	}
}

// Lease returns what the node may do.
func (b *Ledger) Lease() Lease {
	l := Lease{Pools: make(map[string]pool.Mandate, len(b.entries)), Until: b.until}
	for name, e := range b.entries {
		l.Pools[name] = e.Mandate
	}
	return l
}

// witnessesOf returns how many of these voters must confirm a claim, so that the others are no quorum.
func witnessesOf(voters int) int { return max(1, (voters+1)/2) }
