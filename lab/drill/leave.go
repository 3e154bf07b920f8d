package drill

// leave removes a node from the cluster for good, and lets it join again as a new one.
func leave() Scenario {
	return Scenario{
		Name:    "leave",
		Aliases: []string{"join"},
		Summary: "one node leaves the cluster for good, and joins it again with an empty disk",
		Story: `Stops the node's process gracefully, removes the node from the cluster, and its data from its disk. The others go on
without it, and count one vote less. Then it joins as a new node does: with a token, and nothing else but its name.

Judged: no new connection fails, neither when the node leaves nor when it joins, none is cut on other nodes, and it
carries new connections in the end. The others accept a change of the configuration while it is gone, and the
node itself one after it has joined.`,
		Kind: Leave, Inject: "leave", Revert: "join", Limits: nothingFails(),
		Meanwhile: acceptedByOthers, Afterwards: acceptedAgain,
		Segment: OnSegment{
			Story: `the node that has the VIP gives it to another one before it ends, and has it again once it has joined.

Judged: no new connection fails. The drill makes the same checks as above.`,
			Limits: limitsOfAPlannedChange(),
		},
	}
}
