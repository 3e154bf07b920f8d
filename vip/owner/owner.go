// Package owner decides whether this node answers for a VIP on its link. The decision
// depends on the lease and on local observations, and always includes a reason. The package
// is pure: callers pass the observations and the time.
package owner

import (
	"fmt"
	"time"
)

// Takeover says what to do when no majority of the members can be reached.
type Takeover string

const (
	// Strict means that no node answers without a lease.
	Strict Takeover = "strict"
	// LastResort means that a node answers for the VIP if no other machine does.
	LastResort Takeover = "last-resort"
)

// Policy has the settings of a VIP.
type Policy struct {
	Takeover Takeover
	// Preempt hands the VIP over to a node with a higher priority after that node has been
	// available for PreemptDelay.
	Preempt      bool
	PreemptDelay time.Duration
	// Lease is the duration of the lease. If no quorum answers for this time, it counts as
	// unreachable.
	Lease time.Duration
	// Place is the position of this node, from 0, in the order in which nodes try the last
	// resort.
	Place int
}

// Probe is the result of probing the link for another owner of the VIP.
type Probe int

const (
	// NotProbed means that there was no probe, or that its result is not known yet.
	NotProbed Probe = iota
	// Silent means that there was no answer.
	Silent
	// Answered means that another machine has answered, or probes at the same time.
	Answered
)

// Observation has the inputs for a decision.
type Observation struct {
	GateOpen bool
	Carrier  bool
	Trouble  string // This says why the link cannot be used. It is empty if it can be used.
	// Held is true if this node has the lease. Holder is the node that has it, if known.
	Held   bool
	Holder string
	// Unanswered is the time since a majority of the members last answered.
	Unanswered time.Duration
	// Better is a node with a higher priority that is ready to hold the VIP; empty: none.
	Better string
	// Rival is true if another machine has answered for the VIP since the last step.
	Rival bool
	// Probed is the result of the probe that the last decision requested.
	Probed Probe
}

// Code is the reason why a VIP is held or not.
type Code string

const (
	CodeLease      Code = "lease"       // held by lease
	CodeLastResort Code = "last-resort" // held without a lease: there is no quorum, and no other machine answers
	CodeGate       Code = "gate-closed"
	CodeCarrier    Code = "no-carrier"
	CodeLink       Code = "link-unusable"
	CodeConflict   Code = "conflict" // another machine has the address
	CodeYielded    Code = "yielded"  // handed over to a node with a higher priority
	CodeOther      Code = "held-by-other"
	CodeReturning  Code = "returning"   // this node was disconnected until just now, so the others have precedence
	CodeAsking     Code = "asking"      // the lease is free, or seems to be free
	CodeMajority   Code = "no-majority" // no quorum, and the VIP is strict or the probe has not ended
)

// Decision says what this node must do.
type Decision struct {
	// Answer means to answer for the VIP. With a lease, the caller must do so only while the
	// lease is valid at that moment.
	Answer bool
	// Ask means to request the lease. If it is false, the caller must return the lease after
	// it has stopped answering.
	Ask bool
	// Bid means to tell the other nodes that this one is ready to hold the VIP.
	Bid bool
	// Last means that the request and the bid come after those of all other nodes, whatever
	// the priority.
	Last bool
	// Probe means to check whether another machine answers for the VIP, and to pass the
	// result in the next Observation.
	Probe bool
	// Defend means to announce the VIP on the link again (RFC 5227 section 2.4).
	Defend  bool
	Code    Code
	Message string
}

// Times of the last resort and of conflicts.
const (
	placeWait  = 500 * time.Millisecond // waiting time for each place before this node
	probeAgain = time.Second
	// defendInterval is DEFEND_INTERVAL of RFC 5227 (section 1.1). After a second conflict
	// within this time, the VIP is not defended again.
	defendInterval = 10 * time.Second
	// stepDown is how long a node does not hold the VIP after it has lost a conflict.
	stepDown = 10 * time.Second
	// yieldFor is how long a node does not request a VIP after it has handed the VIP over.
	yieldFor = time.Second
	// returnFor is the time after a disconnection in which a node takes a VIP only with a
	// lease, and only if no other node wants it. Its information is outdated at first:
	// health checks that began during the disconnection fail now, and there may be no
	// messages yet from the other nodes and the VIP's holder.
	returnFor = 2 * time.Second
)

// Owner is the state of one VIP on this node.
type Owner struct {
	Conflicts uint64 // number of conflicts while this node answered
	last      Decision

	lostAt      time.Time // when the quorum became unreachable
	probeAt     time.Time // time of the next probe
	probing     bool
	resort      bool      // this node answers without a lease
	outdone     bool      // this node did so until another machine also answered
	defendedAt  time.Time // zero: never
	awayUntil   time.Time
	betterSince time.Time
	yieldUntil  time.Time
	unplugged   bool // the link had no carrier at the last step
	silent      bool // the quorum was unreachable at the last step
	returnUntil time.Time
}

// Decision returns the last decision.
func (o *Owner) Decision() Decision { return o.last }

// Step makes a new decision.
func (o *Owner) Step(p Policy, see Observation, now time.Time) Decision {
	o.last = o.decide(p, see, now)
	if !o.last.Answer || o.last.Code != CodeLastResort {
		o.resort = false
	}
	o.probing = o.last.Probe
	return o.last
}

