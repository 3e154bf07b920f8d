package drillcmd

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill/mix"
	"github.com/pharos-lb/pharos/lab/drill/mix/judge"
	"github.com/pharos-lb/pharos/lab/drill/mix/plan"
	"github.com/pharos-lb/pharos/lab/drill/mix/runner"
)

// maxCampaignSteps is about three weeks of steps.
const maxCampaignSteps = 1_000_000

// campaignFlags holds the flags of "pharos drill campaign".
type campaignFlags struct {
	seed                           uint64
	steps, reruns                  int
	sequence, binary, logs, output string
	topology                       string
	modes, planes                  []string
}

// newCampaignCommand creates "pharos drill campaign".
func newCampaignCommand() *cobra.Command {
	var f campaignFlags
	cmd := &cobra.Command{
		Use:   "campaign",
		Short: "Run random sequences of operations and faults in a lab, and check what clients see",
		Long: `Build a lab, and run random steps in it while clients hold connections and open new
ones: upgrades, drains, changes, dead servers, dead nodes, and nodes that leave and
join. It covers each data plane and both VIP modes, and needs root.

No connection may break unless its own server died, or a node that it depends on.
Each count that a command prints must equal what the clients saw. A failure is
repeated and shortened, and printed as a --sequence. "pharos docs campaign" lists
the steps and the rules.`,
		Example: "  pharos drill campaign --seed 7\n  pharos drill campaign --steps 1000 --binary ./pharos-next\n  pharos drill campaign --sequence upgrade:n1,drain-cut:n1",
		Args:    drillArgs(cobra.NoArgs),
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.run(cmd) },
	}
	flags := cmd.Flags()
	flags.Uint64Var(&f.seed, "seed", 0, "the seed of the random steps (default a random one, which is printed)")
	flags.IntVar(&f.steps, "steps", 2*plan.RoundSteps, "number of random steps")
	flags.StringVar(&f.sequence, "sequence", "", "run these steps instead of random ones, such as upgrade:n1,drain:n1")
	flags.StringVar(&f.binary, "binary", "", "the pharos that the nodes run (default this one)")
	flags.StringVar(&f.topology, "topology", "", "run in this topology: fabric or two-sites (default one router and one segment)")
	flags.StringSliceVar(&f.modes, "mode", campaignWords(judge.Modes()), "VIP modes to cover")
	flags.StringSliceVar(&f.planes, "dataplane", campaignWords(judge.Planes()), "data planes to cover")
	flags.IntVar(&f.reruns, "reruns", 40, "maximum number of runs to shorten a sequence that fails")
	flags.StringVar(&f.logs, "logs", "", "keep the logs of each lab that fails in this directory")
	flags.StringVarP(&f.output, "output", "o", "table", "table or json")
	return cmd
}

func (f *campaignFlags) run(cmd *cobra.Command) error {
	if !cmd.Flags().Changed("seed") {
		f.seed = uint64(rand.Uint32()) // short to type, and exact in any JSON parser
	}
	rounds, err := f.rounds(cmd)
	if err != nil {
		return usage(err)
	}
	lab, err := f.lab(cmd)
	if err != nil {
		return usage(err)
	}
	ctx, cancel := cli.Interruptible(cmd)
	defer cancel()
	// Neither a closed terminal nor a closed pipe may end the process before it has removed its lab.
	ctx, stop := signal.NotifyContext(ctx, syscall.SIGHUP)
	defer stop()
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)
	defer signal.Stop(brokenPipes)
	lab.Progress = cli.Progress(cmd.ErrOrStderr())
	lab.Progress("the lab's name is " + lab.Name)
	var seed *uint64
	if f.sequence == "" {
		seed = &f.seed
		lab.Progress(fmt.Sprintf("%d steps, seed %d", f.steps, f.seed))
	}
	result := mix.Run(ctx, mix.Config{Rounds: rounds, Reruns: f.reruns, Play: lab.Play, Progress: lab.Progress})
	result.Seed = seed
	if f.output == "json" {
		err = cli.WriteJSON(cmd.OutOrStdout(), result)
	} else {
		err = result.Text(cmd.OutOrStdout(), f.commandLine(cmd))
	}
	switch {
	case err != nil:
		return err
	case result.Verdict == mix.Failed:
		return &cli.ExitError{Code: exitLimitExceeded, Err: errors.New("the campaign failed: the report has the sequence that repeats it")}
	case result.Verdict == mix.Invalid:
		return &cli.ExitError{Code: exitInvalid, Err: errors.New("the campaign is invalid, so it proves nothing: the report says why")}
	}
	return nil
}

