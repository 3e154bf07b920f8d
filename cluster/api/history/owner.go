package history

import (
	"maps"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Past is a state with the history that one owner may read.
type Past struct {
	fsm.State
	owner string
}

// Of returns a state whose history starts when an owner got its grant. Before that, the name may have been another team's.
func Of(state fsm.State, owner string) Past {
	if owner == config.Platform {
		return Past{state, owner}
	}
	grants, oldest := config.Config{Owners: state.Snapshot.Config.Owners}, state.Oldest()
	for i, r := range slices.Backward(state.History) {
		// Merged changes may have removed the grant and added it again, which their patch does not show.
		granted := r.Merged != nil && r.LastVersionOf(config.Platform) > 0 && (i == 0 || state.History[i-1].At.Before(state.Granted[owner]))
		if !granted && r.Undo != nil && r.Undo.Owners != nil && r.Version > oldest {
			before, err := diff.Patch{Owners: r.Undo.Owners, Objects: config.Subset{Owners: r.Undo.Objects.Owners}}.Apply(grants)
			granted = err != nil || grants.Grant(owner) != nil && before.Grant(owner) == nil
			grants = before
		}
		if granted {
			state.History = state.History[i+1:]
			break
		}
	}
	return Past{state, owner}
}

// OwnersSince returns the owners who have changed their objects since a version, in the order of their names.
func OwnersSince(state fsm.State, version uint64) (owners []string) {
	for _, r := range state.History {
		makers := []string{r.Owner}
		if r.Merged != nil {
			makers = slices.Collect(maps.Keys(r.Merged.Owners))
		}
		for _, owner := range makers {
			if owner != config.Platform && r.LastVersionOf(owner) > version {
				owners = append(owners, owner)
			}
		}
	}
	slices.Sort(owners)
	return slices.Compact(owners)
}
