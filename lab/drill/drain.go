package drill

import "github.com/pharos-lb/pharos/lab/drill/oracle"

// drain drains a node, and brings it back into service.
func drain() Scenario {
	return Scenario{
		Name:    "drain",
		Summary: "one node is drained and then returned to service",
		Story: `Drains the node with "pharos drain": it withdraws its routes, the router sends new connections to the other nodes, and
requests in flight finish. Then "pharos undrain" returns it to service.

Judged: no new connection fails. Established connections that the router's re-hash moves to another node count as cut
instead of failed, but only if the recorded route changes prove it; --max-cut limits them.`,
		Kind: Drain, Inject: "drain", Revert: "undrain",
		Limits: oracle.Limits{MaxFailed: limit(0), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that holds the VIP hands it over to another node, and takes it back after the drain.

Judged: no new connection fails.`,
			Limits: limitsOfAPlannedChange(),
		},
	}
}
