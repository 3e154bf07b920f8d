package announce

import "time"

// ReasonCode identifies a reason why a node does not announce a VIP.
type ReasonCode string

// These are the reasons why a gate is closed.
const (
	ReasonNotApplied     ReasonCode = "configuration_not_applied" // no running configuration has this VIP
	ReasonStopping       ReasonCode = "stopping"
	ReasonDraining       ReasonCode = "draining"
	ReasonNoAddress      ReasonCode = "address_missing"    // the VIP is not on the loopback interface
	ReasonNoListener     ReasonCode = "no_listener"        // the VIP has no listener
	ReasonNotAccepting   ReasonCode = "listener_not_bound" // a listener of the VIP does not accept
	ReasonNotForwarded   ReasonCode = "not_forwarded"      // the kernel does not forward a listener of its own
	ReasonForwardPending ReasonCode = "forwarding_pending" // the kernel will forward the listener soon
	ReasonUnproven       ReasonCode = "probe_pending"      // the self-probe has not passed yet
	ReasonUntested       ReasonCode = "check_pending"      // the VIP's own check has no result yet
	ReasonCheckFailed    ReasonCode = "check_failed"       // the VIP's own check has failed too often in a row
	ReasonProbeFailed    ReasonCode = "probe_failed"       // the self-probe has failed too often in a row
	ReasonFirewall       ReasonCode = "firewall_blocks"    // the machine's firewall refuses the clients of a port
	ReasonRestricted     ReasonCode = "firewall_restricts" // it admits only some networks, which may be intended
	ReasonStalled        ReasonCode = "event_loop_stalled" // an event loop does not answer the watchdog
	ReasonDisk           ReasonCode = "disk_full"
	ReasonDescriptors    ReasonCode = "descriptors_exhausted"
	ReasonSteering       ReasonCode = "steering_pending"  // the other nodes have not answered steering's probes yet
	ReasonUnchecked      ReasonCode = "servers_unchecked" // first health checks are still under way
	ReasonCatchingUp     ReasonCode = "catching_up"       // the node may have missed changes while it was away
	ReasonTooFewHealthy  ReasonCode = "too_few_healthy"   // below the VIP's min_healthy
	ReasonNoServer       ReasonCode = "no_usable_server"  // a pool has none here, but on another node
	ReasonNoNeighbor     ReasonCode = "no_neighbor"       // no neighbor lists this node, or no next hop fits
	ReasonNotSelected    ReasonCode = "node_not_selected" // the VIP's list of nodes does not include this one
	ReasonHoldDown       ReasonCode = "hold_down"         // the node works again, but not for long enough yet
	ReasonLink           ReasonCode = "link_unusable"     // in ARP mode: the node cannot answer for the address
	ReasonGroup          ReasonCode = "group_incomplete"  // another VIP of the group is not served here
)

// These are the reasons why an address of a VIP is not announced to a neighbor, in addition
// to those of the VIP's gate.
const (
	ReasonNeighborNotSelected ReasonCode = "neighbor_not_selected" // the VIP does not select this neighbor
	ReasonNoNextHop           ReasonCode = "no_next_hop"           // this node has no address of this family
	ReasonInvalid             ReasonCode = "invalid"               // the configuration cannot be translated
	ReasonSessionDown         ReasonCode = "session_down"
	ReasonFamily              ReasonCode = "family_not_negotiated" // the router does not take the address family
	ReasonOtherSession        ReasonCode = "family_by_other_session"
	ReasonPending             ReasonCode = "pending"     // the route has not been sent to the router yet
	ReasonWithdrawing         ReasonCode = "withdrawing" // the router has not been told of the withdrawal yet
)

// These are the reasons why an address is announced with a worse rank.
const (
	ReasonSiteDegraded ReasonCode = "site_degraded"  // a pool lacks servers on all nodes
	ReasonSiteDrained  ReasonCode = "site_drained"   // an operator has drained the site
	ReasonSiteDown     ReasonCode = "site_down"      // the site can serve nothing at the address
	ReasonSiteHoldDown ReasonCode = "site_hold_down" // the site works again, but not for long enough yet
)

// NotSelectedMessage is the message of ReasonNotSelected.
const NotSelectedMessage = "the VIP's list of nodes does not include this node"

// Reason is one reason why a gate is closed.
type Reason struct {
	Code    ReasonCode
	Message string    // a sentence for a person
	Since   time.Time // when this cause was first seen
}

// Pending lists the reasons that end by themselves, mostly within a second.
var Pending = []ReasonCode{ReasonUnproven, ReasonUntested, ReasonForwardPending, ReasonSteering, ReasonUnchecked, ReasonCatchingUp}

// Codes returns the codes of reasons, in their order.
func Codes(reasons []Reason) []ReasonCode {
	out := make([]ReasonCode, 0, len(reasons))
	for _, reason := range reasons {
		out = append(out, reason.Code)
	}
	return out
}
