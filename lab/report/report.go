// Package report writes the results of a drill as a table for people, and as a JSON document
// for programs, which it can also read. SCHEMA.md describes the document.
package report

import (
	"time"
)

// Schema is the version of Document. New fields do not change it. If the meaning of a field
// changes, the version does too.
const Schema = 1

// Document is the output of "-o json". It describes one drill, which may have run several times.
type Document struct {
	// Schema is the version of this format, which is 1. Later releases only add fields to it.
	Schema int `json:"schema"`
	// ID is the document's name in the history. It is absent if the document is not stored.
	ID string `json:"id,omitempty"`
	// Version is the version of Pharos that ran the drill.
	Version string `json:"version,omitempty"`
	// By says who ran the drill.
	By *Operator `json:"by,omitempty"`
	// Started is when the first run started, in UTC.
	Started time.Time `json:"started"`
	// Passed reports whether every run is valid and stays within all limits.
	Passed bool `json:"passed"`
	// Valid reports whether every run is valid. An invalid run proves neither success nor failure.
	Valid bool `json:"valid"`
	// Verdict is the result in one sentence.
	Verdict string `json:"verdict"`
	// Runs are the runs, in the order in which they were made.
	Runs []Run `json:"runs"`
	// Summary is the summary of the runs. It is present if there is more than one run.
	Summary *Summary `json:"summary,omitempty"`
}

// Operator is the person who ran a drill, as known to the machine on which it ran.
type Operator struct {
	// User is the login name. It stays the same if the person used sudo.
	User string `json:"user"`
	// Host is the name of that machine.
	Host string `json:"host"`
}

// Run is one run of a drill. Its times count from the start of the first step, which injects the fault. For "pharos drill
// spread", they count from the first probe.
type Run struct {
	// Drill is the drill's name.
	Drill string `json:"drill"`
	// Site is the lab or the VIP that the drill tested.
	Site string `json:"site"`
	// Target is the address and port that the probes went to.
	Target string `json:"target"`
	// Probe says what the probes sent and expected, as human-readable text. Only drills of a real cluster have it.
	Probe string `json:"probe,omitempty"`
	// HTTP3 reports whether the probes and the held connections used HTTP/3.
	HTTP3 bool `json:"http3,omitempty"`
	// Node is the broken node or nodes, as human-readable text.
	Node string `json:"node,omitempty"`
	// Victim is the node that the verdict is about. It had to leave the next hops, or had to stay in them.
	Victim string `json:"victim,omitempty"`
	// Segment reports whether there is no router. One node at a time then holds the VIP, and the next hop is the node to which the
	// client's machine sent its packets.
	Segment bool `json:"segment"`
	// Faults are the injected faults. They were all active at the same time.
	Faults []Fault `json:"faults,omitempty"`
	// Started is when the run started, in UTC.
	Started time.Time `json:"started"`
	// Valid reports whether the measurements of the run can be trusted.
	Valid bool `json:"valid"`
	// Passed reports whether the run is valid and stays within all limits.
	Passed bool `json:"passed"`
	// Verdict is the result in one sentence.
	Verdict string `json:"verdict"`
	// Invalid are the reasons why the run is not valid.
	Invalid []Reason `json:"invalid,omitempty"`
	// Broken are the limits that the run exceeded.
	Broken []Reason `json:"broken,omitempty"`
	// Limits are the limits that applied to the run.
	Limits Limits `json:"limits"`
	// Judged compares each limit with the measured value. It is absent if the run is not valid.
	Judged []Judged `json:"judged,omitempty"`

	Counts
	// FailedReturn counts the failed connections since the step that brings the node back. They are included in failed.
	FailedReturn int `json:"failed_return"`
	// FailedBy counts the failed connections by kind, the most frequent kind first.
	FailedBy []Kind `json:"failed_by,omitempty"`
	// FirstFailureMS is when the first failing probe was due.
	FirstFailureMS *float64 `json:"first_failure_ms,omitempty"`
	// LastFailureMS is when the last failing probe was due.
	LastFailureMS *float64 `json:"last_failure_ms,omitempty"`
	// LongestGapMS is the length of the longest outage.
	LongestGapMS float64 `json:"longest_gap_ms"`
	// Outages are the outages, in chronological order.
	Outages []Outage `json:"outages,omitempty"`
	// BrokenAlive counts the connections that broke although their node was alive.
	BrokenAlive BrokenAlive `json:"broken_alive"`
	// Phases are the phases before, during and after the fault. "pharos drill spread" has only the phase "all".
	Phases []Phase `json:"phases"`
	// Steps are the actions of the drill, with their times.
	Steps []Step `json:"steps,omitempty"`
	// Checks are the drill's additional checks: commands that an operator would try, and effects of this fault that the clients had
	// to see.
	Checks []Check `json:"checks,omitempty"`
	// NextHops are the router's next hops for the target, at the start and after each change. Without a router, they are the
	// nodes to which the clients sent their packets.
	NextHops []Hops `json:"next_hops,omitempty"`
	// Router is the router that next_hops describes, if there are several routers.
	Router string `json:"router,omitempty"`
	// OtherRouters are the next hops of the other routers.
	OtherRouters []RouterHops `json:"other_routers,omitempty"`
	// Events are the steps, checks, changes of next hops and outages on one timeline.
	Events []Event `json:"events,omitempty"`
	// Clocks are the clocks of other machines. Their offsets were used to correct the times.
	Clocks []Clock `json:"clocks,omitempty"`
	// Windows are the periods from one step to the next.
	Windows []Window `json:"windows"`
	// Held are the connections that were held open, by the node that carried them.
	Held []Held `json:"held,omitempty"`
	// HeldCut counts the held connections that were cut when the router rehashed its flows.
	HeldCut int `json:"held_cut"`
	// FirstCarriedMS is the due time of the first probe that the node carried after its return.
	FirstCarriedMS *float64 `json:"first_carried_ms,omitempty"`
	// Prober is the performance of the prober itself.
	Prober Prober `json:"prober"`
	// Probes are the results of all probes.
	Probes Probes `json:"probes"`
}

