package advice

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// A gap is a reason why BGP does not carry a VIP, or a part of it.
type gap struct {
	problem, remedy string
	whole           bool // No node announces the VIP.
}

// unannounced warns of the BGP VIPs that lack a neighbor. present is the configuration that next replaces.
// If members is empty, any node may be a member.
func unannounced(present, next config.Config, members []string) (all []string) {
	announced, arp := map[string]bool{}, map[string]bool{}
	for _, v := range present.VIPs {
		arp[v.Name] = v.Mode == config.ModeARP
		announced[v.Name] = arp[v.Name] || !gapOf(present, v, members).whole
	}
	// A document without neighbors may have thousands of VIPs, so those with the same gap share a warning.
	type finding struct {
		gap
		withdrawn bool
		kept      bool // The nodes hold such a change back, unless it removes all neighbors.
	}
	var order []finding
	vips := map[finding][]string{}
	for _, v := range next.VIPs {
		if v.Mode == config.ModeARP {
			continue
		}
		if g := gapOf(next, v, members); g.problem != "" {
			f := finding{gap: g, withdrawn: g.whole && announced[v.Name]}
			f.kept = f.withdrawn && (len(next.Neighbors) > 0 || arp[v.Name])
			if vips[f] = append(vips[f], v.Name); len(vips[f]) == 1 {
				order = append(order, f)
			}
		}
	}
	for _, f := range order {
		subject, is := "VIP "+some(vips[f]), "is"
		if len(vips[f]) > 1 {
			subject, is = "VIPs "+some(vips[f]), "are"
		}
		effect := is + " only partly announced"
		switch {
		case f.kept:
			effect = "would be withdrawn and become unreachable"
			f.remedy += "; until then, the nodes keep the settings that work"
		case f.withdrawn:
			effect = "will be withdrawn and become unreachable"
		case f.whole:
			effect = "will not be announced"
		}
		all = append(all, fmt.Sprintf("%s %s, because %s: %s", subject, effect, f.problem, f.remedy))
	}
	return all
}

// gapOf returns the zero gap unless one is certain. The family of a neighbor's address proves nothing, since a session
// carries both families. Nor are the nodes' own addresses known here: only next_hops can rule out a family.
func gapOf(c config.Config, v config.VIP, members []string) gap {
	if len(c.Neighbors) == 0 {
		return gap{"there is no BGP neighbor", "add your router to neighbors, or set mode: arp if you do not use BGP", true}
	}
	idle := slices.Clone(v.Nodes) // the selected nodes without a session
	lacking := map[string]bool{}  // the nodes without an ASN
	var member, v4, v6 bool
	for _, n := range c.Neighbors {
		nodes := n.Nodes
		if len(nodes) == 0 {
			nodes = slices.Concat(members, v.Nodes)
		}
		if len(nodes) == 0 {
			nodes = []string{""} // any node
		}
		for _, node := range nodes {
			if !v.SelectsNeighbor(n.Name) || !v.SelectsNode(node) {
				continue
			}
			if n.LocalASN == 0 && node != "" && c.Node(node).ASN == 0 {
				lacking[node] = true
				continue
			}
			idle = slices.DeleteFunc(idle, func(name string) bool { return name == node })
			if len(members) == 0 || slices.Contains(members, node) {
				hops, own := n.NextHops[node]
				member = true
				v4 = v4 || !own || slices.ContainsFunc(hops, netip.Addr.Is4)
				v6 = v6 || !own || slices.ContainsFunc(hops, netip.Addr.Is6)
			}
		}
	}
	lost := slices.DeleteFunc(slices.Clone(v.Addresses), func(a netip.Addr) bool { return a.Is4() && v4 || a.Is6() && v6 })
	switch {
	case len(lacking) > 0:
		return gap{"there is no ASN for " + some(slices.Sorted(maps.Keys(lacking))), "give each node an asn in the top-level nodes, or set the neighbor's local_asn", !member}
	case !member:
		return gap{"no member of the cluster (" + some(members) + ") is among the announcing nodes", "correct the names in neighbors[].nodes and vips[].nodes, or join those nodes", true}
	case len(lost) > 0:
		family := "IPv6"
		if lost[0].Is4() {
			family = "IPv4"
		}
		return gap{"no neighbor has an " + family + " next hop", "add an " + family + " address to the neighbor's next_hops", len(lost) == len(v.Addresses)}
	case len(idle) > 0:
		return gap{"there is no BGP neighbor for " + some(idle), "add each node of vips[].nodes to the nodes of a neighbor that the VIP is announced to", false}
	}
	return gap{}
}

// some lists the first few names.
func some(names []string) string {
	const few = 5
	if len(names) > few {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:few], ", "), len(names)-few)
	}
	return strings.Join(names, ", ")
}
