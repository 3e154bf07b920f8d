package advice

import (
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
)

// ineffectiveZones warns of zones that probably do not do what was meant. members is nil if they are not known.
func ineffectiveZones(c config.Config, members []string) (all []string) {
	ofNodes, ofServers := map[string]bool{}, map[string]bool{}
	for _, n := range c.Nodes {
		if n.Zone != "" && (members == nil || slices.Contains(members, n.Name)) {
			ofNodes[n.Zone] = true
		}
	}
	for p, ignored := range c.ZonedPools() {
		if ignored != "" {
			all = append(all, fmt.Sprintf("pool %s ignores the zones of its servers: %s", p.Name, ignored))
			continue
		}
		if len(ofNodes) == 0 {
			// One warning for all pools is enough.
			return append(all, fmt.Sprintf("servers of pool %s have a zone, but no node has one, so all nodes use them alike: set nodes[].zone", p.Name))
		}
		said := map[string]bool{"": true}
		for _, s := range p.AllServers() {
			if !said[s.Zone] && !ofNodes[s.Zone] && !s.Backup {
				said[s.Zone] = true
				all = append(all, fmt.Sprintf("server %s/%s is in zone %s, which no node has, so it gets no traffic from a node whose own zone is healthy: "+
					"check the spelling, or remove the server's zone", p.Name, s.Name, s.Zone))
			}
			ofServers[s.Zone] = true
		}
	}
	for _, n := range c.Nodes {
		if len(all) == 0 && len(ofServers) > 0 && ofNodes[n.Zone] && !ofServers[n.Zone] {
			all = append(all, fmt.Sprintf("node %s is in zone %s, which no server has: check the spelling", n.Name, n.Zone))
		}
	}
	return all
}
