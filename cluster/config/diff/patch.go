package diff

import (
	"errors"
	"reflect"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
)

// Patch changes one configuration into another. It has only the objects that are new or have
// changed, so the change of one server takes some hundred bytes, however large the configuration
// is.
type Patch struct {
	// Objects has the new objects of each list, in the order in which the runs place them, and
	// all settings.
	Objects config.Subset `json:"objects"`
	// These runs build the lists of the new configuration. A list without runs has not changed.
	VIPs         []Run `json:"vips,omitempty"`
	Neighbors    []Run `json:"neighbors,omitempty"`
	Nodes        []Run `json:"nodes,omitempty"`
	Certificates []Run `json:"certificates,omitempty"`
	Listeners    []Run `json:"listeners,omitempty"`
	Pools        []Run `json:"pools,omitempty"`
	Owners       []Run `json:"owners,omitempty"`
	Kubernetes   []Run `json:"kubernetes,omitempty"`
	// These have the runs of the children of large listeners and pools, by the object's name. In Objects, such an
	// object has only its new children: see NewFinePatch.
	Routes  map[string][]Run `json:"routes,omitempty"`
	Servers map[string][]Run `json:"servers,omitempty"`
}

// Run is a section of a list: elements that stay, and then new ones.
type Run struct {
	From int `json:"from,omitempty"` // the index of the first element that stays
	Keep int `json:"keep,omitempty"` // how many stay
	New  int `json:"new,omitempty"`  // how many new ones follow
}

// NewPatch returns the patch that changes a valid configuration into another one.
func NewPatch(c config.Config, to config.Config) Patch {
	p := Patch{Objects: config.Subset{Steering: to.Steering, History: to.History, Registry: to.Registry, AccessLog: to.AccessLog, Tracing: to.Tracing}}
	p.VIPs, p.Objects.VIPs = runsOf(c.VIPs, to.VIPs)
	p.Neighbors, p.Objects.Neighbors = runsOf(c.Neighbors, to.Neighbors)
	p.Nodes, p.Objects.Nodes = runsOf(c.Nodes, to.Nodes)
	p.Certificates, p.Objects.Certificates = runsOf(c.Certificates, to.Certificates)
	p.Listeners, p.Objects.Listeners = runsOf(c.Listeners, to.Listeners)
	p.Pools, p.Objects.Pools = runsOf(c.Pools, to.Pools)
	p.Owners, p.Objects.Owners = runsOf(c.Owners, to.Owners)
	p.Kubernetes, p.Objects.Kubernetes = runsOf(c.Kubernetes, to.Kubernetes)
	return p
}

// Apply returns the configuration that results from a patch, which must have been made for c.
// It shares the objects that have not changed with c.
func (p Patch) Apply(c config.Config) (config.Config, error) {
	p, err := p.whole(c)
	if err != nil {
		return c, err
	}
	c.Steering, c.History, c.Registry, c.AccessLog, c.Tracing = p.Objects.Steering, p.Objects.History, p.Objects.Registry, p.Objects.AccessLog, p.Objects.Tracing
	return c, errors.Join(
		patch(&c.VIPs, p.VIPs, p.Objects.VIPs), patch(&c.Neighbors, p.Neighbors, p.Objects.Neighbors),
		patch(&c.Certificates, p.Certificates, p.Objects.Certificates), patch(&c.Listeners, p.Listeners, p.Objects.Listeners),
		patch(&c.Pools, p.Pools, p.Objects.Pools), patch(&c.Owners, p.Owners, p.Objects.Owners),
		patch(&c.Kubernetes, p.Kubernetes, p.Objects.Kubernetes), patch(&c.Nodes, p.Nodes, p.Objects.Nodes),
	)
}

// runsOf returns the runs that make one list from another, and the new elements. Elements are
// identified by their names.
func runsOf[T any](from, to []T) (runs []Run, fresh []T) {
	for i, at := range objects.Match(from, to) {
		switch last := len(runs) - 1; {
		case at < 0:
			if last < 0 {
				runs, last = append(runs, Run{}), 0
			}
			runs[last].New++
			fresh = append(fresh, to[i])
		case last >= 0 && runs[last].New == 0 && runs[last].From+runs[last].Keep == at:
			runs[last].Keep++
		default:
			runs = append(runs, Run{From: at, Keep: 1})
		}
	}
	switch {
	case len(to) == 0 && len(from) > 0:
		return []Run{{}}, nil
	case len(runs) == 1 && runs[0] == Run{Keep: len(from)}:
		return nil, nil
	}
	return runs, fresh
}

