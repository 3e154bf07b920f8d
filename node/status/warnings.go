package status

import (
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// bfdSetup is how long after its BGP session a BFD session may take to come up.
const bfdSetup = 5 * time.Second

// bfdWarnings returns a warning for each router that sends this node traffic without the BFD that is configured.
func bfdWarnings(sessions []bgp.SessionStatus, now time.Time, isOffLink func(bgp.SessionStatus) bool) (warnings []string) {
	for _, s := range sessions {
		if s.Established && s.BFD != nil && s.BFD.State != bfd.Up && now.Sub(s.Since) >= bfdSetup {
			reason := s.BFD.Reason
			if isOffLink(s) {
				reason = fmt.Sprintf("%s is on none of this node's subnets, and BFD needs the router's address on the node's own link: "+
					"replace the neighbor's address by gateway: ipv4 or ipv6, write one neighbor for each link, or set multihop", s.Address)
			}
			warnings = append(warnings, fmt.Sprintf(
				"BFD with %s is down, so that router notices a failure of this node only after BGP's hold time, 3s or more: %s",
				s.Neighbor, reason))
		}
	}
	return warnings
}

// offLink returns a function that reports whether a single-hop neighbor has an address outside this machine's subnets. BGP
// works with any address of the router, but the router sends BFD packets from its address on the link (RFC 5881 6).
func offLink(c config.Config, local func() ([]net.Addr, error)) func(bgp.SessionStatus) bool {
	return func(s bgp.SessionStatus) bool {
		written := slices.ContainsFunc(c.Neighbors, func(n config.Neighbor) bool {
			return n.Name == s.Neighbor && n.Address.IsValid() && n.Multihop <= 1
		})
		if !written || s.Address.IsLinkLocalUnicast() || s.BFD.Detection > 0 { // The last says that packets have arrived.
			return false
		}
		subnets, err := local()
		return err == nil && !slices.ContainsFunc(subnets, func(a net.Addr) bool {
			subnet, ok := a.(*net.IPNet)
			return ok && subnet.Contains(s.Address.AsSlice())
		})
	}
}

// steeringWarnings returns a warning for each thing that steering cannot do, with the reason.
func steeringWarnings(s steer.Status, c config.Config) []string {
	const cut = "connections break when a router moves them to another node"
	if !s.On {
		if s.Reason == "" {
			return nil // steering is switched off, or has only just started
		}
		return []string{"steering is off, so " + cut + ": " + s.Reason}
	}
	var out []string
	for _, n := range s.Nodes {
		if n.Alive && n.Decided && !n.Works {
			out = append(out, fmt.Sprintf("packets cannot be forwarded to %s (UDP port %d), so %s: %s",
				n.Name, c.EffectiveSteering().Port, cut, n.Why))
		}
	}
	return out
}

// quicWarnings returns a warning for each node to which packets of HTTP/3 cannot be forwarded, and if none can be received.
func quicWarnings(s route.Status) (out []string) {
	const cut = ", so HTTP/3 connections stall when their packets reach another node: "
	if s.Trouble != nil {
		out = append(out, "the steering port cannot be opened"+cut+s.Trouble.Error())
	}
	for _, name := range s.Silent {
		out = append(out, name+" is alive but does not acknowledge QUIC steering"+cut+"allow UDP to steering.port between the nodes, and check that it runs this configuration")
	}
	return out
}

// tracingWarnings returns a warning if traces do not reach their collector.
func tracingWarnings(s otlp.Status) []string {
	if s.Trouble == "" {
		return nil
	}
	return []string{s.Trouble}
}

// clockTolerance is how much the members' clocks may differ before status shows a warning.
// Tokens, certificates and logs depend on the time.
const clockTolerance = 5 * time.Second

// clockWarnings returns a warning for each member whose clock differs too much from this
// node's.
func (r *Reporter) clockWarnings() []string {
	var out []string
	for _, m := range r.Members.Members() {
		if m.ClockKnown && m.ClockOffset.Abs() > clockTolerance+m.ClockError {
			out = append(out, fmt.Sprintf("the clock of %s differs from this node's by %s: synchronize both by NTP, since join tokens and certificates depend on the time",
				m.Name, m.ClockOffset.Round(time.Second)))
		}
	}
	return out
}