// Fault is one injected fault.
type Fault struct {
	// Kind is a stable identifier: kill, silence, link-down, ...
	Kind string `json:"kind"`
	// Node is the node that has the fault.
	Node string `json:"node"`
	// From are the nodes from which it is cut off. It is absent if the node is cut off from all machines.
	From []string `json:"from,omitempty"`
}

// Counts has the numbers of new connections. Each connection counts as exactly one of answered, failed, cut and not_sent.
type Counts struct {
	// Sent counts all new connections, including not_sent.
	Sent int `json:"sent"`
	// Answered counts the connections that got the complete and correct answer in time.
	Answered int `json:"answered"`
	// Failed counts the connections that failed for their clients.
	Failed int `json:"failed"`
	// Cut counts the established connections that were reset because the router rehashed its flows, or because the VIP moved. The
	// record of next hops must prove that cause.
	Cut int `json:"cut"`
	// NotSent counts the connections that the prober itself could not make. The run is invalid then.
	NotSent int `json:"not_sent"`
}

// Reason says why a run is invalid, or which limit it exceeded.
type Reason struct {
	// Code is a stable identifier.
	Code string `json:"code"`
	// Message is a human-readable sentence.
	Message string `json:"message"`
}

// Limits has the highest allowed values. An absent field means that there is no limit.
type Limits struct {
	// MaxGapMS limits the longest outage.
	MaxGapMS *float64 `json:"max_gap_ms,omitempty"`
	// MaxFailed limits the field failed.
	MaxFailed *int `json:"max_failed,omitempty"`
	// MaxReturnFailed limits the field failed_return.
	MaxReturnFailed *int `json:"max_return_failed,omitempty"`
	// MaxCut limits the sum of cut and held_cut.
	MaxCut *int `json:"max_cut,omitempty"`
	// MaxDeviation limits how far a node's share may be from an even share, before and after the fault.
	MaxDeviation *float64 `json:"max_deviation_percent,omitempty"`
	// MaxLateMS is how late the prober may be. If it is later, the run is invalid.
	MaxLateMS float64 `json:"max_late_ms"`
}

// Judged compares one limit with the measured value.
type Judged struct {
	// Code is the code of the reason that is given if the limit is exceeded.
	Code string `json:"code"`
	// What is the human-readable name of the limit, such as "longest gap".
	What string `json:"what"`
	// Limit is the highest allowed value. It is absent if the check has no number.
	Limit *float64 `json:"limit,omitempty"`
	// Found is the measured value. It is absent if limit is absent.
	Found *float64 `json:"found,omitempty"`
	// Unit is the unit of limit and found: ms, connections or percent.
	Unit string `json:"unit,omitempty"`
	// Holds reports whether the run stays within the limit.
	Holds bool `json:"holds"`
}

// Kind counts failed probes of one kind.
type Kind struct {
	// Outcome is refused, unreachable, reset, closed, timed-out or wrong-answer.
	Outcome string `json:"outcome"`
	// Stage is connecting or established.
	Stage string `json:"stage"`
	// Count is the number of such probes.
	Count int `json:"count"`
}

