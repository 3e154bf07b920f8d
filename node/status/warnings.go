package status

import (
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// bfdSetup is how long after its BGP session a BFD session may take to come up.
const bfdSetup = 5 * time.Second

// bfdWarnings returns a warning for each router that sends this node traffic without the BFD that is configured.
func bfdWarnings(sessions []bgp.SessionStatus, now time.Time) (warnings []string) {
	for _, s := range sessions {
		if s.Established && s.BFD != nil && s.BFD.State != bfd.Up && now.Sub(s.Since) >= bfdSetup {
			warnings = append(warnings, fmt.Sprintf("BFD with %s is down, so that router notices a failure of this node only after BGP's hold time, 3s or more: %s", s.Neighbor, s.BFD.Reason))
		}
	}
	return warnings
}

// steeringWarnings returns a warning for each thing that steering cannot do, with the reason.
func steeringWarnings(s steer.Status) []string {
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
			out = append(out, fmt.Sprintf("packets cannot be forwarded to %s, so %s: %s", n.Name, cut, n.Why))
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
