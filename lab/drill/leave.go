package drill

// leave removes a node from the cluster for good, and lets it join again as a new one.
func leave() Scenario {
	return Scenario{
		Name:    "leave",
		Aliases: []string{"join"},
		Summary: "one node is removed from the cluster and rejoins with an empty disk",
		Story: `Stops the node's process gracefully, removes the node from the cluster, and removes its data. The cluster continues
with one vote fewer. Then the node joins as a new node, with only a token and its name.

Judged: no new connection fails while the node leaves or joins, no connection on other nodes is cut, and the node
carries new connections at the end. The other nodes accept a configuration change while it is gone, and the node
accepts one after it has joined.`,
		Kind: Leave, Inject: "leave", Revert: "join", Limits: nothingFails(),
		Meanwhile: acceptedByOthers, Afterwards: acceptedAgain,
		Segment: OnSegment{
			Story: `the node that holds the VIP hands it over before it stops, and takes it back after it has joined.

Judged: no new connection fails. The drill makes the same checks as above.`,
			Limits: limitsOfAPlannedChange(),
		},
	}
}
