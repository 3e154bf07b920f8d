package main

import (
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/lab/bench"
	"github.com/pharos-lb/pharos/lab/bench/l4"
)

// newLabBenchL4Command creates "pharos lab bench-l4".
func newLabBenchL4Command() *cobra.Command {
	var (
		o             l4.Options
		check, inside bool
		output        string
	)
	cmd := &cobra.Command{
		Use:   "bench-l4",
		Short: "Compare the cost of forwarding short connections with nftables and HAProxy",
		Long: `Bench-l4 makes short TCP connections through Pharos (in the kernel by NAT and by
DSR, and in user space), through nftables (DNAT and masquerade) and through HAProxy
(mode tcp) in turn, in an isolated network on one CPU of this machine. It prints the
extra cost per connection for the whole machine, compared with the same path without
a load balancer. It also prints the ratios, and the CPU use of Pharos's BPF
programs. It needs root, and Debian's haproxy, nftables and iproute2.`,
		Example: "  pharos lab bench-l4\n  pharos lab bench-l4 --rounds 30 --check",
		Args:    labArguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return labUsage(cmd, "-o %q: must be table or json", output)
			}
			if err := o.Validate(); err != nil {
				return labUsage(cmd, "%v", err)
			}
			var err error
			if o.Pharos, err = os.Executable(); err != nil {
				return fmt.Errorf("find this program: %w", err)
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			if !inside {
				if err := l4.Possible(); err != nil {
					return err
				}
				code, err := bench.Enter(ctx, o.Pharos, append(os.Args[1:len(os.Args):len(os.Args)], "--inside"))
				if err != nil {
					return err
				}
				if code != 0 {
					return &labError{code: code}
				}
				return nil
			}
			o.Progress = func(step string) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), step) }
			report, err := l4.Run(ctx, o)
			if err != nil {
				return err
			}
			return showBench(cmd.OutOrStdout(), report, output, check && len(report.Faults) > 0)
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&o.Rounds, "rounds", l4.DefaultRounds, "rounds per contender; the median is reported")
	flags.IntVar(&o.Connections, "connections", l4.DefaultConnections, "connections per round")
	flags.BoolVar(&check, "check", false, "exit with an error if a figure falls short of the goal")
	flags.StringVarP(&output, "output", "o", "table", "table or json")
	flags.BoolVar(&inside, "inside", false, "run in the namespaces that this process is in")
	_ = flags.MarkHidden("inside")
	return cmd
}
