package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

const controlJudged = `

Judged: no connection fails or is cut, the router keeps every next hop, during the fault and after it`

// keepsIt and losesIt describe how faults of the control plane are judged where one node has
// the VIP.
const (
	keepsIt = `the node that has the VIP keeps it.

Judged: no connection fails or is cut, and the VIP stays where it is for as long as the fault does. Where all had lost
the majority, another node may hold it for a moment once there is a majority again. The drill makes the same checks as above.`
	losesIt = `where the others have a majority, one of them takes the VIP when the lease of a node that is cut off ends. The
clients still reach that node, but it must not answer for the VIP. If that node does not have the VIP, nothing moves.

Judged: a gap of 400 ms at most (the lease is 250 ms) where the VIP moves, no failure once the fault is over, and
none at all where it need not move. The drill makes the same checks as above.`
)

// limitsOfACut returns the limits for a VIP that leaves a node because the node is cut off.
func limitsOfACut() oracle.Limits {
	return oracle.Limits{MaxGap: limit(400 * time.Millisecond), MaxReturnFailed: limit(0)}
}

// leaderKill kills the process of the Raft leader.
func leaderKill() Scenario {
	s := nodeKill()
	s.Name = "leader-kill"
	s.Summary = "SIGKILL of the Raft leader's process, and its start"
	s.Story = `Kills the process of the node that leads the cluster, as node-kill does with any node. The others elect a new leader,
and serve meanwhile. --node chooses another node.

Judged: as node-kill (a gap of 120 ms at most, no failure while the node comes back), and that another node accepts a
change of the configuration.`
	s.Plan, s.Picks, s.Meanwhile = leading, true, acceptedByOthers
	s.Limits = oracle.Limits{MaxGap: limit(120 * time.Millisecond), MaxReturnFailed: limit(0)}
	s.Segment.Story = `as node-kill where the leader has the VIP, a gap of 150 ms at most; otherwise nothing moves, and nothing fails. The
drill makes the same checks as above.`
	return s
}

// leaderCut cuts off only the control ports of the leader.
func leaderCut() Scenario {
	return Scenario{
		Name:    "leader-cut",
		Summary: "the Raft leader's control ports cut off, its traffic let through",
		Story: `Drops all packets of the control and gossip ports (7443, 7946) of the node that leads the cluster, or of --node. The
others take it for dead, and elect a new leader. Its own traffic goes on.` + controlJudged + `; the
others accept a change of the configuration, the isolated node refuses one, since it has no majority; and it accepts one
after the fault.`,
		Kind: ControlLoss, Plan: leading, Picks: true, Inject: "control cut", Revert: "control back", Stays: true,
		Meanwhile: refusedOnVictim, Afterwards: acceptedAgain, Limits: nothingFails(),
		Segment: OnSegment{Story: losesIt, Limits: limitsOfACut()},
	}
}

// quorumLoss cuts off so many nodes that the cluster has no majority.
func quorumLoss() Scenario {
	return Scenario{
		Name:    "quorum-loss",
		Summary: "control ports of most nodes cut off, so that no majority is left",
		Story: `Drops all packets of the control and gossip ports (7443, 7946) of so many nodes that no majority is left: two of
three, for example.` + controlJudged + `;
every node refuses a change of the configuration, since there is no majority; and one is accepted after the fault.`,
		LosesQuorum: true,
		Kind:        ControlLoss, Plan: most, Inject: "control cut", Revert: "control back", Stays: true,
		Meanwhile: refusedOnAll, Afterwards: acceptedAgain, Limits: nothingFails(),
		Segment: OnSegment{Story: keepsIt, Limits: nothingFails()},
	}
}

// controlCut cuts off the control ports of all nodes.
func controlCut() Scenario {
	s := quorumLoss()
	s.Name = "control-cut"
	s.Summary = "control ports of all nodes cut off"
	s.Story = `Drops all packets of the control and gossip ports (7443, 7946) of all nodes: each is alone.` + controlJudged + `;
every node refuses a change of the configuration, since there is no majority; and one is accepted after the fault.`
	s.Plan = all
	return s
}

// partition cuts off the control ports between groups of nodes.
func partition() Scenario {
	return Scenario{
		Name:    "partition",
		Summary: "groups of nodes cut off from each other on the control ports",
		Story: `Drops the packets of the control and gossip ports (7443, 7946) between groups of nodes: the node and the others, or
as --split says ("n1|n2,n3"). With --one-way the first group does not hear the others, but is heard.` + controlJudged + `;
and the node accepts a change of the configuration after it.`,
		Kind: ControlLoss, Plan: split, Splits: true, Inject: "partition", Revert: "heal", Stays: true,
		Afterwards: acceptedAgain, Limits: nothingFails(),
		Segment: OnSegment{Story: losesIt, Limits: limitsOfACut()},
	}
}
