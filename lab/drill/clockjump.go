package drill

// clockJump sets the clock of a running node.
func clockJump() Scenario {
	return Scenario{
		Name:    "clock-jump",
		Summary: "one node's clock set, and set right again",
		Story: `Sets the node's clock an hour ahead, and then sets it right again. Labs and nodes in containers cannot do that, since they
share the clock of their host. The leader's clock decides when a drill is over, so the drill chooses another node, unless
--node names one.` + controlJudged + `.`,
		Kind: ClockJump, Plan: following, Inject: "clock set", Revert: "clock right", Stays: true, Alike: true,
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}
