package drillcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/drill/service"
	"github.com/pharos-lb/pharos/lab/report"
)

// limitFlags holds the limits that are set by flags. Without a flag, the drill's own default
// applies. A negative value means no limit.
type limitFlags struct {
	gap          time.Duration
	failed       int
	returnFailed int
	cut          int
	deviation    float64
	slow         time.Duration
}

func (l *limitFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.DurationVar(&l.gap, "max-gap", 0, "longest allowed gap in service (default: set by the drill; negative: no limit)")
	flags.IntVar(&l.failed, "max-failed", 0, "maximum number of failed new connections (default: set by the drill; negative: no limit)")
	flags.IntVar(&l.returnFailed, "max-return-failed", 0, "maximum number of failed new connections while the node comes back (default: set by the drill; negative: no limit)")
	flags.IntVar(&l.cut, "max-cut", 0, "maximum number of established connections cut by the router's rehash (default: no limit)")
	flags.DurationVar(&l.slow, "max-slow", 0, "maximum response time: flood drills allow at least twice the usual time (default 10ms; negative: no limit), and cascade and the recovery of HTTP/3 clients at least 1s")
	flags.Float64Var(&l.deviation, "max-deviation", 0, "maximum deviation of a node's traffic from an even share, in percent, before and after the fault (default: no limit)")
}

// over returns the default limits of a drill, with those changed for which a flag was given.
func (l *limitFlags) over(cmd *cobra.Command, limits oracle.Limits) oracle.Limits {
	given := cmd.Flags().Changed
	if given("max-gap") {
		limits.MaxGap = drillLimit(l.gap)
	}
	if given("max-failed") {
		limits.MaxFailed = drillLimit(l.failed)
	}
	if given("max-return-failed") {
		limits.MaxReturnFailed = drillLimit(l.returnFailed)
	}
	if given("max-cut") {
		limits.MaxCut = drillLimit(l.cut)
	}
	if given("max-deviation") {
		limits.MaxDeviation = drillLimit(l.deviation)
	}
	if given("max-slow") {
		limits.MaxSlow = drillLimit(l.slow)
	}
	return limits
}

func drillLimit[T int | float64 | time.Duration](v T) *T {
	if v < 0 {
		return nil
	}
	return &v
}

