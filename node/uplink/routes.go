// Package uplink announces a node's own addresses, if they are on lo. The other members reach such a node only through
// these routes, so they must not depend on the cluster: not on a quorum, and not on a correct configuration.
package uplink

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/link"
)

// Peering is what a node needs to announce its own addresses. It is never changed. A nil Peering announces none.
type Peering struct {
	Neighbors []config.Neighbor      // all with which the node peers
	Routes    map[string][]bgp.Route // to the node's addresses, by neighbor
}

// In returns a configuration with the neighbors that the node really uses.
func (p *Peering) In(c config.Config) config.Config {
	if p != nil {
		c.Neighbors = p.Neighbors
	}
	return c
}

// AddTo returns a state that also has the routes. Call it last, so that nothing changes their attributes.
func (p *Peering) AddTo(s bgp.State) bgp.State {
	if p == nil {
		return s
	}
	s.Neighbors = slices.Clone(s.Neighbors)
	for i, n := range s.Neighbors {
		s.Neighbors[i].Routes = slices.Concat(p.Routes[n.Name], n.Routes)
	}
	return s
}

// routesTo returns the routes of the addresses. They have no attributes: a neighbor's communities, MED and prepending
// steer clients, and no-export among them would hide the node from the other members.
func routesTo(neighbors []config.Neighbor, self nodefile.Config, addresses []netip.Addr) map[string][]bgp.Route {
	own := map[string][]bgp.Route{}
	for _, n := range announcers(neighbors) {
		for _, a := range addresses {
			if r, refused, err := plan.RouteTo(n, config.VIP{}, self, a); refused == nil && err == nil {
				own[n.Name] = append(own[n.Name], bgp.Route{Prefix: r.Prefix, NextHop: r.NextHop})
			}
		}
	}
	return own
}

// announcers returns the neighbors that get the node's own addresses.
func announcers(all []config.Neighbor) []config.Neighbor {
	return slices.DeleteFunc(slices.Clone(all), func(n config.Neighbor) bool { return !n.AnnouncesNode() })
}

// onLoopback returns the addresses of the node file that are on lo, apart from VIPs.
func onLoopback(self nodefile.Config, interfaces []link.Interface, vips []netip.Addr) (out []netip.Addr) {
	for _, a := range self.AllAddresses() {
		if a.IsGlobalUnicast() && !slices.Contains(vips, a) && slices.ContainsFunc(interfaces, func(i link.Interface) bool { return i.Name == "lo" && i.Has(a) }) {
			out = append(out, a)
		}
	}
	return out
}

// onLink gives a neighbor on a numbered link the node's addresses on that link as next hops. A router cannot resolve a
// next hop on lo, since it learns the way to that from the same session.
func onLink(n config.Neighbor, self string, interfaces []link.Interface) config.Neighbor {
	i, _ := link.Choose(interfaces, "", n.Address)
	if _, set := n.NextHops[self]; set || i.Name == "" || i.Name == "lo" {
		return n
	}
	var hops []netip.Addr
	for _, p := range i.Addresses {
		if p.Addr().IsGlobalUnicast() {
			hops = append(hops, p.Addr())
		}
	}
	all := map[string][]netip.Addr{self: hops}
	maps.Copy(all, n.NextHops)
	n.NextHops = all
	return n
}
