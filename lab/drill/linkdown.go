package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// linkDown sets the network interface of a node down.
func linkDown() Scenario {
	return Scenario{
		Name:    "link-down",
		Summary: "one node's interface set down, and up again",
		Story: `Sets the node's interface down. The other end loses its carrier, so that the router knows at once. Once the router
has settled, the interface is set up again, with its addresses and routes.

Judged: the longest gap that a client saw (at most 120 ms), and that no new connection fails while the node comes
back. The connections that the node carried are lost with it.`,
		Kind: LinkDown, Inject: "link down", Revert: "link up", Abrupt: true,
		Limits: oracle.Limits{MaxGap: limit(120 * time.Millisecond), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that has the VIP loses its link. It falls silent at once, its lease ends, and another node takes the
VIP.

Judged: a gap of 400 ms at most (the lease is 250 ms), and no failure while the node comes back.`,
			Limits: oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)},
		},
	}
}

// linkDownRouter sets the router's interface at the other end of that link down.
func linkDownRouter() Scenario {
	s := linkDown()
	s.Name = "link-down-router"
	s.Summary = "the router's interface to one node set down, and up again"
	s.Story = `Sets the router's interface to the node down: its kernel drops the next hop at once. Once the router has settled, the
interface is set up again, with its addresses. On a real cluster --router says how to run a command there, as root; it
is refused where the interface leads to anything but the node, and the router sets it up by itself if it no longer
hears from the drill.

Judged: the longest gap that a client saw (at most 120 ms), and that no new connection fails while the node comes
back. The connections that the node carried are lost with it.`
	s.Kind = FarLinkDown
	s.Segment.Story = `the switch's port to the node that has the VIP is set down: the node loses its carrier, as with link-down.

Judged: a gap of 400 ms at most (the lease is 250 ms), and no failure while the node comes back.`
	return s
}
