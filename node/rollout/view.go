package rollout

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/link"
)

// view answers the questions of one step. It reads each expensive fact once, and only if it is needed.
type view struct {
	Facts
	self nodefile.Config
	now  time.Time

	sessions   map[string]bgp.SessionStatus
	interfaces []link.Interface
	vips       map[netip.Addr]*config.VIP
}

func (v *view) session(neighbor string) bgp.SessionStatus {
	if v.sessions == nil {
		v.sessions = map[string]bgp.SessionStatus{}
		for _, s := range v.Sessions() {
			v.sessions[s.Neighbor] = s
		}
	}
	return v.sessions[neighbor]
}

func (v *view) up(n config.Neighbor) bool {
	s := v.session(n.Name)
	return s.Established && !s.Unacknowledged
}

// putOff reports whether a neighbor's session is down in a way that one of the router's timers could explain.
func (v *view) putOff(n config.Neighbor) bool {
	s := v.session(n.Name)
	return !s.Established && !s.Refused && !s.Unreached
}

func (v *view) hasSession() bool {
	return slices.ContainsFunc(v.Sessions(), func(s bgp.SessionStatus) bool { return s.Established })
}

// vip returns the configured VIP that has an address, or nil.
func (v *view) vip(a netip.Addr) *config.VIP {
	if v.vips == nil {
		v.vips = byAddress(v.Wanted.VIPs)
	}
	return v.vips[a]
}

func byAddress(vips []config.VIP) map[netip.Addr]*config.VIP {
	index := make(map[netip.Addr]*config.VIP, len(vips))
	for i := range vips {
		for _, a := range vips[i].Addresses {
			index[a] = &vips[i]
		}
	}
	return index
}

// neighborsOf returns the neighbors with which a node peers in a configuration.
func neighborsOf(c config.Config, node string) []config.Neighbor {
	return slices.Collect(c.NeighborsOf(node))
}

// assigned reports whether a node with these neighbors is meant to attract the traffic of a VIP.
func assigned(vip *config.VIP, node string, neighbors []config.Neighbor) bool {
	selected := func(n config.Neighbor) bool { return vip.SelectsNeighbor(n.Name) }
	return vip.SelectsNode(node) && (vip.Mode == config.ModeARP || slices.ContainsFunc(neighbors, selected))
}

// openAddresses returns the addresses that this node would announce to these neighbors.
func (v *view) openAddresses(neighbors []config.Neighbor) (open []netip.Addr) {
	for i := range v.Wanted.VIPs {
		if vip := &v.Wanted.VIPs[i]; vip.Mode == config.ModeBGP && assigned(vip, v.self.Name, neighbors) {
			open = append(open, vip.Addresses...)
		}
	}
	return slices.DeleteFunc(open, func(a netip.Addr) bool { return !v.Open(a) })
}

// obstacle returns why this node could not attract the traffic to an address of a VIP with these neighbors. It is empty if it could.
func (v *view) obstacle(vip *config.VIP, a netip.Addr, neighbors []config.Neighbor) string {
	if !assigned(vip, v.self.Name, neighbors) {
		return fmt.Sprintf("no other node serves %s with the new settings", a)
	}
	if vip.Mode == config.ModeARP {
		i, trouble := v.link(vip, a)
		if trouble == "" && !i.Carrier {
			return i.Name + " has no carrier"
		}
		return trouble
	}
	var why string
	for _, n := range neighbors {
		if !vip.SelectsNeighbor(n.Name) {
			continue
		}
		s := v.session(n.Name)
		_, refused, _ := plan.RouteTo(n, *vip, v.self, a) // The reconciler reports invalid attributes.
		switch {
		case !s.Established:
			why = down(n, s)
		case refused != nil && !slices.Contains(s.Announced, plan.PrefixOf(a)): // Package uplink may add a next hop.
			why = refused.Message
		case a.Is4() && s.NoIPv4 || a.Is6() && s.NoIPv6:
			why = fmt.Sprintf("neighbor %s has not negotiated the address family of %s", n.Name, a)
		default:
			return ""
		}
	}
	return why
}

// link returns the interface on which this node would answer for an address in ARP mode.
func (v *view) link(vip *config.VIP, a netip.Addr) (i link.Interface, trouble string) {
	if v.interfaces == nil {
		v.interfaces = v.Interfaces()
	}
	name, _ := vip.EffectiveARP().On(v.self.Name)
	return link.Choose(v.interfaces, name, a)
}

// down says why a neighbor has no session.
func down(n config.Neighbor, s bgp.SessionStatus) string {
	switch {
	case n.LocalASN == 0:
		return config.NoLocalASN
	case s.LastError != "":
		return s.LastError
	}
	return "no session with " + n.Name + " (" + n.Where() + ") has come up"
}

// hasHeir reports whether another node serves an address by the configured settings, so that this node may give it up.
func (v *view) hasHeir(vip *config.VIP, a netip.Addr) bool {
	// Two nodes that exchange VIPs both hold, and must not wait for each other. But two that both keep a removed neighbor must.
	strict := assigned(vip, v.self.Name, neighborsOf(v.Wanted, v.self.Name))
	return slices.ContainsFunc(v.Others, func(o member.Meta) bool {
		r := o.Rollout
		current := r.Settings == v.Settings || r.Settings == 0 && o.AppliedVersion >= v.Version || v.Canary
		// With very many VIPs, the heartbeat of a node that serves only some of them does not say which.
		well := o.WellAt(vip.Name, a) || o.AllUnwell && o.Ready && !o.Draining
		settled := r.Phase <= member.Proven && !(strict && r.Holding)
		return current && well && settled && assigned(vip, o.Name, neighborsOf(v.Wanted, o.Name))
	})
}

// selectsNobody reports whether a list of nodes names no member. It reports false while the members are not known.
func (v *view) selectsNobody(nodes []string) bool {
	isMember := func(name string) bool {
		alive := slices.ContainsFunc(v.Others, func(o member.Meta) bool { return o.Name == name })
		return alive || name == v.self.Name || slices.Contains(v.Members, name)
	}
	return len(nodes) > 0 && v.Members != nil && !slices.ContainsFunc(nodes, isMember)
}

const nobody = "its nodes name no member of the cluster"
