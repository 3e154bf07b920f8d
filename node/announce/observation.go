package announce

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Observation describes one address of a VIP on this node at one moment. A gate opens or
// closes by it. In ARP mode it describes all addresses of the VIP together, since one node
// holds them all.
type Observation struct {
	Applied      bool     // the running configuration has the VIP
	Stopping     bool     // the process is about to end
	Draining     bool     // an operator has drained the node
	AddressError string   // This says why the address is not on the loopback interface. It is empty if it is there.
	Link         string   // This says why the node cannot answer for this address, though it can for others of the VIP.
	Listeners    int      // number of listeners of the VIP
	NotAccepting []string // listeners of the VIP that are not bound and accepting
	NotForwarded []string // listeners that the kernel should forward and does not, each with the reason
	Awaited      []string // listeners that the kernel will forward soon
	Unchecked    []string // the VIP's pools with servers that were never checked
	MinHealthy   int      // the VIP's min_healthy
	Short        []string // the VIP's pools with fewer healthy servers than MinHealthy
	Unrouted     bool     // the VIP is not announced by BGP, so its neighbors do not matter
	NextHops     int      // number of pairs of neighbor and address that it could be announced to
	NotSelected  bool     // the VIP's list of nodes does not include this one

	Unproven []string // addresses of its listeners that have not passed a probe yet
	Fallen   []string // addresses of its listeners that have failed too many probes, each with the reason
	// These concern the machine's firewall: see firewall.go.
	Refused         []string // the ports that it closes, with the remedy
	Restricted      []string // those that only some networks reach: a fault only if Admitted is true
	Unused          []string // those of Restricted at which no client has been seen
	Blocked         bool     // it closes a port that counts for the VIP
	Admitted        bool     // Better admits more clients to such a port
	FirewallPending bool     // such a port has not been checked yet

	// Standalone means that the VIP needs no listener: it is for something else than the proxy.
	Standalone bool
	Untested   bool     // the VIP's own check has no result yet
	Failed     []string // addresses at which the VIP's own check has failed too often, each with the reason
	// Optional means that FailOpen also holds for the VIP's own check. Otherwise, a node that fails it never has the VIP,
	// since the check may be what finds the primary of a database.
	Optional bool

	// Owed is how long an event loop has not answered the watchdog. It is 0 as long as that
	// is not too long.
	Owed        time.Duration
	Disk        string // This says what the disk lacks, such as free space. It is empty if it lacks nothing.
	Descriptors string // This says why the process can open few or no more files and connections. It is empty if it has enough.

	// SteeringPending means that this node does not know yet whether it can forward packets
	// to the other nodes. It has to when a router sends it packets of their connections.
	SteeringPending bool

	// Partly means that at least one listener is served at one address, in spite of what is
	// wrong with others.
	Partly bool

	// FailOpen means that a fault in spite of which the VIP could still be served closes the
	// gate only if another node announces the VIP without such a fault.
	FailOpen   bool
	OthersWell bool // another node announces the VIP without such a fault, and lacks no pool that this one has

	// These concern the changes that the node may have missed: see absence.
	Restarted bool   // the configuration is from disk, and the first heartbeats of the other nodes are still expected
	Ahead     string // a node that announces the VIP and has those changes; empty: there is none

	// These compare the VIP's pools with those of the other nodes: see shortage.
	Lacks   bool          // a pool has no usable server here, or fewer than MinHealthy
	Unheard bool          // Lacks is true, and the first heartbeats of the other nodes are still expected
	CutOff  bool          // Unheard is true because the node has had no router either, so an open gate closes as well
	Better  string        // a node that lacks less; empty: there is none
	Empty   []string      // the pools in which only that node has a usable server
	Lag     time.Duration // how much earlier or later than this one it may see a change of those servers
}

// causes are all reasons against announcing a VIP at one moment.
type causes struct {
	reasons []Reason
	failure bool // at least one of them is a fault, not something that was asked for
	// decisive means that, with at least one of them, the VIP cannot be served in spite of it.
	decisive bool
	// urgent means that clients are probably not served at all.
	urgent bool
	// shown are faults that close no gate, since no other node is known to be better off.
	shown []Reason
}

// all returns the reasons together with the faults that are only shown.
func (c causes) all() []Reason { return append(c.reasons, c.shown...) }

func (c causes) onlyExcusable() bool { return len(c.reasons) > 0 && !c.decisive }

func (c *causes) add(code ReasonCode, k kind, format string, args ...any) {
	c.reasons = append(c.reasons, Reason{Code: code, Message: fmt.Sprintf(format, args...)})
	c.failure = c.failure || k != intended
	c.decisive = c.decisive || k != excusable
}

// kind says how serious a cause is.
type kind int

const (
	intended  kind = iota // somebody asked for it, or the state is not known yet
	failure               // a fault because of which clients would not be served
	excusable             // a fault that the VIP may be served in spite of
)

