package convert

import (
	"encoding/json"
	"strings"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// Reach finds routes that no request can reach, because those before them take all that they ask
// for. Other load balancers ignore such rules, and Pharos refuses them. It is for listeners whose
// route_order is listed.
type Reach struct{ taken map[string]bool }

// Add adds the next route, and reports whether a request can reach it. It takes those hosts out of
// the route that an earlier one has already.
func (r *Reach) Add(route *registry.Route) bool {
	if r.taken == nil {
		r.taken = map[string]bool{}
	}
	path := "prefix " + strings.TrimSuffix(route.Path, "/")
	switch {
	case route.PathExact != "":
		path = "exact " + route.PathExact
	case route.PathRegex != "":
		path = "regex " + route.PathRegex
	case route.Path == "":
		path = ""
	}
	rest, err := json.Marshal(registry.Route{
		HostRegex: route.HostRegex, Methods: route.Methods, Headers: route.Headers, Cookies: route.Cookies, Query: route.Query, QueryRegex: route.QueryRegex, Sources: route.Sources,
	})
	if err != nil {
		return true // the document's check will say what is wrong
	}
	none, _ := json.Marshal(registry.Route{})
	hosts := route.Hosts
	if len(hosts) == 0 {
		hosts = []string{""}
	}
	var left []string
	for _, host := range hosts {
		if r.taken[""] || r.taken[host] || r.taken[host+"\n"+path] || r.taken[host+"\n"+path+"\n"+string(rest)] {
			continue
		}
		left = append(left, host)
		switch {
		case string(rest) != string(none):
			r.taken[host+"\n"+path+"\n"+string(rest)] = true
		case path != "":
			r.taken[host+"\n"+path] = true
		default:
			r.taken[host] = true
		}
	}
	if len(route.Hosts) > 0 {
		route.Hosts = left
	}
	return len(left) > 0
}
