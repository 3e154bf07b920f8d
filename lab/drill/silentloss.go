package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// silentLoss drops all packets of a node, as if the machine died or a cable between two
// switches broke. Nothing closes the node's BGP session. Only BFD detects the loss before the
// hold time is over.
func silentLoss() Scenario {
	return Scenario{
		Name:    "silent-loss",
		Aliases: []string{"node-blackhole"},
		Summary: "all packets to and from one node are dropped for a while",
		Story: `Silently drops every packet to and from the node while new connections go to the VIP. The router's BFD session times
out, and the router removes the next hop. After the router has converged, the drill lets packets through again.

Judged: the longest gap is at most the router's BFD detection time plus 100 ms to update its routes (250 ms with BFD
at 50 ms x 3), and no new connection fails while the node recovers.`,
		Kind: Silence, Inject: "silence", Revert: "hear", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(250 * time.Millisecond), MaxReturnFailed: limit(0)}, BeyondDetection: converges,
		Segment: OnSegment{
			Story: `the node that holds the VIP becomes unreachable. Its lease expires, and another node takes over the VIP.

Judged: the longest gap is at most 400 ms (the lease is 250 ms), and no new connection fails while the node recovers.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}
