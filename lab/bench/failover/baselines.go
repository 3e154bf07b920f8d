package failover

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

const (
	httpPort    = 80
	backendPort = 8080
	frrDaemons  = "/usr/lib/frr" // directory of the daemons in Debian's package
)

// prepare returns the contender's programs for each node, ready to start, in the order of the
// topology.
func (c Contender) prepare(lab *netns.Lab) (*machines, error) {
	m := &machines{lab: lab, programs: map[string][]program{}, running: map[string]*process{}}
	for i, n := range lab.NodesOf(topo.RoleNode) {
		dir := lab.NodeDir(n.Name)
		haproxy, err := write(dir, "haproxy.cfg", haproxyConfig(httpPort, serversOf(lab)))
		if err != nil {
			return nil, err
		}
		m.programs[n.Name] = []program{haproxyOf(haproxy)}
		announcers := c.announceByBGP
		if c.Segment {
			announcers = c.announceByVRRP
		}
		announcing, err := announcers(lab, n, i)
		if err != nil {
			return nil, err
		}
		m.programs[n.Name] = append(m.programs[n.Name], announcing...)
	}
	return m, nil
}

// serversOf returns the web servers of a lab.
func serversOf(lab *netns.Lab) (servers []server) {
	for _, b := range lab.NodesOf(topo.RoleBackend) {
		servers = append(servers, server{b.Name, netip.AddrPortFrom(b.Addresses[0], backendPort)})
	}
	return servers
}

func haproxyOf(config string) program {
	return program{name: "haproxy", argv: []string{"haproxy", "-db", "-f", config}, port: httpPort}
}

// announceByVRRP returns keepalived for a node. The first node is the VIP's home.
func (c Contender) announceByVRRP(lab *netns.Lab, n netns.Node, i int) ([]program, error) {
	own, _, err := lab.Cable(n.Name)
	if err != nil {
		return nil, err
	}
	k := keepalivedNode{name: n.Name, device: own.Interface, priority: 150 - 10*i, advert: c.advert, vip: lab.VIPs()[0]}
	conf, err := write(lab.NodeDir(n.Name), "keepalived.conf", k.config())
	if err != nil {
		return nil, err
	}
	return []program{keepalivedOf(conf)}, nil
}

func keepalivedOf(conf string) program {
	// Each node needs files of its own, since all nodes use the same file system here.
	dir := filepath.Dir(conf)
	parent, child := filepath.Join(dir, "keepalived.pid"), filepath.Join(dir, "vrrp.pid")
	argv := []string{"keepalived", "--dont-fork", "--log-console", "--vrrp", "--use-file", conf, "--pid", parent, "--vrrp_pid", child}
	return program{name: "keepalived", argv: argv, files: []string{parent, child}, announces: true}
}

// inVTYGroup is a script that runs an FRR daemon as root. It mounts another /etc/group, in
// which root is in the group that FRR requires. Package netns does the same for the router.
const inVTYGroup = `mount --bind "$0" /etc/group && exec "$@"`

// announceByBGP returns FRR's bgpd for a node, with zebra, which it needs, and bfdd if the contender has BFD.
func (c Contender) announceByBGP(lab *netns.Lab, n netns.Node, _ int) ([]program, error) {
	_, router, err := lab.Cable(n.Name)
	if err != nil {
		return nil, err
	}
	gateway, err := neighborOf(lab, router.Node, n.Addresses[0])
	if err != nil {
		return nil, err
	}
	dir := lab.NodeDir(n.Name)
	group, err := write(dir, "group", "root:x:0:\nfrrvty:x:0:root\n")
	if err != nil {
		return nil, err
	}
	b := bgpdNode{name: n.Name, address: n.Addresses[0], router: gateway, asn: 65010, remote: 65000, vip: lab.VIPs()[0], bfd: c.bfd > 0}
	bus := filepath.Join(dir, "zserv.api")
	var programs []program
	for _, d := range []struct{ name, config, socket string }{
		{"zebra", zebraConfig(n.Name), bus},
		{"bfdd", strings.Join(bfdProfile(c.bfd), "\n") + "\n", filepath.Join(dir, "bfdd.vty")},
		{"bgpd", b.config(), filepath.Join(dir, "bgpd.vty")},
	} {
		if d.name == "bfdd" && !b.bfd {
			continue
		}
		conf, err := write(dir, d.name+".conf", d.config)
		if err != nil {
			return nil, err
		}
		argv := []string{
			"unshare", "--mount", "sh", "-c", inVTYGroup, group, filepath.Join(frrDaemons, d.name), "-u", "root", "-g", "root",
			"-f", conf, "-i", filepath.Join(dir, d.name+".pid"), "-z", bus, "--vty_socket", dir, "-P", "0",
		}
		if d.name == "bfdd" {
			argv = append(argv, "--bfdctl", filepath.Join(dir, "bfdd.sock"))
		}
		programs = append(programs, program{name: d.name, argv: argv, files: []string{d.socket}, announces: d.name == "bgpd", realTime: d.name == "bfdd"})
	}
	return programs, nil
}

