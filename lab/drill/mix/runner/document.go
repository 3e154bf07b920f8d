package runner

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
	"github.com/pharos-lb/pharos/lab/topo"
)

// harmfulStall is the shortest pause of the machine that may look like a fault. BFD and the
// lease of the ARP VIP both expire after a second, and are renewed several times in it.
const harmfulStall = 400 * time.Millisecond

// vip returns the address of a mode's VIP. The topology has them too.
func vip(m judge.Mode) netip.Addr {
	if m == judge.ARP {
		return netip.AddrFrom4([4]byte{10, 0, 50, 100})
	}
	return netip.AddrFrom4([4]byte{198, 51, 100, 1})
}

// port returns the port of a plane's listeners and servers, which DSR and the tunnel cannot change.
func port(p judge.Plane) uint16 { return 8081 + uint16(slices.Index(judge.Planes(), p)) }

// document returns a site's configuration in a state. The first serving node holds the
// ARP VIP, so that a sequence moves it in the same way each time.
func (s *environment) document(site string, state plan.State) []byte {
	var b strings.Builder
	b.WriteString("vips:\n")
	for _, m := range s.Modes {
		fmt.Fprintf(&b, "  - {name: %s, addresses: [%s]", m, vip(m))
		if site != "" {
			b.WriteString(", site: active")
		}
		if m == judge.ARP {
			b.WriteString(", mode: arp, arp: {lease: 1s, preempt_delay: 200ms, nodes: [{name: n1, priority: 150}, {name: n2, priority: 125}]}")
		}
		b.WriteString("}\n")
	}
	if s.Topology == Fabric {
		b.WriteString(fabricNeighbors)
	} else if site != "" {
		b.WriteString(s.siteNeighbors(site))
	} else if slices.Contains(s.Modes, judge.BGP) {
		b.WriteString("neighbors:\n  - {name: tor1, address: 10.0.50.1, asn: 65000, local_asn: 65010, nodes: [n1, n2, n3], bfd: {interval: 200ms, multiplier: 5}}\n")
	}
	b.WriteString("listeners:\n")
	for _, l := range s.listeners() {
		dataplane := fmt.Sprintf("kernel, forward: {mode: %s}", l.Plane)
		if l.Plane == judge.User {
			dataplane = "user"
		}
		fmt.Fprintf(&b, "  - {name: %s, vip: %s, port: %d, protocol: tcp, pool: %s, dataplane: %s}\n", l, l.Mode, port(l.Plane), l.Plane, dataplane)
	}
	if state.ExtraListener {
		fmt.Fprintf(&b, "  - {name: extra, vip: %s, port: 9000, protocol: tcp, pool: %s}\n", s.Modes[0], s.Planes[0])
	}
	b.WriteString("pools:\n")
	for _, p := range s.Planes {
		fmt.Fprintf(&b, "  - name: %s\n    health_check: {interval: 400ms, timeout: 2s, fall: 2, rise: 1}\n    servers:\n", p)
		for _, server := range deploy.At(site, s.lab.NodesOf(topo.RoleBackend)) {
			name, weight := server.Name, 1
			if state.Server(name).Heavy {
				weight = 3
			}
			if !state.Server(name).Removed {
				fmt.Fprintf(&b, "      - {name: %s, address: \"%s:%d\", weight: %d}\n", name, s.addresses[name], port(p), weight)
			}
		}
	}
	return []byte(b.String())
}
