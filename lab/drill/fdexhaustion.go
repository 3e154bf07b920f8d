package drill

// descriptorsExhausted takes nearly all free file descriptors from the process of a node.
func descriptorsExhausted() Scenario {
	return Scenario{
		Name:    "fd-exhaustion",
		Summary: "one node's process may open hardly any more file descriptors",
		Story: `Opens 700 connections to the node's metrics and leaves them, and lowers the limit of its process to 40 file descriptors more
than it has open; it cannot reuse those that it closes. Since other nodes are healthy, the node withdraws from the VIP before
it runs out of them, and says why. Once the router has settled, the limit is as it was, and the node comes back after its
hold-down.

Judged: no new connection fails, neither when the node leaves nor while it comes back.`,
		Kind: Descriptors, Inject: "descriptors used up", Revert: "descriptors free",
		Meanwhile: saysWhy("descriptors_exhausted", false), Limits: limitsOfAPlannedChange(),
		Segment: OnSegment{
			Story:  "the node that has the VIP gives it to another one.\n\nJudged: no new connection fails, neither way.",
			Limits: limitsOfAPlannedChange(),
		},
	}
}
