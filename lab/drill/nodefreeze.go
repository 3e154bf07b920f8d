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
		Summary: "all processes of one node are paused (SIGSTOP) and resumed",
		Story: `Pauses every process of the node. Its kernel still accepts connections, which are not served. The router's BFD session
times out, and the router removes the next hop. After the router has converged, the processes resume with stale state.
The node must not attract traffic until it has checked that it is healthy.

Judged: the longest gap is at most the router's BFD detection time plus 100 ms to update its routes (250 ms with BFD
at 50 ms x 3), and no new connection fails while the node recovers.`,
		Kind: Freeze, Inject: "freeze", Revert: "thaw", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(250 * time.Millisecond), MaxReturnFailed: limit(0)}, BeyondDetection: converges,
		Segment: OnSegment{
			Story: `the processes of the node that holds the VIP are paused. Its lease expires, and another node takes over the VIP. When
the node resumes, it must not answer for the VIP until it knows that it holds the VIP again.

Judged: the longest gap is at most 400 ms (the lease is 250 ms), and no new connection fails while the node recovers.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}
