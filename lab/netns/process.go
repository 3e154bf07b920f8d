package netns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/pharos-lb/pharos/lab/confine"
	"github.com/pharos-lb/pharos/lab/netns/procfs"
	"github.com/pharos-lb/pharos/lab/topo"
)

// mainProcess is the name of the process that a node's cmd describes.
const mainProcess = "main"

// spawnScript starts a command in a new session, with all its output on standard error, and
// prints its process id. The shell ends at once, so that no parent is left that could fail to
// wait for the process.
const spawnScript = `setsid "$@" </dev/null >&2 & echo $!`

// Process is one process that the lab started.
type Process struct {
	Node  string `json:"node"`
	Name  string `json:"name"` // "main", or the name of an FRR daemon
	Pid   int    `json:"pid"`
	Alive bool   `json:"alive"`
}

// Pid returns the process id of a node's main process. That is "pharos serve" on a node of
// the cluster, and the backend program on a backend. It returns ErrStopped if the process
// does not run.
func (l *Lab) Pid(node string) (int, error) {
	if _, ok := l.topology.Node(node); !ok {
		return 0, fmt.Errorf("lab %s: %s: %w", l.state.Name, node, ErrNoNode)
	}
	p, err := l.readProcess(node, mainProcess)
	if err != nil {
		return 0, fmt.Errorf("lab %s: main process of %s: %w", l.state.Name, node, err)
	}
	return p.Pid, nil
}

// Start starts a node's main process again, or the daemons of a router that do not run. They
// run independently of the caller, and append their output to LogFile. Start returns
// ErrRunning if everything runs already.
func (l *Lab) Start(ctx context.Context, node string) error {
	n, ok := l.topology.Node(node)
	if !ok {
		return fmt.Errorf("lab %s: %s: %w", l.state.Name, node, ErrNoNode)
	}
	programs, err := programsOf(n, l.state.RouterFrom)
	if err != nil {
		return err
	}
	if _, ok := suiteOf(n); ok {
		return l.restartRouter(ctx, n, programs)
	}
	if _, err := l.readProcess(node, mainProcess); err == nil {
		return fmt.Errorf("lab %s: start the main process of %s: %w", l.state.Name, node, ErrRunning)
	}
	i := slices.IndexFunc(programs, func(p program) bool { return p.name == mainProcess })
	if i < 0 {
		return fmt.Errorf("lab %s: %s has no main process: its topology gives it no cmd", l.state.Name, node)
	}
	if n.Role == topo.RoleNode {
		return l.startNode(ctx, n, programs[i])
	}
	return l.spawn(ctx, node, programs[i])
}

// Spawn starts a further process on a node, which runs independently of the caller until the lab goes down. Its name
// is that of its LogFile.
func (l *Lab) Spawn(ctx context.Context, node, name string, argv ...string) error {
	return l.spawn(ctx, node, program{name, argv})
}

// Kill kills a process that Spawn has started, and waits for its end.
func (l *Lab) Kill(ctx context.Context, node, name string) error {
	return poll(ctx, func() error {
		p, err := l.readProcess(node, name)
		if errors.Is(err, ErrStopped) {
			return nil
		}
		if err != nil {
			return permanent{err}
		}
		_ = syscall.Kill(p.Pid, syscall.SIGKILL) // The next round tells whether it has ended.
		return fmt.Errorf("lab %s: %s of %s did not exit", l.state.Name, name, node)
	})
}

// Processes returns all processes that the lab has started, except the nodes' services, sorted by node and name.
func (l *Lab) Processes() ([]Process, error) {
	entries, err := os.ReadDir(filepath.Join(l.Dir(), "pids"))
	if err != nil {
		return nil, fmt.Errorf("list the processes of lab %s: %w", l.state.Name, err)
	}
	var processes []Process
	for _, e := range entries {
		node, name, ok := strings.Cut(e.Name(), ".")
		if !ok || confine.IsService(name) {
			continue
		}
		p, err := l.readProcess(node, name)
		if err != nil && !errors.Is(err, ErrStopped) {
			return nil, err
		}
		p.Alive = err == nil
		processes = append(processes, p)
	}
	return processes, nil
}

func (l *Lab) spawn(ctx context.Context, node string, p program) error {
	p, err := l.inRoot(node, p)
	if err != nil {
		return fmt.Errorf("lab %s: start %s of %s: %w", l.state.Name, p.name, node, err)
	}
	return l.detach(ctx, node, p.name, l.Command(ctx, node, p.argv...), (*exec.Cmd).Start)
}