// causes lists all reasons against announcing the VIP. What is merely unknown (servers never
// checked, listeners never probed) keeps a closed gate closed, but does not close an open
// one: a new server in a pool is no reason to withdraw the VIP.
func (o Observation) causes(open bool) (c causes) {
	if !o.Applied {
		c.add(ReasonNotApplied, intended, "this node does not run a configuration with this VIP")
		return c
	}
	if o.Stopping {
		c.add(ReasonStopping, intended, "pharos is stopping on this node")
	}
	if o.Draining {
		c.add(ReasonDraining, intended, "the node is drained: run `pharos undrain` to bring it back")
	}
	o.plane(&c, open)
	if o.SteeringPending && !open {
		c.add(ReasonSteering, intended, "the other nodes have not answered the first steering probes yet")
	}
	if o.Restarted && !open {
		c.add(ReasonCatchingUp, intended, "the node has restarted, and has not heard yet whether it has missed changes")
	}
	if o.Ahead != "" {
		c.add(ReasonCatchingUp, intended, "the node has missed changes that %s has, and waits for them", o.Ahead)
	}
	if len(o.Unchecked) > 0 && !open {
		c.add(ReasonUnchecked, intended, "pool %s: the first health checks are still running", strings.Join(o.Unchecked, ", "))
	}
	o.pools(&c, open)
	o.firewall(&c, open)
	if o.Disk != "" {
		c.add(ReasonDisk, excusable, "%s", o.Disk)
	}
	if o.Descriptors != "" {
		c.add(ReasonDescriptors, excusable, "%s", o.Descriptors)
	}
	switch {
	case o.NotSelected:
		c.add(ReasonNotSelected, intended, NotSelectedMessage)
	case o.NextHops == 0 && !o.Unrouted:
		c.add(ReasonNoNeighbor, intended, "none of the VIP's neighbors lists this node, or the node has no address of the VIP's family (IPv4 or IPv6) to use as next hop")
	}
	return c
}

// firewall adds the ports that the machine's firewall refuses.
func (o Observation) firewall(c *causes, open bool) {
	switch all := slices.Concat(o.Refused, o.Restricted); {
	case len(all) > 0 && o.Admitted && o.Better != "":
		c.add(ReasonFirewall, failure, "%s", strings.Join(all, "; "))
	case len(o.Refused) > 0:
		c.shown = append(c.shown, Reason{Code: ReasonFirewall, Message: strings.Join(o.Refused, "; ")})
	case o.Admitted && o.Better != "":
		c.add(ReasonGroup, failure, "the machine's firewall blocks a port of another VIP of the group, which %s serves", o.Better)
	}
	if len(o.Unused) > 0 && !o.Admitted {
		c.shown = append(c.shown, Reason{Code: ReasonRestricted, Message: strings.Join(o.Unused, "; ")})
	}
	if o.FirewallPending && !open {
		c.add(ReasonUnproven, intended, "the node has not checked the machine's firewall yet")
	}
}

// pools adds the faults of the VIP's pools.
func (o Observation) pools(c *causes, open bool) {
	if len(o.Short) > 0 && (open || len(o.Unchecked) == 0) {
		message := fmt.Sprintf("pool %s: fewer than %d healthy servers", strings.Join(o.Short, ", "), o.MinHealthy)
		if o.FailOpen && o.Better == "" {
			c.shown = append(c.shown, Reason{Code: ReasonTooFewHealthy, Message: message})
		} else {
			c.add(ReasonTooFewHealthy, failure, "%s", message)
		}
	}
	if len(o.Empty) > 0 {
		c.add(ReasonNoServer, failure, "pool %s: no usable server on this node, but on %s: see \"pharos server list\"", strings.Join(o.Empty, ", "), o.Better)
	}
	if o.Unheard && (!open || o.CutOff) {
		c.add(ReasonUnchecked, intended, "this node cannot serve all of the VIP, and has not heard yet whether the other nodes can")
	}
}

// plane adds the faults of the VIP's own data plane. If a fault concerns only some of the
// listeners, or in ARP mode only some of the addresses, the rest can still be served. A
// failed probe may be the fault of the probe itself, for example if a firewall blocks the
// loopback interface on all nodes. So it is a reason to leave the clients to another node,
// but not a reason to withdraw the VIP everywhere.
func (o Observation) plane(c *causes, open bool) {
	partial := failure
	if o.Partly {
		partial = excusable
	}
	if o.AddressError != "" {
		c.add(ReasonNoAddress, partial, "the address is not on the loopback interface: %s", o.AddressError)
	}
	if o.Link != "" {
		c.add(ReasonLink, partial, "%s", o.Link)
	}
	if o.Listeners == 0 && !o.Standalone {
		c.add(ReasonNoListener, intended, "no listener uses the VIP: if it is for another service of the node, give it a check")
	}
	if len(o.NotAccepting) > 0 {
		c.add(ReasonNotAccepting, partial, "listener %s does not accept connections", strings.Join(o.NotAccepting, ", "))
	}
	if len(o.NotForwarded) > 0 {
		c.add(ReasonNotForwarded, partial, "the kernel does not forward listener %s", strings.Join(o.NotForwarded, "; "))
	}
	if len(o.Awaited) > 0 && !open {
		c.add(ReasonForwardPending, intended, "the kernel does not forward listener %s yet", strings.Join(o.Awaited, ", "))
	}
	if len(o.Failed) > 0 {
		c.urgent = c.urgent || !o.Partly
		failed := failure
		if o.Optional {
			failed = excusable
		}
		c.add(ReasonCheckFailed, failed, "the VIP's check failed: %s", strings.Join(o.Failed, "; "))
	}
	if o.Untested && !open {
		c.add(ReasonUntested, intended, "the VIP's check has no result yet")
	}
	if len(o.Fallen) > 0 {
		c.urgent = c.urgent || !o.Partly
		c.add(ReasonProbeFailed, excusable, "the node's own probe failed: %s", strings.Join(o.Fallen, "; "))
	}
	if len(o.Unproven) > 0 && !open {
		c.add(ReasonUnproven, intended, "the node's own probe has not succeeded yet: %s", strings.Join(o.Unproven, ", "))
	}
	if o.Owed > 0 {
		c.urgent = true
		c.add(ReasonStalled, excusable, "an event loop has not answered for %s", o.Owed.Round(100*time.Millisecond))
	}
}
