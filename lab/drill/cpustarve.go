package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// cpuStarve takes most of the CPU time from the process of a node.
func cpuStarve() Scenario {
	return Scenario{
		Name:    "cpu-starve",
		Summary: "one node's process gets a tenth of its CPU time",
		Story: `Pauses the node's process for 18 of every 20 ms to simulate CPU contention. The node keeps working, but more slowly. A
node that takes more than 100 ms to answer its own probe three times in a row leaves the VIP to faster nodes.

Judged: no new connection fails, and half of all connections are answered within 50 ms. Whether the node keeps the VIP
depends on the other load on its machine, and is not judged.`,
		Kind: Starve, Inject: "starve", Revert: "feed", Free: true,
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.HalfWithin{Limit: 50 * time.Millisecond}} },
		Limits:  nothingFails(), Segment: OnSegment{Story: "the same."},
	}
}
