package drill

import "github.com/pharos-lb/pharos/lab/drill/oracle"

// nodeRestart stops the process of a node in order and starts it again, as for an upgrade.
func nodeRestart() Scenario {
	return Scenario{
		Name:    "node-restart",
		Summary: "one node's process is stopped gracefully (SIGTERM) and restarted",
		Story: `Stops the node's process with SIGTERM, waits for it to exit, and restarts it after the router has converged.

Judged: no new connection fails while the node stops (--max-failed) or recovers (--max-return-failed), and the node
carries new connections again. It must attract traffic only when it is ready to serve.`,
		Kind: Restart, Inject: "stop", Revert: "start",
		Limits: oracle.Limits{MaxFailed: limit(0), MaxReturnFailed: limit(0)},
		Segment: OnSegment{
			Story: `the node that holds the VIP hands it over before it stops, and takes it back after the restart.

Judged: no new connection fails when the VIP moves away or back.`,
			Limits: limitsOfAPlannedChange(),
		},
	}
}
