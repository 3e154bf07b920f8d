package netns

import (
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/lab/topo"
)

// SwitchScript returns commands for "ip -batch" that create the bridge of a switch, in the
// switch's namespace and with its name. Each link of the switch becomes a port. The bridge
// forwards packets at once, since it has no spanning tree. It also has no multicast snooping,
// which would stop neighbor solicitations to machines that are not known to listen.
func SwitchScript(t *topo.Topology, n topo.Node) string {
	var b strings.Builder
	fmt.Fprintf(&b, "link add %s type bridge stp_state 0 forward_delay 0 mcast_snooping 0\n", n.Name)
	for _, port := range t.Ports(n.Name) {
		fmt.Fprintf(&b, "link set %s master %s\n", port.Interface, n.Name)
	}
	fmt.Fprintf(&b, "link set %s up\n", n.Name)
	return b.String()
}

// SwitchPort returns the switch and the port that a machine is connected to. It returns
// ErrNoNode if there is none.
func (l *Lab) SwitchPort(node string) (topo.Endpoint, error) {
	for _, link := range l.topology.Links {
		for _, ends := range [][2]topo.Endpoint{{link.A, link.B}, {link.B, link.A}} {
			if other, _ := l.topology.Node(ends[0].Node); ends[1].Node == node && other.Kind == topo.KindBridge {
				return ends[0], nil
			}
		}
	}
	return topo.Endpoint{}, fmt.Errorf("lab %s: %s is not connected to a switch: %w", l.state.Name, node, ErrNoNode)
}
