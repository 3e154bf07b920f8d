package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/bench"
	"github.com/pharos-lb/pharos/lab/bench/goal"
)

func newProxyCommand(pharos *string) *cobra.Command {
	var (
		o                   bench.Options
		cases, record       string
		check, list, inside bool
		output              format
	)
	cmd := &cobra.Command{
		Use:   "proxy",
		Short: "Benchmark Pharos against HAProxy and nginx",
		Long: `This benchmark gives Pharos, HAProxy and nginx the same load in turn, in an isolated network
on this machine. It prints the CPU time that each uses per unit of work: the median,
the interquartile range, and the ratio of Pharos to that proxy. The ratio to the better
peer has a goal and a recorded value, in lab/bench/goal/ratios.txt. It needs Debian's
haproxy, nginx-light, libnginx-mod-stream, wrk and nghttp2-client.`,
		Example: "  pharos-bench proxy\n  pharos-bench proxy --case '^http-small' --interleave --check\n  pharos-bench proxy --beside ./pharos-before",
		Args:    cli.Args(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if list {
				for _, name := range bench.Names() {
					_, _ = fmt.Fprintln(cmd.OutOrStdout(), name)
				}
				return nil
			}
			var err error
			if o.Cases, err = regexp.Compile(cases); err != nil {
				return cli.Usage(cmd, "--case %s is not a regular expression: %v", cases, err)
			}
			for flag, file := range map[string]*string{"beside": &o.Beside, "peers": &o.Peers} {
				if *file == "" {
					continue
				}
				if *file, err = filepath.Abs(*file); err != nil {
					return err
				}
				if _, err := os.Stat(*file); err != nil {
					return fmt.Errorf("--%s: %w", flag, err)
				}
			}
			ctx, stop := cli.Interruptible(cmd)
			defer stop()
			if !inside {
				return runInside(ctx)
			}
			o.Pharos = *pharos
			o.Progress = func(step string) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), step) }
			all, stopped := bench.Run(ctx, o)
			if len(all) == 0 {
				return stopped
			}
			if output.json {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(all)
			} else {
				err = bench.Print(cmd.OutOrStdout(), all)
			}
			if err != nil {
				return err
			}
			if record != "" {
				if err := goal.Record(record, bench.Ratios(all)); err != nil {
					return err
				}
			}
			if stopped != nil {
				return errors.New("the benchmark was interrupted, so the results have only the cases that had ended: run the others with --case")
			}
			if check && slices.ContainsFunc(all, func(c bench.Outcome) bool { return len(c.Faults) > 0 }) {
				return errFails
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&cases, "case", "", "regular expression of the cases to run (default all)")
	cmd.Flags().IntVar(&o.Rounds, "rounds", 9, "rounds per proxy and case; the median is reported")
	cmd.Flags().DurationVar(&o.Duration, "duration", time.Second, "duration of a round, in whole seconds")
	cmd.Flags().BoolVar(&check, "check", false, "exit with an error if a measurement fails, or a ratio is worse than the recorded one by more than the noise")
	cmd.Flags().StringVar(&record, "record", "", "write the ratios into the table in `FILE`, such as lab/bench/goal/ratios.txt")
	cmd.Flags().BoolVar(&o.Interleave, "interleave", false, "alternate the loads every 50 ms: gives precise ratios with their standard errors, but no latencies")
	cmd.Flags().BoolVar(&list, "list", false, "list the cases")
	output.add(cmd)
	cmd.Flags().StringVar(&o.Engine, "engine", "", "engine of Pharos: auto, epoll or io_uring (default: Pharos chooses)")
	cmd.Flags().StringVar(&o.Beside, "beside", "", "another build of Pharos to compare against, instead of HAProxy and nginx")
	cmd.Flags().StringVar(&o.Peers, "peers", "", "run HAProxy and nginx from releases unpacked in this directory (default: the installed versions)")
	cmd.Flags().BoolVar(&inside, "inside", false, "run in the namespaces that this process is in")
	_ = cmd.Flags().MarkHidden("inside")
	return cmd
}
