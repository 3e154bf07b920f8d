package balance

import "slices"

// Placed has the properties of a server that matter for [Localize].
type Placed struct {
	Remote bool // it is in another zone than the node
	// Weight is what the server should contribute to its zone, whether or not it can. It is 0 for a server of another
	// tier, and for one whose first check has not ended, which says nothing about the zone yet.
	Weight int
	// Available is the part of Weight that the server can contribute now, from 0 to 1.
	Available float64
}

// Localize moves the active servers of other zones to Remote, if at least half of the weight of the others is available.
// The node's own zone then has at most twice its usual load. servers has the same indexes as the candidates of c.
func Localize(c Choice, servers []Placed) Choice {
	var total, available float64
	for _, s := range servers {
		if !s.Remote {
			total += float64(s.Weight)
			available += float64(s.Weight) * s.Available
		}
	}
	local := slices.DeleteFunc(slices.Clone(c.Active), func(i int) bool { return servers[i].Remote })
	if len(local) == 0 || 2*available < total {
		return c
	}
	c.Remote = slices.DeleteFunc(slices.Clone(c.Active), func(i int) bool { return !servers[i].Remote })
	c.Active = local
	return c
}
