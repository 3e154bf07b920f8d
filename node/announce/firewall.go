package announce

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/vip/firewall"
)

// The nodes compare the ports that their firewalls refuse as they compare pools: see shortage.go. So a port that is closed on all
// nodes costs no node its VIP. The UDP port of HTTP/3 is only shown, since its clients fall back to TCP.
// A port that only some networks reach is worse than an open one, and better than a closed one. Whether clients use it does not
// count in the comparison, since a node that has withdrawn gets none.

// firewallLag is how much earlier or later than this node another one may notice the same change of its firewall.
const firewallLag = 2 * time.Second

// mostTold is how many refused ports a node names in its heartbeats, whose filter would otherwise fill up.
const mostTold = 24

// access is what a port needs of a firewall. Each kind is compared separately.
type access string

const (
	anybody   access = "@"     // some client can reach the port
	everybody access = "@all " // not only the networks that may reach the whole machine
)

var accesses = []access{anybody, everybody}

// toldSomePorts says that the firewall refuses a port that counts.
var toldSomePorts = member.Need{Pool: "@ports"}

// manyPorts says that more than mostTold ports lack the access, so any port may be among them.
func (a access) manyPorts() member.Need { return member.Need{Pool: string(a) + "ports", MinHealthy: 1} }

func (a access) need(p firewall.Port) member.Need { return member.Need{Pool: string(a) + p.String()} }

func isPortNeed(n member.Need) bool { return strings.HasPrefix(n.Pool, "@") }

func portOf(l *config.Listener, a netip.Addr) firewall.Port {
	return firewall.Port{AddrPort: netip.AddrPortFrom(a, l.Port), UDP: l.Protocol == config.ProtocolUDP}
}

// refuses reports whether the firewall of the node with these shortfalls may refuse an access to a port.
func refuses(told *member.Shortfalls, a access, p firewall.Port) bool {
	if told == nil || !told.Has(toldSomePorts) {
		return false
	}
	return told.Has(a.manyPorts()) || told.Has(a.need(p)) || a == everybody && refuses(told, anybody, p)
}

// countedPorts yields the ports that count for some addresses of a VIP.
func (s *snapshot) countedPorts(vip string, addresses []netip.Addr) iter.Seq[firewall.Port] {
	return func(yield func(firewall.Port) bool) {
		for _, l := range s.listeners[vip] {
			for _, a := range addresses {
				if s.Needs.counts(vip, l.Owner) && !yield(portOf(l, a)) {
					return
				}
			}
		}
	}
}

func (s *snapshot) isRefused(a access, p firewall.Port) bool {
	why, refused := s.Probes.Refused[p]
	return refused && (a == everybody || why.Closed())
}

// tellRefused adds the refused ports to the node's shortfalls.
func (s *snapshot) tellRefused() {
	if len(s.Probes.Refused) == 0 {
		return
	}
	for _, a := range accesses {
		var needs []member.Need
		for _, v := range s.Running.Snapshot.Config.VIPs {
			for p := range s.countedPorts(v.Name, v.Addresses) {
				implied := a == everybody && s.isRefused(anybody, p)
				if s.isRefused(a, p) && !implied && len(needs) <= mostTold {
					needs = append(needs, a.need(p))
				}
			}
		}
		if len(needs) > mostTold {
			needs = []member.Need{a.manyPorts()}
		}
		for _, need := range needs {
			s.shortage.told.Add(need)
			s.shortage.told.Add(toldSomePorts)
		}
	}
}

// comparePorts is like shortage.compare, for the ports at some addresses of a VIP, or for all those of its group.
func (s *snapshot) comparePorts(other member.Meta, v config.VIP, addresses []netip.Addr) (gains []member.Need, loses bool) {
	if !checksFirewall(other) || len(s.Probes.Refused) == 0 && !other.Shortfalls.Has(toldSomePorts) {
		return nil, false
	}
	ports := slices.Collect(s.countedPorts(v.Name, addresses))
	if v.Group != "" {
		for _, w := range s.Running.Snapshot.Config.VIPs {
			if w.Group == v.Group {
				ports = slices.AppendSeq(ports, s.countedPorts(w.Name, w.Addresses))
			}
		}
	}
	for _, p := range ports {
		for _, a := range accesses {
			switch theirs := refuses(other.Shortfalls, a, p); {
			case theirs && !refuses(&s.shortage.told, a, p):
				return nil, true
			case !theirs && s.isRefused(a, p):
				gains = append(gains, a.need(p))
			}
		}
	}
	return gains, false
}

// checksFirewall reports whether a node's release would tell of refused ports.
func checksFirewall(m member.Meta) bool { return m.Shortfalls != nil && m.Software != "" }

// seeFirewall adds what the firewall refuses at an address to its observation.
func (s *snapshot) seeFirewall(o *Observation, v config.VIP, a netip.Addr) {
	if len(s.Probes.Refused)+len(s.Probes.Unchecked) == 0 {
		return
	}
	closed, restricted := map[firewall.Port]firewall.Refusal{}, map[firewall.Port]firewall.Refusal{}
	for _, l := range s.listeners[v.Name] {
		port := portOf(l, a)
		for _, p := range []firewall.Port{port, {AddrPort: port.AddrPort, UDP: true}} {
			switch why, is := s.Probes.Refused[p]; {
			case is && why.Closed():
				closed[p] = why
			case is:
				restricted[p] = why
			}
		}
	}
	o.Refused, o.Restricted, o.Unused = describePorts(closed), describePorts(restricted), describePorts(firewall.Unused(restricted))
	inherited := !s.ProbeFrom.IsZero() && slices.Contains(s.Inherited, v.Name)
	for p := range s.countedPorts(v.Name, []netip.Addr{a}) {
		o.Blocked = o.Blocked || s.isRefused(anybody, p)
		o.FirewallPending = o.FirewallPending || s.Probes.Unchecked[p] && !inherited
	}
}

func describePorts(refused map[firewall.Port]firewall.Refusal) []string {
	if len(refused) == 0 {
		return nil
	}
	return []string{firewall.Describe(refused)}
}

// firewallHealth returns what the firewalls of this node and its peers leave of the site at an address.
func (s *snapshot) firewallHealth(v config.VIP, a netip.Addr, peers []*member.Meta) (health, Reason) {
	if len(s.Probes.Refused) == 0 {
		return intact, Reason{}
	}
	closed := 0
	for p := range s.countedPorts(v.Name, []netip.Addr{a}) {
		admits := func(m *member.Meta) bool { return !refuses(m.Shortfalls, anybody, p) }
		if s.isRefused(anybody, p) && !slices.ContainsFunc(peers, admits) {
			closed++
		}
	}
	switch {
	case closed > 0 && closed == len(s.listeners[v.Name]):
		return down, Reason{Code: ReasonSiteDown, Message: fmt.Sprintf("the firewalls of all nodes refuse all ports of %s", a)}
	case closed > 0 && v.Site != "":
		return partial, Reason{Code: ReasonSiteDegraded, Message: fmt.Sprintf("the firewalls of all nodes refuse a port of %s", a)}
	}
	return intact, Reason{}
}
