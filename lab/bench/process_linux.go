package bench

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/confine"
	"github.com/pharos-lb/pharos/lab/peers"
)

// box is the place of a benchmark, with a directory, a network and the processes in it.
type box struct {
	o     Options
	dir   string
	files int // number of files that a process may open
	tls   pki
	rate  float64 // requests per second to send; 0: as many as possible
	stop  []func()

	// Proxies that run at the same time each have a copy of the box, with their own values of these fields.
	vip     string
	control string // This is the address of a Pharos node's own ports.
	valve   *valve
}

func newBox(o Options) (*box, error) {
	if err := Settle(); err != nil {
		return nil, err
	}
	for _, program := range []string{"haproxy", "nginx", "wrk", "h2load", "ip", "taskset"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("%s is missing: as root, apt-get install haproxy nginx-light wrk nghttp2-client iproute2 util-linux", program)
		}
	}
	dir, err := os.MkdirTemp("", "pharos-bench-")
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(dir, 0o711); err != nil { // #nosec G302 -- Pharos does not run as root
		return nil, errors.Join(err, os.Remove(dir))
	}
	b := &box{o: o, dir: dir, vip: vip, control: "127.0.0.1", valve: new(valve)}
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return nil, err
	}
	b.files = int(min(limit.Cur, 1<<20))
	if err := b.addVIP(); err != nil {
		b.close()
		return nil, err
	}
	return b, nil
}

// addVIP adds the VIP to the loopback interface. Pharos would do that itself, but the other proxies need it as well.
func (b *box) addVIP() error {
	if out, err := exec.Command("ip", "addr", "replace", b.vip+"/32", "dev", "lo").CombinedOutput(); err != nil {
		return fmt.Errorf("add the VIP: %w: %s", err, out)
	}
	return nil
}

func (b *box) close() {
	b.end()
	_ = os.RemoveAll(b.dir)
}

// file writes a file into the box's directory, and returns its path.
func (b *box) file(name, text string) (string, error) {
	path := filepath.Join(b.dir, name)
	return path, os.WriteFile(path, []byte(text), 0o600)
}

// Process is a running program.
type Process struct {
	cmd      *exec.Cmd
	log      string
	done     chan struct{}
	services []*Process // of a Pharos node
}

// start starts a program on the given cores, with its output in a file.
func (b *box) start(name, cores, program string, args ...string) (*Process, error) {
	return Start(b.dir, name, append([]string{"taskset", "-c", cores, program}, args...)...)
}

// Start starts a program, with its output in a file with this name in a directory.
func Start(dir, name string, argv ...string) (*Process, error) {
	return launch(dir, name, argv, (*exec.Cmd).Start)
}

// StartNode starts the Pharos node of the directory state under the package's systemd unit. The node's command line
// follows that of a wrapper, if there is one. Its output is in a file with this name in dir.
func StartNode(dir, name, binary, state string, wrapper ...string) (p *Process, err error) {
	unit, err := confine.Packaged()
	if err != nil {
		return nil, err
	}
	files := confine.Files{Program: binary, State: state, Sockets: state + ".sockets"}
	var services []*Process
	defer func() {
		if err != nil {
			endAll(services)
		}
	}()
	for _, s := range unit.Services() {
		argv, extra, err := unit.Command(s, files)
		if err != nil {
			return nil, err
		}
		for _, file := range extra {
			defer file.Close()
		}
		service, err := launch(dir, name+"-"+s.Name, argv, func(cmd *exec.Cmd) error {
			cmd.ExtraFiles = extra
			return cmd.Start()
		})
		if err != nil {
			return nil, err
		}
		services = append(services, service)
	}
	argv := slices.Concat(wrapper, []string{binary, "serve", "--dir", state})
	if p, err = launch(dir, name, argv, func(cmd *exec.Cmd) error { return unit.Start(cmd, files) }); err != nil {
		return nil, err
	}
	p.services = services
	return p, nil
}

func endAll(processes []*Process) {
	for _, p := range processes {
		p.End()
	}
}

