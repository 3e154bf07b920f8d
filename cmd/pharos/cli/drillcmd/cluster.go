package drillcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/live"
	"github.com/pharos-lb/pharos/lab/drill/service"
)

// clusterFlags holds the flags for a drill on a real cluster: how to reach it, and what
// protects it.
type clusterFlags struct {
	address string
	dir     string // directory with the operator's certificate
	keep    int
	force   bool
	dryRun  bool
	hold    time.Duration
}

func (c *clusterFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&c.keep, "keep", 1, "refuse to leave fewer nodes than this announcing a VIP")
	flags.BoolVar(&c.force, "force", false, "skip the safety checks (guards) that can be overridden; with --cluster, the nodes log this")
	flags.BoolVar(&c.dryRun, "dry-run", false, "show what the drill would do, send probes, and check that it could run; change nothing")
}

// clusterEnvironment returns the environment for a real cluster, which the drill controls by its API.
func (f *drillFlags) clusterEnvironment(ctx context.Context, binary string, request service.Request) (drill.Environment, error) {
	for flag, value := range map[string]string{"inject": f.inject, "revert": f.revert, "peer": strings.Join(f.peers, ",")} {
		if value != "" {
			return nil, fmt.Errorf("--%s can only be used with --target: with --cluster, the nodes inject the faults themselves", flag)
		}
	}
	if f.cluster.keep < 0 {
		return nil, fmt.Errorf("--keep %d: must be 0 or more", f.cluster.keep)
	}
	c := live.ClusterConfig{
		Dir: f.cluster.dir, Address: cli.WithPort(f.cluster.address), Binary: binary, Router: strings.Fields(f.router),
		Hold: f.cluster.hold, Keep: f.cluster.keep, Force: f.cluster.force,
		Drill: f.scenario, Timeout: f.options.Timeout, Wish: service.Wish{Request: request, Port: f.port, OwnRate: f.ownRate, HTTP3: f.options.HTTP3},
	}
	if f.vip != "" {
		var err error
		if c.Wish.VIP, err = netip.ParseAddr(formats.BareAddress(f.vip)); err != nil {
			return nil, fmt.Errorf("--vip %q: write one of the VIP's IP addresses, as \"pharos get vips\" shows them", f.vip)
		}
	}
	if f.nodeHeader != "" {
		c.Probes = append(c.Probes, "--node-header", f.nodeHeader)
	}
	if err := f.options.Validate(); err != nil {
		return nil, err
	}
	env, err := live.NewCluster(ctx, c)
	if err != nil {
		return nil, err
	}
	if p, ok := env.Probe(); ok && !f.ownRate {
		f.options.Interval = p.Interval()
	}
	return env, nil
}

// errWouldRefuse means that safety checks would refuse a drill now.
var errWouldRefuse = errors.New("the drill would be refused")

// drillPreview prints what a drill would do. It returns an error if the drill would be
// refused.
func drillPreview(ctx context.Context, w io.Writer, env drill.Environment, s drill.Scenario, o drill.Options) error {
	plan, checks, err := drill.Preview(ctx, env, s, o)
	if err != nil {
		return runError(err)
	}
	fmt.Fprintf(w, "%s on %s would\n", s.Name, env.Name())
	if plan.Stage != "" {
		fmt.Fprintln(w, " ", plan.Stage)
	}
	for _, p := range plan.Steps {
		from := ""
		if len(p.From) > 0 {
			from = ", from " + strings.Join(p.From, ", ")
		}
		fmt.Fprintf(w, "  inject %s into %s%s\n", p.Kind, p.Node, from)
	}
	fmt.Fprintln(w, "Nothing was changed.")
	refused := false
	for _, g := range checks {
		fmt.Fprintln(w, " ", g)
		refused = refused || g.Refuses
	}
	if refused {
		return usage(errWouldRefuse)
	}
	return nil
}
