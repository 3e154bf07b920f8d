package inlab

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
)

// These are the ports on which the nodes communicate with each other, and the port of BFD
// (RFC 5881, section 4).
var (
	controlLoss = fault.Loss{TCP: []uint16{7443, 7946}, UDP: []uint16{7946}}
	gossipLoss  = fault.Loss{TCP: []uint16{7946}, UDP: []uint16{7946}}
	bfdLoss     = fault.Loss{UDP: []uint16{3784}}
)

// Fault implements Environment.
func (l *Lab) Fault(kind drill.Kind, node string, from ...string) (fault.Injector, error) {
	switch {
	case kind == drill.RouterStop:
		// The daemons only stop with their container, which comes back in a new namespace that
		// the drill does not watch.
		if l.lab.NodeDir(l.router) != l.lab.HostDir(l.router) {
			return nil, fmt.Errorf("%w: %s: %s runs in a container, whose daemons cannot be restarted: use a lab with --driver netns", drill.ErrNoFault, kind, l.router)
		}
		if l.unnumbered(l.nodes[0]) {
			return nil, fmt.Errorf("%w: %s: %s forwards nothing without its daemons, but the hosts' static default routes would keep using it: run leaf-loss instead", drill.ErrNoFault, kind, l.router)
		}
		return l.routerStop(), nil
	case kind == drill.BFDLoss && l.unnumbered(node):
		return nil, fmt.Errorf("%w: %s: the routers would withdraw the address of %s too, so it could not serve anything: run silent-loss instead", drill.ErrNoFault, kind, node)
	case kind == drill.Rogue:
		return nil, fmt.Errorf("%w: %s: %s announces the VIP by BGP, and this fault needs a VIP in mode arp", drill.ErrNoFault, kind, l.Name())
	case kind == drill.SessionReset && slices.Contains(l.nodes, node):
		return l.sessionReset(node), nil
	case kind == drill.LeafDown, kind == drill.UplinkDown && slices.Contains(l.nodes, node):
		if err := l.secondPath(kind); err != nil {
			return nil, err
		}
		if kind == drill.LeafDown {
			return l.leafDown(l.LastLeaf()), nil
		}
		return linkDown(l.lab, l.portTo(node).Peer), nil
	}
	return l.fault(kind, node, from...)
}

