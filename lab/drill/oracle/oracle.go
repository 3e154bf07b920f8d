// Package oracle judges a drill. Its input is the record of the clients, that of the router,
// and the times of all steps. It uses nothing that the product reports about itself. The
// package is pure: it turns a History into a Verdict. In case of doubt, a run does not pass:
// if the record does not show that the fault took effect, that there was traffic, and that
// nothing is missing, the run is invalid.
package oracle

import (
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Effect is the change of the router's next hops that a step must cause.
type Effect int

// The effects.
const (
	NoEffect Effect = iota // no certain effect is expected
	Leaves                 // the victim leaves the router's next hops
	Returns                // the victim is a next hop again, and has connections
	Stays                  // all next hops stay the same
	Vanish                 // all next hops leave
	Refill                 // all original next hops are back
)

// String returns the name of the effect.
func (e Effect) String() string {
	return [...]string{NoEffect: "none", Leaves: "leaves", Returns: "returns", Stays: "stays", Vanish: "vanish", Refill: "refill"}[e]
}

// Step is one action on the cluster.
type Step struct {
	Name   string    // kill, stop, drain, start, undrain, ...
	Began  time.Time // just before the action; relative times count from the first step's
	Done   time.Time // just after the action
	Effect Effect
	// Node is the node that the step has changed, if it is not the victim of the history.
	// That is so if several nodes leave and return in turn.
	Node string
	// Abrupt means that the step has killed the victim at once. The death resets the victim's
	// connections. So a reset at that time proves a re-hash only if another node is known to
	// have had the connection.
	Abrupt bool
	// Sudden is the longest time that a Stays step may take if it must reach all nodes together. During a slower step,
	// a node rightly leaves the VIP to those that are still well. 0 means that the time does not matter.
	Sudden time.Duration
}

// History is the complete record of a run. All times are from the same clock, or were
// corrected to it.
type History struct {
	Begin *record.Begin
	End   *record.End
	// Probes are in any order, since each is recorded when it ends.
	Probes []record.Probe
	Held   []record.Held
	// Nodes has the names of the nodes by their addresses, as the backends see them. A node
	// that is not in it is named by its address.
	Nodes map[string]string
	// Router is the router's record of the route to the target: the state at the start, and
	// each change.
	Router []NextHops
	// RouterName is the name of the router whose record Router is. It is empty if there is
	// only one router.
	RouterName string
	// Others are the records of other routers that may forward the target's traffic.
	Others []Record
	// Segment means that there is no router. Router then has the node that had the VIP, one
	// at a time, by the client's neighbor table. A re-hash is then a move of the VIP.
	Segment bool
	// Unwatched means that no router could be asked. The verdict then has only the clients'
	// record.
	Unwatched bool
	// Anonymous means that the answers do not name the node, and that this is no fault.
	Anonymous bool
	// Victim is the node that the steps have changed. It is empty if there are no steps.
	Victim string
	Steps  []Step
	// Recovered is when all steps were reverted and the router had its next hops again. The
	// window "after" begins then. The zero time means that there is no such window.
	Recovered time.Time
	// Checks are the results of checks as an operator would make them.
	Checks []Check
	// Demands are judged by this record, and appear among the checks.
	Demands []Demand
	// Doubts are reasons from the recording why the run is invalid.
	Doubts []Reason
}

// Record is the record of another router.
type Record struct {
	Name    string
	Changes []NextHops // as History.Router
	// Apart means that the steps did not concern this router, so it is not judged.
	Apart bool
	// Steady means that its next hops must never change, even if it is Apart. They are sites, which share no connections.
	Steady bool
}

// NextHops has the nodes to which the router, or the client itself, sends the target's
// traffic since a certain time.
type NextHops struct {
	At time.Time
	// Nodes are sorted names, or addresses if the name is not known. It is empty if there is
	// no route, if the route discards packets, or if there is no such neighbor.
	Nodes []string
	// Weights has the router's weight for each of the Nodes. It is nil if they have none.
	Weights map[string]int
}

// Check is the result of something that was tried as an operator would.
type Check struct {
	What  string // the expected result, such as "a change on n1 is refused"
	At    time.Time
	Wrong string // the actual result; empty: it was as expected
}

// Limits are the limits for a verdict. nil means that there is no limit.
type Limits struct {
	MaxGap          *time.Duration // length of the longest outage
	MaxFailed       *int           // number of failed new connections
	MaxReturnFailed *int           // the same, but only from the first Returns step on
	MaxCut          *int           // number of connections that the re-hash has cut, with held ones
	MaxDeviation    *float64       // largest deviation of a node's share from an even one, in percent
	// MaxSlow is the time within which answers are in time whatever was usual before: see [AsUsual].
	MaxSlow *time.Duration
	// MaxLate is how late the prober may send a probe. If it is later, it may have missed an
	// outage of that length, and the run is invalid.
	MaxLate time.Duration
}

// DefaultMaxLate is the default MaxLate. It is enough for a machine with two cores that also
// runs the whole lab.
const DefaultMaxLate = 100 * time.Millisecond

// Code identifies a reason.
type Code string

// These are the reasons why a run is invalid.
const (
	NotWhole       Code = "record_not_whole"         // lines of the record are missing
	NothingSent    Code = "nothing_sent"             // there was no probe
	NotAnswering   Code = "not_answering_before"     // no probe was answered before the fault
	FailingBefore  Code = "failing_before"           // some probes failed before the fault
	ProberFull     Code = "prober_full"              // the prober could not send some
	ProberLate     Code = "prober_late"              // the prober could not keep its schedule
	NoRouter       Code = "no_router_record"         // the router's next hops are not known
	FaultNotSeen   Code = "fault_not_seen"           // the router's next hops did not change where they must
	FaultTooSlow   Code = "fault_too_slow"           // the fault did not reach all nodes together
	VictimIdle     Code = "victim_idle"              // the victim carried nothing before the fault
	WindowEmpty    Code = "window_empty"             // no probe after a step
	ClockStepped   Code = "clock_stepped"            // the wall clock was set during the run
	RouterMismatch Code = "router_record_incomplete" // the router's final table does not match its record
)

// These are the reasons why a run has failed.
const (
	GapTooLong        Code = "max_gap"
	TooManyFailed     Code = "max_failed"
	TooManyFailedBack Code = "max_return_failed"
	TooManyCut        Code = "max_cut"
	Uneven            Code = "max_deviation"
	NotBack           Code = "victim_not_back"   // the victim had no connections after a Returns step
	HopsChanged       Code = "next_hops_changed" // the router's next hops have changed after a Stays step
	CheckFailed       Code = "check_failed"      // a check had the wrong result
)

// Reason is a reason for a verdict, for programs and for people.
type Reason struct {
	Code    Code
	Message string
}

// Verdict is the result of the oracle. Relative times count from the beginning of the first
// step or, without steps, from the prober's start.
type Verdict struct {
	Invalid []Reason // It says why the run proves nothing. If it has entries, Broken does not count.
	Broken  []Reason // the limits that were exceeded
	Limits  Limits

	Zero     time.Time     // start of relative times
	Interval time.Duration // between two probes
	Counts
	By            []Kind        // failed probes by outcome and stage, the most frequent first
	FirstFailure  time.Duration // when the first failing probe was due; with Failed > 0
	LastFailure   time.Duration // when the last failing probe was due
	Outages       []Outage      // sorted by time
	LongestGap    time.Duration // the longest of Outages
	Windows       []Window
	Phases        []Phase // before, during and after; without steps: only all
	Probes        []Probe // all probes, in the order in which they were due
	Router        []Change
	RouterName    string
	Others        []RouterChanges
	Held          []HeldNode
	HeldCut       int
	BrokenAlive   BrokenAlive
	FirstCarried  time.Duration // when the first probe was due that the victim handled after its return
	Back          bool          // FirstCarried is set
	MaxLate       time.Duration // the longest delay with which a probe was sent
	CPUPerProbe   time.Duration // CPU time of the prober per probe, in all threads
	Steps         []StepTime
	Checks        []CheckTime
	FailedReturn  int // failed probes from the first Returns step on
	HasReturnStep bool
}

// Passed reports whether the run was valid and within all limits.
func (v Verdict) Passed() bool { return len(v.Invalid) == 0 && len(v.Broken) == 0 }

// Counts are numbers of new connections. Each sent one is answered, failed, cut, or not sent
// by the prober.
type Counts struct {
	Sent, Answered, Failed int
	// Cut is the number of connections that the re-hash has cut, by sending their packets to
	// a node that does not know them. Such a connection was established, was open during a
	// recorded change of the router's next hops, got no answer to anything that was sent
	// after it, and was reset. Connections for which that is not proven count as Failed, and
	// so do those that the victim's own death explains.
	Cut     int
	NotSent int
}

// Kind is one kind of failure, with its number.
type Kind struct {
	Outcome record.Outcome
	Stage   record.Stage
	Count   int
}

// Outage is a series of failures with less than OutageSpan between each two of them, even if
// other probes were answered in between.
type Outage struct {
	Start  time.Duration // when the first failing probe was due
	Length time.Duration // from when the first was due until the last was, plus one interval
	Failed int
}

// OutageSpan is the longest time between two failures of the same outage. It is so long that
// a service that works only now and then has one long outage.
const OutageSpan = 500 * time.Millisecond

// Window is the time from one step to the next.
type Window struct {
	Name   string        // before, a step's name, after
	Start  time.Duration // relative
	Length time.Duration
	Counts
	LongestGap time.Duration // This is the longest outage that begins in this window.
	// Converged is the time from the beginning of the step until the router's change that
	// shows its effect. Observed means that there was one.
	Converged time.Duration
	Observed  bool
	Spread    Spread
	Latency   Latency
}

// Spread is how the answered probes were distributed over the nodes, after the last change of
// the router's next hops in the window.
type Spread struct {
	Shares []Share // sorted by name
	// Deviation is the largest difference between a node's share and an even one, in percent
	// of the even one. It includes all nodes that were the router's next hops then, and any
	// other with connections. A node without connections has 100. If the router has weights, an even
	// share is one in proportion to them.
	Deviation float64
}

// Share is the share of one node.
type Share struct {
	Node     string
	Count    int
	Fraction float64 // 0 to 1
}

// Latency is the time from when a probe was due until its whole answer was there, for
// answered probes. So a late prober does not make the service look faster.
type Latency struct {
	P50, P99, P999, Max time.Duration
}

// Phase is a part of the run as users see it: before the fault, from the fault until the
// cluster has recovered, and after that.
type Phase struct {
	Name   string        // before, during, after
	Start  time.Duration // relative
	Length time.Duration
	Counts
	Latency Latency
}

// Probe is one probe of the record, with relative times.
type Probe struct {
	Due     time.Duration // relative
	Late    time.Duration // time from when it was due until it was sent; negative: never sent
	Connect time.Duration // the same until it was connected; negative: never
	Took    time.Duration // the same until it was answered or failed
	Outcome record.Outcome
	Stage   record.Stage
	Cut     bool   // as Counts.Cut
	Node    string // node that has handled it; empty: not known
	Backend string // backend that has answered; empty: not known
	Detail  string // details of a failure
}

// BrokenAlive is the number of established connections that broke although their node was
// alive. Users lose these because of a fault of something else. A connection counts in three
// cases: the router's re-hash has cut it (see Counts.Cut); its node is known and is not the
// victim; or its node is the victim, but had no reason to leave. That is so before the step
// that makes it leave, after its return for new connections, and always if the router had to
// keep it.
type BrokenAlive struct {
	Probes  int // probes
	Held    int // held connections
	Unknown int // both kinds, if their node is not known
}

// Change is one change of the router's next hops, with a relative time.
type Change struct {
	At       time.Duration
	NextHops []string // names of nodes, or addresses if the name is not known
}

// RouterChanges are the changes of another router's next hops.
type RouterChanges struct {
	Name    string
	Changes []Change
}

// StepTime is a step, with a relative time.
type StepTime struct {
	Name   string
	Node   string // as Step.Node
	At     time.Duration
	Took   time.Duration
	Effect Effect
}

// CheckTime is a check, with a relative time.
type CheckTime struct {
	What  string
	At    time.Duration
	Wrong string
}

// HeldNode counts the held connections of one node by how they ended.
type HeldNode struct {
	Node     string // empty: not known, the connection ended before an answer
	Alive    int    // they lived until the prober closed them
	Finished int    // the node closed them in order, between two exchanges
	Cut      int    // as Counts.Cut
	Broken   int    // they ended in another way after they were established
	Refused  int    // they could not be opened
}
