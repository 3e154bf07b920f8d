package incremental

import (
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/internal/objects"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// affected returns the part of the configuration in which the new objects could make a node refuse it. Refusals must not
// depend on anything else. The part has the settings, these objects, and all objects to which they refer:
//
//   - the new objects, and those that use a new certificate;
//   - the neighbors and the listeners of the same VIP, if a listener is new, since they may need its port;
//   - all listeners with dataplane kernel, if one of them or its pool is new, since they share the kernel's tables.
//
// Large objects may lack children that have not changed: see rivals and dropOldServers.
func (r *revision) affected(before config.Config) config.Config {
	all, wanted, vips, certificates := r.config, map[objects.ID]bool{}, map[string]bool{}, false
	for _, one := range r.added {
		objects.Each(&one.alone, func(o objects.ID, _ reflect.Value) { wanted[o] = true })
		for _, l := range one.alone.Listeners {
			vips[l.VIP] = true
		}
		certificates = certificates || len(one.alone.Certificates) > 0
	}
	kernel := slices.ContainsFunc(all.Listeners, func(l config.Listener) bool {
		return l.Dataplane == config.DataplaneKernel && (wanted[objects.ID{List: "listeners", Name: l.Name}] || wanted[objects.ID{List: "pools", Name: l.Pool}])
	})
	for _, l := range all.Listeners {
		if vips[l.VIP] || kernel && l.Dataplane == config.DataplaneKernel {
			wanted[objects.ID{List: "listeners", Name: l.Name}] = true
		}
	}
	objects.Each(&all, func(o objects.ID, v reflect.Value) {
		if o.List == "neighbors" && len(vips) > 0 {
			wanted[o] = true
		} else if certificates {
			objects.References(v, "", func(to objects.ID) {
				if to.List == "certificates" && wanted[to] {
					wanted[o] = true
				}
			})
		}
	})
	all.Listeners = slices.Clone(all.Listeners)
	for i := range all.Listeners {
		if l := &all.Listeners[i]; objects.IsLarge(l) {
			l.Routes = competingRoutes(objects.Find(before.Listeners, l.Name), l)
		}
	}
	part := only(all, wanted)
	if !slices.ContainsFunc(part.Listeners, func(l config.Listener) bool { return l.Dataplane == config.DataplaneKernel }) {
		dropOldServers(before.Pools, part.Pools)
	}
	return part
}

// competingRoutes returns the new or moved routes of a listener, and those that may compete with them for a request. Only these can make
// a route unreachable. It returns all routes if a setting other than tls has changed. was may be nil.
func competingRoutes(was, is *config.Listener) []config.Route {
	switch {
	case was == nil:
		return is.Routes
	case objects.Identical(was, is):
		return nil
	}
	settings := objects.Childless(*is)
	if settings.TLS = was.TLS; !reflect.DeepEqual(settings, objects.Childless(*was)) {
		return is.Routes
	}
	canonical := func(host string) string { return strings.TrimSuffix(strings.ToLower(host), ".") }
	general := func(r *config.Route) bool {
		return len(r.Hosts) == 0 || slices.ContainsFunc(r.Hosts, func(host string) bool { return strings.HasPrefix(host, "*") })
	}
	routes := objects.IndexesByName(is.Routes)
	for i := range was.Routes { // An inner route's exclusions may name the rules of a WAF that is gone, or has moved.
		if r := &was.Routes[i]; r.WAF != nil {
			if at, stays := routes[r.Name]; !stays || !slices.Equal(r.Hosts, is.Routes[at].Hosts) {
				return is.Routes
			}
		}
	}
	hosts, last := map[string]bool{}, -1
	for i, at := range objects.Match(was.Routes, is.Routes) {
		switch r := &is.Routes[i]; {
		case at > last:
			last = at
		case general(r):
			return is.Routes
		default:
			for _, host := range r.Hosts {
				hosts[canonical(host)] = true
			}
		}
	}
	return objects.Filter(is.Routes, func(i int) bool {
		return general(&is.Routes[i]) || slices.ContainsFunc(is.Routes[i].Hosts, func(host string) bool { return hosts[canonical(host)] })
	})
}

// dropOldServers removes the unchanged servers from pools whose settings are unchanged, if they are large or an owner's: a shared
// listener refers to the pools of all owners. Outside of the kernel's tables, one server cannot be refused because of
// another. Those with their own connection stay, since its certificate may be new.
func dropOldServers(before, pools []config.Pool) {
	indexes := objects.IndexesByName(before)
	for i := range pools {
		p := &pools[i]
		at, known := indexes[p.Name]
		if !known || !objects.IsLarge(p) && p.Owner == config.Platform {
			continue
		}
		if was := &before[at]; objects.Identical(was, p) || checksAlike(was, p) {
			places := objects.Match(was.Servers, p.Servers)
			p.Servers = objects.Filter(p.Servers, func(k int) bool { return places[k] < 0 || p.Servers[k].Connection != nil })
		}
	}
}

// only returns the settings, the wanted objects, and those to which they refer. It adds the latter to wanted.
func only(c config.Config, wanted map[objects.ID]bool) config.Config {
	done := make(map[objects.ID]bool, len(wanted))
	for before := -1; len(wanted) > before; {
		before = len(wanted)
		objects.Each(&c, func(o objects.ID, v reflect.Value) {
			if wanted[o] && !done[o] && o.List != "owners" { // No refusal depends on what else a grant names.
				done[o] = true
				objects.References(v, "", func(to objects.ID) { wanted[to] = true })
			}
		})
	}
	objects.EachList(&c, func(key string, list reflect.Value) {
		kept := reflect.Zero(list.Type())
		for i := range list.Len() {
			if wanted[objects.ID{List: key, Name: schema.NameIn(list.Index(i))}] {
				kept = reflect.Append(kept, list.Index(i))
			}
		}
		list.Set(kept)
	})
	return c
}
