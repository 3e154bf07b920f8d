// Package judge is the oracle of a campaign. It compares what the clients saw during a step
// with what Pharos promises, and with the counts that its commands printed. It does no I/O.
package judge

import "github.com/pharos-lb/pharos/lab/drill/mix/plan"

// Mode is the way in which a VIP attracts traffic.
type Mode string

// These are the VIP modes.
const (
	BGP Mode = "bgp"
	ARP Mode = "arp"
)

// Modes returns all VIP modes.
func Modes() []Mode { return []Mode{BGP, ARP} }

// Plane is the way in which a listener forwards. Each plane has a pool with its name.
type Plane string

// These are the data planes.
const (
	User   Plane = "user"
	NAT    Plane = "nat"
	DSR    Plane = "dsr"
	Tunnel Plane = "tunnel"
)

// Planes returns all data planes.
func Planes() []Plane { return []Plane{User, NAT, DSR, Tunnel} }

// Direct reports whether servers answer the clients directly. Any node can then forward a connection.
func (p Plane) Direct() bool { return p == DSR || p == Tunnel }

// Listener is one of the lab's listeners.
type Listener struct {
	Mode  Mode
	Plane Plane
}

// String returns the listener's name in the configuration.
func (l Listener) String() string { return string(l.Mode) + "-" + string(l.Plane) }

// Fate is what became of a connection.
type Fate int

// These are the fates.
const (
	Open     Fate = iota // it works
	Finished             // it worked until its client closed it
	Broken               // it was reset or closed, or stopped answering
	Refused              // no server ever answered it
)

// Conn is a connection as its client saw it.
type Conn struct {
	Listener Listener
	Server   string // the server that answered; empty if Refused
	Node     string // the node whose address the server saw; empty if Refused or Plane.Direct
	New      bool   // it was opened during the step
	Fate     Fate
	Cause    string // the client's error, if Broken or Refused
}

// DrainCounts is the output of "pharos drain".
type DrainCounts struct {
	InFlight int `json:"in_flight"`
	Finished int `json:"finished"`
	Cut      int `json:"cut"`
}

// IdleCounts is the output of "pharos server drain --idle".
type IdleCounts struct {
	InFlight int
	Unasked  []string // nodes whose connections the command said that it does not know
}

// Observation is all that was seen from the start of a step until the cluster had settled.
type Observation struct {
	Step   plan.Step
	State  plan.State // after the step
	Before Ledger     // from the step before
	Conns  []Conn
	// JustFinished are the connections that their clients closed up to EndLag before the step.
	JustFinished []Conn
	Drain        *DrainCounts // nil if the step drained no node
	Idle         *IdleCounts  // nil if the step drained no server
	// OwnRoutes means that each node announces its own address, so it is unreachable without its process.
	OwnRoutes bool
}

// Rule is a promise that a campaign checks.
type Rule string

// These are the rules, with the gravest first.
const (
	ConnectionBroken  Rule = "connection-broken"
	ConnectionRefused Rule = "connection-refused"
	WrongTarget       Rule = "wrong-target" // a new connection reached a node or server that is out of service
	DrainCount        Rule = "drain-count"
	IdleCount         Rule = "idle-count"
	StatusCount       Rule = "status-count"
	CommandFailed     Rule = "command-failed"
	NotSettled        Rule = "not-settled" // the cluster or the router did not reach the expected state
)

// Finding is a violation of a rule.
type Finding struct {
	Rule Rule   `json:"rule"`
	Text string `json:"text"`
}

func count(conns []Conn, match func(Conn) bool) (n int) {
	for _, c := range conns {
		if match(c) {
			n++
		}
	}
	return n
}
