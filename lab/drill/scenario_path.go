package drill

import (
	"context"
	"fmt"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

// uplinkLoss sets one of a node's uplinks down. The node lives, so it must keep its connections.
func uplinkLoss() Scenario {
	return Scenario{
		Name:    "uplink-loss",
		Summary: "one of a node's two uplinks goes down and comes back up",
		Story: `Sets the node's first uplink down. The router behind it re-hashes its flows to the other nodes, which must steer them
to their node through its other uplink. The drill holds 60 connections unless you set --held. It runs only in a lab
whose nodes have uplinks to two routers, such as fabric or dual-router.

Judged: no established connection breaks, not even on that node, and the other router keeps the node as a next hop.
The longest gap is at most 250 ms, and no new connection fails while the link recovers.`,
		Kind: UplinkDown, Inject: "link down", Revert: "link up", Holds: 60,
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.Unbroken{}, oracle.KeptByOthers{}} },
		Limits:  oracle.Limits{MaxGap: new(lostPathGap), MaxReturnFailed: new(0)},
	}
}

// leafLoss takes one of the nodes' routers away.
func leafLoss() Scenario {
	return Scenario{
		Name:    "leaf-loss",
		Summary: "one of the nodes' two routers loses all its links and comes back",
		Story: `Sets all links of the nodes' last router down at once, as a power failure does. All traffic must take the other router.
Then the links come up in the order of a switch with a link-up delay: those to hosts only after it has learned its
routes. The drill holds 60 connections unless you set --held. It runs only in a lab whose nodes have uplinks to two
routers, such as fabric or dual-router.

Judged: no established connection breaks, and the other router keeps every next hop. The longest gap is at most
250 ms, and no new connection fails after the links are back.`,
		Kind: LeafDown, Picks: true, Inject: "leaf down", Revert: "leaf up", Stays: true, Holds: 60,
		Plan: func(ctx context.Context, env Environment, kind Kind, node string, o Options) (Plan, error) {
			cabled, ok := env.(Cabled)
			if !ok {
				return Plan{}, fmt.Errorf("%w: %s: it runs only in a lab, whose links are known: run it with --lab", ErrNoFault, kind)
			}
			return besides(cabled.LastLeaf())(ctx, env, kind, node, o)
		},
		Demands: func(Plan) []oracle.Demand { return []oracle.Demand{oracle.Unbroken{}, oracle.WholeWithin{}} },
		Limits:  oracle.Limits{MaxGap: new(lostPathGap)},
	}
}

// lostPathGap allows for a leaf and a spine that converge one after the other.
const lostPathGap = 2*converges + 50*time.Millisecond
