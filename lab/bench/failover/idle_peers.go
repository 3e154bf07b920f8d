package failover

import (
	"context"
	"fmt"
	"net/netip"
	"path/filepath"
	"strings"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// This file has the programs that do the job of an idle node of the lab. HAProxy checks the servers of two pools,
// keepalived exchanges heartbeats and watches HAProxy, and BIRD announces the VIPs with BFD.

const birdDaemon = "/usr/sbin/bird" // path in Debian's package

// idlePeers starts the programs on each node, and waits until each node has its BFD session.
func idlePeers(ctx context.Context, lab *netns.Lab, vips []netip.Addr) error {
	m := &machines{lab: lab, programs: map[string][]program{}, running: map[string]*process{}}
	nodes := lab.NodesOf(topo.RoleNode)
	for i, n := range nodes {
		var err error
		if m.programs[n.Name], err = idlePrograms(lab, i, vips); err != nil {
			return err
		}
		if err := m.start(ctx, n.Name); err != nil {
			return err
		}
	}
	return await(ctx, upLimit, func(ctx context.Context) error {
		for _, n := range nodes {
			out, err := lab.Command(ctx, n.Name, "birdc", "-s", birdSocket(lab, n.Name), "show", "bfd", "sessions").CombinedOutput()
			if err != nil || !strings.Contains(string(out), " Up ") {
				return fmt.Errorf("%s has no BFD session: %s", n.Name, out)
			}
		}
		return nil
	})
}

func birdSocket(lab *netns.Lab, node string) string {
	return filepath.Join(lab.NodeDir(node), "bird.ctl")
}

// idlePrograms writes the configurations of the node with a number, and returns its programs.
func idlePrograms(lab *netns.Lab, i int, vips []netip.Addr) ([]program, error) {
	nodes := lab.NodesOf(topo.RoleNode)
	n, dir := nodes[i], lab.NodeDir(nodes[i].Name)
	own, router, err := lab.Cable(n.Name)
	if err != nil {
		return nil, err
	}
	gateway, err := neighborOf(lab, router.Node, n.Addresses[0])
	if err != nil {
		return nil, err
	}
	var others, routes, echo strings.Builder
	for _, other := range nodes {
		if other.Name != n.Name {
			fmt.Fprintf(&others, "        %s\n", other.Addresses[0])
		}
	}
	for _, vip := range vips {
		fmt.Fprintf(&routes, "    route %s/32 blackhole;\n", vip)
	}
	for _, b := range lab.NodesOf(topo.RoleBackend) {
		fmt.Fprintf(&echo, "    server %s %s:8081 check inter 500ms\n", b.Name, b.Addresses[0])
	}
	for name, text := range map[string]string{
		"haproxy.cfg":     haproxyConfig(httpPort, serversOf(lab)) + "\nlisten echo\n    mode tcp\n    bind :81\n" + echo.String(),
		"keepalived.conf": fmt.Sprintf(idleKeepalived, own.Interface, 150-10*i, n.Addresses[0], &others),
		"bird.conf":       fmt.Sprintf(idleBIRD, n.Addresses[0], &routes, gateway),
	} {
		if _, err := write(dir, name, text); err != nil {
			return nil, err
		}
	}
	socket := birdSocket(lab, n.Name)
	return []program{
		haproxyOf(filepath.Join(dir, "haproxy.cfg")),
		keepalivedOf(filepath.Join(dir, "keepalived.conf")),
		{name: "bird", argv: []string{birdDaemon, "-f", "-c", filepath.Join(dir, "bird.conf"), "-s", socket}, files: []string{socket}},
	}, nil
}

// idleKeepalived has a VRRP instance with an address that nobody uses, since BIRD announces the VIPs.
const idleKeepalived = `vrrp_track_process haproxy {
    process haproxy
}

vrrp_instance nodes {
    interface %s
    virtual_router_id 51
    priority %d
    unicast_src_ip %s
    unicast_peer {
%s    }
    virtual_ipaddress {
        192.0.2.254/32
    }
    track_process {
        haproxy
    }
}
`

// idleBIRD has the timers that Pharos has by default.
const idleBIRD = `router id %[1]s;
protocol device {}
protocol static {
    ipv4;
%[2]s}
protocol bfd {
    interface "*" { interval 50 ms; multiplier 3; };
}
protocol bgp {
    local %[1]s as 65010;
    neighbor %[3]s as 65000;
    hold time 3;
    connect delay time 1;
    connect retry time 1;
    error wait time 1, 1;
    bfd on;
    ipv4 { import none; export all; };
}
`

// withVIPs adds VIPs to the lab's document, each with a listener.
func withVIPs(document string, addresses []netip.Addr) string {
	vips, listeners := "\nvips:\n", "\nlisteners:\n"
	for i, a := range addresses {
		vips += fmt.Sprintf("  - {name: more%d, addresses: [%s]}\n", i, a)
		listeners += fmt.Sprintf("  - {name: more%d, vip: more%[1]d, port: %d, protocol: http, pool: web}\n", i, httpPort)
	}
	return strings.NewReplacer("\nvips:\n", vips, "\nlisteners:\n", listeners).Replace(document)
}
