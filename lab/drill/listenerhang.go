package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// listenerHang stops the event loops of a node, while its process goes on. Only the node's
// own probe can find that. The limit is made up of three intervals of the probe, 100 ms each,
// and the time that a withdrawal and the router need.
func listenerHang() Scenario {
	return Scenario{
		Name:    "listener-hang",
		Summary: "one node's event loops hang while its process keeps running",
		Story: `Pauses the threads that serve the node's connections, as a debugger does. The process keeps running, its BGP session
stays up, and its kernel still accepts connections, which are not served. The node must detect this with its own probe
and withdraw the VIP. After the router has converged, the drill resumes the threads.

Judged: the longest gap is at most three probe intervals of 100 ms plus 120 ms, and no new connection fails while the
node recovers.`,
		Kind: Hang, Inject: "hang", Revert: "go on", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(420 * time.Millisecond), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that holds the VIP detects the hang with its own probe, and hands the VIP over to another node.

Judged: the longest gap is at most three probe intervals plus 120 ms, and no new connection fails while the node
recovers.`,
			Limits: oracle.Limits{MaxGap: limit(420 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}
