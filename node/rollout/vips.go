package rollout

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/vip/link"
)

// The settings of a VIP need no attempt: the node can see beforehand whether the new ones would attract its traffic.

// keptVIP has the previous settings by which this node has attracted a VIP's traffic.
type keptVIP struct {
	Name      string       `json:"name"`      // the configured name
	Addresses []netip.Addr `json:"addresses"` // those that were served
	Mode      config.Mode  `json:"mode"`
	Nodes     []string     `json:"nodes,omitempty"`
	Neighbors []string     `json:"neighbors,omitempty"`
	ARP       *config.ARP  `json:"arp,omitempty"`

	InUse bool   `json:"in_use,omitempty"` // Otherwise they are kept in case the node returns to its previous neighbors.
	Cause string `json:"cause,omitempty"`  // why the new settings have failed

	since time.Time
}

// in returns a VIP with the kept settings.
func (k keptVIP) in(v config.VIP) config.VIP {
	v.Mode, v.Nodes, v.Neighbors, v.ARP = k.Mode, k.Nodes, k.Neighbors, k.ARP
	return v
}

// sameWay reports whether two VIPs reach a node in the same way.
func sameWay(a, b *config.VIP, node string) bool {
	if a.Mode != b.Mode || a.SelectsNode(node) != b.SelectsNode(node) || !slices.Equal(a.Neighbors, b.Neighbors) {
		return false
	}
	if a.Mode != config.ModeARP || a.ARP == b.ARP {
		return true
	}
	one, _ := a.EffectiveARP().On(node)
	other, _ := b.EffectiveARP().On(node)
	return one == other
}

// planVIPs keeps the settings of the VIPs that this node serves, and that change. A VIP is recognized by its addresses, so
// a new name makes no difference.
func (m *Machine) planVIPs(v *view) {
	earlier := map[netip.Addr]keptVIP{}
	for _, k := range m.VIPs {
		for _, a := range k.Addresses {
			earlier[a] = k
		}
	}
	previous, neighbors := byAddress(m.wanted.VIPs), neighborsOf(m.In(m.wanted), v.self.Name)
	m.VIPs = nil
	for i := range v.Wanted.VIPs {
		vip := &v.Wanted.VIPs[i]
		var kept keptVIP
		var served []netip.Addr
		for _, a := range vip.Addresses {
			was := previous[a]
			if k, is := earlier[a]; is {
				kept = k
			} else if was != nil && !sameWay(was, vip, v.self.Name) && v.Open(a) && v.obstacle(was, a, neighbors) == "" {
				kept = keptVIP{Mode: was.Mode, Nodes: was.Nodes, Neighbors: was.Neighbors, ARP: was.ARP}
			} else {
				continue
			}
			served = append(served, a)
		}
		if len(served) > 0 && !sameWay(new(kept.in(*vip)), vip, v.self.Name) {
			kept.Name, kept.Addresses = vip.Name, served
			m.VIPs = append(m.VIPs, kept)
		}
	}
}

func (m *Machine) stepVIPs(v *view) {
	if len(m.VIPs) == 0 {
		return
	}
	usable, underWay := m.usable(v), m.underWay()
	inUse := neighborsOf(State{Moves: m.Moves}.In(v.Wanted), v.self.Name)
	var left []keptVIP
	for _, k := range m.VIPs {
		vip := v.vip(k.Addresses[0])
		if vip == nil { // The part of its owner does not run.
			continue
		}
		why, certain := k.obstacle(v, vip, usable)
		k.InUse = why != "" && assigned(new(k.in(*vip)), v.self.Name, inUse)
		if k.since.IsZero() || underWay {
			k.since = v.now
		}
		if certain || v.now.Sub(k.since) >= limit {
			k.Cause = why
		}
		if k.InUse || len(m.Moves) > 0 {
			left = append(left, k)
		}
	}
	m.VIPs = left
}

// obstacle says why the configured settings would lose an address. certain means that waiting a moment will not help.
func (k keptVIP) obstacle(v *view, vip *config.VIP, usable []config.Neighbor) (why string, certain bool) {
	if v.selectsNobody(vip.Nodes) {
		return nobody, true
	}
	here := assigned(vip, v.self.Name, neighborsOf(v.Wanted, v.self.Name))
	for _, a := range k.Addresses {
		if !here && v.hasHeir(vip, a) {
			continue
		}
		arp := here && vip.Mode == config.ModeARP
		if why = v.obstacle(vip, a, usable); why == "" && arp && k.Mode == config.ModeARP {
			why = leavesSubnet(v, new(k.in(*vip)), vip, a)
		}
		if why != "" {
			return why, arp
		}
	}
	return "", false
}

// leavesSubnet catches the name of another interface that exists: the previous one is in the VIP's subnet, and the new one is not.
func leavesSubnet(v *view, was, is *config.VIP, a netip.Addr) string {
	inSubnet := func(i link.Interface) bool {
		return slices.ContainsFunc(i.Addresses, func(p netip.Prefix) bool { return p.Contains(a) && !p.IsSingleIP() })
	}
	from, _ := v.link(was, a)
	if to, _ := v.link(is, a); inSubnet(from) && !inSubnet(to) {
		return fmt.Sprintf("%s has no address in the subnet of %s, but %s has", to.Name, a, from.Name)
	}
	return ""
}
