package history

import (
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Of returns a state whose history starts when an owner got its grant. Before that, the name may have been another team's.
func Of(state fsm.State, owner string) fsm.State {
	if owner == config.Platform {
		return state
	}
	granted := func(c diff.Change) bool {
		return c.Kind == diff.KindOwner && c.Name == owner && c.Action == diff.ActionAdd
	}
	kept := 0
	for r, changed := range records(state) {
		if r.Undo != nil && r.Undo.Owners != nil && slices.ContainsFunc(changed(), granted) {
			break
		}
		kept++
	}
	state.History = state.History[len(state.History)-kept:]
	return state
}

// OwnersSince returns the owners who have changed their objects since a version, in the order of their names.
func OwnersSince(state fsm.State, version uint64) (owners []string) {
	for _, r := range state.History {
		if r.Version > version && r.Undo != nil && r.Owner != config.Platform {
			owners = append(owners, r.Owner)
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}
