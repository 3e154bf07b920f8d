package diff

import (
	"cmp"
	"maps"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Rewind goes back from a configuration to earlier ones, patch by patch. It copies a list once, and then changes it in
// place. So a step costs little if few objects have changed, however large the configuration or the objects are.
type Rewind struct {
	now    config.Config
	copies copies
}

// copies has the address of the first element of each list that a Rewind has copied. A list of children has the name of its object.
type copies map[objects.ID]any

// own replaces a list by a copy that may be changed, unless it is one already.
func own[T any](made copies, id objects.ID, list *[]T) {
	if len(*list) > 0 && made[id] != any(&(*list)[0]) {
		*list = slices.Clone(*list)
		made[id] = &(*list)[0]
	}
}

// NewRewind begins at a configuration, which stays as it is.
func NewRewind(c config.Config) *Rewind { return &Rewind{now: c, copies: copies{}} }

// Config returns the configuration after the steps so far. Later steps do not change it.
func (r *Rewind) Config() config.Config {
	clear(r.copies)
	return r.now
}

// Back goes back by one patch. It returns parts of the two configurations that contain all
// differences, so that Changes finds the same changes in these parts as in the whole.
func (r *Rewind) Back(p Patch) (before, after config.Config, err error) {
	routes := backChildren(r.copies, "listeners", r.now.Listeners, &p.Objects.Listeners, &p.Routes, routeList)
	servers := backChildren(r.copies, "pools", r.now.Pools, &p.Objects.Pools, &p.Servers, serverList)
	if p, err = p.whole(r.now); err != nil {
		return config.Config{}, config.Config{}, err
	}
	before.Steering, before.History, before.Registry, before.AccessLog, before.Tracing = p.Objects.Steering, p.Objects.History, p.Objects.Registry, p.Objects.AccessLog, p.Objects.Tracing
	after.Steering, after.History, after.Registry, after.AccessLog, after.Tracing = r.now.Steering, r.now.History, r.now.Registry, r.now.AccessLog, r.now.Tracing
	r.now.Steering, r.now.History, r.now.Registry, r.now.AccessLog, r.now.Tracing = before.Steering, before.History, before.Registry, before.AccessLog, before.Tracing
	err = cmp.Or(
		back(r.copies, "vips", &r.now.VIPs, p.VIPs, p.Objects.VIPs, &before.VIPs, &after.VIPs),
		back(r.copies, "neighbors", &r.now.Neighbors, p.Neighbors, p.Objects.Neighbors, &before.Neighbors, &after.Neighbors),
		back(r.copies, "certificates", &r.now.Certificates, p.Certificates, p.Objects.Certificates, &before.Certificates, &after.Certificates),
		back(r.copies, "listeners", &r.now.Listeners, p.Listeners, p.Objects.Listeners, &before.Listeners, &after.Listeners),
		back(r.copies, "pools", &r.now.Pools, p.Pools, p.Objects.Pools, &before.Pools, &after.Pools),
		back(r.copies, "owners", &r.now.Owners, p.Owners, p.Objects.Owners, &before.Owners, &after.Owners),
		back(r.copies, "nodes", &r.now.Nodes, p.Nodes, p.Objects.Nodes, &before.Nodes, &after.Nodes),
		back(r.copies, "kubernetes", &r.now.Kubernetes, p.Kubernetes, p.Objects.Kubernetes, &before.Kubernetes, &after.Kubernetes),
	)
	if err != nil {
		return config.Config{}, config.Config{}, err
	}
	narrow(routes, &before.Listeners, &after.Listeners, routeList)
	narrow(servers, &before.Pools, &after.Pools, serverList)
	return before, after, nil
}

// Skip goes back by any number of patches in one step.
func (r *Rewind) Skip(patches []Patch) error {
	if len(patches) == 0 {
		return nil
	}
	p, err := Compose(patches)
	if err == nil {
		_, _, err = r.Back(p)
	}
	return err
}

// changedChildren has the two versions of the children that a step has changed in one object.
type changedChildren[C any] struct {
	object        string
	before, after []C
}

// backChildren does the work of restoreChildren in place, for the large objects whose children keep their names and order.
// It removes the runs of these objects from a copy of all.
func backChildren[T, C any](made copies, key string, now []T, fresh *[]T, all *map[string][]Run, children func(*T) *[]C) (changed []changedChildren[C]) {
	if len(*all) == 0 {
		return nil
	}
	*fresh, *all = slices.Clone(*fresh), maps.Clone(*all)
	for name, runs := range *all {
		present, earlier := objects.Find(now, name), objects.Find(*fresh, name)
		if present == nil || earlier == nil {
			continue
		}
		list, one := *children(present), changedChildren[C]{object: name, before: *children(earlier)}
		if !inPlace(runs, len(list), len(one.before)) {
			continue
		}
		one.after = replaced(list, runs)
		if !slices.EqualFunc(one.before, one.after, func(a, b C) bool { return objects.Name(&a) == objects.Name(&b) }) {
			continue
		}
		own(made, objects.ID{List: key, Name: name}, &list)
		replace(list, runs, one.before)
		*children(earlier) = list
		delete(*all, name)
		changed = append(changed, one)
	}
	return changed
}

// narrow leaves only the changed children in the objects that backChildren has handled.
func narrow[T, C any](changed []changedChildren[C], before, after *[]T, children func(*T) *[]C) {
	if len(changed) > 0 {
		*before, *after = slices.Clone(*before), slices.Clone(*after)
	}
	for _, one := range changed {
		if was, is := objects.Find(*before, one.object), objects.Find(*after, one.object); was != nil && is != nil {
			*children(was), *children(is) = one.before, one.after
		}
	}
}

func back[T any](made copies, key string, list *[]T, runs []Run, fresh []T, before, after *[]T) error {
	if runs == nil && len(fresh) == 0 {
		return nil
	}
	if !inPlace(runs, len(*list), len(fresh)) {
		*after = *list
		if err := patch(list, runs, fresh); err != nil {
			return err
		}
		*before = *list
		return nil
	}
	*before, *after = fresh, replaced(*list, runs)
	own(made, objects.ID{List: key}, list)
	replace(*list, runs, fresh)
	return nil
}

// replaced returns the elements of a list that the runs replace. The runs must be inPlace.
func replaced[T any](list []T, runs []Run) (old []T) {
	for _, r := range runs {
		old, list = append(old, list[r.Keep:r.Keep+r.New]...), list[r.Keep+r.New:]
	}
	return old
}

// replace applies runs that are inPlace.
func replace[T any](list []T, runs []Run, fresh []T) {
	for _, r := range runs {
		copy(list[r.Keep:], fresh[:r.New])
		list, fresh = list[r.Keep+r.New:], fresh[r.New:]
	}
}

// inPlace reports whether the elements that stay keep their places.
func inPlace(runs []Run, size, fresh int) bool {
	at := 0
	for _, r := range runs {
		if r.From < 0 || r.Keep < 0 || r.New < 0 || r.Keep > 0 && r.From != at || r.Keep > size-at || r.New > size-at-r.Keep || r.New > fresh {
			return false
		}
		at, fresh = at+r.Keep+r.New, fresh-r.New
	}
	return at == size && fresh == 0
}
