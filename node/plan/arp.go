package plan

import (
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/vip/owner"
)

// ARPVIPs returns the VIPs in ARP mode that this node may hold. members are the names of the
// members that vote on leases. open reports whether an address is served here. The holder treats
// the VIPs of a group as one VIP, so that they always move together.
func ARPVIPs(c config.Config, self nodefile.Config, members []string, open func(netip.Addr) bool, leaving bool) []holder.VIP {
	var out []holder.VIP
	for _, v := range c.VIPs {
		if v.Mode != config.ModeARP || !v.SelectsNode(self.Name) {
			continue
		}
		name := v.Name
		if v.Group != "" {
			name = "group/" + v.Group // no VIP has such a name
		}
		a := v.EffectiveARP()
		ranks := make(map[string]uint32, len(members))
		for _, m := range members {
			if v.SelectsNode(m) {
				_, priority := a.On(m)
				ranks[m] = holder.Rank(name, m, priority)
			}
		}
		on, priority := a.On(self.Name)
		var closed []netip.Addr
		for _, a := range v.Addresses {
			if !open(a) {
				closed = append(closed, a)
			}
		}
		is := holder.VIP{
			Name: name, Addresses: slices.Clone(v.Addresses), Silent: closed, Interface: on, Open: len(closed) < len(v.Addresses), Leaving: leaving,
			Policy: owner.Policy{
				Takeover: takeovers[a.Takeover], Preempt: *a.Preempt, PreemptDelay: *a.PreemptDelay,
				Lease: a.Lease, Place: holder.Place(self.Name, ranks),
			},
			Rank: holder.Rank(name, self.Name, priority),
		}
		if v.Group != "" {
			is.Group, is.Interface = []holder.GroupedVIP{{VIP: v.Name, Addresses: is.Addresses, Interface: on}}, ""
			if i := slices.IndexFunc(out, func(o holder.VIP) bool { return o.Name == name }); i >= 0 {
				out[i] = out[i].Join(is)
				continue
			}
		}
		out = append(out, is)
	}
	return out
}

var takeovers = map[config.Takeover]owner.Takeover{
	config.TakeoverStrict:     owner.Strict,
	config.TakeoverLastResort: owner.LastResort,
}
