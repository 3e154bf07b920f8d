package live

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os/exec"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	// reachLimit is the longest wait until the nodes find the servers of a stage healthy.
	// That takes one health check, half a second after the pool was added, and longer on a
	// busy machine.
	reachLimit = 10 * time.Second
	// applyWait is how long one call waits until the nodes run a change.
	applyWait = 3 * time.Second
	// removeFor is how long the failsafe of a stage tries to remove the stage.
	removeFor = 10 * time.Minute
)

// Stage implements Stager. The servers run on this machine.
func (s *Cluster) Stage(ctx context.Context, interval time.Duration) (drill.Stage, error) {
	here, err := s.here()
	if err != nil {
		return drill.Stage{}, err
	}
	err = s.ask(ctx, "", func(ctx context.Context, c *client.Client) error {
		now, err := c.Config(ctx)
		if err != nil {
			return err
		}
		return roomForStage(now.Config, s.target.Addr())
	})
	if err != nil {
		return drill.Stage{}, err
	}
	on := []netip.Addr{here}
	staged := *s
	staged.target = netip.AddrPortFrom(s.target.Addr(), drill.StagePort)
	staged.c.Probes = []string{"--require-peer"} // the other arguments are for the usual listener
	servers := drill.StageServersOn(on)
	staged.servers = drill.StageServerNames(servers)
	staged.processes = drill.NewServerProcesses(servers, interval, func(ctx context.Context, _ int, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, s.c.Binary, args...)
	})
	service := &fault.Failsafe{
		Injector: fault.Funcs{
			InjectWith: func(ctx context.Context) error { return s.addStage(ctx, on) },
			RevertWith: s.removeStage,
		},
		Fallback: func(ctx context.Context) (*exec.Cmd, error) {
			args := []string{"drill", "stage", "--remove", "--dir", s.c.Dir, "--timeout", removeFor.String()}
			for _, node := range s.nodes {
				args = append(args, "--node", s.control[node])
			}
			return exec.CommandContext(ctx, s.c.Binary, args...), nil
		},
	}
	return drill.Stage{
		Environment: &staged, Comes: fault.InTurn{Faults: fault.Several{staged.processes.All(), service}}, Stands: s.stageStands,
		Words: fmt.Sprintf("run servers %s to %s on this machine, at %s to %d, and have the cluster serve them on %s during the drill, through a listener and a pool named %s",
			servers[0].Name, servers[len(servers)-1].Name, servers[0].Address, servers[len(servers)-1].Address.Port(), staged.target, stageName),
	}, nil
}

// here returns the address from which this machine reaches the nodes. The nodes can probably
// reach this machine there.
func (s *Cluster) here() (netip.Addr, error) {
	var last error
	for _, node := range s.nodes {
		conn, err := net.Dial("udp", s.control[node]) // this sends no packet
		if err != nil {
			last = err
			continue
		}
		local := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
		return local.Unmap().WithZone(""), conn.Close()
	}
	return netip.Addr{}, fmt.Errorf("find this machine's address towards the nodes: %w", last)
}

// AddStage adds a stage to the configuration of a cluster. on are the machines of its
// servers. nodes are control addresses of the cluster's nodes.
func AddStage(ctx context.Context, dial Dial, nodes []string, vip netip.Addr, on []netip.Addr) error {
	s := clusterAt(dial, nodes)
	defer s.Close()
	s.target = netip.AddrPortFrom(vip, drill.StagePort)
	return s.addStage(ctx, on)
}

// RemoveStage removes from the configuration what AddStage has added, if it is there.
func RemoveStage(ctx context.Context, dial Dial, nodes []string) error {
	s := clusterAt(dial, nodes)
	defer s.Close()
	return s.removeStage(ctx)
}

// clusterAt returns a Cluster that can only call the nodes at these addresses.
func clusterAt(dial Dial, nodes []string) *Cluster {
	s := &Cluster{nodes: nodes, control: map[string]string{}, contact: newContact(dial)}
	for _, address := range nodes {
		s.control[address] = address
	}
	return s
}

