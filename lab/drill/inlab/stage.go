package inlab

import (
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/live"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Stage implements Stager.
func (l *Lab) Stage(_ context.Context, interval time.Duration) (drill.Stage, error) {
	m, s, err := l.machines.stage(interval)
	s.Environment = &Lab{m}
	return s, err
}

// Stage implements Stager.
func (l *SegmentLab) Stage(_ context.Context, interval time.Duration) (drill.Stage, error) {
	m, s, err := l.machines.stage(interval)
	s.Environment = &SegmentLab{machines: m, device: l.device}
	return s, err
}

// stage prepares further servers, which run on the machines of the existing ones, and a
// listener for them on the nodes.
func (l *machines) stage(interval time.Duration) (*machines, drill.Stage, error) {
	var (
		hosts = l.lab.NodesOf(topo.RoleBackend)
		on    []netip.Addr
		words []string
	)
	for _, h := range hosts {
		if len(h.Addresses) > 0 {
			on, words = append(on, h.Addresses[0]), append(words, h.Addresses[0].String())
		}
	}
	if len(on) == 0 || len(on) != len(hosts) {
		return nil, drill.Stage{}, fmt.Errorf("%w: %s has no machine for servers", drill.ErrNoFault, l.Name())
	}
	m, servers := *l, drill.StageServersOn(on)
	m.target, m.servers = netip.AddrPortFrom(l.target.Addr(), drill.StagePort), drill.StageServerNames(servers)
	m.processes = drill.NewServerProcesses(servers, interval, func(ctx context.Context, i int, args ...string) *exec.Cmd {
		return l.lab.Command(ctx, hosts[i%len(hosts)].Name, append([]string{l.binary}, args...)...)
	})
	service := l.staging(l.nodes[0], "--vip", l.target.Addr().String(), "--on", strings.Join(words, ","))
	return &m, drill.Stage{
		Comes: fault.InTurn{Faults: fault.Several{m.processes.All(), service}},
		Words: fmt.Sprintf("run servers %s, and have the cluster serve them on %s during the drill", strings.Join(m.servers, ", "), m.target),
	}, nil
}

// staging returns an injector that runs "pharos drill stage" on a node, because only the nodes can reach the cluster's API.
func (l *machines) staging(node string, args ...string) fault.Injector {
	run := func(args ...string) func(context.Context) *exec.Cmd {
		return func(ctx context.Context) *exec.Cmd {
			return l.lab.Command(ctx, node, append([]string{l.binary, "drill", "stage"}, args...)...)
		}
	}
	return fault.WithCommands(run(args...), run("--remove"))
}

// Listener implements Furnished.
func (l *machines) Listener() fault.Injector { return l.listener }

// aimAtHTTP3 changes the target to an HTTP/3 listener. If the drill has to add one, each site gets it.
func (l *machines) aimAtHTTP3(ctx context.Context) error {
	text, err := drill.ConfigurationFrom(l.Control(ctx, l.nodes[0], "get", "-o", "yaml"))
	if err != nil {
		return fmt.Errorf("read the cluster's configuration: %w", err)
	}
	document := config.ReadDocument("configuration", text)
	document.Decode()
	port, exists, err := live.HTTP3Target(document.Config, l.target)
	if err == nil && !exists {
		var sites fault.Several
		for _, site := range l.lab.Sites() {
			sites = append(sites, l.staging(deploy.At(site, l.lab.NodesOf(topo.RoleNode))[0].Name, "--http3-like", l.target.String()))
		}
		l.listener = sites
	}
	l.target = netip.AddrPortFrom(l.target.Addr(), port)
	return err
}
