package drill

// gossipCut drops only the heartbeats of a node.
func gossipCut() Scenario {
	return Scenario{
		Name:    "gossip-cut",
		Summary: "one node's gossip port is blocked, but its control port and client traffic are not",
		Story: `Drops all packets on the node's gossip port (7946). The other nodes receive no heartbeats from it and consider it
dead, although it still serves clients, votes, and receives every change.` + controlJudged + `.
The node accepts a configuration change both during and after the fault.`,
		Kind: GossipLoss, Inject: "gossip cut", Revert: "gossip back", Stays: true, Alike: true,
		Meanwhile: acceptedAgain, Afterwards: acceptedAgain, Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}
