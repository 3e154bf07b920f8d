package configdoc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Kinds returns the kinds of objects that Select accepts, in the singular.
func Kinds() []string {
	return []string{
		diff.KindVIP, diff.KindNeighbor, diff.KindNode, diff.KindCertificate, diff.KindListener, diff.KindRoute,
		diff.KindPool, diff.KindServer, diff.KindOwner, diff.KindKubernetes, diff.KindSteering, diff.KindHistory, diff.KindRegistry, diff.KindAccessLog, diff.KindTracing,
	}
}

// Kind returns the kind that a user means by a word, which may be in the plural. An unknown one only loses its s.
func Kind(word string) string {
	if word = strings.ToLower(word); slices.Contains(Kinds(), word) {
		return word
	}
	return strings.TrimSuffix(word, "s")
}

// Select returns the objects of one kind from a configuration. The kind may be in the singular
// or the plural. If name is not empty, Select returns only the object with that name. It
// returns routes within their listeners and servers within their pools; their names are
// LISTENER/ROUTE and POOL/SERVER. If the kind is unknown or the name does not exist, the error
// helps to find the right one.
func Select(cfg config.Config, kind, name string) (kindFound string, selected config.Config, err error) {
	asked := kind
	kind = Kind(kind)
	var names []string
	switch kind {
	case diff.KindVIP:
		selected.VIPs, names = pick(cfg.VIPs, name, func(v config.VIP) string { return v.Name })
	case diff.KindNeighbor:
		selected.Neighbors, names = pick(cfg.Neighbors, name, func(n config.Neighbor) string { return n.Name })
	case diff.KindNode:
		name = strings.ToLower(name)
		selected.Nodes, names = pick(cfg.Nodes, name, func(n config.Node) string { return n.Name })
	case diff.KindCertificate:
		selected.Certificates, names = pick(cfg.Certificates, name, func(c config.Certificate) string { return c.Name })
	case diff.KindRoute:
		for _, listener := range cfg.Listeners {
			routes, found := pick(listener.Routes, name, func(r config.Route) string { return listener.Name + "/" + r.Name })
			names = append(names, found...)
			if len(routes) > 0 {
				listener.Routes = routes // listener is a copy
				selected.Listeners = append(selected.Listeners, listener)
			}
		}
	case diff.KindListener:
		selected.Listeners, names = pick(cfg.Listeners, name, func(l config.Listener) string { return l.Name })
	case diff.KindPool:
		selected.Pools, names = pick(cfg.Pools, name, func(p config.Pool) string { return p.Name })
	case diff.KindServer:
		for _, pool := range cfg.Pools {
			servers, found := pick(pool.Servers, name, func(s config.Server) string { return pool.Name + "/" + s.Name })
			names = append(names, found...)
			if len(servers) > 0 {
				pool.Servers = servers // pool is a copy
				selected.Pools = append(selected.Pools, pool)
			}
		}
	case diff.KindOwner:
		selected.Owners, names = pick(cfg.Owners, name, func(o config.Owner) string { return o.Name })
	case diff.KindKubernetes:
		selected.Kubernetes, names = pick(cfg.Kubernetes, name, func(k config.Kubernetes) string { return k.Name })
	case diff.KindSteering:
		steering := cfg.EffectiveSteering()
		selected.Steering, names = &steering, []string{config.SteeringName}
	case diff.KindHistory:
		history := cfg.EffectiveHistory()
		selected.History, names = &history, []string{config.HistoryName}
	case diff.KindRegistry:
		if selected.Registry = cfg.Registry; selected.Registry != nil {
			names = []string{config.RegistryName}
		}
	case diff.KindAccessLog:
		log := cfg.EffectiveAccessLog()
		selected.AccessLog, names = &log, []string{config.AccessLogName}
	case diff.KindTracing:
		if selected.Tracing = cfg.Tracing; selected.Tracing != nil {
			names = []string{config.TracingName}
		}
	default:
		return "", config.Config{}, fmt.Errorf("there is no kind %q: the kinds are %s", asked, strings.Join(Kinds(), ", "))
	}
	if name != "" && !slices.Contains(names, name) {
		return "", config.Config{}, fmt.Errorf("there is no %s %q: %s", kind, name, instead(kind, name, names))
	}
	return kind, selected, nil
}

// instead tells a user who has asked for an unknown name which names exist.
func instead(kind, name string, names []string) string {
	const mostListed = 20
	switch {
	case len(names) == 0:
		return "the configuration has none"
	case len(names) <= mostListed:
		return "the configuration has " + strings.Join(names, ", ")
	}
	if near := diag.Nearest(name, names); near != "" {
		return fmt.Sprintf("did you mean %q?", near)
	}
	return fmt.Sprintf("the configuration has %s, and \"pharos get %ss\" lists them", listing.Some(names), strings.TrimSuffix(kind, "s"))
}

// Containing returns a part of a configuration in which Select finds the same as in all of it. Listeners and pools
// stay whole, since the node has their JSON ready.
func Containing(cfg config.Config, kind, name string) config.Config {
	kind, selected, err := Select(cfg, kind, name)
	if err != nil {
		return cfg // The caller needs the other names for its message.
	}
	parent, _, _ := strings.Cut(name, "/")
	switch kind {
	case diff.KindRoute:
		selected.Listeners, _ = pick(cfg.Listeners, parent, func(l config.Listener) string { return l.Name })
	case diff.KindServer:
		selected.Pools, _ = pick(cfg.Pools, parent, func(p config.Pool) string { return p.Name })
	}
	return selected
}

// pick returns the elements with a name, or all elements if the name is empty, and the names of
// all.
func pick[T any](list []T, name string, nameOf func(T) string) (picked []T, names []string) {
	for _, element := range list {
		names = append(names, nameOf(element))
		if name == "" || nameOf(element) == name {
			picked = append(picked, element)
		}
	}
	return picked, names
}
