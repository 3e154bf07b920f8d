package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/bench/million"
)

func newMillionCommand(pharos *string) *cobra.Command {
	var (
		o                   million.Options
		descriptors, inside bool
		output              format
	)
	cmd := &cobra.Command{
		Use:   "million",
		Short: "Measure a node that holds many idle connections",
		Long: `This benchmark opens HTTP, HTTPS, WebSocket and TCP connections in equal parts to one
node, in an isolated network. It prints the memory of each kind, and compares CPU time
at rest, another client's latency and the cost of apply, status and a scrape with those
at 10,000 connections (at most a tenth of all). Then it upgrades the node, and prints
how the closes are spread. It exits with an error if any connection fails or is lost.`,
		Example: "  pharos-bench million --count 5000 --rest 10s",
		Args:    cli.Args(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := o.Validate(); err != nil {
				return cli.Usage(cmd, "%v", err)
			}
			if descriptors {
				_, err := fmt.Fprintln(cmd.OutOrStdout(), o.Descriptors())
				return err
			}
			o.Pharos = *pharos
			ctx, stop := cli.Interruptible(cmd)
			defer stop()
			if !inside {
				return runInside(ctx)
			}
			o.Progress = cli.Progress(cmd.ErrOrStderr())
			report, err := million.Run(ctx, o)
			if err != nil {
				return err
			}
			return output.show(cmd.OutOrStdout(), report, !report.Complete())
		},
	}
	flags := cmd.Flags()
	flags.IntVar(&o.Count, "count", million.DefaultCount, "connections to hold")
	flags.DurationVar(&o.Rest, "rest", million.DefaultRest, "how long the CPU time at rest is measured")
	flags.BoolVar(&descriptors, "descriptors", false, "only print the limit of open files that the run needs")
	output.add(cmd)
	flags.BoolVar(&inside, "inside", false, "run in the namespaces that this process is in")
	_ = flags.MarkHidden("inside")
	return cmd
}
