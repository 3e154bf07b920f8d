package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// packetLoss drops some packets of a node, as a bad cable does.
func packetLoss() Scenario {
	return Scenario{
		Name:    "packet-loss",
		Summary: "2 % of one node's packets lost, both ways",
		Story: `Drops 2 % of the packets from and to the node at random, as a bad cable or an overloaded switch does. TCP
sends them again, BFD and BGP live with it, and so must everything else. Clients wait for 10 s here, since a packet
that opens a connection is sent again after 1, 3 and 7 s.

Judged: no new connection fails. Whether the router keeps the node is not judged.`,
		Kind: PacketShare, Inject: "loss", Revert: "no loss", Free: true, Patience: 10 * time.Second,
		Limits:  oracle.Limits{MaxFailed: limit(0)},
		Segment: OnSegment{Story: "the same."},
	}
}
