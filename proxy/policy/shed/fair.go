package shed

import (
	"cmp"
	"slices"
)

// Demand is how much of a limit one node uses.
type Demand struct {
	Node     string
	InFlight int
	Wants    bool // the node could use more
}

// Fair returns how much of a limit a node may use beside others. Each node gets what it uses
// if that is less than an equal share, and those that want more divide the rest. All nodes
// compute the same from the same demands, so their parts add up to the limit. The result is at
// least 1: with a limit below the number of nodes, a node would otherwise refuse all of its
// clients while the others serve theirs.
func Fair(limit int, self string, others []Demand) int {
	demands := append(slices.Clone(others), Demand{Node: self, Wants: true})
	slices.SortFunc(demands, func(a, b Demand) int {
		if a.Wants != b.Wants {
			if b.Wants {
				return -1
			}
			return 1
		}
		if a.Wants {
			return cmp.Compare(a.Node, b.Node)
		}
		return cmp.Or(cmp.Compare(a.InFlight, b.InFlight), cmp.Compare(a.Node, b.Node))
	})
	left := limit
	for i, d := range demands {
		nodes := len(demands) - i
		if !d.Wants && d.InFlight <= left/nodes {
			left -= d.InFlight
			continue
		}
		// All further nodes get equal parts. The first ones get what remains of the division.
		part, more := left/nodes, left%nodes
		if slices.IndexFunc(demands[i:], func(d Demand) bool { return d.Node == self }) < more {
			part++
		}
		return max(part, 1)
	}
	return max(left, 1)
}
