package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
)

// latency delays the packets that a node sends.
func latency() Scenario {
	return Scenario{
		Name:    "latency",
		Summary: "one node's outgoing packets are delayed by 20 ms",
		Story: `Delays each packet that the node sends by 20 ms. The drill is refused if the machine's kernel has no netem.

Judged: no new connection fails or is cut, the router keeps every next hop, and half of all connections are answered
within 50 ms. Those of the delayed node may take 120 ms longer, since it sends up to six packets in a row for each.`,
		Kind: Latency, Inject: "delay", Revert: "no delay", Stays: true, Alike: true,
		Demands: func(p Plan) []oracle.Demand {
			// The node opens a connection and TLS with both the client and the server, and passes on a request and a response.
			return []oracle.Demand{oracle.HalfWithin{Limit: 50 * time.Millisecond, Node: p.Node, Extra: 6 * fault.DelayedBy}}
		},
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}
