package inlab

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
	"github.com/pharos-lb/pharos/lab/wait"
)

// Ports implements Cabled.
func (l *Lab) Ports(router string) []topo.Port { return l.lab.PortsOf(router) }

// LastLeaf implements Cabled.
func (l *Lab) LastLeaf() (leaf string) {
	for _, router := range l.routers {
		if topo.FacesNodes(l.Ports(router)) {
			leaf = router
		}
	}
	return leaf
}

// portTo returns the port of the first router whose link ends at a node. It is zero if there is none.
func (l *Lab) portTo(node string) topo.Port {
	for _, p := range l.Ports(l.router) {
		if p.Peer.Node == node {
			return p
		}
	}
	return topo.Port{}
}

// unnumbered reports whether the first router has a link without an address to a node.
func (l *Lab) unnumbered(node string) bool {
	p := l.portTo(node)
	return p.Interface != "" && !p.Numbered
}

// secondPath returns an error unless each node has a link to the first router, and one to the last leaf.
func (l *Lab) secondPath(kind drill.Kind) error {
	last := l.LastLeaf()
	for _, node := range l.nodes {
		toLast := slices.ContainsFunc(l.lab.PortsOf(node), func(p topo.Port) bool { return p.Peer.Node == last })
		if last == l.router || !toLast || l.portTo(node).Interface == "" {
			return noSecondPath(kind, node)
		}
	}
	return nil
}

func noSecondPath(kind drill.Kind, node string) error {
	return fmt.Errorf("%w: %s: %s has no uplinks to two routers, so its traffic has no second path: use a lab with --topology fabric or dual-router", drill.ErrNoFault, kind, node)
}

// leafDown returns an injector that sets all links of a router down at once. Hosts use a link as soon as it has a
// carrier. So the revert sets their links up only when the router can forward their packets, like a switch's link-up delay.
func (l *Lab) leafDown(leaf string) fault.Injector {
	var down, up []string // for each port: a line for "ip -batch", and a script
	ports, shell := l.Ports(leaf), l.shell(leaf)
	run := func(ctx context.Context, script string) error {
		_, err := subprocess.Output(shell(ctx, script))
		return err
	}
	raise := func(ctx context.Context, roles ...topo.Role) error {
		script := "set -e\n"
		for i, p := range ports {
			if slices.Contains(roles, p.PeerRole) {
				script += up[i]
			}
		}
		return run(ctx, script)
	}
	return &fault.Failsafe{
		Fallback: func(ctx context.Context) (*exec.Cmd, error) {
			down, up = nil, nil
			for _, p := range ports {
				link := fault.Link{Device: p.Interface, Run: func(ctx context.Context, argv ...string) *exec.Cmd { return l.lab.Command(ctx, leaf, argv...) }}
				script, err := link.Script(ctx)
				if err != nil {
					return nil, err
				}
				down, up = append(down, "link set "+p.Interface+" down\n"), append(up, script.Revert)
			}
			return shell(ctx, strings.Join(up, "")), nil
		},
		Injector: fault.Funcs{
			InjectWith: func(ctx context.Context) error {
				return run(ctx, "ip -batch - <<'END'\n"+strings.Join(down, "")+"END\n")
			},
			RevertWith: func(ctx context.Context) error {
				if len(up) < len(ports) {
					return nil // nothing was injected
				}
				// Each step runs even if the one before has failed, so that no link stays down.
				return errors.Join(
					raise(ctx, topo.RoleRouter), awaitLeaf(ctx, func(ctx context.Context) error { return run(ctx, l.routeChecks()) }),
					raise(ctx, topo.RoleNode, topo.RoleBackend, topo.RoleSwitch), awaitLeaf(ctx, func(ctx context.Context) error { return l.spreads(ctx, leaf) }),
					raise(ctx, topo.RoleClient))
			},
		},
	}
}

// routeChecks returns a script that fails unless its machine has a route to each host.
func (l *Lab) routeChecks() string {
	script := "ip -batch - <<'END'\n"
	for _, n := range l.lab.Nodes() {
		for _, is4 := range []bool{true, false} {
			if i := slices.IndexFunc(n.Addresses, func(a netip.Addr) bool { return a.Is4() == is4 }); i >= 0 && n.Role != topo.RoleRouter {
				script += "route get " + n.Addresses[i].String() + "\n"
			}
		}
	}
	return script + "END\n"
}

// spreads returns an error unless a router sends the target's traffic to all nodes.
func (l *Lab) spreads(ctx context.Context, router string) error {
	hops, err := deploy.RouterNextHops(ctx, l.lab, router, l.target.Addr())
	if err == nil && len(hops) != len(l.nodes) {
		err = fmt.Errorf("%s has the next hops %v instead of all %d nodes", router, hops, len(l.nodes))
	}
	return err
}

// awaitLeaf repeats a check of a returning router until it succeeds. Two such waits fit into fault.RevertTimeout.
func awaitLeaf(ctx context.Context, check func(context.Context) error) error {
	for deadline := time.Now().Add(fault.RevertTimeout / 3); ; {
		if err := check(ctx); err == nil || time.Now().After(deadline) || wait.Pause(ctx, 100*time.Millisecond) != nil {
			return err
		}
	}
}
