package diff

import (
	"cmp"
	"slices"
	"sort"

	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Compose returns one patch that does the same as one or more in a row. Its cost depends on the patches alone, not on
// the size of the configuration.
func Compose(patches []Patch) (Patch, error) {
	if len(patches) == 1 {
		return patches[0], nil
	}
	half := len(patches) / 2 // Adding the patches one by one would copy the growing result each time.
	p, errFirst := Compose(patches[:half])
	q, errSecond := Compose(patches[half:])
	out, err := Patch{Objects: q.Objects}, cmp.Or(errFirst, errSecond)
	first, made := &p.Objects, &out.Objects
	out.VIPs = composeList(p.VIPs, first.VIPs, q.VIPs, &made.VIPs, &err)
	out.Neighbors = composeList(p.Neighbors, first.Neighbors, q.Neighbors, &made.Neighbors, &err)
	out.Nodes = composeList(p.Nodes, first.Nodes, q.Nodes, &made.Nodes, &err)
	out.Certificates = composeList(p.Certificates, first.Certificates, q.Certificates, &made.Certificates, &err)
	out.Listeners = composeList(p.Listeners, first.Listeners, q.Listeners, &made.Listeners, &err)
	out.Pools = composeList(p.Pools, first.Pools, q.Pools, &made.Pools, &err)
	out.Owners = composeList(p.Owners, first.Owners, q.Owners, &made.Owners, &err)
	out.Kubernetes = composeList(p.Kubernetes, first.Kubernetes, q.Kubernetes, &made.Kubernetes, &err)
	out.Routes = composeChildren(p.Routes, first.Listeners, q.Routes, q.Objects.Listeners, made.Listeners, routeList, &err)
	out.Servers = composeChildren(p.Servers, first.Pools, q.Servers, q.Objects.Pools, made.Pools, serverList, &err)
	return out, err
}

// composeList returns the runs that do the same as first and then second. fresh has the new elements of second, and
// gets a new list with those of the result. It sets failure if the runs do not fit each other.
func composeList[T any](first []Run, firstFresh []T, second []Run, fresh *[]T, failure *error) []Run {
	switch {
	case first == nil:
		*fresh = slices.Clone(*fresh)
		return second
	case second == nil:
		*fresh = slices.Clone(firstFresh)
		return first
	}
	// Run i of first starts at starts[i] of the list in between, and its new elements at freshAt[i] of firstFresh.
	starts, freshAt := make([]int, len(first)+1), make([]int, len(first)+1)
	for i, r := range first {
		starts[i+1] = starts[i] + r.Keep + r.New
		freshAt[i+1] = freshAt[i] + r.New
	}
	out, rest := runBuilder[T]{runs: []Run{{}}}, *fresh
	for _, r := range second {
		if r.From < 0 || r.From+r.Keep > starts[len(first)] || r.New < 0 || r.New > len(rest) || freshAt[len(first)] != len(firstFresh) {
			*failure = errForeignPatch
			return nil
		}
		end := r.From + r.Keep
		for i := sort.SearchInts(starts, r.From+1) - 1; starts[i] < end; i++ {
			from, to, kept := max(r.From-starts[i], 0), min(end, starts[i+1])-starts[i], first[i].Keep
			out.keep(first[i].From+from, min(to, kept)-from)
			out.add(firstFresh[freshAt[i]:][max(from-kept, 0):max(to-kept, 0)])
		}
		out.add(rest[:r.New])
		rest = rest[r.New:]
	}
	*fresh = out.fresh
	return out.runs
}

// runBuilder makes the runs of a list from left to right. It starts with one empty run.
type runBuilder[T any] struct {
	runs  []Run
	fresh []T
}

func (b *runBuilder[T]) keep(from, n int) {
	switch last := &b.runs[len(b.runs)-1]; {
	case n <= 0:
	case *last == Run{}:
		*last = Run{From: from, Keep: n}
	case last.New == 0 && last.From+last.Keep == from:
		last.Keep += n
	default:
		b.runs = append(b.runs, Run{From: from, Keep: n})
	}
}

func (b *runBuilder[T]) add(elements []T) {
	b.runs[len(b.runs)-1].New += len(elements)
	b.fresh = append(b.fresh, elements...)
}

// composeChildren returns the runs of the children of made, which are the new objects of two composed patches. It
// changes the children of the objects that both patches have.
func composeChildren[T, C any](
	first map[string][]Run, firstFresh []T, second map[string][]Run, secondFresh, made []T, children func(*T) *[]C, failure *error,
) (all map[string][]Run) {
	if len(first)+len(second) == 0 {
		return nil
	}
	inFirst, inSecond := objects.IndexesByName(firstFresh), objects.IndexesByName(secondFresh)
	for i := range made {
		name, list := objects.Name(&made[i]), children(&made[i])
		at, isInFirst := inFirst[name]
		_, isInSecond := inSecond[name]
		runs := second[name]
		switch {
		case !isInSecond:
			runs = first[name]
		case !isInFirst, runs == nil:
		case first[name] != nil:
			runs = composeList(first[name], *children(&firstFresh[at]), runs, list, failure)
		default: // The first patch has all children, so the result has all too.
			whole := *children(&firstFresh[at])
			*failure = cmp.Or(*failure, patch(&whole, runs, *list))
			*list, runs = whole, nil
		}
		if runs == nil {
			continue
		}
		if all == nil {
			all = map[string][]Run{}
		}
		all[name] = runs
	}
	return all
}
