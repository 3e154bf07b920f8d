package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-lb/pharos/lab/topo"
)

// Config describes the lab that Up creates.
type Config struct {
	Name   string       // name of the lab: a-z, 0-9 and -, at most 32
	Bundle *topo.Bundle // topology of the lab
	Binary string       // absolute path of the pharos that the nodes run
	// DiskBytes is the size of a separate disk in memory for the data of each node, at least
	// MinDisk. If it is 0, the data is on this machine's disk.
	DiskBytes uint64
	// RouterFrom is for routers that run another release of their software than this machine
	// has. It is the absolute path of a directory into which that release was unpacked, as into
	// a root directory. If it is empty, the routers use this machine's software.
	RouterFrom string
	// Progress is called after each step. It may be nil.
	Progress func(step string)
}

// Up creates a lab: namespaces, links, addresses, the router and the backends. The nodes of
// the cluster do not run pharos before Start. Up first removes what a crashed lab with the
// same name has left. It returns ErrIsUp if there is a complete one. If an error occurs or
// ctx ends, it removes everything again.
func Up(ctx context.Context, c Config) (*Lab, error) {
	if err := checkName(c.Name); err != nil {
		return nil, err
	}
	if err := CheckDisk(c.DiskBytes); err != nil {
		return nil, err
	}
	if c.Progress == nil {
		c.Progress = func(string) {}
	}
	ofRouters, err := requirementsOf(c.Bundle.WithoutContainers().Topology, c.RouterFrom)
	if err != nil {
		return nil, err
	}
	required := append(requirements(), ofRouters...)
	if err := checkTools(required, lookTool); err != nil {
		return nil, err
	}
	unlock, err := lock(c.Name)
	if err != nil {
		return nil, err
	}
	defer unlock()
	if err := removeCrashed(ctx, c.Name); err != nil {
		return nil, err
	}
	l, err := prepare(c)
	if err == nil {
		err = l.build(ctx, c.Progress)
	}
	if err != nil {
		// Do this even if ctx has ended, so that no incomplete lab stays.
		if e := remove(context.WithoutCancel(ctx), c.Name); e != nil {
			err = errors.Join(err, fmt.Errorf("the cleanup also failed: %w", e))
		}
		return nil, err
	}
	return l, nil
}

// removeCrashed removes what a crashed lab of this name has left. It returns an error if
// there is a complete lab.
func removeCrashed(ctx context.Context, name string) error {
	s, err := readState(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil && s.Phase == phaseUp {
		l, err := load(s)
		if err == nil {
			processes, err := l.Processes()
			if err != nil {
				return err
			}
			if slices.ContainsFunc(processes, func(p Process) bool { return p.Alive }) {
				return fmt.Errorf("lab %s: %w", name, ErrIsUp)
			}
		}
	}
	if err := remove(ctx, name); err != nil {
		return fmt.Errorf("remove the remains of the crashed lab %s: %w", name, err)
	}
	return nil
}

// prepare creates the lab's directory, and writes down everything that build will create.
func prepare(c Config) (*Lab, error) {
	c.Bundle = c.Bundle.WithoutContainers()
	dir := labDir(c.Name)
	s := &state{
		Name: c.Name, Phase: phaseMaking, Created: time.Now().UTC(), Topology: c.Bundle.File, Binary: c.Binary,
		Namespaces: map[string]string{}, Mounts: map[string][]mount{}, DiskBytes: c.DiskBytes,
		RouterFrom: c.RouterFrom, Variables: c.Bundle.Variables,
	}
	for _, n := range c.Bundle.Topology.Nodes {
		s.Namespaces[n.Name] = namespaceName(c.Name, n.Name)
		if _, err := os.Lstat(filepath.Join(netnsRoot, s.Namespaces[n.Name])); err == nil {
			return nil, fmt.Errorf("bring up lab %s: network namespace %s already exists and belongs to no lab: remove it with `ip netns delete %s`",
				c.Name, s.Namespaces[n.Name], s.Namespaces[n.Name])
		}
	}
	for _, sub := range []string{"topology", "nodes", "log", "pids", "bin", "sockets"} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o755); err != nil {
			return nil, fmt.Errorf("make the directory of lab %s: %w", c.Name, err)
		}
	}
	if err := s.write(); err != nil {
		return nil, fmt.Errorf("write the state of lab %s: %w", c.Name, err)
	}
	if err := c.Bundle.CopyTo(filepath.Join(dir, "topology")); err != nil {
		return nil, err
	}
	if err := os.Symlink(c.Binary, filepath.Join(dir, "bin", "pharos")); err != nil {
		return nil, fmt.Errorf("bring up lab %s: %w", c.Name, err)
	}
	for _, n := range c.Bundle.Topology.Nodes {
		if err := s.prepareNode(n); err != nil {
			return nil, fmt.Errorf("bring up node %s of lab %s: %w", n.Name, c.Name, err)
		}
	}
	if err := errors.Join(s.writeFstabs(), s.write()); err != nil {
		return nil, fmt.Errorf("write the state of lab %s: %w", c.Name, err)
	}
	return load(s)
}