// Outage is a series of failures with less than 500 ms from one to the next. Successful probes between them do not end it.
type Outage struct {
	// StartMS is when the first failed probe was due.
	StartMS float64 `json:"start_ms"`
	// LengthMS is the time until the last failed probe was due, plus one interval.
	LengthMS float64 `json:"length_ms"`
	// Failed is the number of failed probes.
	Failed int `json:"failed"`
}

// BrokenAlive counts the established connections that broke although their node was alive and had not left on purpose.
type BrokenAlive struct {
	// Probes counts new connections, including those in cut.
	Probes int `json:"probes"`
	// Held counts connections that were held open, including those in held_cut.
	Held int `json:"held"`
	// Unknown counts the broken connections of both kinds whose node is not known. The other two fields do not include them.
	Unknown int `json:"unknown"`
}

// Phase is a part of a run as users see it: before the fault, during the fault and the recovery, or after the recovery.
type Phase struct {
	// Name is before, during or after. For "pharos drill spread", it is all.
	Name string `json:"name"`
	// StartMS is when it started.
	StartMS float64 `json:"start_ms"`
	// LengthMS is how long it lasted.
	LengthMS float64 `json:"length_ms"`
	Counts
	Latency
}

// Latency has the latencies of the answered connections. Each counts from the time at which the probe was due until its whole
// answer had arrived, so it includes delays of the prober and of queues.
type Latency struct {
	// P50MS is the median latency.
	P50MS float64 `json:"p50_ms"`
	// P99MS is the 99th percentile of the latency.
	P99MS float64 `json:"p99_ms"`
	// P999MS is the 99.9th percentile of the latency.
	P999MS float64 `json:"p999_ms"`
	// MaxMS is the highest latency.
	MaxMS float64 `json:"max_ms"`
}

// Step is one action of the drill.
type Step struct {
	// Name is the action: kill, start, drain, ...
	Name string `json:"name"`
	// AtMS is when it started.
	AtMS float64 `json:"at_ms"`
	// TookMS is how long the action took.
	TookMS float64 `json:"took_ms"`
	// Node is the node of this step. It is present only if it differs from the run's node, as when nodes leave and return in turn.
	Node string `json:"node,omitempty"`
	// Effect is the required effect on the router's next hops: leaves (the node leaves), returns (the node returns), stays (nothing
	// may change), vanish (all nodes leave), refill (all earlier next hops return) or none.
	Effect string `json:"effect"`
}

// Check is a command that an operator would try, or an effect that the clients had to see.
type Check struct {
	// What is the expected result.
	What string `json:"what"`
	// AtMS is when the check was made.
	AtMS float64 `json:"at_ms"`
	// Wrong is the actual result. It is absent if the result was as expected.
	Wrong string `json:"wrong,omitempty"`
}

// Hops has the next hops from a certain time on.
type Hops struct {
	// AtMS is when these next hops took effect.
	AtMS float64 `json:"at_ms"`
	// Nodes are the names of the nodes, or their addresses if the names are not known.
	Nodes []string `json:"nodes"`
}

// RouterHops has the next hops of another router.
type RouterHops struct {
	// Router is the router's name.
	Router string `json:"router"`
	// NextHops are its next hops for the target, at the start and after each change.
	NextHops []Hops `json:"next_hops"`
}

// Event is one entry of the timeline.
type Event struct {
	// AtMS is when the event happened.
	AtMS float64 `json:"at_ms"`
	// Kind is step, check, hops, outage or carried.
	Kind string `json:"kind"`
	// Of is the party that caused or observed the event: drill, operator, router or clients. With several routers, it is the
	// router's name. Without a router, it is client.
	Of string `json:"of"`
	// Text is a human-readable description.
	Text string `json:"text"`
}

// Clock compares the clock of another machine with that of the machine on which the drill ran. The clients use the latter, and so
// do all times in the document.
type Clock struct {
	// Of is the machine: router, or client if there is no router.
	Of string `json:"of"`
	// Shared reports whether both machines use the same clock, so no correction is needed.
	Shared bool `json:"shared"`
	// OffsetMS is how far the other clock was ahead. Its times were corrected by this offset.
	OffsetMS float64 `json:"offset_ms"`
	// WithinMS is the largest possible error of the offset, in either direction.
	WithinMS float64 `json:"within_ms"`
}