// detach runs a command as a process of a node, independently of the caller. start starts the shell that does so.
func (l *Lab) detach(ctx context.Context, node, name string, cmd *exec.Cmd, start func(*exec.Cmd) error) error {
	fail := func(err error) error {
		return fmt.Errorf("lab %s: start %s of %s: %w", l.state.Name, name, node, err)
	}
	if cmd.Err != nil {
		return fail(cmd.Err)
	}
	shell, err := lookTool("sh")
	if err != nil {
		return fail(err)
	}
	log, err := os.OpenFile(l.LogFile(node, name), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fail(err)
	}
	defer log.Close()
	var out strings.Builder
	cmd.Args = append([]string{"sh", "-c", spawnScript, "sh"}, cmd.Args...)
	cmd.Path = shell
	cmd.Stdout = &out
	cmd.Stderr = log
	if err := start(cmd); err != nil {
		return fail(err)
	}
	if err := cmd.Wait(); err != nil {
		return fail(fmt.Errorf("%w: %s", err, l.LastWords(node, name)))
	}
	pid, err := strconv.Atoi(strings.TrimSpace(out.String()))
	if err != nil {
		return fail(fmt.Errorf("the shell gave no process id: %w", err))
	}
	started, err := procfs.StartTime(pid)
	if err != nil {
		return fail(fmt.Errorf("the process exited immediately; its last output: %s", l.LastWords(node, name)))
	}
	file := filepath.Join(l.Dir(), "pids", node+"."+name)
	if err := os.WriteFile(file, fmt.Appendf(nil, "%d %d\n", pid, started), 0o644); err != nil {
		return fail(err)
	}
	if err := l.awaitInside(ctx, node, pid); err != nil {
		return fail(fmt.Errorf("%w; its last output: %s", err, l.LastWords(node, name)))
	}
	return nil
}

// awaitInside waits until a new process has entered its node's network
// namespace. Before that, Down would not find it.
func (l *Lab) awaitInside(ctx context.Context, node string, pid int) error {
	want, err := identify(l.NetnsPath(node))
	if err != nil {
		return err
	}
	return poll(ctx, func() error {
		got, err := identify(fmt.Sprintf("/proc/%d/ns/net", pid))
		if err != nil {
			return permanent{errors.New("the process exited immediately")}
		}
		if got != want {
			return errors.New("it has not entered its network namespace")
		}
		return nil
	})
}

// readProcess finds a process that the lab has started. It returns ErrStopped if the process
// has ended.
func (l *Lab) readProcess(node, name string) (Process, error) {
	p := Process{Node: node, Name: name}
	data, err := os.ReadFile(filepath.Join(l.Dir(), "pids", node+"."+name))
	if errors.Is(err, fs.ErrNotExist) {
		return p, ErrStopped
	}
	if err != nil {
		return p, err
	}
	var started uint64
	if _, err := fmt.Sscanf(string(data), "%d %d", &p.Pid, &started); err != nil {
		return p, fmt.Errorf("process id of %s: %w", name, err)
	}
	// A later process may have the same id, but not the same start time.
	if now, err := procfs.StartTime(p.Pid); err != nil || now != started {
		return p, ErrStopped
	}
	return p, nil
}

// LastWords returns the last line that a process has logged, for an error message.
func (l *Lab) LastWords(node, name string) string {
	data, err := os.ReadFile(l.LogFile(node, name))
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return cmp.Or(lines[len(lines)-1], "(none)")
}

// program is a program that a node runs.
type program struct {
	name string
	argv []string
}

// programsOf returns the programs that a node runs, by its image. from is state.RouterFrom.
func programsOf(n topo.Node, from string) ([]program, error) {
	if n.Kind == topo.KindBridge {
		return nil, nil
	}
	switch imageName(n.Image) {
	case "pharos":
		// The command of a client only keeps its container running. A namespace does not need
		// it.
		if len(n.Cmd) == 0 || n.Role == topo.RoleClient {
			return nil, nil
		}
		return []program{{name: mainProcess, argv: append([]string{"pharos"}, n.Cmd...)}}, nil
	case "frr":
		return frrPrograms(n, from)
	case "bird":
		return birdPrograms(n)
	default:
		return nil, fmt.Errorf("node %s: image %q: only images named pharos, frr and bird are supported without a container engine", n.Name, n.Image)
	}
}

// imageName returns the last part of an image reference, without its tag or digest.
func imageName(image string) string {
	name := image[strings.LastIndexByte(image, '/')+1:]
	name, _, _ = strings.Cut(name, "@")
	name, _, _ = strings.Cut(name, ":")
	return name
}
