package runner

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Fabric is the name of the leaf-spine topology. It has no shared segment, so it has neither ARP mode nor DSR.
const Fabric = "fabric"

// fabricNeighbors is the part of the configuration that differs in the fabric.
const fabricNeighbors = `nodes: [{name: n1, asn: 65011}, {name: n2, asn: 65012}, {name: n3, asn: 65013}]
neighbors:
  - {name: uplink1, interface: eth1, asn: external, bfd: {interval: 200ms, multiplier: 5}}
  - {name: uplink2, interface: eth2, asn: external, bfd: {interval: 200ms, multiplier: 5}}
`

// openBuiltIn returns a built-in topology, with the campaign's BFD timers, and with servers that accept tunneled packets.
func openBuiltIn(name string) (*topo.Bundle, error) {
	bundle, err := topo.Open(name)
	if err != nil {
		return nil, err
	}
	edits := []string{
		"-interval 50\n", "-interval 200\n", "detect-multiplier 3\n", "detect-multiplier 5\n",
		`, "2001:db8:100::1"]`, "]", // the deployment must not wait for this VIP
	}
	nodes := map[string][]string{} // their addresses, by site
	for _, n := range bundle.Topology.Nodes {
		if n.Role == topo.RoleNode {
			nodes[n.Site()] = append(nodes[n.Site()], n.Addresses()[0].String())
		}
	}
	for _, n := range bundle.Topology.Nodes {
		if n.Role == topo.RoleBackend {
			edits = append(edits, strings.Join(n.Cmd, " ")+"\n      exec:\n",
				fmt.Sprintf("decap --from %s --vip %s\n      exec:\n        - ip addr add %[2]s/32 dev lo\n", strings.Join(nodes[n.Site()], ","), vip(judge.BGP)))
		}
	}
	return bundle.Edited(strings.NewReplacer(edits...))
}

// isolate makes the leaves drop a node's packets, or lets them through again. A filter on the node would come too
// late for its kernel data planes.
func (s *environment) isolate(ctx context.Context, node string, drop bool) (err error) {
	for _, p := range s.lab.PortsOf(node) {
		script := fault.Loss{On: p.Peer.Interface}.Script()
		text := script.Revert
		if drop {
			text = script.Break
		}
		if out, e := s.lab.Command(ctx, p.Peer.Node, "sh", "-c", text).CombinedOutput(); e != nil {
			err = errors.Join(err, fmt.Errorf("change the filter of %s: %w: %s", p.Peer, e, out))
		}
	}
	return err
}