func newRunCommand() *cobra.Command {
	var (
		flags    drillFlags
		limits   limitFlags
		care     safetyFlags
		repeat   int
		held     int
		heldPath string
	)
	cmd := &cobra.Command{
		Use:   "run NAME",
		Short: "Run a drill and judge what the clients saw",
		Long: `Inject a fault while sending new connections to a VIP, revert the fault, and compare
what the clients saw with the drill's limits. "pharos drill list" lists the drills.

The drill runs in a lab on this machine, unless you name another place:
  --cluster  a real cluster, whose nodes inject and revert the fault themselves
  --target   any load balancer, with your own --inject and --revert commands

A drill on a real cluster affects real traffic. Try it with --dry-run first.

Exit codes: 0 the run is valid and within all limits; 1 a limit was exceeded; 2
wrong usage; 3 the run is invalid or did not finish, and proves nothing.`,
		Example: `  pharos drill run node-kill --node n2
  pharos drill run drain --repeat 20 -o json
  pharos drill run node-kill --cluster 10.0.1.2 --router 'ssh tor1' --node n2
  pharos drill run node-kill --target http://198.51.100.1 --router 'ssh tor1' --peer 10.0.1.2=n1 --peer 10.0.2.2=n2 \
    --node n2 --inject 'ssh $PHAROS_DRILL_NODE systemctl kill -s KILL pharos' --revert 'ssh $PHAROS_DRILL_NODE systemctl start pharos'`,
		Args: drillArgs(cobra.ExactArgs(1)),
		RunE: flags.inEnvironment(func(cmd *cobra.Command, args []string) error {
			scenario, err := drill.Find(args[0])
			if err != nil {
				return usage(err)
			}
			if repeat < 1 || repeat > 1000 {
				return usagef("--repeat %d: must be 1 to 1000", repeat)
			}
			flags.cluster.hold, flags.scenario = flags.options.Hold, scenario
			if flags.options.HTTP3 = flags.options.HTTP3 || scenario.HTTP3; flags.options.HTTP3 {
				if err := scenario.FitsHTTP3(); err != nil {
					return usage(err)
				}
				if !flags.ownRate {
					flags.options.Interval = service.Probe{HTTP3: true, TLS: true}.Interval()
				}
				if !scenario.HTTP3 { // what sets QUIC apart shows on established connections
					scenario.Holds = cmp.Or(scenario.Holds, 60)
				}
			}
			env, err := flags.environment(cmd.Context())
			if err != nil {
				return usage(err)
			}
			options := flags.options
			if options.Care, err = care.limits(); err != nil {
				return usage(err)
			}
			options.Limits = func(usual oracle.Limits) oracle.Limits {
				judged := limits.over(cmd, usual)
				judged.MaxLate = flags.maxLate
				return judged
			}
			options.DetectedGap = !cmd.Flags().Changed("max-gap")
			if _, own := env.(*drill.Commands); !own && !cmd.Flags().Changed("held") { // only a lab's servers have the held path
				held = scenario.Holds
			}
			if held > 0 {
				args, err := heldArgs(cmd, env, held, heldPath)
				if err != nil {
					return usage(err)
				}
				options.ProbeArgs = append(options.ProbeArgs, args...)
			}
			if err := options.Validate(); err != nil {
				return usage(err)
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			if mustChoose(env, options.Node) {
				if options.Node, err = chooseAny(ctx, env, scenario); err != nil {
					return usage(err)
				}
			}
			if flags.cluster.dryRun {
				return drillPreview(ctx, cmd.OutOrStdout(), env, scenario, options)
			}
			progress := cli.Progress(cmd.ErrOrStderr())
			turns, err := candidates(ctx, env, scenario)
			if err != nil {
				return runError(err)
			}
			var runs []report.Run
			for i := range repeat {
				run := options
				if run.Node == "" && repeat > 1 && len(turns) > 0 {
					run.Node = turns[i%len(turns)]
				}
				if repeat > 1 {
					progress(fmt.Sprintf("run %d of %d", i+1, repeat))
				}
				result, err := drill.Run(ctx, env, scenario, run, warningLogger(cmd.ErrOrStderr()), progress)
				if err != nil {
					if len(runs) > 0 { // show the runs so far; the error explains the rest
						err = errors.Join(err, flags.write(cmd, runs))
					}
					return runError(err)
				}
				runs = append(runs, report.NewRun(result))
			}
			return flags.write(cmd, runs)
		}),
	}
	flags.register(cmd)
	limits.register(cmd)
	care.register(cmd)
	flags.history.register(cmd)
	flags.cluster.register(cmd)
	f := cmd.Flags()
	f.StringVar(&flags.options.Node, "node", "", "the node to break, or \"any\" for a random one (default: the node that the drill requires; without a router, the VIP holder; otherwise the middle node, or each in turn with --repeat)")
	f.IntVar(&repeat, "repeat", 1, "number of runs")
	f.BoolVar(&flags.options.HTTP3, "http3", false, "probe with HTTP/3, and hold 60 connections by default; a lab without such a listener gets one for the drill")
	f.IntVar(&held, "held", 0, "connections to hold open with requests in flight, in addition to the probes (default: set by the drill)")
	f.StringVar(&heldPath, "held-path", "/slow?ms=200", "path of the requests on held connections; with --cluster, that of the probes by default")
	f.DurationVar(&flags.options.Before, "before", flags.options.Before, "how long to watch before the fault")
	f.DurationVar(&flags.options.Settle, "settle", flags.options.Settle, "how long to watch once the router has converged, or the VIP has moved; for a hang or a freeze, at least --probe-timeout")
	f.DurationVar(&flags.options.After, "after", flags.options.After, "how long to watch after the recovery")
	f.DurationVar(&flags.options.Leave, "leave-deadline", flags.options.Leave, "how long to wait for the router to drop the node, or for the VIP to leave it")
	f.DurationVar(&flags.options.Return, "return-deadline", flags.options.Return, "how long to wait for the router to take the node back, or for the node to have the VIP again")
	f.DurationVar(&flags.options.Hold, "hold", flags.options.Hold, "how long a fault lasts in drills that expect no failover")
	f.DurationVar(&flags.options.Hold, "duration", flags.options.Hold, "the same as --hold")
	f.StringVar(&flags.options.Split, "split", "", "for a partition: the groups, such as 'n1|n2,n3' (default: the chosen node is cut off from all others)")
	f.BoolVar(&flags.options.OneWay, "one-way", false, "for a partition: the first group can send to the others, but receives nothing from them")
	f.DurationVar(&flags.drainDeadline, "drain-deadline", 5*time.Second, "in a lab: how long a drain waits before it closes open connections")
	return cmd
}

func newSpreadCommand() *cobra.Command {
	var (
		flags       drillFlags
		connections int
		deviation   float64
	)
	cmd := &cobra.Command{
		Use:   "spread",
		Short: "Measure how new connections spread over the nodes",
		Long: `Open many connections to a VIP, and count how many each node receives. The exit code
is 1 if a node's share deviates from an even one by more than --max-deviation.
If the router has weights for the nodes, an even share is one in proportion to them.`,
		Args: drillArgs(cobra.NoArgs),
		RunE: flags.inEnvironment(func(cmd *cobra.Command, _ []string) error {
			env, err := flags.environment(cmd.Context())
			if err != nil {
				return usage(err)
			}
			options := flags.options
			options.Limits = func(oracle.Limits) oracle.Limits {
				return oracle.Limits{MaxDeviation: drillLimit(deviation), MaxFailed: new(0), MaxLate: flags.maxLate}
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			result, err := drill.Spread(ctx, env, connections, options, warningLogger(cmd.ErrOrStderr()))
			if err != nil {
				return runError(err)
			}
			return flags.write(cmd, []report.Run{report.NewRun(result)})
		}),
	}
	flags.register(cmd)
	cmd.Flags().IntVar(&connections, "connections", 10000, "new connections to make")
	cmd.Flags().Float64Var(&deviation, "max-deviation", 20, "maximum deviation of a node's traffic from an even share, in percent (negative: none)")
	return cmd
}

// safetyFlags holds the flags that protect clients and cluster while nobody watches a drill.
type safetyFlags struct{ lost, healthy int }

func (c *safetyFlags) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.IntVar(&c.lost, "max-lost", -1, "revert the fault as soon as more than this many requests are lost (negative: no limit)")
	flags.IntVar(&c.healthy, "min-healthy", 0, "with --cluster: start only if this many nodes are healthy and no rollout is running, and end the fault when other nodes become unhealthy")
}

func (c *safetyFlags) limits() (drill.Care, error) {
	if c.healthy < 0 {
		return drill.Care{}, fmt.Errorf("--min-healthy %d: must be 0 or more", c.healthy)
	}
	return drill.Care{MaxLost: drillLimit(c.lost), MinHealthy: c.healthy}, nil
}

// anyNode is the value of --node that breaks a different node each time.
const anyNode = "any"

// candidates returns what a drill may break in turn or at random. It is empty if the drill itself has to choose, since it is
// about a certain node, or only one node has the VIP.
func candidates(ctx context.Context, env drill.Environment, scenario drill.Scenario) ([]string, error) {
	if holder, ok := env.(drill.OneHolder); ok && !scenario.Servers {
		if one, err := holder.Holder(ctx); err != nil || one != "" {
			return nil, err
		}
	}
	return scenario.Turns(env), nil
}

// chooseAny returns one of candidates at random, or "" if there is none.
func chooseAny(ctx context.Context, env drill.Environment, scenario drill.Scenario) (string, error) {
	turns, err := candidates(ctx, env, scenario)
	if len(turns) == 0 {
		return "", err
	}
	return turns[rand.IntN(len(turns))], nil
}

// mustChoose says whether --node asks for any node.
func mustChoose(env drill.Environment, node string) bool {
	return node == anyNode && !slices.Contains(env.Nodes(), anyNode)
}