// Window is the time from one step to the next.
type Window struct {
	// Name is before, after, or the name of the step with which the window starts.
	Name string `json:"name"`
	// StartMS is when it started.
	StartMS float64 `json:"start_ms"`
	// LengthMS is how long it lasted.
	LengthMS float64 `json:"length_ms"`
	Counts
	// LongestGapMS is the longest of the outages that started in the window.
	LongestGapMS float64 `json:"longest_gap_ms"`
	// ConvergedMS is the time from the step until the router showed its effect. It is absent if no effect was required, or if the
	// router showed none.
	ConvergedMS *float64 `json:"converged_ms,omitempty"`
	Latency
	// Spread is the share of each next hop, after the router's last change in the window.
	Spread []Share `json:"spread"`
	// DeviationPercent is the largest difference between a node's share and an even share, in percent of the even share.
	DeviationPercent float64 `json:"deviation_percent"`
}

// Share is one node's part of the answered connections.
type Share struct {
	// Node is the node's name.
	Node string `json:"node"`
	// Count is how many connections the node carried.
	Count int `json:"count"`
	// Percent is its percentage of all connections in the spread.
	Percent float64 `json:"percent"`
}

// Held counts connections that were held open, by the node that carried them.
type Held struct {
	// Node is the node's name. It is empty for connections that ended before their first answer.
	Node string `json:"node"`
	// Alive counts the connections that stayed open until the end.
	Alive int `json:"alive"`
	// Finished counts the connections that the node closed normally.
	Finished int `json:"finished"`
	// Cut counts the connections that were cut when the router rehashed its flows.
	Cut int `json:"cut"`
	// Broken counts the connections that broke for another reason.
	Broken int `json:"broken"`
	// Refused counts the connections that could not be opened.
	Refused int `json:"refused"`
}

// Prober describes the performance of the prober itself.
type Prober struct {
	// IntervalMS is the time between the due times of two probes.
	IntervalMS float64 `json:"interval_ms"`
	// MaxLateMS is the longest delay with which the prober sent a probe.
	MaxLateMS float64 `json:"max_late_ms"`
	// CPUPerProbeUS is the CPU time that a probe cost, in microseconds.
	CPUPerProbeUS float64 `json:"cpu_per_probe_us"`
}

// Summary has the median and the worst value of each figure, over all valid runs.
type Summary struct {
	// Runs is the number of runs.
	Runs int `json:"runs"`
	// Valid is the number of valid runs.
	Valid int `json:"valid"`
	// Passed is the number of runs that passed.
	Passed int `json:"passed"`
	// Sent counts the new connections of all valid runs.
	Sent int `json:"sent"`
	// Gap summarizes longest_gap_ms.
	Gap Row `json:"longest_gap_ms"`
	// Failed summarizes the field failed.
	Failed Row `json:"failed"`
	// Return summarizes failed_return.
	Return Row `json:"failed_return"`
	// Cut summarizes the sum of cut and held_cut.
	Cut Row `json:"cut"`
	// Alive summarizes the sum of probes and held in broken_alive.
	Alive Row `json:"broken_alive"`
	// Leave summarizes converged_ms of the first step's window.
	Leave Row `json:"converged_ms"`
	// P50 summarizes p50_ms of the phase "during".
	P50 Row `json:"p50_during_ms"`
	// P99 summarizes p99_ms of the phase "during".
	P99 Row `json:"p99_during_ms"`
	// P999 summarizes p999_ms of the phase "during".
	P999 Row `json:"p999_during_ms"`
	// Uneven summarizes deviation_percent before the fault.
	Uneven Row `json:"deviation_before_percent"`
	// Longest is the number of the run with the longest gap, counted from 1. It is 0 if there was no gap.
	Longest int `json:"longest_gap_run"`
}

// Row is a figure over several runs.
type Row struct {
	// Median is the median, by the nearest-rank method.
	Median float64 `json:"median"`
	// Worst is the highest value.
	Worst float64 `json:"worst"`
}

// Meta is the data of a document in addition to its runs.
type Meta struct {
	ID      string // id in the history; empty: the document is not stored
	Version string // version of this program
	By      *Operator
}

// New returns a document with these runs.
func New(runs []Run, meta Meta) Document {
	d := Document{Schema: Schema, ID: meta.ID, Version: meta.Version, By: meta.By, Passed: len(runs) > 0, Valid: len(runs) > 0, Runs: runs}
	if d.Runs == nil {
		d.Runs = []Run{}
	}
	for i, run := range d.Runs {
		if i == 0 {
			d.Started = run.Started
		}
		d.Passed, d.Valid = d.Passed && run.Passed, d.Valid && run.Valid
	}
	if len(runs) > 1 {
		d.Summary = summarize(d.Runs)
	}
	d.Verdict = d.sentence()
	return d
}
