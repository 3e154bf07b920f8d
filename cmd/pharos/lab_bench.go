package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/lab/bench"
)

// errFallsShort is the error of a benchmark with --check if a result misses its goal.
var errFallsShort = errors.New("a result misses its goal")

// newLabBenchCommand creates "pharos lab bench".
func newLabBenchCommand() *cobra.Command {
	var (
		cases       string
		rounds      int
		duration    time.Duration
		check, list bool
		inside      bool
		interleave  bool
		output      string
		engine      string
		beside      string
		peers       string
	)
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Benchmark Pharos against HAProxy and nginx",
		Long: `Bench gives Pharos, HAProxy and nginx the same load in turn, in an isolated network
on this machine. It prints the CPU time that each uses per unit of work: the median,
the interquartile range, and the ratio of Pharos to that proxy. Goals are checked
against the better of HAProxy and nginx. It needs Debian's haproxy, nginx-light,
libnginx-mod-stream, wrk and nghttp2-client.`,
		Example: "  pharos lab bench\n  pharos lab bench --case '^http-small' --rounds 5 --check\n  pharos lab bench --beside ./pharos-before",
		Args:    labArguments(0, 0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if list {
				for _, name := range bench.Names() {
					_, _ = fmt.Fprintln(cmd.OutOrStdout(), name)
				}
				return nil
			}
			pattern, err := regexp.Compile(cases)
			if err != nil {
				return fmt.Errorf("--case %s is not a regular expression: %w", cases, err)
			}
			if output != "table" && output != "json" {
				return fmt.Errorf("-o %s: must be table or json", output)
			}
			for flag, file := range map[string]*string{"beside": &beside, "peers": &peers} {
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
			ctx, stop := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
			defer stop()
			binary, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find this program: %w", err)
			}
			if !inside {
				code, err := bench.Enter(ctx, binary, append(os.Args[1:len(os.Args):len(os.Args)], "--inside"))
				if err != nil {
					return err
				}
				if code != 0 {
					return &labError{code: code}
				}
				return nil
			}
			all, stopped := bench.Run(ctx, bench.Options{
				Cases: pattern, Rounds: rounds, Duration: duration, Pharos: binary, Beside: beside, Peers: peers, Engine: engine, Interleave: interleave,
				Progress: func(step string) { _, _ = fmt.Fprintln(cmd.ErrOrStderr(), step) },
			})
			if len(all) == 0 {
				return stopped
			}
			if output == "json" {
				err = json.NewEncoder(cmd.OutOrStdout()).Encode(all)
			} else {
				err = bench.Print(cmd.OutOrStdout(), all)
			}
			if err != nil {
				return err
			}
			if stopped != nil {
				return errors.New("the benchmark was interrupted, so the results have only the cases that had ended: run the others with --case")
			}
			for _, o := range all {
				if check && len(o.Faults) > 0 {
					return errFallsShort
				}
			}
			return nil
		},
	}
	cmd.Flags().StringVar(&cases, "case", "", "regular expression of the cases to run (default all)")
	cmd.Flags().IntVar(&rounds, "rounds", 9, "rounds per proxy and case; the median is reported")
	cmd.Flags().DurationVar(&duration, "duration", time.Second, "duration of a round, in whole seconds")
	cmd.Flags().BoolVar(&check, "check", false, "exit with an error if a result misses its goal")
	cmd.Flags().BoolVar(&interleave, "interleave", false, "alternate the loads every 50 ms: gives precise ratios with their standard errors, but no latencies")
	cmd.Flags().BoolVar(&list, "list", false, "list the cases")
	cmd.Flags().StringVarP(&output, "output", "o", "table", "table or json")
	cmd.Flags().StringVar(&engine, "engine", "", "engine of Pharos: auto, epoll or io_uring (default: Pharos chooses)")
	cmd.Flags().StringVar(&beside, "beside", "", "another build of Pharos to compare against, instead of HAProxy and nginx")
	cmd.Flags().StringVar(&peers, "peers", "", "run HAProxy and nginx from releases unpacked in this directory (default: the installed versions)")
	cmd.Flags().BoolVar(&inside, "inside", false, "run in the namespaces that this process is in")
	_ = cmd.Flags().MarkHidden("inside")
	return cmd
}
