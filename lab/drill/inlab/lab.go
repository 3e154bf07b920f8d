// Package inlab runs drills in a lab of network namespaces, where it can break machines directly.
package inlab

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
)

// Breakable is a lab whose machines are processes and network namespaces on this machine.
type Breakable interface {
	deploy.Lab
	Nodes() []netns.Node
	Dir() string    // directory of the lab's own files
	Binary() string // path of pharos on the lab's machines
	// Pid returns the process id of a machine's main process. The error is netns.ErrStopped
	// if that does not run.
	Pid(machine string) (int, error)
	Pids(machine string) ([]int, error)
	Namespace(machine string) string // name for ip-netns(8)
	HasOwnDisk(node string) bool
}

// machines is the common part of labs with and without a router.
type machines struct {
	lab     Breakable
	binary  string
	target  netip.AddrPort
	router  string // the first router; empty: there is none
	routers []string
	cores   []string // the routers that choose among the sites; routers, nodes and servers are those of one site
	client  string
	names   map[string]string
	nodes   []string
	// servers are the names of the servers behind the nodes.
	servers   []string
	processes drill.ServerProcesses // with a stage: the processes of its servers
	drain     time.Duration
	keep      int
	force     bool
	listener  fault.Injector // adds the target's listener; nil: it exists
}

// Lab is the Environment of a running lab with a router.
type Lab struct{ *machines }

// LabConfig configures the Environment of a lab.
type LabConfig struct {
	Binary        string        // the program pharos that sends the probes: the caller's own
	VIP           netip.Addr    // VIP to probe; not valid: the first of the lab
	Port          uint16        // port of the HTTP listener
	HTTP3         bool          // probe an HTTP/3 listener instead, which is added if there is none
	DrainDeadline time.Duration // deadline of a drain, at which open connections are cut
	Keep          int           // number of nodes that a drill must not break
	Target        string        // machine or site that the drill breaks; empty: one of the first site
	Sites         bool          // the drill breaks a whole site
	Force         bool          // override the preconditions that allow that
}

// NewLab returns the Environment of a lab. If the lab has no router, the Environment is a Segment. NewLab
// returns an error if the lab has no client, no node, or not this VIP.
func NewLab(ctx context.Context, lab Breakable, c LabConfig) (drill.Environment, error) {
	m := &machines{lab: lab, binary: c.Binary, names: map[string]string{}, drain: c.DrainDeadline, keep: c.Keep, force: c.Force}
	vips := lab.VIPs()
	if len(vips) == 0 {
		return nil, fmt.Errorf("lab %s has no VIP", lab.Name())
	}
	vip := vips[0]
	if c.VIP.IsValid() {
		if vip = c.VIP; !slices.Contains(vips, vip) && !isAnnounced(ctx, lab, vip) {
			return nil, fmt.Errorf("lab %s has no VIP %s: it has %v", lab.Name(), vip, vips)
		}
	}
	m.target = netip.AddrPortFrom(vip, c.Port)
	site := chosenSite(lab, c.Target)
	for _, n := range lab.Nodes() {
		for _, a := range n.Addresses {
			if n.Role == topo.RoleNode {
				m.names[a.String()] = n.Name
			} else if n.Role == topo.RoleRouter && n.Site != "" {
				m.names[a.String()] = n.Site
			}
		}
		if n.Site != site && n.Role != topo.RoleClient {
			if n.Site == "" && n.Role == topo.RoleRouter {
				m.cores = append(m.cores, n.Name)
			}
			continue
		}
		switch n.Role {
		case topo.RoleRouter:
			m.router = cmp.Or(m.router, n.Name)
			m.routers = append(m.routers, n.Name)
		case topo.RoleClient:
			m.client = n.Name
		case topo.RoleBackend:
			m.servers = append(m.servers, n.Name)
		case topo.RoleNode:
			m.nodes = append(m.nodes, n.Name)
		}
	}
	if m.client == "" || len(m.nodes) == 0 {
		return nil, fmt.Errorf("lab %s: a drill needs a client and nodes, but the topology has client %q and nodes %q", lab.Name(), m.client, m.nodes)
	}
	if c.HTTP3 {
		if err := m.aimAtHTTP3(ctx); err != nil {
			return nil, err
		}
	}
	if m.router == "" {
		return newSegmentLab(ctx, m)
	}
	if c.Sites && len(m.cores) > 0 {
		return newSitesLab(m), nil
	}
	return &Lab{m}, nil
}

// isAnnounced reports whether a router has a route to an address. The lab's first configuration lacks the VIPs that were
// added later, such as those of Kubernetes Services.
func isAnnounced(ctx context.Context, lab Breakable, vip netip.Addr) bool {
	return slices.ContainsFunc(lab.NodesOf(topo.RoleRouter), func(router netns.Node) bool {
		hops, err := deploy.RouterNextHops(ctx, lab, router.Name, vip)
		return err == nil && len(hops) > 0
	})
}

// Name implements Environment.
func (l *machines) Name() string { return "lab " + l.lab.Name() }

// Target implements Environment.
func (l *machines) Target() netip.AddrPort { return l.target }

// Nodes implements Environment.
func (l *machines) Nodes() []string { return l.nodes }

// Servers implements Backed.
func (l *machines) Servers() []string { return l.servers }

// NodeNames implements Environment.
func (l *machines) NodeNames() map[string]string { return l.names }

// Prober implements Environment.
func (l *machines) Prober(ctx context.Context, args ...string) *exec.Cmd {
	return l.lab.Command(ctx, l.client, append([]string{l.binary, "drill", "probe"}, args...)...)
}

// ProbeArgs implements Environment. The lab's backends say which node has connected to them.
func (l *machines) ProbeArgs() []string { return []string{"--require-peer"} }

// Sender implements Environment. It runs the command on the router.
func (l *Lab) Sender(ctx context.Context, argv ...string) *exec.Cmd {
	return l.lab.Command(ctx, l.router, argv...)
}

// Routers implements Routed.
func (l *Lab) Routers() []string { return l.routers }

// SenderOf implements Routed.
func (l *Lab) SenderOf(ctx context.Context, router string, argv ...string) *exec.Cmd {
	return l.lab.Command(ctx, router, argv...)
}

// Control implements Controller.
func (l *machines) Control(ctx context.Context, node string, args ...string) *exec.Cmd {
	return l.lab.Command(ctx, node, append([]string{l.lab.Binary()}, args...)...)
}

// Tidy implements Tidier. It ends all connections to the lab's VIP, since only drills use
// that.
func (l *machines) Tidy(ctx context.Context) error {
	for _, n := range l.lab.NodesOf(topo.RoleNode) {
		node := n.Name
		if _, err := subprocess.Output(l.lab.Command(ctx, node, "ss", "-K", "state", "connected", "sport", "=", ":"+strconv.Itoa(int(l.target.Port())))); err != nil {
			return fmt.Errorf("end the connections that an earlier drill left on %s: %w", node, err)
		}
	}
	return nil
}

// OneClock implements Environment. All machines of the lab have this machine's clock.
func (l *machines) OneClock() bool { return true }