// configureRouters gives the routers of a lab the contender's BFD timers. For nodes that do not speak BFD, it turns
// BFD off, since FRR 10.3 would refuse their BGP sessions.
func (c Contender) configureRouters(ctx context.Context, lab *netns.Lab) error {
	lines := bfdProfile(c.bfd)
	if c.bfd == 0 {
		lines = []string{"router bgp 65000", "no neighbor NODES bfd profile nodes", "no neighbor NODES bfd"}
	}
	argv := []string{"vtysh", "-c", "configure"}
	for _, line := range lines {
		argv = append(argv, "-c", line)
	}
	for _, r := range lab.NodesOf(topo.RoleRouter) {
		if out, err := lab.Command(ctx, r.Name, argv...).CombinedOutput(); err != nil {
			return fmt.Errorf("configure BFD on %s: %w: %s", r.Name, err, out)
		}
	}
	return nil
}

// neighborOf returns a router's address in the /24 network of a node.
func neighborOf(lab *netns.Lab, router string, node netip.Addr) (netip.Addr, error) {
	subnet, err := node.Prefix(24)
	if err != nil {
		return netip.Addr{}, err
	}
	for _, n := range lab.NodesOf(topo.RoleRouter) {
		for _, a := range n.Addresses {
			if n.Name == router && subnet.Contains(a) {
				return a, nil
			}
		}
	}
	return netip.Addr{}, fmt.Errorf("%s has no address in %s", router, subnet)
}

func write(dir, name, text string) (string, error) {
	file := filepath.Join(dir, name)
	return file, os.WriteFile(file, []byte(text), 0o644)
}

// upLimit is the longest wait until all nodes are ready.
const upLimit = time.Minute

// announced starts all programs behind a router, and waits until the router has all nodes as
// next hops.
func (m *machines) announced(ctx context.Context) error {
	vip := m.lab.VIPs()[0]
	for node := range m.programs {
		// Each node has the VIP as an address of its own, as with Pharos.
		if out, err := m.lab.Command(ctx, node, "ip", "addr", "add", netip.PrefixFrom(vip, vip.BitLen()).String(), "dev", "lo").CombinedOutput(); err != nil {
			return fmt.Errorf("add VIP %s to %s: %w: %s", vip, node, err, out)
		}
		if err := m.start(ctx, node); err != nil {
			return err
		}
	}
	return awaitAllNodes(ctx, m.lab, vip)
}

// awaitAllNodes waits until the router has all nodes as next hops of a VIP.
func awaitAllNodes(ctx context.Context, lab *netns.Lab, vip netip.Addr) error {
	return await(ctx, upLimit, func(ctx context.Context) error {
		hops, err := deploy.RouterNextHops(ctx, lab, lab.NodesOf(topo.RoleRouter)[0].Name, vip)
		if nodes := len(lab.NodesOf(topo.RoleNode)); err == nil && len(hops) != nodes {
			err = fmt.Errorf("the router sends VIP %s to %v, want all %d nodes", vip, hops, nodes)
		}
		return err
	})
}

// awaitBFD waits until the router has a BFD session with each node, at the contender's interval. A session starts at
// one packet a second, so a fault before that would take seconds to detect.
func (c Contender) awaitBFD(ctx context.Context, lab *netns.Lab) error {
	return await(ctx, upLimit, func(ctx context.Context) error {
		out, err := lab.Command(ctx, lab.NodesOf(topo.RoleRouter)[0].Name, "vtysh", "-c", "show bfd peers json").Output()
		if err != nil {
			return fmt.Errorf("read the router's BFD sessions: %w", err)
		}
		var peers []struct {
			Status   string `json:"status"`
			Receive  int64  `json:"receive-interval"`
			Transmit int64  `json:"remote-transmit-interval"`
		}
		if err := json.Unmarshal(out, &peers); err != nil {
			return fmt.Errorf("read the router's BFD sessions: %w", err)
		}
		up := 0
		for _, p := range peers {
			if p.Status == "up" && max(p.Receive, p.Transmit) == c.bfd.Milliseconds() {
				up++
			}
		}
		if nodes := len(lab.NodesOf(topo.RoleNode)); up != nodes {
			return fmt.Errorf("%d of %d nodes have a BFD session at %v", up, nodes, c.bfd)
		}
		return nil
	})
}

// atHomeFor is how long the VIP must have been on its home node before a fault, without an
// announcement by another node. keepalived repeats its announcement after 5 s.
const atHomeFor = 1500 * time.Millisecond

// shared starts all programs on a segment.
func (m *machines) shared(ctx context.Context) error {
	for _, n := range m.lab.NodesOf(topo.RoleNode) {
		if err := m.start(ctx, n.Name); err != nil {
			return err
		}
	}
	return nil
}

// atHome waits until the VIP has been on its home node for a while.
func atHome(ctx context.Context, lab *netns.Lab, long time.Duration) error {
	vip, home := lab.VIPs()[0], lab.NodesOf(topo.RoleNode)[0].Name
	var since time.Time
	return await(ctx, upLimit, func(ctx context.Context) error {
		holder, err := deploy.Holder(ctx, lab, vip)
		switch {
		case err != nil:
			return err
		case holder != home:
			since = time.Time{}
			return fmt.Errorf("VIP %s is held by %q, but should be held by %s", vip, holder, home)
		case since.IsZero():
			since = time.Now()
		}
		if time.Since(since) < long {
			return fmt.Errorf("VIP %s has not been on %s long enough", vip, home)
		}
		return nil
	})
}
