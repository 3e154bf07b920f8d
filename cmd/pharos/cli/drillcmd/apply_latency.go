package drillcmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill"
)

// newApplyLatencyCommand creates the command that measures how long an operator waits
// for a change.
func newApplyLatencyCommand() *cobra.Command {
	var (
		flags   drillFlags
		changes int
		node    string
		maxP99  time.Duration
	)
	cmd := &cobra.Command{
		Use:    "apply-latency",
		Short:  "Measure how long 'pharos apply --wait' takes for a change of one server",
		Hidden: true,
		Long: `Change the weight of one server many times, each time by 'pharos apply --wait' on a
node of the lab, and restore the configuration. The measured time covers the whole
command, including process startup.`,
		Args: drillArgs(cobra.NoArgs),
		RunE: flags.inEnvironment(func(cmd *cobra.Command, _ []string) error {
			if flags.output.format == "html" {
				return usage(errors.New("--output html: must be table or json"))
			}
			env, err := flags.environment(cmd.Context())
			if err != nil {
				return usage(err)
			}
			lab, ok := env.(drill.Controller)
			if !ok {
				return usage(errors.New("apply-latency needs a lab: --target cannot be used"))
			}
			switch {
			case node == "":
				node = env.Nodes()[0]
			case !slices.Contains(env.Nodes(), node):
				return usagef("%w: %q: %s has %v", drill.ErrNoNode, node, env.Name(), env.Nodes())
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			l, err := drill.MeasureApply(ctx, func(ctx context.Context, args ...string) *exec.Cmd { return lab.Control(ctx, node, args...) }, changes)
			if err != nil {
				return &cli.ExitError{Code: exitInvalid, Err: fmt.Errorf("measure apply --wait: %w", err)}
			}
			if err := printApplyLatency(cmd, flags.output.format, l); err != nil {
				return err
			}
			if maxP99 > 0 && l.P99 > maxP99 {
				return &cli.ExitError{Code: exitLimitExceeded, Err: fmt.Errorf("99 %% of the changes took up to %v, which is more than the limit of %v", l.P99, maxP99)}
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVar(&flags.lab, "lab", "anycast", "the lab to measure in")
	f.StringVarP(&flags.output.format, "output", "o", "table", "table or json")
	f.StringVar(&node, "node", "", "the node to run the CLI on (default the first)")
	f.IntVar(&changes, "changes", 200, "changes to make")
	f.DurationVar(&maxP99, "max-p99", 100*time.Millisecond, "limit of the 99th percentile (0: none)")
	return cmd
}

func printApplyLatency(cmd *cobra.Command, output string, l drill.ApplyLatency) error {
	ms := func(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }
	if output == "json" {
		return json.NewEncoder(cmd.OutOrStdout()).Encode(map[string]any{
			"schema": "pharos.apply-latency/v1", "changes": l.Changes,
			"p50_ms": ms(l.P50), "p99_ms": ms(l.P99), "max_ms": ms(l.Max), "cli_start_p50_ms": ms(l.Startup),
		})
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "apply --wait of a one-server change, %d times: p50 %.1f ms, p99 %.1f ms, max %.1f ms (including %.1f ms of CLI startup)\n",
		l.Changes, ms(l.P50), ms(l.P99), ms(l.Max), ms(l.Startup))
	return err
}
