package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// nodeFreeze stops all processes of a node for a while. The same happens to a machine that is
// moved to another host. The node does not notice that time has passed.
func nodeFreeze() Scenario {
	return Scenario{
		Name:    "node-freeze",
		Summary: "every process of one node stopped (SIGSTOP), and continued",
		Story: `Stops every process of the node, while its kernel goes on taking connections that nobody serves. The router's BFD
finds the node silent, and drops the next hop. Once the router has settled, the processes go on, with what they
knew before: such a node must not attract traffic before it has checked that it is healthy.

Judged: the longest gap that a client saw (at most what the router's BFD takes to find out, and 100 ms for its table:
250 ms at 50 ms x 3), and that no new connection fails while the node comes back.`,
		Kind: Freeze, Inject: "freeze", Revert: "thaw", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(250 * time.Millisecond), MaxReturnFailed: limit(0)}, BeyondDetection: converges,
		Segment: OnSegment{
			Story: `the processes of the node that has the VIP stand still. Its lease ends, and another node takes the VIP; when the node
continues, it must not answer for the VIP before it knows that it has it again.

Judged: a gap of 400 ms at most (the lease is 250 ms), and no failure while the node comes back.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}
