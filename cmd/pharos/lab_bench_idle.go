package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/lab/bench/failover"
)

// newLabBenchIdleCommand creates "pharos lab bench-idle".
func newLabBenchIdleCommand(name *string) *cobra.Command {
	var (
		o      failover.IdleOptions
		check  bool
		output string
	)
	cmd := &cobra.Command{
		Use:   "bench-idle",
		Short: "Compare the CPU use of an idle node with HAProxy, keepalived and BIRD",
		Long: `Bench-idle brings up two labs without traffic. Pharos runs in one. In the other,
HAProxy checks the same servers, keepalived exchanges heartbeats, and BIRD
announces the same VIPs with BFD. It prints the CPU time of a node's processes,
with one VIP and with 200. It needs Debian's haproxy, keepalived and bird2.`,
		Example: "  pharos lab bench-idle\n  pharos lab bench-idle --rounds 30 --check",
		Args:    labArguments(0, 0, "no arguments"),
	}
	cmd.RunE = inLabNamespace(true, func(cmd *cobra.Command, _ []string) error {
		if output != "table" && output != "json" {
			return labUsage(cmd, "-o %q: must be table or json", output)
		}
		err := o.Validate()
		if err != nil {
			return labUsage(cmd, "%v", err)
		}
		if o.Binary, err = os.Executable(); err != nil {
			return fmt.Errorf("find this program: %w", err)
		}
		if o.Lab = "idle"; cmd.Flags().Changed("name") {
			o.Lab = *name
		}
		o.Progress = drillProgress(cmd.ErrOrStderr())
		ctx, stop := drillContext(cmd)
		defer stop()
		report, err := failover.RunIdle(ctx, o)
		if err != nil {
			return err
		}
		return showBench(cmd.OutOrStdout(), report, output, check && len(report.Faults) > 0)
	})
	flags := cmd.Flags()
	flags.IntVar(&o.Rounds, "rounds", 9, "number of one-second rounds; the median is reported")
	flags.BoolVar(&check, "check", false, "exit with an error if a figure falls short of the goal")
	flags.StringVarP(&output, "output", "o", "table", "table or json")
	return cmd
}