// rounds returns the sequences to play.
func (f *campaignFlags) rounds(cmd *cobra.Command) ([]plan.Sequence, error) {
	changed := cmd.Flags().Changed
	switch {
	case f.output != "table" && f.output != "json":
		return nil, fmt.Errorf("--output %q: must be table or json", f.output)
	case f.steps < 1 || f.steps > maxCampaignSteps:
		return nil, fmt.Errorf("--steps %d: must be 1 to %d", f.steps, maxCampaignSteps)
	case f.reruns < 0:
		return nil, fmt.Errorf("--reruns %d: must be 0 or more", f.reruns)
	case !changed("sequence"):
		return plan.Generate(f.seed, f.steps), nil
	case changed("seed") || changed("steps"):
		return nil, errors.New("--sequence replaces the random steps: use it without --seed and --steps")
	}
	sequence, err := plan.Parse(f.sequence)
	if err != nil {
		return nil, fmt.Errorf("--sequence: %w", err)
	}
	return []plan.Sequence{sequence}, nil
}

// lab returns the description of the campaign's labs.
func (f *campaignFlags) lab(cmd *cobra.Command) (c runner.Config, err error) {
	c = runner.Config{Name: fmt.Sprint("campaign-", os.Getpid()), Topology: f.topology, Logs: f.logs}
	c.Modes, c.Planes = judge.Modes(), judge.Planes()
	switch f.topology {
	case "":
	case runner.Fabric, runner.TwoSites:
		c.Modes, c.Planes = []judge.Mode{judge.BGP}, slices.DeleteFunc(c.Planes, func(p judge.Plane) bool { return p == judge.DSR })
	default:
		return c, fmt.Errorf("--topology %q: must be %s or %s", f.topology, runner.Fabric, runner.TwoSites)
	}
	if cmd.Flags().Changed("mode") {
		c.Modes, err = campaignChoice("mode", f.modes, c.Modes)
	}
	if cmd.Flags().Changed("dataplane") && err == nil {
		c.Planes, err = campaignChoice("dataplane", f.planes, c.Planes)
	}
	if err != nil && f.topology != "" {
		return c, fmt.Errorf("%w, since the nodes of %s share no segment", err, f.topology)
	} else if err != nil {
		return c, err
	}
	if f.binary == "" {
		c.Binary, err = os.Executable()
	} else if c.Binary, err = filepath.Abs(f.binary); err == nil {
		_, err = exec.LookPath(c.Binary)
	}
	if err != nil {
		return c, fmt.Errorf("--binary must be the path of a pharos program: %w", err)
	}
	if os.Geteuid() != 0 {
		return c, errors.New("a campaign needs root, since its nodes load programs into the kernel: run it with sudo")
	}
	if f.logs != "" {
		if err := os.MkdirAll(f.logs, 0o755); err != nil {
			return c, fmt.Errorf("--logs: %w", err)
		}
	}
	return c, nil
}

// commandLine returns the command with the flags that a repetition needs.
func (f *campaignFlags) commandLine(cmd *cobra.Command) string {
	line := cmd.CommandPath()
	for _, flag := range [][2]string{{"topology", f.topology}, {"binary", f.binary}, {"mode", strings.Join(f.modes, ",")}, {"dataplane", strings.Join(f.planes, ",")}} {
		if cmd.Flags().Changed(flag[0]) {
			line += " --" + flag[0] + " " + flag[1]
		}
	}
	return line
}

// campaignChoice returns those of all that a flag names.
func campaignChoice[T ~string](flag string, named []string, all []T) ([]T, error) {
	if len(named) == 0 || slices.ContainsFunc(named, func(n string) bool { return !slices.Contains(all, T(n)) }) {
		return nil, fmt.Errorf("--%s %q: must be one or more of %s", flag, strings.Join(named, ","), strings.Join(campaignWords(all), ", "))
	}
	return slices.DeleteFunc(all, func(t T) bool { return !slices.Contains(named, string(t)) }), nil
}

func campaignWords[T ~string](values []T) []string {
	return cli.Map(values, func(v T) string { return string(v) })
}
