package campaign

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/arpwatch"
	"github.com/pharos-lb/pharos/lab/drill/heldby"
	"github.com/pharos-lb/pharos/lab/drill/inlab"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Environment is a cluster whose VIPs are in mode arp, with the switch between its nodes.
type Environment interface {
	// Name returns a name for people, such as "lab l2".
	Name() string
	// Nodes returns the nodes that the campaign breaks.
	Nodes() []string
	// Addresses returns the addresses of the VIPs.
	Addresses() []netip.Addr
	// Holders returns the names of the nodes by their hardware addresses.
	Holders() map[arpwatch.MAC]string
	// Sniffer returns a command that runs "pharos lab arpwatch" with these further arguments.
	// It runs where it can receive the packets of each node during every fault.
	Sniffer(ctx context.Context, args ...string) *exec.Cmd
	// Fault returns an injector for a fault.
	Fault(f Fault) (fault.Injector, error)
	// Strict changes the configuration so that the cluster holds its VIPs strictly (takeover:
	// strict). restore restores the original settings.
	Strict(ctx context.Context) (restore func(context.Context) error, err error)
}

// On the segment, the sniffer acts as a machine of its own. These are its addresses, which
// the topology does not use.
const (
	snifferMAC  = "02:70:68:61:72:6f"
	snifferIPv4 = "10.0.50.98"
	snifferIPv6 = "2001:db8:50::98"
)

// Lab is the Environment of a running lab in network namespaces.
type Lab struct {
	lab     *netns.Lab
	binary  string
	sw      string            // the switch
	ports   map[string]string // ports of the switch, by node
	nodes   []string
	holders map[arpwatch.MAC]string
}

// NewLab returns the Environment of a lab. binary is the program pharos that runs the sniffer. It
// must have the caller's version. NewLab returns an error if the lab's nodes are not
// connected to a switch, or if the lab has no VIP.
func NewLab(ctx context.Context, lab *netns.Lab, binary string) (*Lab, error) {
	l := &Lab{lab: lab, binary: binary, ports: map[string]string{}, holders: map[arpwatch.MAC]string{}}
	if len(lab.VIPs()) == 0 {
		return nil, fmt.Errorf("lab %s has no VIP", lab.Name())
	}
	for _, n := range lab.NodesOf(topo.RoleNode) {
		_, port, err := lab.Cable(n.Name)
		if err != nil {
			return nil, err
		}
		if i := slices.IndexFunc(lab.NodesOf(topo.RoleSwitch), func(s netns.Node) bool { return s.Name == port.Node }); i < 0 || l.sw != "" && l.sw != port.Node {
			return nil, fmt.Errorf("lab %s: a campaign needs all nodes on one switch, but %s is connected to %s: start a suitable lab with `pharos lab up --topology l2`", lab.Name(), n.Name, port.Node)
		}
		address, err := lab.HardwareAddress(ctx, n.Name)
		if err != nil {
			return nil, err
		}
		mac, err := arpwatch.ParseMAC(address)
		if err != nil {
			return nil, fmt.Errorf("hardware address of %s: %w", n.Name, err)
		}
		l.sw, l.ports[n.Name], l.holders[mac] = port.Node, port.Interface, n.Name
		l.nodes = append(l.nodes, n.Name)
	}
	return l, nil
}

// Name implements Environment.
func (l *Lab) Name() string { return "lab " + l.lab.Name() }

// Nodes implements Environment.
func (l *Lab) Nodes() []string { return l.nodes }

// Addresses implements Environment.
func (l *Lab) Addresses() []netip.Addr { return l.lab.VIPs() }

// Holders implements Environment.
func (l *Lab) Holders() map[arpwatch.MAC]string { return l.holders }

// Sniffer implements Environment. When the sniffer has received a packet that a node has sent to it,
// the switch drops the packet. Otherwise the switch would send it to all machines, since no
// port has the sniffer's address.
func (l *Lab) Sniffer(ctx context.Context, args ...string) *exec.Cmd {
	argv := []string{l.binary, "lab", "arpwatch", "--self-mac", snifferMAC, "--self-ipv4", snifferIPv4, "--self-ipv6", snifferIPv6}
	for _, n := range l.nodes {
		argv = append(argv, "--port", l.ports[n])
	}
	const script = `nft "table bridge pharos_sniffer {
  chain heard { type filter hook prerouting priority -300; ether daddr $0 drop; }
}" && exec "$@"`
	return l.lab.Command(ctx, l.sw, append([]string{"sh", "-c", script, snifferMAC}, append(argv, args...)...)...)
}

