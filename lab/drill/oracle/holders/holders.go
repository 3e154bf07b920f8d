// Package holders judges who had an address on a network segment. It uses only what was
// received there, and nothing that the product reports. An address must never have two
// holders at the same time, and must have one again soon after all faults are repaired. The
// package is pure.
//
// The input consists of claims: the holder of an address answers each question about it, and
// announces it when it takes it over. A new holder may follow at any time, even a moment
// later. Then it must announce itself, and the old one must send no more claims, unless it
// takes over the address again.
package holders

import (
	"fmt"
	"net/netip"
	"slices"
	"time"
)

// Claim is one packet by which a machine says that it has an address.
type Claim struct {
	At        time.Time
	Address   netip.Addr
	Holder    string // the machine that has sent the claim
	Announces bool   // the claim went to all machines without a question, as after a takeover
}

// Limits are the times by which claims are judged.
type Limits struct {
	// Turn is the shortest allowed time between two claims of the same holder if another
	// machine has claimed the address in between. In less time, an address cannot go to
	// another holder and back, since a lease lasts at least 50 ms. So both machines had it
	// at the same time. Turn must be longer than the time between two questions.
	Turn time.Duration
	// Announce is the time in which a new holder must announce itself after its first claim.
	// A machine that does not has taken nothing over, but has held the address before.
	Announce time.Duration
}

// DefaultLimits are for questions every few milliseconds.
var DefaultLimits = Limits{Turn: 50 * time.Millisecond, Announce: 100 * time.Millisecond}

// Code identifies the kind of a violation.
type Code string

// These are the kinds of violations.
const (
	TwoHolders  Code = "two_holders" // two machines have claimed an address alternately
	Unannounced Code = "unannounced" // a machine has claimed another one's address without an announcement
)

// Violation is one case in which the rule was broken.
type Violation struct {
	Code    Code       `json:"code"`
	At      time.Time  `json:"at"` // time of the forbidden claim
	Address netip.Addr `json:"address"`
	Holder  string     `json:"holder"` // the machine that has sent that claim
	Other   string     `json:"other"`  // the machine that had the address
	// Since is the time of Other's first claim after Holder's previous one.
	Since time.Time `json:"since"`
}

// String describes the violation for people.
func (v Violation) String() string {
	text := fmt.Sprintf("%s claimed %s %v after %s had", v.Holder, v.Address, v.At.Sub(v.Since).Round(10*time.Microsecond), v.Other)
	if v.Code == TwoHolders {
		return text + ": both held it at the same time"
	}
	return text + ", without announcing a takeover"
}

// Judging judges a record in several parts.
type Judging struct {
	limits    Limits
	addresses map[netip.Addr]*tenure
}

// tenure is the state of one address.
type tenure struct {
	holder string
	since  time.Time // first claim of holder after another machine's last one
	last   map[string]time.Time
	// unproven is a change of the holder that was not announced yet. Its zero value means
	// that there is none.
	unproven Violation
}

// NewJudge returns a Judging for a new record.
func NewJudge(limits Limits) *Judging {
	return &Judging{limits: limits, addresses: make(map[netip.Addr]*tenure)}
}

// Take judges the next part of the record. Its claims may be in any order, but must not be
// earlier than those of the parts before.
func (j *Judging) Take(claims []Claim) []Violation {
	claims = slices.Clone(claims)
	slices.SortStableFunc(claims, func(a, b Claim) int { return a.At.Compare(b.At) })
	var found []Violation
	for _, c := range claims {
		found = append(found, j.take(c)...)
	}
	return found
}

func (j *Judging) take(c Claim) (found []Violation) {
	t := j.addresses[c.Address]
	if t == nil {
		// The holder at the start of the record has taken over the address before.
		j.addresses[c.Address] = &tenure{holder: c.Holder, since: c.At, last: map[string]time.Time{c.Holder: c.At}}
		return nil
	}
	found = t.overdue(c.At, j.limits.Announce)
	if c.Holder != t.holder {
		v := Violation{At: c.At, Address: c.Address, Holder: c.Holder, Other: t.holder, Since: t.since}
		// A machine that is replaced before it has announced itself was never a valid holder.
		found = append(found, t.unprovenNow()...)
		if last, ok := t.last[c.Holder]; ok && c.At.Sub(last) < j.limits.Turn {
			v.Code = TwoHolders
			found = append(found, v)
		} else {
			v.Code = Unannounced
			t.unproven = v
		}
		t.holder, t.since = c.Holder, c.At
	}
	if c.Announces {
		t.unproven = Violation{}
	}
	t.last[c.Holder] = c.At
	return found
}

// overdue returns the change of the holder if its announcement is too late.
func (t *tenure) overdue(now time.Time, within time.Duration) []Violation {
	if t.unproven.Code == "" || now.Sub(t.unproven.At) <= within {
		return nil
	}
	return t.unprovenNow()
}

func (t *tenure) unprovenNow() []Violation {
	v := t.unproven
	t.unproven = Violation{}
	if v.Code == "" {
		return nil
	}
	return []Violation{v}
}

// End returns the violations that are only known at the end of the record.
func (j *Judging) End(end time.Time) (found []Violation) {
	for _, t := range j.addresses {
		found = append(found, t.overdue(end, j.limits.Announce)...)
	}
	slices.SortFunc(found, func(a, b Violation) int { return a.At.Compare(b.At) })
	return found
}

// Quiet defines when an address is settled: only one machine has claimed it for the time For,
// without a pause longer than Pause.
type Quiet struct {
	For   time.Duration
	Pause time.Duration // must be longer than the time between two questions
}

// DefaultQuiet is for questions every few milliseconds, and a busy machine.
var DefaultQuiet = Quiet{For: 300 * time.Millisecond, Pause: 100 * time.Millisecond}

// Settled returns the first time, at from or later, since when an address is settled as Quiet
// defines it, and its holder. claims are in order of time. ok is false if there is no such
// time.
func Settled(claims []Claim, address netip.Addr, from time.Time, q Quiet) (at time.Time, holder string, ok bool) {
	var last time.Time
	for _, c := range claims {
		if c.Address != address || c.At.Before(from) {
			continue
		}
		if c.Holder != holder || c.At.Sub(last) > q.Pause {
			at, holder = c.At, c.Holder
		}
		if last = c.At; last.Sub(at) >= q.For {
			return at, holder, true
		}
	}
	return time.Time{}, "", false
}

// Silence returns the longest time without a claim of an address between from and to. These
// two times count as claims. claims are in order of time.
func Silence(claims []Claim, address netip.Addr, from, to time.Time) time.Duration {
	longest, last := time.Duration(0), from
	for _, c := range claims {
		if c.Address != address || c.At.Before(from) || c.At.After(to) {
			continue
		}
		longest, last = max(longest, c.At.Sub(last)), c.At
	}
	return max(longest, to.Sub(last))
}
