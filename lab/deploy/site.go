package deploy

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// At returns those of the machines that belong to a site.
func At(site string, machines []netns.Node) []netns.Node {
	return slices.DeleteFunc(slices.Clone(machines), func(n netns.Node) bool { return n.Site != site })
}

// convergeCore waits until each core router sends every VIP to all its active sites or, if it has none, to all its standbys.
func convergeCore(ctx context.Context, lab Lab, progress func(string)) error {
	active, all := map[netip.Addr]int{}, map[netip.Addr]int{}
	for _, site := range lab.Sites() {
		for _, vip := range lab.VIPsAt(site) {
			if all[vip.Address]++; !vip.Standby {
				active[vip.Address]++
			}
		}
	}
	d := &deployment{lab: lab, nodes: lab.NodesOf(topo.RoleNode)}
	for _, core := range At("", lab.NodesOf(topo.RoleRouter)) {
		for _, vip := range lab.VIPs() {
			want := cmp.Or(active[vip], all[vip])
			err := d.await(ctx, func(ctx context.Context) error {
				hops, err := RouterNextHops(ctx, lab, core.Name, vip)
				if err == nil && len(hops) != want {
					err = fmt.Errorf("the router has %d next hops %v", len(hops), hops)
				}
				return err
			})
			if err != nil {
				return fmt.Errorf("lab %s: wait for router %s to send VIP %s to %d sites: %w", lab.Name(), core.Name, vip, want, err)
			}
		}
		progress(core.Name + " sends the VIPs to their active sites")
	}
	return nil
}
