// Package agent injects the faults that a node is asked for in a drill, into its own machine.
// Each fault has a process of its own, the holder (Hold), which reverts it when its time is
// over. The holder needs neither the network nor the node, and goes on if they fail. The node
// communicates with it over a socket in its data directory. After an upgrade, the node's new
// process does the same.
package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// socketName is the name of the holder's socket in the node's data directory.
const socketName = "fault.sock"

// ready is the longest wait until a new holder answers, which includes the start of this
// program.
const ready = 10 * time.Second

// errNobody means that there is no holder.
var errNobody = errors.New("this node has no fault")

// Agent is the node's side of this package. Its methods may be called by several goroutines.
type Agent struct {
	dir string
	// hold returns the command that runs Hold with an order.
	hold func(order string) (*exec.Cmd, error)

	mu sync.Mutex // held while a fault is being started
}

// New returns an Agent for the node in dir. This process must run that node.
func New(dir string) *Agent { return &Agent{dir: dir, hold: holder} }

// Check returns an error if a fault is not possible here.
func (a *Agent) Check(b injection.Break) error {
	return newOrder(b).check()
}

// Inject starts a holder, and returns when the fault is armed. The holder injects nothing
// before it is told to. So if it starts only after the end of ctx, it does nothing.
func (a *Agent) Inject(ctx context.Context, b injection.Break) (*pharosv1.FaultStatus, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	o := newOrder(b)
	if err := o.check(); err != nil {
		return nil, err
	}
	switch present, err := a.ask(ctx, request{Op: "status"}); {
	case err == nil && (present.GetState() == injection.Armed || present.GetState() == injection.Active):
		return nil, fmt.Errorf("%s already has a fault: %s, until %s", b.Node, present.GetFault().GetKind(), present.GetUntil().AsTime().Format("15:04:05 MST"))
	case err == nil:
		if err := a.dismiss(ctx); err != nil {
			return nil, err
		}
	case !errors.Is(err, errNobody):
		return nil, err
	}
	text, err := json.Marshal(o)
	if err != nil {
		return nil, err
	}
	cmd, err := a.hold(string(text))
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("start the process that holds the fault: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	if err := a.await(ctx, o, ended); err != nil {
		return nil, err
	}
	answer, err := a.ask(ctx, request{Op: "begin", Drill: o.Drill})
	if err == nil && answer.GetState() == injection.Failed {
		return nil, errors.New(answer.GetError())
	}
	return answer, err
}

// dismiss makes the last holder end, and waits for that. Otherwise it could be confused with
// the next one.
func (a *Agent) dismiss(ctx context.Context) error {
	if _, err := a.askIfAny(ctx, request{Op: "leave"}); err != nil {
		return err
	}
	path, dir, err := socketIn(a.dir)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	return alone(path)
}

// await waits until the holder of an order answers.
func (a *Agent) await(ctx context.Context, o order, ended <-chan error) error {
	ctx, cancel := context.WithTimeout(ctx, ready)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		answer, err := a.ask(ctx, request{Op: "status"})
		if err == nil && answer.GetDrill() == o.Drill {
			return nil
		}
		select {
		case err := <-ended:
			if err != nil {
				return fmt.Errorf("the process that holds the fault exited immediately, so no fault was injected: %w: see the node's log", err)
			}
			ended = nil // the command has passed the holder on to a service manager
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for the process that holds the fault: %w", ctx.Err())
		}
	}
}

// Renew sets the remaining time of a drill's fault.
func (a *Agent) Renew(ctx context.Context, drill string, last time.Duration) (*pharosv1.FaultStatus, error) {
	return a.ask(ctx, request{Op: "renew", Drill: drill, For: last})
}

// Revert reverts the fault of a drill or, without a name, any fault. If there is no holder,
// nothing is broken. If a fault is just being started, Revert waits for that first.
func (a *Agent) Revert(ctx context.Context, drill string) (*pharosv1.FaultStatus, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.askIfAny(ctx, request{Op: "revert", Drill: drill})
}

// Fault returns the current fault, or the last one.
func (a *Agent) Fault(ctx context.Context) (*pharosv1.FaultStatus, error) {
	return a.askIfAny(ctx, request{Op: "status"})
}

