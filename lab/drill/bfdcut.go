package drill

// bfdCut drops only the BFD packets of a node, as a wrong filter in the network may do.
func bfdCut() Scenario {
	return Scenario{
		Name:    "bfd-cut",
		Summary: "one node's BFD packets are dropped for a while",
		Story: `Drops only the BFD packets to and from the node. BFD times out at both ends: the router removes the next hop, and the
node closes its BGP session. The node then reopens the session, which is now protected only by the hold timer. Finally
the drill lets the packets through again, which must change nothing. A router that waits for BFD restores the next hop
only at that point.

Judged: no new connection fails, because the node serves the traffic that still reaches it. The node becomes a next
hop again and remains one when BFD recovers. Established connections that the router's re-hash moves to another node
count as cut; --max-cut limits them.`,
		Kind: BFDLoss, Inject: "BFD lost", Revert: "BFD back", Passing: true,
		Limits: limitsOfAPlannedChange(),
	}
}