// patch applies the runs to a list.
func patch[T any](list *[]T, runs []Run, fresh []T) error {
	if runs == nil && len(fresh) == 0 {
		return nil
	}
	old, size := *list, 0
	for _, r := range runs {
		if r.From < 0 || r.Keep < 0 || r.New < 0 || r.From > len(old) || r.Keep > len(old)-r.From || r.New > len(fresh) {
			return errForeignPatch
		}
		size += r.Keep + r.New
	}
	if size > len(old)+len(fresh) { // names are unique, so no element can be there twice
		return errForeignPatch
	}
	var out []T
	if size > 0 {
		out = make([]T, 0, size)
	}
	for _, r := range runs {
		if r.New > len(fresh) {
			return errForeignPatch
		}
		out = append(append(out, old[r.From:r.From+r.Keep]...), fresh[:r.New]...)
		fresh = fresh[r.New:]
	}
	if len(fresh) > 0 {
		return errForeignPatch
	}
	*list = out
	return nil
}

var errForeignPatch = errors.New("the patch was made for another configuration")

// Size returns about how many bytes a patch takes in memory and on disk.
func (p Patch) Size() int {
	return sizeOf(reflect.ValueOf(p))
}

func sizeOf(v reflect.Value) int {
	if v.IsZero() {
		return 0
	}
	size := 0
	switch v.Kind() {
	case reflect.String:
		return v.Len() + 16
	case reflect.Pointer:
		return sizeOf(v.Elem())
	case reflect.Struct:
		for i := range v.NumField() {
			size += sizeOf(v.Field(i))
		}
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return v.Len()
		}
		size = v.Len() * int(v.Type().Elem().Size()) // Empty fields take memory too, and a route has many.
		for i := range v.Len() {
			size += sizeOf(v.Index(i))
		}
	case reflect.Map:
		for key, value := range v.Seq2() {
			size += key.Len() + sizeOf(value)
		}
	}
	return size + 16
}

// NewFinePatch is like NewPatch, but for a large listener or pool, the patch has only the new or changed children.
func NewFinePatch(c config.Config, to config.Config) Patch {
	p := NewPatch(c, to)
	p.Routes = dropKnownChildren(c.Listeners, p.Objects.Listeners, routeList)
	p.Servers = dropKnownChildren(c.Pools, p.Objects.Pools, serverList)
	return p
}

// Fine reports whether a patch leaves out children of its objects.
func (p Patch) Fine() bool { return len(p.Routes)+len(p.Servers) > 0 }

// dropKnownChildren removes those children from large objects that their earlier versions have. It returns the runs that restore them.
func dropKnownChildren[T, C any](before, obj []T, children func(*T) *[]C) (all map[string][]Run) {
	for i := range obj {
		o := &obj[i]
		if !objects.IsLarge(o) {
			continue
		}
		old, list := objects.Find(before, objects.Name(o)), children(o)
		if old == nil {
			continue
		}
		runs, fresh := runsOf(*children(old), *list)
		if len(fresh) == len(*list) {
			continue
		}
		if runs == nil {
			runs = []Run{{Keep: len(*list)}}
		}
		if all == nil {
			all = map[string][]Run{}
		}
		all[objects.Name(o)], *list = runs, fresh
	}
	return all
}

// whole returns the same patch with whole objects. The patch must have been made for c.
func (p Patch) whole(c config.Config) (Patch, error) {
	err := errors.Join(
		restoreChildren(c.Listeners, &p.Objects.Listeners, p.Routes, routeList),
		restoreChildren(c.Pools, &p.Objects.Pools, p.Servers, serverList),
	)
	p.Routes, p.Servers = nil, nil
	return p, err
}

// restoreChildren undoes dropKnownChildren, in a copy of the objects.
func restoreChildren[T, C any](before []T, obj *[]T, all map[string][]Run, children func(*T) *[]C) error {
	if len(all) > 0 {
		*obj = slices.Clone(*obj)
	}
	for name, runs := range all {
		old, o := objects.Find(before, name), objects.Find(*obj, name)
		if old == nil || o == nil {
			return errForeignPatch
		}
		list := *children(old)
		if err := patch(&list, runs, *children(o)); err != nil {
			return err
		}
		*children(o) = list
	}
	return nil
}
