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
		Summary: "all packets of one node lost, both ways, and let through again",
		Story: `Drops every packet from and to the node, without any notice, while new connections go to the VIP. The
router's BFD finds the node silent, and drops the next hop. Once the router has settled, packets pass again, and
the node must come back without a failure.

Judged: the longest gap that a client saw (at most what the router's BFD takes to find out, and 100 ms for its table:
250 ms at 50 ms x 3), and that no new connection fails while the node comes back.`,
		Kind: Silence, Inject: "silence", Revert: "hear", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(250 * time.Millisecond), MaxReturnFailed: limit(0)}, BeyondDetection: converges,
		Segment: OnSegment{
			Story: `nobody hears the node that has the VIP any more. Its lease ends, and another node takes the VIP.

Judged: a gap of 400 ms at most (the lease is 250 ms), and no failure while the node comes back.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}