func (o *Owner) decide(p Policy, see Observation, now time.Time) Decision {
	o.noteReturn(p, see, now)
	switch {
	case see.Trouble != "":
		return Decision{Code: CodeLink, Message: see.Trouble}
	case !see.Carrier:
		return Decision{Code: CodeCarrier, Message: "the link has no carrier"}
	case !see.GateOpen:
		return Decision{Code: CodeGate, Message: "this node cannot serve the VIP at the moment"}
	}
	defend := false
	// A node that has just lost the lease receives packets of the new holder. This is not a
	// conflict.
	if see.Rival && o.last.Answer && (see.Held || o.resort) {
		o.Conflicts++
		switch {
		case o.resort:
			// The other machine may have the lease. This node continues to request it, and
			// may get it when the members are reachable again.
			o.resort, o.outdone, o.probeAt = false, true, now.Add(stepDown)
		case !o.defendedAt.IsZero() && now.Sub(o.defendedAt) < defendInterval:
			o.awayUntil = now.Add(stepDown) // the other machine does not give up the address
			fallthrough
		default:
			defend, o.defendedAt = true, now
		}
	}
	if now.Before(o.awayUntil) {
		return Decision{Code: CodeConflict, Message: fmt.Sprintf("another machine answers for the address; this node tries again in %s", o.awayUntil.Sub(now).Round(time.Second))}
	}
	if see.Held {
		return o.held(p, see, defend, now)
	}
	o.betterSince = time.Time{}
	if now.Before(o.yieldUntil) {
		return Decision{Code: CodeYielded, Message: "handed over to a node with a higher priority"}
	}
	if now.Before(o.returnUntil) {
		return Decision{Ask: true, Bid: true, Last: true, Code: CodeReturning, Message: "this node has just reconnected, so other nodes may take the VIP first"}
	}
	if see.Unanswered < p.Lease {
		o.lostAt, o.probeAt = time.Time{}, time.Time{}
		if see.Holder != "" {
			return Decision{Ask: true, Bid: true, Code: CodeOther, Message: "held by " + see.Holder}
		}
		return Decision{Ask: true, Bid: true, Code: CodeAsking, Message: "asking the members for the lease"}
	}
	return o.alone(p, see, now)
}

// noteReturn detects that this node has its link or the quorum back. It ignores the
// quorum if the node has answered as a last resort, since it was serving clients all the
// time.
func (o *Owner) noteReturn(p Policy, see Observation, now time.Time) {
	silent := see.Unanswered >= p.Lease
	if o.unplugged && see.Carrier || o.silent && !silent && !o.resort && !o.outdone {
		o.returnUntil = now.Add(returnFor)
	}
	o.unplugged, o.silent, o.outdone = !see.Carrier, silent, o.outdone && silent
}

// held decides if this node has the lease.
func (o *Owner) held(p Policy, see Observation, defend bool, now time.Time) Decision {
	o.lostAt = time.Time{}
	if see.Better == "" || !p.Preempt {
		o.betterSince = time.Time{}
	} else if o.betterSince.IsZero() {
		o.betterSince = now
	}
	if !o.betterSince.IsZero() && now.Sub(o.betterSince) >= p.PreemptDelay {
		o.betterSince, o.yieldUntil = time.Time{}, now.Add(yieldFor)
		return Decision{Code: CodeYielded, Message: "handed over to " + see.Better + ", which has a higher priority"}
	}
	return Decision{Answer: true, Ask: true, Bid: true, Defend: defend, Code: CodeLease, Message: "this node holds the lease"}
}

// alone decides if no quorum can be reached.
func (o *Owner) alone(p Policy, see Observation, now time.Time) Decision {
	const message = "a majority of the members cannot be reached"
	waits := Decision{Ask: true, Bid: true, Code: CodeMajority, Message: message}
	if p.Takeover != LastResort {
		return waits
	}
	if o.resort {
		return Decision{Answer: true, Ask: true, Bid: true, Code: CodeLastResort, Message: message + ", and no other machine answers for the VIP"}
	}
	if o.lostAt.IsZero() {
		o.lostAt, o.outdone = now, false
		o.probeAt = now.Add(time.Duration(p.Place) * placeWait)
	}
	if o.probing {
		switch see.Probed {
		case Silent:
			o.resort = true
			return Decision{Answer: true, Ask: true, Bid: true, Code: CodeLastResort, Message: message + ", and no other machine answers for the VIP"}
		case Answered:
			o.probeAt = now.Add(probeAgain + time.Duration(p.Place)*placeWait)
			waits.Message = message + ", and another node answers for the VIP"
			return waits
		case NotProbed:
			waits.Probe = true
			return waits
		}
	}
	if o.outdone = o.outdone && now.Before(o.probeAt); o.outdone {
		waits.Code, waits.Message = CodeConflict, message+", and another machine answers for the address"
	}
	waits.Probe = !now.Before(o.probeAt)
	return waits
}

// Next returns when the decision may change without a new event. The zero time means never.
func (o *Owner) Next(p Policy, now time.Time) time.Time {
	var next time.Time
	sooner := func(t time.Time) {
		if t.After(now) && (next.IsZero() || t.Before(next)) {
			next = t
		}
	}
	sooner(o.awayUntil)
	sooner(o.yieldUntil)
	sooner(o.returnUntil)
	sooner(o.probeAt)
	if !o.betterSince.IsZero() {
		sooner(o.betterSince.Add(p.PreemptDelay))
	}
	return next
}
