package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// routerRestart stops and starts the router's routing daemons, as for an upgrade.
func routerRestart() Scenario {
	return Scenario{
		Name:    "router-restart",
		Summary: "the router's routing daemons are stopped and restarted",
		Story: `Stops the router's routing daemons gracefully, and restarts them once the router has no next hop left. While they are
down, the VIP is unreachable through this router, whatever the nodes do. Afterwards each node must re-establish its
session immediately. On a real cluster, --router specifies how to run a command on the router as root, and --keep 0
permits a drill in which no node announces the VIP. The router restarts its FRR daemons automatically if it loses
contact with the drill.

Judged: the router regains all its next hops, and failures stop within 2 s after its daemons start.`,
		Kind: RouterStop, Picks: true, Inject: "router stops", Revert: "router runs", Empties: true,
		Plan:    besides("the router"),
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.WholeWithin{Limit: 2 * time.Second}} },
	}
}
