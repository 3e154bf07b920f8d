package plan

import (
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/vip/link"
)

// Entrances returns the Ethernet interfaces on which the clients of each address arrive.
// It leaves out the addresses that are not on lo.
func Entrances(c config.Config, self nodefile.Config, all []link.Interface) map[netip.Addr][]link.Interface {
	placed := map[netip.Addr]bool{}
	var routed []link.Interface
	uplinks := Uplinks(c, self, all)
	if len(self.Addresses) > 0 {
		self.Address = "" // Only the other nodes use the control address, which may be on a trusted interface.
	}
	own := OwnInterfaces(self, uplinks, all)
	for _, i := range all {
		if i.Name == "lo" {
			for _, p := range i.Addresses {
				placed[p.Addr()] = true
			}
		} else if len(i.MAC) == 6 && slices.Contains(own, i.Name) {
			routed = append(routed, i)
		}
	}
	entrances := map[netip.Addr][]link.Interface{}
	for _, v := range c.VIPs {
		named, _ := v.EffectiveARP().On(self.Name)
		for _, a := range v.Addresses {
			if !placed[a] {
				continue
			}
			if v.Mode != config.ModeARP {
				entrances[a] = routed
			} else if i, trouble := link.Choose(all, named, a); trouble == "" {
				entrances[a] = []link.Interface{i}
			}
		}
	}
	return entrances
}