// Fault implements Environment.
func (l *Lab) Fault(f Fault) (fault.Injector, error) {
	for _, n := range append(f.nodes(), f.Node) {
		if n != "" && !slices.Contains(l.nodes, n) {
			return nil, fmt.Errorf("%s: %s has no node %q", f, l.Name(), n)
		}
	}
	switch f.Kind {
	case Kill:
		return l.process(f.Node, unix.SIGKILL, false), nil
	case Restart:
		return l.process(f.Node, unix.SIGTERM, true), nil
	case Drain:
		return l.drained(f.Node), nil
	case Freeze:
		return inlab.Freeze(l.lab, f.Node), nil
	case LinkDown, PortDown:
		return inlab.LinkDown(l.lab, f.Node, f.Kind == PortDown)
	case Partition, Silence, Control:
		return l.dropping(f).Injector(func(ctx context.Context, script string) *exec.Cmd {
			return l.lab.Command(ctx, l.sw, "sh", "-c", script)
		}), nil
	}
	return nil, fmt.Errorf("unknown kind of fault %q", f.Kind)
}

func (l *Lab) process(node string, signal unix.Signal, await bool) fault.Injector {
	return &fault.Failsafe{
		Injector: &fault.Process{
			Name:    "pharos serve of " + node,
			Pid:     func() (int, error) { return l.lab.Pid(node) },
			Stopped: func(err error) bool { return errors.Is(err, netns.ErrStopped) },
			Start:   func(ctx context.Context) error { return l.lab.Start(ctx, node) },
			Signal:  signal, Await: await,
		},
		Fallback: func(ctx context.Context) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, l.binary, "lab", "start", node, "--lab", l.lab.Name()), nil
		},
	}
}

// drained returns an injector that drains a node. The drain ends when other nodes have its
// VIPs.
func (l *Lab) drained(node string) fault.Injector {
	pharos := func(ctx context.Context, args ...string) *exec.Cmd {
		return l.lab.Command(ctx, node, append([]string{l.lab.Binary()}, args...)...)
	}
	return fault.WithCommands(
		func(ctx context.Context) *exec.Cmd { return pharos(ctx, "drain", node, "--deadline", "5s") },
		func(ctx context.Context) *exec.Cmd { return pharos(ctx, "undrain", node) })
}

// controlPorts are the ports on which the nodes communicate with each other: the control
// port, with the API, Raft and the leases, and the gossip port.
const controlPorts = "{ 7443, 7946 }"

// dropping returns a script that makes the switch drop packets.
func (l *Lab) dropping(f Fault) fault.Script {
	table := "bridge pharos_drill_" + strings.ReplaceAll(string(f.Kind), "-", "_") + "_" + strings.ReplaceAll(f.Node, "-", "_")
	var rules []string
	switch f.Kind {
	case Partition:
		for _, c := range f.Cuts {
			rules = append(rules, fmt.Sprintf("iifname %q oifname %q drop", l.ports[c.From], l.ports[c.To]))
		}
	case Silence:
		rules = []string{fmt.Sprintf("iifname %q drop", l.ports[f.Node]), fmt.Sprintf("oifname %q drop", l.ports[f.Node])}
	case Control:
		for _, side := range []string{"iifname", "oifname"} {
			for _, protocol := range []string{"tcp", "udp"} {
				for _, end := range []string{"sport", "dport"} {
					rules = append(rules, fmt.Sprintf("%s %q %s %s %s drop", side, l.ports[f.Node], protocol, end, controlPorts))
				}
			}
		}
	}
	return fault.Script{
		Break:  "nft '" + fmt.Sprintf("table %s {\n  chain cut {\n    type filter hook forward priority -200;\n    %s\n  }\n}", table, strings.Join(rules, "\n    ")) + "'",
		Revert: fault.DeleteTable(table),
	}
}

// nodes returns the nodes of a partition.
func (f Fault) nodes() []string {
	var all []string
	for _, c := range f.Cuts {
		all = append(all, c.From, c.To)
	}
	return all
}

// preemptDelay is the time after which a VIP returns to its best node. It is short, so that
// this also happens within a campaign.
const preemptDelay = time.Second

// Strict implements Environment.
func (l *Lab) Strict(ctx context.Context) (func(context.Context) error, error) {
	before, err := os.ReadFile(l.lab.ClusterFile())
	if err != nil {
		return nil, err
	}
	after, err := strict(before)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", l.lab.ClusterFile(), err)
	}
	restore := func(ctx context.Context) error { return l.apply(ctx, before) }
	if err := l.apply(ctx, after); err != nil {
		return nil, errors.Join(err, restore(context.WithoutCancel(ctx)))
	}
	return restore, nil
}

// strict returns the configuration with settings by which the cluster holds its VIPs
// strictly.
func strict(document []byte) ([]byte, error) {
	return heldby.Change(document, netip.Addr{}, map[string]any{"takeover": "strict", "preempt_delay": preemptDelay.String()})
}

func (l *Lab) apply(ctx context.Context, document []byte) error {
	ctx, cancel := context.WithTimeout(ctx, applyLimit)
	defer cancel()
	cmd := l.lab.Command(ctx, l.nodes[0], l.lab.Binary(), "apply", "-f", "-", "--wait")
	cmd.Stdin = bytes.NewReader(document)
	_, err := subprocess.Output(cmd)
	return err
}

const applyLimit = 30 * time.Second
