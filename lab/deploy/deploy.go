// Package deploy creates a cluster from a lab's nodes. It only uses the product's command
// line, so an operator could do the same.
package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/topo"
)

// These are the time limits of each step. They matter only if something fails: otherwise each
// step ends when the expected event has happened.
const (
	stepTimeout  = 30 * time.Second
	pollInterval = 100 * time.Millisecond // a command takes about half this time
)

// Lab is a running lab, with any driver.
type Lab interface {
	Name() string
	VIPs() []netip.Addr
	Sites() []string
	VIPsAt(site string) []topo.VIP
	ClusterConfig(site string) ([]byte, error)
	Formation() topo.Formation
	NodesOf(role topo.Role) []netns.Node
	Cable(node string) (own, other topo.Endpoint, err error)
	PortsOf(machine string) []topo.Port
	HardwareAddress(ctx context.Context, node string) (string, error)
	// Command returns a command that runs on a machine of the lab.
	Command(ctx context.Context, machine string, argv ...string) *exec.Cmd
	// Start starts "pharos serve" on the node.
	Start(ctx context.Context, node string) error
	// NodeDir returns the directory of a node's data, as the node's own commands see it.
	NodeDir(node string) string
	// HostDir returns the directory on this machine that has this data, also while the node does
	// not run. It is empty if the data is in a container.
	HostDir(node string) string
	Processes() ([]netns.Process, error)
	// LastWords returns the last line that a process has logged.
	LastWords(node, process string) string
	// LogFile says where the whole log is, for people.
	LogFile(node, process string) string
}

// Cluster creates each cluster of a running lab, as far as the nodes do not form it themselves:
// the first node by init, the others by join, and the configuration by apply. It returns when
// the router has every node as a next hop of every VIP. It calls progress after each step. progress may be nil.
func Cluster(ctx context.Context, lab Lab, progress func(step string)) error {
	if progress == nil {
		progress = func(string) {}
	}
	sites := lab.Sites()
	if sites[0] == "" {
		return clusterAt(ctx, lab, "", progress)
	}
	for _, site := range sites {
		if err := clusterAt(ctx, lab, site, func(step string) { progress(site + ": " + step) }); err != nil {
			return fmt.Errorf("site %s: %w", site, err)
		}
	}
	return convergeCore(ctx, lab, progress)
}

func clusterAt(ctx context.Context, lab Lab, site string, progress func(string)) error {
	d := &deployment{lab: lab, site: site, nodes: At(site, lab.NodesOf(topo.RoleNode)), progress: progress}
	if len(d.nodes) == 0 {
		return fmt.Errorf("deploy a cluster in lab %s: its topology has no nodes", lab.Name())
	}
	steps := []func(context.Context) error{d.init, d.join}
	formation := lab.Formation()
	if formation.Cluster {
		steps = []func(context.Context) error{d.formed}
	}
	if !formation.Cluster && d.unnumbered(d.nodes[0]) { // The others reach the first node only when it has its neighbors.
		steps = slices.Insert(steps, 1, d.apply)
	} else if !formation.Config {
		steps = append(steps, d.apply)
	}
	for _, step := range append(steps, d.converge) {
		if err := step(ctx); err != nil {
			return fmt.Errorf("deploy a cluster in lab %s: %w", lab.Name(), err)
		}
	}
	return nil
}

type deployment struct {
	lab      Lab
	site     string
	nodes    []netns.Node // the commands run on the first one
	progress func(string)
	join1    JoinCommand // join command from the output of init, for the second node
}

// formed waits until the nodes have formed their cluster.
func (d *deployment) formed(ctx context.Context) error {
	if err := d.awaitMembers(ctx, len(d.nodes)); err != nil {
		return err
	}
	d.progress("the nodes have formed their cluster")
	return nil
}

// unnumbered reports whether none of a node's links has an address, so that it is reachable only by BGP.
func (d *deployment) unnumbered(n netns.Node) bool {
	ports := d.lab.PortsOf(n.Name)
	return len(ports) > 0 && !slices.ContainsFunc(ports, func(p topo.Port) bool { return p.Numbered })
}

// identity returns the flags that describe a node, which are the same for init and join.
func (d *deployment) identity(n netns.Node) ([]string, error) {
	if len(n.Addresses) == 0 {
		return nil, fmt.Errorf("node %s has no address in the topology", n.Name)
	}
	args := []string{"--name", n.Name, "--address", n.Addresses[0].String(), "--dir", d.lab.NodeDir(n.Name)}
	for _, a := range n.Addresses {
		args = append(args, "--node-address", a.String())
	}
	return args, nil
}