// askIfAny is like ask, but without a holder it returns an empty status.
func (a *Agent) askIfAny(ctx context.Context, r request) (*pharosv1.FaultStatus, error) {
	answer, err := a.ask(ctx, r)
	if errors.Is(err, errNobody) {
		return &pharosv1.FaultStatus{}, nil
	}
	return answer, err
}

// request is a request of the node to a holder, and response is the holder's answer.
type request struct {
	Op    string        `json:"op"` // status, begin, renew, revert, leave
	Drill string        `json:"drill,omitempty"`
	For   time.Duration `json:"for,omitempty"`
}

type response struct {
	Status json.RawMessage `json:"status,omitempty"` // a FaultStatus
	Error  string          `json:"error,omitempty"`
}

// ask sends a request to the holder. The error wraps errNobody if there is none.
func (a *Agent) ask(ctx context.Context, r request) (*pharosv1.FaultStatus, error) {
	path, dir, err := socketIn(a.dir)
	if err != nil {
		return nil, err
	}
	defer func() { _ = dir.Close() }()
	conn, err := (&net.Dialer{}).DialContext(ctx, "unix", path)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, errNobody
	}
	if err != nil {
		return nil, fmt.Errorf("talk to the process that holds the fault: %w", err)
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	var answer response
	err = errors.Join(json.NewEncoder(conn).Encode(r), json.NewDecoder(conn).Decode(&answer))
	if errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) || errors.Is(err, io.EOF) {
		return nil, errNobody // the holder has just ended
	}
	if err != nil {
		return nil, fmt.Errorf("talk to the process that holds the fault: %w", err)
	}
	if answer.Error != "" {
		return nil, errors.New(answer.Error)
	}
	status := &pharosv1.FaultStatus{}
	if err := protojson.Unmarshal(answer.Status, status); err != nil {
		return nil, fmt.Errorf("read the answer of the process that holds the fault: %w", err)
	}
	return status, nil
}

// socketIn returns a path of the socket. It is short enough for a socket address, even if the
// path of dir is long. It is valid as long as the file is open.
func socketIn(dir string) (path string, open *os.File, err error) {
	f, err := os.Open(dir)
	if err != nil {
		return "", nil, fmt.Errorf("open the node's directory: %w", err)
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", f.Fd(), socketName), f, nil
}

// holder returns a command that runs this program again. The new process does not end with
// the node's process.
func holder(order string) (*exec.Cmd, error) {
	args := []string{"drill", "hold", order}
	if unit := unitOf(readFile("/proc/self/cgroup")); unit != "" {
		if os.Geteuid() != 0 {
			return nil, fmt.Errorf(`%s must run as root to hold a fault beyond its own end: see "pharos docs install"`, unit)
		}
		// systemd ends all processes of a service together with it.
		binary, err := os.Executable()
		if err != nil {
			return nil, err
		}
		if _, err := exec.LookPath("systemd-run"); err != nil {
			return nil, fmt.Errorf("systemd would stop the process that holds the fault together with %s: %w", unit, err)
		}
		// KillMode=process keeps the failsafe of a fault running when the holder ends.
		cmd := exec.Command("systemd-run", slices.Concat([]string{"--quiet", "--collect", "--no-ask-password", "--property=KillMode=process", "--", binary}, args)...)
		cmd.Stderr = os.Stderr // shows why it refuses
		return cmd, nil
	}
	cmd := exec.Command("/proc/self/exe", args...) // this works even if the file was replaced
	cmd.Args[0] = os.Args[0]
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr // the node's log, which the next process continues
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd, nil
}

// unitOf returns the systemd service of a process (cgroups(7)). It is empty if there is none.
func unitOf(cgroups string) string {
	for line := range strings.Lines(cgroups) {
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(fields) != 3 || fields[1] != "" && fields[1] != "name=systemd" {
			continue
		}
		for part := range strings.SplitSeq(fields[2], "/") {
			if strings.HasSuffix(part, ".service") && !strings.HasPrefix(part, "user@") {
				return part
			}
		}
	}
	return ""
}

func readFile(path string) string {
	b, _ := os.ReadFile(path) // a file that cannot be read counts as empty
	return string(b)
}