func (s *state) prepareNode(n topo.Node) error {
	dir := filepath.Join(labDir(s.Name), "nodes", n.Name)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var mounts []mount
	var err error
	if suite, ok := suiteOf(n); ok {
		mounts, err = s.prepareRouter(n, suite, dir)
	} else {
		mounts, err = planMounts(n.Binds, s.topologyDir(), dir)
	}
	if err != nil {
		return err
	}
	if len(mounts) > 0 {
		s.Mounts[n.Name] = mounts
	}
	return nil
}

// build creates everything that prepare has written down.
func (l *Lab) build(ctx context.Context, progress func(string)) error {
	for _, n := range l.NodesOf(topo.RoleNode) {
		if err := MountDisk(ctx, l.NodeDir(n.Name), l.state.DiskBytes); err != nil {
			return fmt.Errorf("lab %s: %w", l.state.Name, err)
		}
	}
	if err := l.makeNetwork(ctx); err != nil {
		return err
	}
	progress(fmt.Sprintf("%d machines and %d links created", len(l.topology.Nodes), len(l.topology.Links)))
	group, gctx := errgroup.WithContext(ctx)
	for _, n := range l.topology.Nodes {
		group.Go(func() error { return l.configure(gctx, n) })
	}
	if err := group.Wait(); err != nil {
		return err
	}
	progress("addresses and routes configured")
	group, gctx = errgroup.WithContext(ctx)
	for _, n := range l.topology.Nodes {
		programs, err := programsOf(n, l.state.RouterFrom)
		if err != nil {
			return err
		}
		_, routes := suiteOf(n)
		switch {
		case routes:
			group.Go(func() error { return l.startRouter(gctx, n, programs) })
		case n.Role == topo.RoleNode:
			// A node has no identity yet: lab/deploy creates it.
		default:
			group.Go(func() error {
				for _, p := range programs {
					if err := l.spawn(gctx, n.Name, p); err != nil {
						return err
					}
				}
				return nil
			})
		}
	}
	if err := group.Wait(); err != nil {
		return err
	}
	progress("router and backends started")
	l.state.Phase = phaseUp
	if err := l.state.write(); err != nil {
		return fmt.Errorf("write the state of lab %s: %w", l.state.Name, err)
	}
	return nil
}

// makeNetwork creates the namespaces and the links between them.
func (l *Lab) makeNetwork(ctx context.Context) error {
	var script strings.Builder
	for _, n := range l.topology.Nodes {
		fmt.Fprintf(&script, "netns add %s\n", l.state.Namespaces[n.Name])
	}
	for i, link := range l.topology.Links {
		script.WriteString(AddLink(i, link, l.Namespace))
	}
	if err := ipBatch(ctx, script.String(), "-batch", "-"); err != nil {
		return fmt.Errorf("make the network of lab %s: %w", l.state.Name, err)
	}
	return nil
}