func (d *deployment) init(ctx context.Context) error {
	first := d.nodes[0]
	identity, err := d.identity(first)
	if err != nil {
		return err
	}
	out, err := d.pharos(ctx, first, append([]string{"init"}, identity...)...)
	if err != nil {
		return err
	}
	if len(d.nodes) > 1 {
		if d.join1, err = ParseJoinCommand(out); err != nil {
			return fmt.Errorf("pharos init on %s: %w", first.Name, err)
		}
	}
	if err := d.start(ctx, first); err != nil {
		return err
	}
	if err := d.awaitMembers(ctx, 1); err != nil {
		return err
	}
	d.progress("cluster created on " + first.Name)
	return nil
}

// start starts a node. In a container, it runs already, and has waited for its data.
func (d *deployment) start(ctx context.Context, n netns.Node) error {
	err := d.lab.Start(ctx, n.Name)
	if errors.Is(err, netns.ErrRunning) {
		return nil
	}
	return err
}

func (d *deployment) join(ctx context.Context) error {
	for i, n := range d.nodes[1:] {
		command := d.join1
		if i > 0 { // a token works for only one node
			var err error
			if command, err = d.token(ctx); err != nil {
				return err
			}
		}
		if err := d.joinWith(ctx, n, command); err != nil {
			return err
		}
		if err := d.start(ctx, n); err != nil {
			return err
		}
		if err := d.awaitMembers(ctx, i+2); err != nil {
			return err
		}
		d.progress(n.Name + " joined")
	}
	return nil
}

// token creates a join token on the first node. That is refused while the nodes elect a
// leader after the last join.
func (d *deployment) token(ctx context.Context) (JoinCommand, error) {
	first := d.nodes[0]
	var out string
	err := d.await(ctx, func(ctx context.Context) (err error) {
		out, err = d.pharos(ctx, first, "token", "create", "--dir", d.lab.NodeDir(first.Name))
		return err
	})
	if err != nil {
		return JoinCommand{}, err
	}
	command, err := ParseJoinCommand(out)
	if err != nil {
		return JoinCommand{}, fmt.Errorf("pharos token create on %s: %w", first.Name, err)
	}
	return command, nil
}

// exitUncertain is the exit code of a command whose change may have been made, or not.
const exitUncertain = 4

// joinWith lets a node join. If the leader changes meanwhile, nobody knows whether the node is a member. Then joinWith
// does what the error tells an operator, twice at most: it removes the node, and lets it join with a new token.
func (d *deployment) joinWith(ctx context.Context, n netns.Node, command JoinCommand) error {
	identity, err := d.identity(n)
	if err != nil {
		return err
	}
	var document []byte
	if d.unnumbered(n) {
		if document, err = d.lab.ClusterConfig(n.Site); err != nil {
			return err
		}
		identity = append(identity, "--file", "-")
	}
	for again := 2; ; again-- {
		_, err = d.pharosReading(ctx, document, n, append([]string{"join", command.Address, "--token", command.Token}, identity...)...)
		if exit := new(exec.ExitError); again == 0 || !errors.As(err, &exit) || exit.ExitCode() != exitUncertain {
			return err
		}
		// The token comes first. After that change, the first node knows what became of those before.
		if command, err = d.token(ctx); err != nil {
			return err
		}
		if err := d.remove(ctx, n); err != nil {
			return err
		}
	}
}

func (d *deployment) apply(ctx context.Context) error {
	first := d.nodes[0]
	document, err := d.lab.ClusterConfig(d.site)
	if err != nil {
		return err
	}
	if _, err := d.pharosReading(ctx, document, first, "apply", "-f", "-", "--wait", "--dir", d.lab.NodeDir(first.Name)); err != nil {
		return err
	}
	d.progress("configuration applied")
	return nil
}

// converge waits until each router uses all nodes for every VIP, and each spine all its leaves. In a lab without a router,
// it waits until some node answers for each VIP.
func (d *deployment) converge(ctx context.Context) error {
	routers := At(d.site, d.lab.NodesOf(topo.RoleRouter))
	if len(routers) == 0 {
		return d.held(ctx)
	}
	for _, router := range routers {
		want, what := len(d.nodes), "nodes"
		if ports := d.lab.PortsOf(router.Name); !topo.FacesNodes(ports) {
			noLeaf := func(p topo.Port) bool {
				return p.PeerRole != topo.RoleRouter || !topo.FacesNodes(d.lab.PortsOf(p.Peer.Node))
			}
			want, what = len(slices.DeleteFunc(ports, noLeaf)), "leaves"
		}
		for _, v := range d.lab.VIPsAt(d.site) {
			vip := v.Address
			err := d.await(ctx, func(ctx context.Context) error {
				hops, err := RouterNextHops(ctx, d.lab, router.Name, vip)
				if err != nil {
					return err
				}
				if len(hops) != want {
					return fmt.Errorf("the router has %d next hops %v instead of %d", len(hops), hops, want)
				}
				return nil
			})
			if err != nil {
				return fmt.Errorf("wait for router %s to send VIP %s to all %d %s: %w (`pharos explain vip` on a node says why it does not announce)", router.Name, vip, want, what, err)
			}
		}
		d.progress(fmt.Sprintf("%s spreads %d VIP addresses over %d %s", router.Name, len(d.lab.VIPsAt(d.site)), want, what))
	}
	return nil
}

