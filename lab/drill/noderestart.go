package drill

import "github.com/pharos-lb/pharos/lab/drill/oracle"

// nodeRestart stops the process of a node in order and starts it again, as for an upgrade.
func nodeRestart() Scenario {
	return Scenario{
		Name:    "node-restart",
		Summary: "orderly stop (SIGTERM) of one node's process, and its start",
		Story: `Ends the node's process with SIGTERM, waits for its end, and starts it again once the router has settled.

Judged: no new connection fails, neither when the node leaves (--max-failed) nor while it comes back
(--max-return-failed), and the node carries new connections again: it must attract traffic again, but only when it can
serve.`,
		Kind: Restart, Inject: "stop", Revert: "start",
		Limits: oracle.Limits{MaxFailed: limit(0), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that has the VIP gives it to another one before it ends, and has it again once it is back.

Judged: no new connection fails, neither way.`,
			Limits: limitsOfAPlannedChange(),
		},
	}
}
