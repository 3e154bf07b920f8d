package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// arpConflict simulates a machine that was given an address that is already in use.
func arpConflict() Scenario {
	return Scenario{
		Name:    "arp-conflict",
		Summary: "another machine on the nodes' segment has the VIP too, and announces it",
		Story: `Gives the VIP also to a server on the nodes' segment, as if somebody had configured a duplicate address. That server
announces the VIP and answers for it, and clients that believe it find no service there. The drill does not apply to a
VIP that is announced by BGP. On a real cluster, a node simulates the other machine by a macvlan link with its own
hardware address.`,
		Kind: Rogue, Inject: "rogue", Revert: "rogue gone", Free: true,
		Segment: OnSegment{
			Story: `the node that has the VIP hears the other machine, and announces the VIP again.

Judged: a gap of 400 ms at most, and that nothing fails once the other machine is gone.`,
		},
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.Claimed{}, oracle.WholeWithin{}} },
		Limits:  oracle.Limits{MaxGap: limit(400 * time.Millisecond)},
	}
}
