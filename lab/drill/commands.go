package drill

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"os/exec"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/lab/fault"
)

// Commands is an Environment for any cluster, which the operator's own commands break and repair. The
// probes run on this machine.
type Commands struct {
	Binary  string         // the program pharos, which sends the probes
	VIP     netip.AddrPort // VIP and port to probe
	Breaks  string         // shell command that injects the fault
	Reverts string         // shell command that reverts the fault; it must do no harm if there is none
	Via     []string       // words to put before a command to run it on the router, such as ssh tor1
	Peers   map[string]string
	Further []string // further arguments of the probes, such as --node-header
}

// Name implements Environment.
func (c *Commands) Name() string { return c.VIP.String() }

// Target implements Environment.
func (c *Commands) Target() netip.AddrPort { return c.VIP }

// Nodes implements Environment. It returns the nodes that Peers names.
func (c *Commands) Nodes() []string {
	return slices.Compact(slices.Sorted(maps.Values(c.Peers)))
}

// NodeNames implements Environment.
func (c *Commands) NodeNames() map[string]string { return c.Peers }

// SiteOf implements AcrossSites. For a drill of a site, Peers names the sites.
func (c *Commands) SiteOf(name string) string { return name }

// Prober implements Environment.
func (c *Commands) Prober(ctx context.Context, args ...string) *exec.Cmd {
	return exec.CommandContext(ctx, c.Binary, append([]string{"drill", "probe"}, args...)...)
}

// ProbeArgs implements Environment.
func (c *Commands) ProbeArgs() []string { return c.Further }

// Sender implements Environment. It runs the command on the router.
func (c *Commands) Sender(ctx context.Context, argv ...string) *exec.Cmd {
	all := append(slices.Clone(c.Via), argv...)
	return exec.CommandContext(ctx, all[0], all[1:]...)
}

// OneClock implements Environment. The router may be another machine.
func (c *Commands) OneClock() bool { return false }

// Fault implements Environment. The operator's commands inject every kind of fault.
func (c *Commands) Fault(kind Kind, node string, from ...string) (fault.Injector, error) {
	if c.Breaks == "" || c.Reverts == "" {
		return nil, fmt.Errorf("%w: %s of %s: specify the commands with --inject and --revert", ErrNoFault, kind, node)
	}
	shell := func(script string) func(context.Context) *exec.Cmd {
		return func(ctx context.Context) *exec.Cmd {
			cmd := exec.CommandContext(ctx, "sh", "-c", script)
			cmd.Env = append(cmd.Environ(), "PHAROS_DRILL_NODE="+node, "PHAROS_DRILL_FROM="+strings.Join(from, " "))
			return cmd
		}
	}
	return fault.WithCommands(shell(c.Breaks), shell(c.Reverts)), nil
}
