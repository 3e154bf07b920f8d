package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/bench/goal"
	"github.com/pharos-lb/pharos/lab/bench/l4"
)

// errFails is the error of --check in the benchmarks that have recorded ratios.
var errFails = errors.New("a measurement failed, or is worse than its recorded ratio")

// conclude records the ratios in a file, unless its name is empty, and returns errFails if --check has failed.
func conclude(file string, ratios map[string]goal.Ratio, fails bool) error {
	if file != "" {
		if err := goal.Record(file, ratios); err != nil {
			return err
		}
	}
	if fails {
		return errFails
	}
	return nil
}

func newL4Command(pharos *string) *cobra.Command {
	var (
		o             l4.Options
		check, inside bool
		record        string
		output        format
	)
	cmd := &cobra.Command{
		Use:   "l4",
		Short: "Compare the cost of forwarding short connections with nftables and HAProxy",
		Long: `This benchmark makes short TCP connections through Pharos (in the kernel by NAT and by
DSR, and in user space), through nftables (DNAT and masquerade) and through HAProxy
(mode tcp) in turn, in an isolated network on one CPU of this machine. It prints the
extra cost per connection for the whole machine, compared with the same path without
a load balancer. It also prints the ratios, and the CPU use of Pharos's BPF
programs. It needs root, and Debian's haproxy, nftables and iproute2.`,
		Example: "  pharos-bench l4\n  pharos-bench l4 --rounds 30 --check",
		Args:    cli.Args(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Validate(); err != nil {
				return cli.Usage(cmd, "%v", err)
			}
			o.Pharos = *pharos
			ctx, stop := cli.Interruptible(cmd)
			defer stop()
			if !inside {
				if err := l4.Possible(); err != nil {
					return err
				}
				return runInside(ctx)
			}
			o.Progress = func(step string) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), step) }
			report, err := l4.Run(ctx, o)
			if err != nil {
				return err
			}
			if err := output.show(cmd.OutOrStdout(), report, false); err != nil {
				return err
			}
			return conclude(record, report.Ratios, check && len(report.Faults) > 0)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&o.Rounds, "rounds", l4.DefaultRounds, "rounds per contender; the median is reported")
	flags.IntVar(&o.Connections, "connections", l4.DefaultConnections, "connections per round")
	flags.BoolVar(&check, "check", false, "exit with an error if a measurement fails, or a ratio is worse than the recorded one by more than the noise")
	flags.StringVar(&record, "record", "", "write the ratios into the table in `FILE`, such as lab/bench/goal/ratios.txt")
	output.add(cmd)
	flags.BoolVar(&inside, "inside", false, "run in the namespaces that this process is in")
	_ = flags.MarkHidden("inside")
	return cmd
}
