package drill

// diskFull fills the disk of one node. The other nodes can take over.
func diskFull() Scenario {
	return Scenario{
		Name:    "disk-full",
		Summary: "the disk of one node's data is filled, and then freed",
		Story: `Fills the disk of the node's data. Since other nodes are healthy, the node withdraws from the VIP, and says why. Once the
router has settled, there is room again, and the node comes back after its hold-down. In the lab the nodes need
disks of their own: "pharos lab up --disk 128".

Judged: no new connection fails, neither when the node leaves nor while it comes back.`,
		Kind: DiskFull, Inject: "disk full", Revert: "disk free",
		Meanwhile: saysWhy("disk_full", false), Limits: limitsOfAPlannedChange(),
		Segment: OnSegment{
			Story:  "the node that has the VIP gives it to another one.\n\nJudged: no new connection fails, neither way.",
			Limits: limitsOfAPlannedChange(),
		},
	}
}

// diskFullEverywhere fills the disks of all nodes, so that no other node can take over.
func diskFullEverywhere() Scenario {
	s := diskFull()
	s.Name = "disk-full-everywhere"
	s.Summary = "the disks of all nodes are filled, and they must still serve"
	s.Story = `Fills the disks of all nodes' data at once. Since no other node is healthy, each node keeps the VIP, and reports its
problem. In the lab the nodes need disks of their own: "pharos lab up --disk 128".` + controlJudged + `;
and after it a change of the configuration is accepted.`
	s.Plan, s.Stays, s.LosesQuorum = all, true, true
	s.Segment.Story = "the node that has the VIP keeps it.\n\nJudged: no connection fails or is cut, and the VIP stays where it is."
	s.Meanwhile, s.Afterwards, s.Limits = saysWhy("disk_full", true), acceptedAgain, nothingFails()
	return s
}