func (l *machines) fault(kind drill.Kind, node string, from ...string) (fault.Injector, error) {
	if slices.Contains(l.servers, node) {
		return l.serverFault(kind, node)
	}
	if clients, ok := drill.TrafficClients[kind]; ok {
		return l.attack(kind, clients), nil
	}
	for _, n := range append([]string{node}, from...) {
		if !slices.Contains(l.nodes, n) {
			return nil, fmt.Errorf("%w: %q: %s has %s", drill.ErrNoNode, n, l.Name(), strings.Join(l.nodes, ", "))
		}
	}
	name := "pharos serve of " + node
	pid := func() (int, error) { return l.serving(node) }
	switch kind {
	case drill.Kill:
		return l.withFailsafe(node, l.process(name, node, unix.SIGKILL, false)), nil
	case drill.Restart:
		return l.withFailsafe(node, gracefulStop{l.process(name, node, unix.SIGTERM, true)}), nil
	case drill.Hang:
		return &fault.Hang{Name: name, Pid: pid}, nil
	case drill.Freeze:
		return Freeze(l.lab, node), nil
	case drill.Drain:
		return l.drained(node), nil
	case drill.Silence:
		return fault.Loss{}.Script().Injector(l.shell(node)), nil
	case drill.BFDLoss:
		return bfdLoss.Script().Injector(l.shell(node)), nil
	case drill.PacketShare:
		return fault.Loss{Percent: fault.LostPercent}.Script().Injector(l.shell(node)), nil
	case drill.Starve:
		return l.mostlyStill(node, fault.StarvedStill, fault.StarvedGoes), nil
	case drill.Leave:
		return l.leave(node)
	case drill.Upgrade:
		return l.upgrade(node), nil
	case drill.Descriptors:
		return l.descriptors(node, &fault.Descriptors{Name: name, Pid: pid}), nil
	case drill.Memory, drill.OutOfMemory:
		return l.outOfMemory(node, kind == drill.OutOfMemory)
	case drill.Certificate:
		return fault.ExpiredCertificate(l.lab.Binary(), l.lab.NodeDir(node), controlLoss.TCP[0]).Injector(l.shell(node)), nil
	case drill.Latency:
		if out, err := l.shell(node)(context.Background(), fault.DelayCheck).CombinedOutput(); err != nil {
			return nil, fmt.Errorf("%w: %s: this machine's kernel cannot delay packets: tc: %s", drill.ErrNoFault, kind, bytes.TrimSpace(out))
		}
		return fault.Delay(fault.DelayedBy).Injector(l.shell(node)), nil
	case drill.ClockJump:
		return nil, fmt.Errorf("%w: %s: %s shares this machine's clock, which a drill must not set (Linux namespaces have no separate wall clock)", drill.ErrNoFault, kind, node)
	case drill.ControlLoss, drill.ControlDeaf, drill.GossipLoss:
		loss := controlLoss
		if kind == drill.GossipLoss {
			loss = gossipLoss
		}
		loss.OneWay = kind == drill.ControlDeaf
		if len(from) == 0 {
			from = l.nodes
		}
		for _, n := range from {
			// Drop only packets of nodes, since a client may use one of these ports by
			// chance.
			if n != node {
				loss.Of = append(loss.Of, l.addresses(n)...)
			}
		}
		return loss.Script().Injector(l.shell(node)), nil
	case drill.LinkDown, drill.FarLinkDown:
		return LinkDown(l.lab, node, kind == drill.FarLinkDown)
	case drill.UplinkDown, drill.LeafDown:
		return nil, noSecondPath(kind, node)
	case drill.DiskFull:
		if !l.lab.HasOwnDisk(node) {
			return nil, fmt.Errorf("%w: %s: the data of %s is on this machine's disk, which a drill must not fill: bring the lab up with --disk 128", drill.ErrNoFault, kind, node)
		}
		return fault.FullDisk(l.lab.NodeDir(node)).Injector(l.shell(node)), nil
	}
	return nil, fmt.Errorf("%w: %q", drill.ErrNoFault, kind)
}

// shell returns a function that runs scripts on a machine of the lab.
func (l *machines) shell(machine string) fault.Shell {
	return func(ctx context.Context, script string) *exec.Cmd {
		return l.lab.Command(ctx, machine, "sh", "-c", script)
	}
}

func (l *machines) process(name, node string, signal unix.Signal, await bool) *fault.Process {
	return &fault.Process{
		Name:    name,
		Pid:     func() (int, error) { return l.serving(node) },
		Stopped: func(err error) bool { return errors.Is(err, netns.ErrStopped) },
		Start:   func(ctx context.Context) error { return l.lab.Start(ctx, node) },
		Signal:  signal, Await: await,
	}
}

// withFailsafe makes sure that the machine's process runs after the fault, even if this program is
// killed.
func (l *machines) withFailsafe(node string, i fault.Injector) fault.Injector {
	return &fault.Failsafe{
		Injector: i,
		Fallback: func(ctx context.Context) (*exec.Cmd, error) { return l.repairCommand(ctx, "start", node), nil },
	}
}

func (l *machines) drained(node string) fault.Injector {
	return fault.WithCommands(
		func(ctx context.Context) *exec.Cmd {
			return l.Control(ctx, node, "drain", node, "--deadline", l.drain.String())
		},
		func(ctx context.Context) *exec.Cmd { return l.Control(ctx, node, "undrain", node) })
}