// addStage adds the stage, and waits until all nodes serve it. It adds the listener last, so
// that no node sends clients to servers that it cannot reach.
func (s *Cluster) addStage(ctx context.Context, on []netip.Addr) error {
	servers, vip := drill.StageServersOn(on), s.target.Addr()
	return wait.Within(ctx, drill.ChangeLimit, func(ctx context.Context) error {
		err := s.change(ctx, true, func(c config.Config) (config.Config, error) {
			c = withoutStage(c) // an earlier attempt may have succeeded
			return withStagePool(c, vip, servers), roomForStage(c, vip)
		})
		if err != nil {
			return err
		}
		if err := s.awaitReached(ctx, servers); err != nil {
			return err
		}
		err = s.change(ctx, true, func(c config.Config) (config.Config, error) {
			c = withoutStage(c)
			return withStageListener(withStagePool(c, vip, servers), vip), roomForStage(c, vip)
		})
		// With --force, the cluster may have other problems, so do not wait for all nodes.
		if err != nil || s.c.Force {
			return err
		}
		return s.awaitAllReady(ctx)
	})
}

func (s *Cluster) awaitAllReady(ctx context.Context) error {
	return drill.Insist(ctx, func(ctx context.Context) error {
		members, err := s.members(ctx)
		if err != nil {
			return err
		}
		return allReady(members)
	})
}

func (s *Cluster) removeStage(ctx context.Context) error {
	return s.change(ctx, false, func(c config.Config) (config.Config, error) { return withoutStage(c), nil })
}

// stageStands returns an error if the drill's listener is gone. Somebody who applies another
// document removes it.
func (s *Cluster) stageStands(ctx context.Context) error {
	return s.ask(ctx, "", func(ctx context.Context, c *client.Client) error {
		now, err := c.Config(ctx)
		if err == nil && !slices.ContainsFunc(now.Config.Listeners, isStageListener) {
			err = fmt.Errorf("another configuration change (version %d or earlier) removed the drill's listener %s: run the drill again", now.Version, stageName)
		}
		return err
	})
}

// errElsewhere means that a node does not run a change yet.
var errElsewhere = errors.New("the change is committed, but not all nodes have applied it")

// change replaces the configuration by the result of with. It tries until ctx ends, and
// always starts from the latest version. It applies the result even if nothing has changed,
// since the node that it has asked may know only an old version.
func (s *Cluster) change(ctx context.Context, everywhere bool, with func(config.Config) (config.Config, error)) error {
	for turn := 0; ; turn++ {
		first := "" // the node that answered last
		if turn > 0 {
			first = s.nodes[turn%len(s.nodes)]
		}
		err := s.ask(ctx, first, func(ctx context.Context, c *client.Client) error {
			now, err := c.Config(ctx)
			if err != nil {
				return err
			}
			next, err := with(now.Config)
			if err != nil {
				return err
			}
			answer, err := c.Apply(ctx, &pharosv1.ApplyRequest{File: "drill", Document: next.Excerpt(), Base: &now.Version, Wait: everywhere, WaitTimeout: durationpb.New(applyWait), AllowEmpty: true})
			if err != nil {
				return err
			}
			for _, n := range answer.GetNodes() {
				if !n.GetApplied() {
					return fmt.Errorf("%w: %s: %s", errElsewhere, n.GetNode(), n.GetReason())
				}
			}
			return nil
		})
		if err == nil || !passes(err) {
			return err
		}
		if e := wait.Pause(ctx, 100*time.Millisecond); e != nil {
			return fmt.Errorf("change the cluster's configuration: %w (%w)", err, e)
		}
	}
}

// passes reports whether an error may go away soon, for example because a leader is being
// elected, or because somebody else has just made a change.
func passes(err error) bool {
	answer, ok := errors.AsType[*client.Error](err)
	if !ok {
		return errors.Is(err, errElsewhere)
	}
	return !slices.Contains([]codes.Code{codes.InvalidArgument, codes.PermissionDenied, codes.Unauthenticated, codes.Unimplemented}, answer.Code)
}

// awaitReached waits until all nodes find the servers of a stage healthy.
func (s *Cluster) awaitReached(ctx context.Context, servers []drill.StageServer) error {
	return wait.Within(ctx, reachLimit, func(ctx context.Context) error {
		last := errors.New("it is unknown whether the nodes reach the drill's servers")
		return wait.Retry(ctx, 100*time.Millisecond, func(ctx context.Context) error {
			if answer, err := s.call(ctx, (*client.Client).ListServers, &pharosv1.ListServersRequest{Pool: stageName}); err == nil {
				last = unreached(answer.GetServers(), servers)
			}
			return last
		})
	})
}
