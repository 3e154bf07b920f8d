package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// arpConflict simulates a machine that was given an address that is already in use.
func arpConflict() Scenario {
	return Scenario{
		Name:    "arp-conflict",
		Summary: "another machine on the nodes' segment announces the same VIP",
		Story: `Adds the VIP to a server on the nodes' segment to simulate a duplicate address. That server announces the VIP and
answers for it, so clients that use its MAC address reach no service. The drill does not apply to a VIP that is
announced by BGP. On a real cluster, a node simulates the other machine with a macvlan link that has its own MAC
address.`,
		Kind: Rogue, Inject: "rogue", Revert: "rogue gone", Free: true,
		Segment: OnSegment{
			Story: `the node that holds the VIP detects the conflict and announces the VIP again.

Judged: the longest gap is at most 400 ms, and no connection fails after the other machine is gone.`,
		},
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.Claimed{}, oracle.WholeWithin{}} },
		Limits:  oracle.Limits{MaxGap: limit(400 * time.Millisecond)},
	}
}
