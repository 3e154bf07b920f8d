package drill

// bfdCut drops only the BFD packets of a node, as a wrong filter in the network may do.
func bfdCut() Scenario {
	return Scenario{
		Name:    "bfd-cut",
		Summary: "BFD packets of one node lost, and let through again",
		Story: `Drops the BFD packets from and to the node, and nothing else. Both ends find the other one silent: the router drops the
next hop, the node its session. Then the node opens the BGP session again, which only the hold time now protects. At last the
packets pass again, and nothing changes. A router that waits for BFD takes the node back only then.

Judged: no new connection fails, since the node serves what still comes to it; the node comes back, and stays when BFD
does. Connections that were established, and that the router's re-hash took to another node, are counted as cut;
--max-cut limits them.`,
		Kind: BFDLoss, Inject: "BFD lost", Revert: "BFD back", Passing: true,
		Limits: limitsOfAPlannedChange(),
	}
}