func launch(dir, name string, argv []string, start func(*exec.Cmd) error) (*Process, error) {
	log, err := os.Create(filepath.Join(dir, name+".log"))
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr, cmd.Dir = log, log, dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := start(cmd); err != nil {
		return nil, fmt.Errorf("start %s: %w", name, err)
	}
	p := &Process{cmd: cmd, log: log.Name(), done: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(p.done)
	}()
	return p, nil
}

// Pid returns the program's process ID.
func (p *Process) Pid() int { return p.cmd.Process.Pid }

// End ends the program and all processes that it has started, and waits for that.
func (p *Process) End() {
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGTERM)
	select {
	case <-p.done:
	case <-time.After(5 * time.Second):
	}
	_ = syscall.Kill(-p.cmd.Process.Pid, syscall.SIGKILL)
	<-p.done
	endAll(p.services)
}

// Listening waits until a program accepts connections at an address.
func (p *Process) Listening(ctx context.Context, address string) error {
	deadline := time.Now().Add(20 * time.Second)
	for {
		c, err := (&net.Dialer{Timeout: time.Second}).DialContext(ctx, "tcp", address)
		if err == nil {
			return c.Close()
		}
		select {
		case <-p.done:
			return fmt.Errorf("the process ended: %s", p.Said())
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(20 * time.Millisecond):
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("nothing listens on %s: %w: %s", address, err, p.Said())
		}
	}
}

// Said returns the end of the program's output.
func (p *Process) Said() string {
	out, _ := os.ReadFile(p.log)
	out = bytes.TrimSpace(out)
	return string(out[max(0, len(out)-600):])
}

// cpu returns the CPU time that the program's process group has used so far.
func (p *Process) cpu() (time.Duration, error) {
	var sum time.Duration
	for _, pid := range p.pids() {
		t, err := CPUOf(pid)
		if err != nil {
			continue // the process has just ended
		}
		sum += t
	}
	if sum == 0 {
		return 0, fmt.Errorf("no process of %s is running: %s", filepath.Base(p.log), p.Said())
	}
	return sum, nil
}

// pids returns the processes of the group.
func (p *Process) pids() []int {
	entries, _ := os.ReadDir("/proc")
	var pids []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		if group, err := syscall.Getpgid(pid); err == nil && group == p.cmd.Process.Pid {
			pids = append(pids, pid)
		}
	}
	return pids
}

// CPUOf returns the CPU time of a process in nanoseconds, for all of its threads, including
// those that have ended.
func CPUOf(pid int) (time.Duration, error) {
	var ts unix.Timespec
	// This is the id of another process's clock (clock_getcpuclockid(3)): ~pid<<3 |
	// CPUCLOCK_SCHED.
	if err := unix.ClockGettime(int32(^pid<<3|2), &ts); err != nil {
		return 0, err
	}
	return time.Duration(ts.Nano()), nil
}

// memory returns the memory of the program's processes in bytes. Pages that they share count
// only once.
func (p *Process) memory() (int64, error) { return p.sumKiB("smaps_rollup", "Pss:", false) }

// peak returns the most memory that the program has had at any time.
func (p *Process) peak() (int64, error) { return p.sumKiB("status", "VmHWM:", true) }

// sumKiB adds up a line of a file in /proc for all processes, and returns bytes. With mayEnd, it skips processes that
// have just ended.
func (p *Process) sumKiB(file, label string, mayEnd bool) (int64, error) {
	var sum int64
	for _, pid := range p.pids() {
		text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
		if err != nil && !mayEnd {
			return 0, err
		}
		for line := range strings.Lines(string(text)) {
			if f := strings.Fields(line); len(f) == 3 && f[0] == label {
				n, err := strconv.ParseInt(f[1], 10, 64)
				if err != nil {
					return 0, err
				}
				sum += n << 10
			}
		}
	}
	if sum == 0 {
		return 0, errors.New("the kernel does not report the processes' memory")
	}
	return sum, nil
}

// startPeer starts HAProxy or nginx: the program of this machine or, with Options.Peers, the
// one of another release.
func (b *box) startPeer(name, cores string, args ...string) (*Process, error) {
	argv, err := peers.Command(b.o.Peers, name)
	if err != nil {
		return nil, err
	}
	return b.start(name, cores, argv[0], append(argv[1:], args...)...)
}
