package drill

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os/exec"
	"strconv"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/fault"
)

// Stager is an Environment that can add a service for a drill, whose servers have a known capacity.
type Stager interface {
	// Stage prepares the service, and changes nothing yet. The servers are made so that one
	// new connection per interval is their usual load.
	Stage(ctx context.Context, interval time.Duration) (Stage, error)
}

// Stage is the place of a drill: an Environment, perhaps with a service that was added for the drill.
type Stage struct {
	Environment Environment    // the environment, whose target is the added service, if there is one
	Comes       fault.Injector // adds the service, and removes it when reverted; nil: there is none
	Words       string         // description of Comes for people
	// Stands returns an error if somebody has removed the service. It is nil if nobody would.
	Stands func(ctx context.Context) error
}

// These constants set the load of a stage's servers, and the limits that protect them.
const (
	StageServers = 5
	stageAtATime = 3  // requests that each server handles at the same time
	stageLoad    = 70 // load in percent of the capacity of all servers
	// Each of the three nodes sends at most two requests at a time to each server, so a
	// server always has another one to go on with. If one node has the VIP alone, it may send
	// as many as three nodes. All other requests wait at the node, but not for long.
	StagePerServer      = 2
	StagePerServerAlone = 6
	StageQueue          = 50
	StageQueueTimeout   = 400 * time.Millisecond
	StagePort           = 8070 // port of the VIP
	StageFirst          = 8090 // port of the first server
)

// stageEach returns the time that a server takes for a request, so that one request per
// interval results in the stageLoad.
func stageEach(interval time.Duration) time.Duration {
	return interval * StageServers * stageAtATime * stageLoad / 100
}

// staged returns the Stage of a drill. If the drill needs no servers of its own, it is just
// the environment.
func (s Scenario) staged(ctx context.Context, env Environment, o Options) (Stage, error) {
	if f, ok := env.(Furnished); ok && f.Listener() != nil {
		return Stage{Environment: env, Comes: f.Listener(), Words: fmt.Sprintf("add an HTTP/3 listener at %s during the drill", env.Target())}, nil
	}
	if !s.Staged {
		return Stage{Environment: env}, nil
	}
	stager, ok := env.(Stager)
	if !ok {
		return Stage{}, fmt.Errorf("%w: %s needs servers with a known capacity, which it cannot start with custom commands: use --cluster, or a lab", ErrNoFault, s.Name)
	}
	return stager.Stage(ctx, o.Interval)
}

// observeOn adds the service of the stage, and runs observe while it is there.
func (r *run) observeOn(ctx context.Context, stage Stage, injector fault.Injector) (h oracle.History, err error) {
	if stage.Comes == nil {
		return r.observe(ctx, injector)
	}
	err = fault.With(ctx, stage.Comes, func(ctx context.Context, _ fault.Moment, _ fault.Revert) (err error) {
		if r.operator != nil { // its documents must have the service
			if r.operator, err = newOperator(ctx, r.env); err != nil {
				return err
			}
		}
		h, err = r.observe(ctx, injector)
		if stage.Stands != nil && ctx.Err() == nil {
			err = errors.Join(stage.Stands(ctx), err) // the first error explains the second
		}
		return err
	})
	return h, err
}

// StageServer is a server of a stage.
type StageServer struct {
	Name    string
	Address netip.AddrPort
}

// StageServersOn returns the servers of a stage, spread over the machines.
func StageServersOn(machines []netip.Addr) (servers []StageServer) {
	for i := range StageServers {
		servers = append(servers, StageServer{"d" + strconv.Itoa(i+1), netip.AddrPortFrom(machines[i%len(machines)], uint16(StageFirst+i))})
	}
	return servers
}

func StageServerNames(servers []StageServer) (names []string) {
	for _, s := range servers {
		names = append(names, s.Name)
	}
	return names
}

// ServerProcesses has the processes of a stage's servers, by name. They end with this program.
type ServerProcesses map[string]*fault.Background

// NewServerProcesses returns the processes of the servers. command returns the command that runs pharos
// with these arguments for the i-th server.
func NewServerProcesses(servers []StageServer, interval time.Duration, command func(ctx context.Context, i int, args ...string) *exec.Cmd) ServerProcesses {
	c := ServerProcesses{}
	for i, s := range servers {
		c[s.Name] = &fault.Background{Command: func(ctx context.Context) *exec.Cmd {
			return command(ctx, i, "drill", "server", "--name", s.Name, "--listen", s.Address.String(),
				"--at-a-time", strconv.Itoa(stageAtATime), "--each", stageEach(interval).String())
		}}
	}
	return c
}

// All returns an injector that starts all servers.
func (c ServerProcesses) All() (all fault.Several) {
	for _, b := range c {
		all = append(all, b)
	}
	return all
}

// Fault returns an injector that kills a server.
func (c ServerProcesses) Fault(kind Kind, server string, _ ...string) (fault.Injector, error) {
	b, ok := c[server]
	if !ok || kind != ServerKill {
		return nil, fmt.Errorf("%w: %s of %s is not supported in a drill that starts its own servers", ErrNoFault, kind, server)
	}
	return &fault.Process{
		Name: "server " + server, Signal: unix.SIGKILL, Pid: b.Pid,
		Stopped: func(err error) bool { return errors.Is(err, fault.ErrEnded) },
		Start:   func(ctx context.Context) error { _, err := b.Inject(ctx); return err },
	}, nil
}
