package drill

// descriptorsExhausted takes nearly all free file descriptors from the process of a node.
func descriptorsExhausted() Scenario {
	return Scenario{
		Name:    "fd-exhaustion",
		Summary: "one node's process nearly runs out of file descriptors",
		Story: `Opens 700 idle connections to the node's metrics port, and lowers the process's limit to 40 more file descriptors than
it has open. It cannot reuse the ones that it closes. Because other nodes are healthy, the node withdraws the VIP
before it runs out of descriptors, and reports the reason. After the router has converged, the drill restores the
limit, and the node returns after its hold-down.

Judged: no new connection fails while the node withdraws or recovers.`,
		Kind: Descriptors, Inject: "descriptors used up", Revert: "descriptors free",
		Meanwhile: saysWhy("descriptors_exhausted", false), Limits: limitsOfAPlannedChange(),
		Segment: OnSegment{
			Story:  "the node that holds the VIP hands it over to another node.\n\nJudged: no new connection fails when the VIP moves away or back.",
			Limits: limitsOfAPlannedChange(),
		},
	}
}
