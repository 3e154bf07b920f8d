package netns

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/pharos-lb/pharos/lab/topo"
	"github.com/pharos-lb/pharos/lab/traffic"
)

// suite is the software that a router of a lab runs.
type suite struct {
	debian string // Debian package of the software
	config string // directory of its configuration files
	run    string // directory of its sockets
	shell  string // program with which operators use it
}

// suites has the supported router software, by the name of the router's image.
var suites = map[string]suite{
	"frr":  {debian: "frr", config: frrConfig, run: frrRun, shell: "/usr/bin/vtysh"},
	"bird": {debian: "bird2", config: birdConfig, run: birdRun, shell: "/usr/sbin/birdc"},
}

func suiteOf(n topo.Node) (suite, bool) {
	s, ok := suites[imageName(n.Image)]
	return s, ok
}

// requirementsOf returns the programs that this machine must have for the topology's routers.
// If the routers have their own directory of programs, that directory must have them.
func requirementsOf(t *topo.Topology, from string) ([]requirement, error) {
	var required []requirement
	routers := 0
	for _, n := range t.Nodes {
		programs, err := programsOf(n, from)
		if err != nil {
			return nil, err
		}
		s, ok := suiteOf(n)
		if !ok {
			continue
		}
		routers++
		needed := []string{s.shell}
		for _, p := range programs {
			needed = append(needed, p.argv[0])
		}
		for _, file := range needed {
			if from == "" {
				required = append(required, requirement{file, s.debian})
			} else if _, err := lookTool(filepath.Join(from, file)); err != nil {
				return nil, fmt.Errorf("run router %s from %s: there is no %s in that directory: name the directory that has the unpacked package %s and its dependencies",
					n.Name, from, strings.TrimPrefix(file, "/"), s.debian)
			}
		}
	}
	if from != "" && routers == 0 {
		return nil, fmt.Errorf("run the router from %s: topology %s has no router", from, t.Name)
	}
	return required, nil
}

// prepareRouter writes the files that a router's daemons need in addition to the topology's
// binds. It returns the mounts for them.
func (s *state) prepareRouter(n topo.Node, suite suite, dir string) ([]mount, error) {
	if err := os.MkdirAll(filepath.Join(dir, "run"), 0o755); err != nil {
		return nil, err
	}
	if s.RouterFrom != "" {
		return s.prepareRoot(n, suite, dir)
	}
	if err := s.useMountPoint(suite.run); err != nil {
		return nil, err
	}
	mounts, err := planMounts(n.Binds, s.topologyDir(), dir)
	if err != nil {
		return nil, err
	}
	if err := fillIn(mounts, suite.config, n.Env, dir); err != nil {
		return nil, err
	}
	groups, err := os.ReadFile("/etc/group")
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "group"), withRootInFRR(groups), 0o644); err != nil {
		return nil, err
	}
	return append(mounts, mount{Source: filepath.Join(dir, "run"), Target: suite.run}, mount{Source: filepath.Join(dir, "group"), Target: "/etc/group"}), nil
}

// fillIn replaces ${PHAROS_LAB_PASSWORD} in the router's configuration files by the lab's
// password, as the entrypoint of the image does. The topology's files do not have the
// password. config is the directory of the configuration files.
func fillIn(mounts []mount, config string, env map[string]string, dir string) error {
	for i, m := range mounts {
		if path.Dir(m.Target) != config {
			continue
		}
		data, err := os.ReadFile(m.Source)
		if err != nil {
			return err
		}
		filled := topo.Variables{topo.PasswordVariable: env[topo.PasswordVariable]}.Expand(string(data))
		if filled == string(data) {
			continue
		}
		mounts[i].Source = filepath.Join(dir, "filled", path.Base(m.Target))
		if err := os.MkdirAll(filepath.Dir(mounts[i].Source), 0o700); err != nil {
			return err
		}
		if err := os.WriteFile(mounts[i].Source, []byte(filled), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// startRouter starts the daemons of a router, and waits until each of them answers.
func (l *Lab) startRouter(ctx context.Context, n topo.Node, programs []program) error {
	start := l.startFRR
	if imageName(n.Image) == "bird" {
		start = l.startBIRD
	}
	if err := start(ctx, n, programs); err != nil {
		return err
	}
	return l.letBFDRunAhead(n.Name, programs)
}

// restartRouter starts the daemons of a router that do not run. It returns ErrRunning if all
// of them run.
func (l *Lab) restartRouter(ctx context.Context, n topo.Node, programs []program) error {
	var ended []program
	for _, p := range programs {
		if _, err := l.readProcess(n.Name, p.name); err != nil {
			ended = append(ended, p)
		}
	}
	if len(ended) == 0 {
		return fmt.Errorf("lab %s: start the daemons of %s: %w", l.state.Name, n.Name, ErrRunning)
	}
	return l.startRouter(ctx, n, ended)
}

// letBFDRunAhead gives the BFD daemon of a router a higher priority. On a real router, BFD
// has its own processor or line card, which other work does not delay. In a lab, it shares
// two cores with three nodes, three backends and a client at full load. As an ordinary
// process it was up to 900 ms late, and took its own delay for a failure of the nodes. The
// higher priority does not change how BFD judges the nodes.
func (l *Lab) letBFDRunAhead(node string, programs []program) error {
	for _, program := range programs {
		if program.name != "bfdd" && program.name != "bird" {
			continue
		}
		p, err := l.readProcess(node, program.name)
		if err != nil {
			return fmt.Errorf("lab %s: find %s of %s: %w", l.state.Name, program.name, node, err)
		}
		threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", p.Pid))
		if err != nil {
			return fmt.Errorf("lab %s: find the threads of %s of %s: %w", l.state.Name, program.name, node, err)
		}
		for _, thread := range threads { // BIRD has a separate thread for BFD
			if id, err := strconv.Atoi(thread.Name()); err == nil {
				traffic.RunAhead(id)
			}
		}
	}
	return nil
}

// startDaemon starts a daemon of a router, and waits until it has created its socket. It returns an error if the
// daemon ends first.
func (l *Lab) startDaemon(ctx context.Context, node string, p program, socket string) error {
	file := filepath.Join(l.NodeDir(node), "run", socket)
	_ = os.Remove(file) // a killed daemon may have left it
	if err := l.spawn(ctx, node, p); err != nil {
		return err
	}
	err := poll(ctx, func() error {
		if _, err := os.Stat(file); err == nil {
			return nil
		}
		if _, err := l.readProcess(node, p.name); err != nil {
			return permanent{fmt.Errorf("it ended; its last output: %s", l.LastWords(node, p.name))}
		}
		return fmt.Errorf("it has not created %s", socket)
	})
	if err != nil {
		return fmt.Errorf("lab %s: start %s of %s: %w", l.state.Name, p.name, node, err)
	}
	return nil
}

// awaitAnswer waits until a daemon answers a command.
func (l *Lab) awaitAnswer(ctx context.Context, node, daemon string, argv ...string) error {
	err := poll(ctx, func() error {
		out, err := l.Command(ctx, node, argv...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("%s: %w: %s", argv[0], err, strings.TrimSpace(string(out)))
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("lab %s: wait for %s of %s to answer: %w", l.state.Name, daemon, node, err)
	}
	return nil
}
