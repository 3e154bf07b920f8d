package agent

import (
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/lease"
)

// The functions of this file need Agent.mu. A message concerns one resource, and its cost must not depend on the
// number of the others: the messages grow with that number, too.

// resource is the state of a lease that this node has wanted or bid for.
type resource struct {
	name    string
	want    lease.Want
	bidding bool  // This node bids, with the rank in want.
	bids    []bid // These are the bids of other nodes.
	last    summary
}

type bid struct {
	Bidder
	at time.Duration
}

// summary has those parts of a state whose changes close the channel of Changed.
type summary struct {
	held      bool
	epoch     uint64
	holder    string
	tentative bool
	bidders   int
}

// review notes whether the watchers have to learn of a resource's state.
func (a *Agent) review(r *resource, now time.Duration) {
	var room [8]Bidder
	s := a.machine.State(r.name, now)
	if is := (summary{s.Held, s.Epoch, s.Holder, s.Tentative, len(a.bidders(room[:0], r))}); is != r.last {
		r.last, a.moved = is, true
	}
}

// touched must follow each call of the lease machine for one resource.
func (a *Agent) touched(r *resource, now time.Duration) {
	a.review(r, now)
	if min(a.machine.NextOf(r.name, now), now+beat) < a.nextTick {
		signal(a.wake)
	}
}

// ourBids appends a bid for each resource that this node is willing to hold.
func (a *Agent) ourBids(all []lease.Message) []lease.Message {
	for _, r := range a.resources {
		if r.bidding {
			all = append(all, a.ourBid(r.name, r.want.Rank))
		}
	}
	return all
}

func (a *Agent) ourBid(resource string, rank uint32) lease.Message {
	if !a.machine.ReachesMajority() {
		rank = 0 // The holder must not hand the resource over to a node that cannot get it.
	}
	return lease.Message{Kind: lease.Bid, Resource: resource, Claim: lease.Claim{Node: a.cfg.Self}, Rank: rank}
}

// note records the bid of another node.
func (a *Agent) note(from string, m lease.Message, now time.Duration) {
	r := a.resources[m.Resource]
	if r == nil || a.peers[from] == nil {
		return // this node does not want the resource, so it does not need the bid
	}
	b := bid{Bidder{from, m.Rank}, now}
	if i := slices.IndexFunc(r.bids, func(b bid) bool { return b.Node == from }); i >= 0 {
		a.moved = a.moved || r.bids[i].Rank != b.Rank // The holder may have to hand over now.
		r.bids[i] = b
		return
	}
	r.bids = append(r.bids, b)
	a.review(r, now)
}

// bidders appends the nodes that bid for a resource.
func (a *Agent) bidders(all []Bidder, r *resource) []Bidder {
	if r.bidding {
		all = append(all, Bidder{a.cfg.Self, r.want.Rank})
	}
	for _, b := range r.bids {
		all = append(all, b.Bidder)
	}
	return all
}