// Freeze returns an injector that stops all processes of a machine.
func Freeze(lab Breakable, node string) fault.Injector {
	return &fault.Failsafe{
		Injector: &fault.Freeze{Name: node, Pids: func() ([]int, error) { return lab.Pids(node) }},
		Fallback: func(ctx context.Context) (*exec.Cmd, error) {
			return exec.CommandContext(ctx, "sh", "-c", `ip netns pids "$0" | xargs -r kill -CONT`, lab.Namespace(node)), nil
		},
	}
}

// LinkDown returns an injector that sets an interface down: the node's own one or, with far, the
// one at the other end of the cable.
func LinkDown(lab Breakable, node string, far bool) (fault.Injector, error) {
	end, other, err := lab.Cable(node)
	if err != nil {
		return nil, err
	}
	if far {
		end = other
	}
	return linkDown(lab, end), nil
}

func linkDown(lab Breakable, end topo.Endpoint) fault.Injector {
	return (&fault.Link{
		Device: end.Interface,
		Run:    func(ctx context.Context, argv ...string) *exec.Cmd { return lab.Command(ctx, end.Node, argv...) },
	}).WithFailsafe()
}

// sessionReset returns an injector that ends the router's BGP session with a node. There is
// nothing to revert.
func (l *Lab) sessionReset(node string) fault.Injector {
	argv := []string{"vtysh"}
	for _, a := range l.addresses(node) {
		if a.Is4() { // the lab's sessions run over IPv4
			argv = append(argv, "-c", "clear bgp "+a.String())
		}
	}
	if l.unnumbered(node) {
		argv = []string{"vtysh", "-c", "clear bgp " + l.portTo(node).Interface}
	}
	return &fault.Command{
		InjectWith: func(ctx context.Context) *exec.Cmd { return l.Sender(ctx, argv...) },
		RevertWith: func(ctx context.Context) *exec.Cmd { return exec.CommandContext(ctx, "true") },
	}
}

func (l *machines) addresses(node string) (out []netip.Addr) {
	for _, n := range l.lab.NodesOf(topo.RoleNode) {
		if n.Name == node {
			out = n.Addresses
		}
	}
	return out
}

// Detection implements Detector. It returns the detection time that the router's BFD has
// negotiated with the node (RFC 5880, section 6.8.4).
func (l *Lab) Detection(ctx context.Context, node string) (time.Duration, error) {
	out, err := subprocess.Output(l.Sender(ctx, "vtysh", "-c", "show bfd peers json"))
	if err != nil {
		return 0, fmt.Errorf("read the router's BFD detection time: %w", err)
	}
	var addresses []string
	for _, a := range l.addresses(node) {
		addresses = append(addresses, a.String())
	}
	if l.unnumbered(node) {
		addresses = []string{l.portTo(node).Interface}
	}
	return detectionOf(out, addresses)
}

// detectionOf finds the session by its peer's address, or by its interface.
func detectionOf(peers []byte, addresses []string) (time.Duration, error) {
	var all []struct {
		Peer       string `json:"peer"`
		Interface  string `json:"interface"`
		Status     string `json:"status"`
		Receive    int    `json:"receive-interval"`         // ms
		RemoteSend int    `json:"remote-transmit-interval"` // ms
		RemoteMult int    `json:"remote-detect-multiplier"`
	}
	if err := json.Unmarshal(peers, &all); err != nil {
		return 0, fmt.Errorf("read the router's BFD sessions: %w", err)
	}
	for _, p := range all {
		if (slices.Contains(addresses, p.Peer) || slices.Contains(addresses, p.Interface)) && p.Status == "up" {
			return time.Duration(p.RemoteMult*max(p.Receive, p.RemoteSend)) * time.Millisecond, nil
		}
	}
	return 0, fmt.Errorf("the router has no BFD session that is up with %s (sessions in total: %d)", strings.Join(addresses, ", "), len(all))
}