// AddLink returns the line for "ip -batch" that creates link number i between the namespaces of its machines. The ends
// get different indexes, because the kernel otherwise reports a change of their carrier up to a second late.
func AddLink(i int, link topo.Link, namespace func(machine string) string) string {
	return fmt.Sprintf("link add %s index %d mtu %d netns %s type veth peer name %s index %d mtu %d netns %s\n",
		link.A.Interface, 100+2*i, link.MTU, namespace(link.A.Node), link.B.Interface, 101+2*i, link.MTU, namespace(link.B.Node))
}

// configure configures a node by its topology: sysctls, links, and commands from exec lines.
func (l *Lab) configure(ctx context.Context, n topo.Node) error {
	fail := func(err error) error {
		return fmt.Errorf("set up node %s of lab %s: %w", n.Name, l.state.Name, err)
	}
	// The detection of duplicate addresses is not necessary on links inside one kernel, and
	// takes a second.
	sysctls := map[string]string{"net.ipv6.conf.all.accept_dad": "0", "net.ipv6.conf.default.accept_dad": "0"}
	for _, end := range l.topology.Ports(n.Name) {
		sysctls["net.ipv6.conf."+end.Interface+".accept_dad"] = "0"
	}
	if n.Kind == topo.KindBridge {
		// A switch has no addresses on its segment.
		sysctls = map[string]string{"net.ipv6.conf.all.disable_ipv6": "1", "net.ipv6.conf.default.disable_ipv6": "1"}
	}
	if err := setSysctls(ctx, l.NetnsPath(n.Name), sysctls); err != nil {
		return fail(err)
	}
	if err := setSysctls(ctx, l.NetnsPath(n.Name), n.Sysctls); err != nil {
		return fail(err)
	}
	script := "link set lo up\n"
	for _, end := range l.topology.Ports(n.Name) {
		script += "link set " + end.Interface + " up\n"
	}
	if n.Kind == topo.KindBridge {
		script += SwitchScript(l.topology, n)
	}
	if err := ipBatch(ctx, script, "-netns", l.state.Namespaces[n.Name], "-batch", "-"); err != nil {
		return fail(err)
	}
	for rest := n.Exec; len(rest) > 0; {
		argv, lines := rest[0], batched(rest)
		cmd := l.Command(ctx, n.Name, argv...)
		if len(lines) > 1 {
			cmd = l.Command(ctx, n.Name, "ip", "-batch", "-")
			cmd.Stdin = strings.NewReader(strings.Join(lines, "\n"))
		}
		if out, err := cmd.CombinedOutput(); err != nil {
			if m := failedLine.FindSubmatch(out); m != nil && len(lines) > 1 {
				if i, e := strconv.Atoi(string(m[1])); e == nil && i <= len(lines) {
					argv = rest[i-1]
				}
			}
			return fail(fmt.Errorf("exec %q: %w: %s", strings.Join(argv, " "), err, bytes.TrimSpace(out)))
		}
		rest = rest[max(1, len(lines)):]
	}
	return nil
}

// failedLine matches the number, from 1, of the line in a batch that ip could not carry out.
var failedLine = regexp.MustCompile(`Command failed -:(\d+)`)

// batched returns the first of these commands that a single ip process can carry out, as
// lines of its batch. Separate processes would take most of the time in which a lab starts.
func batched(commands [][]string) (lines []string) {
	for _, argv := range commands {
		if len(argv) < 2 || argv[0] != "ip" || strings.HasPrefix(argv[1], "-") || slices.ContainsFunc(argv, special) {
			break
		}
		lines = append(lines, strings.Join(argv[1:], " "))
	}
	return lines
}

// special reports whether a word would have another meaning in a batch.
func special(word string) bool { return word == "" || strings.ContainsAny(word, " \t\n\"'\\#") }

func ipBatch(ctx context.Context, script string, args ...string) error {
	ip, err := lookTool("ip")
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, ip, args...)
	cmd.Stdin = strings.NewReader(script)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out))
	}
	return nil
}
