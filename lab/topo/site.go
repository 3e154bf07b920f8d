package topo

import "slices"

// SiteLabel is the label for the site of a machine. The nodes of each site form a cluster of their own. A router without
// it is a core router, whose next hops are the routers of the sites.
const SiteLabel = "pharos.site"

// Site returns the site of the machine. It is empty if the machine belongs to none.
func (n Node) Site() string { return n.Labels[SiteLabel] }

// Sites returns the site of each cluster, in the file's order. A topology without sites has one, whose name is empty.
func (t *Topology) Sites() []string {
	var sites []string
	for _, n := range t.Nodes {
		if n.Role == RoleNode && !slices.Contains(sites, n.Site()) {
			sites = append(sites, n.Site())
		}
	}
	if len(sites) == 0 {
		return []string{""}
	}
	return sites
}

// sites reports machines whose site would leave it unclear which cluster they belong to.
func (p *parsing) sites(t *Topology, nodes place) {
	sites := t.Sites()
	for _, n := range t.Nodes {
		at, site := nodes.key(n.Name), n.Site()
		routed := slices.ContainsFunc(t.Nodes, func(r Node) bool { return r.Role == RoleRouter && r.Site() == site })
		switch {
		case site == "":
			if n.Role == RoleNode && len(sites) > 1 {
				p.errorf(at, "label %s is missing: if one node has a site, all nodes need one", SiteLabel)
			}
		case !namePattern.MatchString(site):
			p.errorf(at, "label %s is %q: use at most 32 characters from a-z, 0-9 and -", SiteLabel, site)
		case !slices.Contains(sites, site):
			p.errorf(at, "label %s is %q, but that site has no machine with the role %s", SiteLabel, site, RoleNode)
		case n.Role == RoleNode && !routed:
			p.errorf(at, "site %s has no router: give its router the label %s too", site, SiteLabel)
		}
	}
}
