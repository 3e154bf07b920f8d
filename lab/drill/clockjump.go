package drill

// clockJump sets the clock of a running node.
func clockJump() Scenario {
	return Scenario{
		Name:    "clock-jump",
		Summary: "one node's clock jumps ahead and is then corrected",
		Story: `Sets the node's clock one hour ahead, and then corrects it. This is not possible in labs or for nodes in containers,
because they share the host's clock. The leader's clock decides when a drill is over, so the drill chooses another
node unless you select one with --node.` + controlJudged + `.`,
		Kind: ClockJump, Plan: following, Inject: "clock set", Revert: "clock right", Stays: true, Alike: true,
		Limits: nothingFails(), Segment: OnSegment{Story: alike},
	}
}
