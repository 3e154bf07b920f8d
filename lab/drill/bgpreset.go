package drill

// bgpReset ends a BGP session at the router, as the router's operator may do.
func bgpReset() Scenario {
	return Scenario{
		Name:    "bgp-reset",
		Summary: "one node's BGP session is cleared on the router",
		Story: `Clears the node's BGP session on the router. The router removes the next hop. The node reopens the session
automatically and announces its routes again.

Judged: no new connection fails, because the node serves the traffic that still reaches it. Established connections
that the router's re-hash moves to another node count as cut; --max-cut limits them.`,
		Kind: SessionReset, Inject: "session reset", Passing: true,
		Limits: limitsOfAPlannedChange(),
	}
}
