package runner

import (
	"context"
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// TwoSites is the name of the topology with two clusters. The steps act on the first, and the second must notice
// nothing. Like the fabric, it has no shared segment.
const TwoSites = "two-sites"

// siteNeighbors returns the sessions of a site's nodes, each with the router at the other end of its link.
func (s *environment) siteNeighbors(site string) string {
	text := "neighbors:\n"
	for _, n := range deploy.At(site, s.lab.NodesOf(topo.RoleNode)) {
		number := n.Addresses[0].As4()[1] // of the site
		text += fmt.Sprintf("  - {name: tor-%s, address: %s, asn: 6500%d, local_asn: 650%[3]d0, nodes: [%[1]s], bfd: {interval: 200ms, multiplier: 5}}\n", n.Name, n.Addresses[0].Prev(), number)
	}
	return text
}

// allSitesRouted returns an error unless a core router sends the VIP to all sites. No step may take a site out of service.
func (s *environment) allSitesRouted(ctx context.Context, core netns.Node) error {
	hops, err := deploy.RouterNextHops(ctx, s.lab, core.Name, vip(judge.BGP))
	if sites := s.lab.Sites(); err == nil && len(hops) != len(sites) {
		return fmt.Errorf("%s sends the VIP to %v instead of the sites %s", core.Name, hops, strings.Join(sites, ", "))
	}
	return err
}
