package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// packetLoss drops some packets of a node, as a bad cable does.
func packetLoss() Scenario {
	return Scenario{
		Name:    "packet-loss",
		Summary: "2 % of one node's packets are dropped in both directions",
		Story: `Randomly drops 2 % of the packets to and from the node, like a bad cable or an overloaded switch. TCP retransmits
them, BFD and BGP tolerate the loss, and everything else must tolerate it too. Clients wait up to 10 s in this drill,
because a lost SYN is retransmitted after 1, 3 and 7 s.

Judged: no new connection fails. Whether the router keeps the node as a next hop is not judged.`,
		Kind: PacketShare, Inject: "loss", Revert: "no loss", Free: true, Patience: 10 * time.Second,
		Limits:  oracle.Limits{MaxFailed: limit(0)},
		Segment: OnSegment{Story: "the same."},
	}
}
