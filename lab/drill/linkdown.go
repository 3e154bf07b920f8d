package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// linkDown sets the network interface of a node down.
func linkDown() Scenario {
	return Scenario{
		Name:    "link-down",
		Summary: "one node's interface goes down and comes back up",
		Story: `Sets the node's interface down. The other end loses its carrier, so the router detects the failure immediately. After
the router has converged, the drill brings the interface up and restores its addresses and routes.

Judged: the longest gap is at most 120 ms, and no new connection fails while the node recovers. The connections that
the node carried are lost.`,
		Kind: LinkDown, Inject: "link down", Revert: "link up", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(120 * time.Millisecond), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that holds the VIP loses its link. It stops answering immediately, its lease expires, and another node takes
over the VIP.

Judged: the longest gap is at most 400 ms (the lease is 250 ms), and no new connection fails while the node recovers.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}

// linkDownRouter sets the router's interface at the other end of that link down.
func linkDownRouter() Scenario {
	s := linkDown()
	s.Name = "link-down-router"
	s.Summary = "the router's interface to one node goes down and comes back up"
	s.Story = `Sets the router's interface to the node down, so the router's kernel removes the next hop immediately. After the
router has converged, the drill brings the interface up and restores its addresses. On a real cluster, --router
specifies how to run a command on the router as root. The drill is refused if the interface also connects other
machines. The router brings the interface up automatically if it loses contact with the drill.

Judged: the longest gap is at most 120 ms, and no new connection fails while the node recovers. The connections that
the node carried are lost.`
	s.Kind = FarLinkDown
	s.Segment.Story = `the switch port of the node that holds the VIP is set down. The node loses its carrier, as with link-down.

Judged: the longest gap is at most 400 ms (the lease is 250 ms), and no new connection fails while the node recovers.`
	return s
}
