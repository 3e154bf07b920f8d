package failover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/traffic"
)

// program is a program that a contender other than Pharos runs on a node.
type program struct {
	name string
	argv []string
	// announces means that the node loses the VIP when the program ends. A planned stop ends
	// only this program, and the others go on serving.
	announces bool
	realTime  bool     // It gets real-time priority, as the BFD thread of Pharos does.
	files     []string // files that it creates, the last one when it is ready
	port      uint16   // port on which it listens when it is ready; 0: none
}

// machines runs the programs of such a contender on the nodes of a lab.
type machines struct {
	lab      *netns.Lab
	programs map[string][]program // programs by node, in the order of their start

	mu      sync.Mutex
	running map[string]*process // by node and program
}

// process is a started program.
type process struct {
	pid  int
	done chan struct{}
}

func (p *process) ended() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// startLimit is the longest wait until a program is ready.
const startLimit = 20 * time.Second

var errNotRunning = errors.New("the program is not running")

// start starts the programs of a node that do not run, each when the one before is ready.
// They do not end with ctx, but with the lab.
func (m *machines) start(ctx context.Context, node string) error {
	for _, p := range m.programs[node] {
		if _, err := m.pid(node, p.name); err == nil {
			continue
		}
		if err := m.spawn(ctx, node, p); err != nil {
			return fmt.Errorf("start %s on %s: %w", p.name, node, err)
		}
	}
	return nil
}

func (m *machines) spawn(ctx context.Context, node string, p program) error {
	for _, file := range p.files {
		// A killed program has left these files. If keepalived finds its old process id, it
		// thinks that it is already running, until another process has waited for the old
		// one.
		if err := os.Remove(file); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	log, err := os.OpenFile(m.lab.LogFile(node, p.name), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }()
	cmd := m.lab.Command(context.WithoutCancel(ctx), node, p.argv...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return err
	}
	runAhead(cmd.Process.Pid)
	if p.realTime {
		traffic.RunAhead(cmd.Process.Pid)
	}
	started := &process{pid: cmd.Process.Pid, done: make(chan struct{})}
	go func() {
		_ = cmd.Wait() // the reason for its end is in its log
		close(started.done)
	}()
	m.mu.Lock()
	m.running[node+"."+p.name] = started
	m.mu.Unlock()
	return await(ctx, startLimit, func(ctx context.Context) error {
		if started.ended() {
			return final{fmt.Errorf("the program ended; its last output: %s", m.lab.LastWords(node, p.name))}
		}
		return m.ready(ctx, node, p)
	})
}

func (m *machines) ready(ctx context.Context, node string, p program) error {
	for _, file := range p.files {
		if _, err := os.Stat(file); err != nil {
			return fmt.Errorf("the program is not ready: %w", err)
		}
	}
	if p.port != 0 {
		out, err := m.lab.Command(ctx, node, "ss", "-Hltn", "sport", "=", fmt.Sprintf(":%d", p.port)).Output()
		if err != nil {
			return fmt.Errorf("find the program that listens on port %d: %w", p.port, err)
		}
		if len(out) == 0 {
			return fmt.Errorf("no program listens on port %d", p.port)
		}
	}
	return nil
}

// pid returns the process id of a program. It returns errNotRunning if the program does not
// run.
func (m *machines) pid(node, name string) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.running[node+"."+name]
	if p == nil || p.ended() {
		return 0, errNotRunning
	}
	return p.pid, nil
}

// stop returns a fault that ends the program that announces the VIP, in order.
func (m *machines) stop(node string) (fault.Injector, error) {
	i := slices.IndexFunc(m.programs[node], func(p program) bool { return p.announces })
	if i < 0 {
		return nil, fmt.Errorf("nothing announces the VIP on %s", node)
	}
	name := m.programs[node][i].name
	return &fault.Process{
		Name: name + " of " + node, Signal: unix.SIGTERM, Await: true,
		Pid:     func() (int, error) { return m.pid(node, name) },
		Stopped: func(err error) bool { return errors.Is(err, errNotRunning) },
		Start:   func(ctx context.Context) error { return m.start(ctx, node) },
	}, nil
}

// kill is a fault that kills all processes on a node.
type kill struct {
	*machines
	node string
}

// Inject implements fault.Injector. It kills child processes first, so that none of them
// notices the end of its parent and sends a last message. If a parent starts new ones, they
// are killed in the next pass.
func (k kill) Inject(ctx context.Context) (fault.Moment, error) {
	var m fault.Moment
	for {
		pids, err := k.lab.Pids(k.node)
		if err != nil {
			return m, err
		}
		if m.Began.IsZero() {
			if len(pids) == 0 {
				return m, fmt.Errorf("nothing runs on %s", k.node)
			}
			m.Began = time.Now()
		}
		if len(pids) == 0 {
			m.Done = time.Now()
			return m, nil
		}
		slices.Sort(pids)
		slices.Reverse(pids)
		for _, pid := range pids {
			if err := unix.Kill(pid, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
				return m, fmt.Errorf("kill process %d of %s: %w", pid, k.node, err)
			}
		}
		if ctx.Err() != nil {
			return m, context.Cause(ctx)
		}
	}
}

// Revert implements fault.Injector.
func (k kill) Revert(ctx context.Context) (fault.Moment, error) {
	m := fault.Moment{Began: time.Now()}
	err := k.start(ctx, k.node)
	m.Done = time.Now()
	return m, err
}
