package drill

import (
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// routerRestart stops and starts the router's routing daemons, as for an upgrade.
func routerRestart() Scenario {
	return Scenario{
		Name:    "router-restart",
		Summary: "the router's routing daemons stopped, and started again",
		Story: `Stops the router's routing daemons gracefully, and starts them again once the router has no next hop left. Until they run,
nobody can reach the VIP by it, and no node can help it. Then each node must have its session again at once. On a real
cluster --router says how to run a command there, as root, and --keep 0 allows that no node announces the VIP; the router
starts its daemons (FRR's) by itself if it no longer hears from the drill.

Judged: the router has all its next hops again, and nothing fails any more 2 s after its daemons run.`,
		Kind: RouterStop, Picks: true, Inject: "router stops", Revert: "router runs", Empties: true,
		Plan:    besides("the router"),
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.WholeWithin{Limit: 2 * time.Second}} },
	}
}