// awaitMembers waits until the first node sees this number of living members.
func (d *deployment) awaitMembers(ctx context.Context, want int) error {
	first := d.nodes[0]
	err := d.await(ctx, func(ctx context.Context) error {
		out, err := d.pharos(ctx, first, "member", "list", "-o", "json", "--dir", d.lab.NodeDir(first.Name))
		if err != nil {
			return err
		}
		members, err := ParseMembers([]byte(out))
		if err != nil {
			return fmt.Errorf("pharos member list: %w", err)
		}
		var alive []string
		for _, m := range members {
			if m.Alive {
				alive = append(alive, m.Name)
			}
		}
		slices.Sort(alive)
		for _, n := range d.nodes[:want] {
			if !slices.Contains(alive, n.Name) {
				return fmt.Errorf("%[2]s is not among the live members %[1]v", alive, n.Name)
			}
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("wait for %d members: %w", want, err)
	}
	return nil
}

// await calls check until it succeeds. It returns an error after stepTimeout, or at once if a
// node has ended.
func (d *deployment) await(ctx context.Context, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("gave up after %s", stepTimeout))
	defer cancel()
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		last := check(ctx)
		if last == nil {
			return nil
		}
		if err := d.findEnded(); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w (%w)", last, context.Cause(ctx))
		case <-ticker.C:
		}
	}
}

// findEnded returns an error if "pharos serve" has ended on a node.
func (d *deployment) findEnded() error {
	processes, err := d.lab.Processes()
	if err != nil {
		return err
	}
	for _, p := range processes {
		isNode := slices.ContainsFunc(d.nodes, func(n netns.Node) bool { return n.Name == p.Node })
		if isNode && !p.Alive {
			return fmt.Errorf("pharos serve on %s has ended; its last output: %s (log: %s)", p.Node, d.lab.LastWords(p.Node, p.Name), d.lab.LogFile(p.Node, p.Name))
		}
	}
	return nil
}

// pharos runs the product's command line on a node and returns what it
// printed.
func (d *deployment) pharos(ctx context.Context, n netns.Node, args ...string) (string, error) {
	return d.pharosReading(ctx, nil, n, args...)
}

// pharosReading does the same as pharos, with input for the command.
func (d *deployment) pharosReading(ctx context.Context, input []byte, n netns.Node, args ...string) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, stepTimeout, fmt.Errorf("gave up after %s", stepTimeout))
	defer cancel()
	cmd := d.lab.Command(ctx, n.Name, append([]string{"pharos"}, args...)...)
	var stdout, stderr bytes.Buffer
	cmd.Stdin, cmd.Stdout, cmd.Stderr = bytes.NewReader(input), &stdout, &stderr
	if err := cmd.Run(); err != nil {
		if cause := context.Cause(ctx); cause != nil {
			err = errors.Join(err, cause)
		}
		return "", fmt.Errorf("pharos %s on %s: %w: %s", args[0], n.Name, err, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

// RouterNextHops returns the next hops that a router's kernel has for a VIP. It returns none
// if there is no route.
func RouterNextHops(ctx context.Context, lab Lab, router string, vip netip.Addr) ([]netip.Addr, error) {
	family := "-4"
	if vip.Is6() {
		family = "-6"
	}
	command := lab.Command
	if own, ok := lab.(*netns.Lab); ok {
		command = own.InNetwork
	}
	cmd := command(ctx, router, "ip", "-j", family, "route", "show", "exact", netip.PrefixFrom(vip, vip.BitLen()).String())
	out, err := subprocess.Stdout(cmd)
	if err != nil {
		return nil, fmt.Errorf("ask router %s for its route to %s: %w", router, vip, err)
	}
	hops, err := ParseRoute(out)
	if err != nil {
		return nil, fmt.Errorf("route of router %s to %s: %w", router, vip, err)
	}
	return hops, nil
}
