package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/labcmd"
	"github.com/pharos-lb/pharos/lab/bench/failover"
	"github.com/pharos-lb/pharos/lab/drill/oracle"
)

func newFailoverCommand(pharos *string) *cobra.Command {
	var (
		o                  failover.Options
		contenders, faults []string
		earlier            []string
		check              bool
		output             format
	)
	allContenders, allFaults := failover.Names()
	cmd := &cobra.Command{
		Use:   "failover",
		Short: "Compare Pharos failover with keepalived, FRR's BGP and DNS round robin",
		Long: fmt.Sprintf(`This benchmark breaks one node of a lab, and repairs it, while a client makes a new
connection every 2 ms. It tests Pharos, keepalived and FRR's BGP in turn, the latter
two with HAProxy, and prints what the client saw and the ratios. A time in a name is
the interval of BFD or VRRP, or the lease. frr-bgp has no BFD. Each round
uses a new lab, and takes 15 to 30 s. It needs Debian's keepalived, haproxy and frr.

With dns-round-robin, a name has the addresses of two servers, with a TTL of 60 s, and
an operator's health check removes the dead one after 30 s. Every 100 ms, a client
queries a resolver (Unbound) and takes the first address. A round takes up to 3 minutes,
and needs Debian's knot and unbound.

The contenders:
  %s

The faults: %s.`, strings.Join(allContenders, "\n  "), strings.Join(allFaults, ", ")),
		Example: "  pharos-bench failover\n  pharos-bench failover --contender pharos-arp,keepalived-1s --fault kill,partition --rounds 1\n" +
			"  pharos-bench failover --fault kill -o json >kill.json && pharos-bench failover --fault freeze --add kill.json",
		Args: cli.Args(0, 0, "no arguments"),
	}
	cmd.RunE = labcmd.InNamespace(true, func(cmd *cobra.Command, _ []string) error {
		var err error
		if o.Contenders, o.Faults, err = failover.Select(contenders, faults); err != nil {
			return cli.Usage(cmd, "%v", err)
		}
		for _, file := range earlier {
			report, err := readFailovers(file)
			if err != nil {
				return cli.Usage(cmd, "--add %s: %v", file, err)
			}
			o.Earlier = append(o.Earlier, report)
		}
		if err := o.Validate(); err != nil {
			return cli.Usage(cmd, "%v", err)
		}
		o.Binary = *pharos
		o.Progress = cli.Progress(cmd.ErrOrStderr())
		ctx, stop := cli.Interruptible(cmd)
		defer stop()
		report, err := failover.Run(ctx, o)
		if report == nil || len(report.Turns) == 0 {
			return err
		}
		return cmp.Or(err, output.show(cmd.OutOrStdout(), report, check && len(report.Faults) > 0))
	})
	flags := cmd.Flags()
	flags.StringSliceVar(&contenders, "contender", nil, "contenders to measure (default all)")
	flags.StringSliceVar(&faults, "fault", nil, "faults to inject (default all)")
	flags.IntVar(&o.Rounds, "rounds", 3, "rounds per contender and fault")
	flags.StringArrayVar(&earlier, "add", nil, "JSON report of an earlier run to include in the results")
	flags.DurationVar(&o.MaxLate, "max-late", oracle.DefaultMaxLate, "maximum delay in sending a probe; a longer delay makes the round invalid")
	flags.BoolVar(&check, "check", false, "exit with an error if a figure falls short of the goal")
	flags.StringVar(&o.Lab, "lab", "failover", "name of the lab, if several are running")
	output.add(cmd)
	cmd.AddCommand(newSoakCommand(pharos))
	return cmd
}

func newSoakCommand(pharos *string) *cobra.Command {
	var (
		o      failover.SoakOptions
		check  bool
		output format
	)
	cmd := &cobra.Command{
		Use:   "soak",
		Short: "Count false failovers under full load",
		Long: `This benchmark runs contenders side by side, each in its own lab, while wrk sends as
many requests as it can from each lab's client. Nothing is broken, so each failover is
a false one: the router drops a node from the VIP's route, or the client learns another
MAC address for the VIP. It also counts dropped BGP sessions. It needs Debian's wrk.`,
		Example: "  pharos-bench failover soak\n  pharos-bench failover soak --contender pharos-arp-50ms,keepalived-10ms --duration 1m",
		Args:    cli.Args(0, 0, "no arguments"),
	}
	cmd.RunE = labcmd.InNamespace(true, func(cmd *cobra.Command, _ []string) error {
		if err := o.Validate(); err != nil {
			return cli.Usage(cmd, "%v", err)
		}
		o.Binary = *pharos
		o.Progress = cli.Progress(cmd.ErrOrStderr())
		ctx, stop := cli.Interruptible(cmd)
		defer stop()
		report, err := failover.RunSoak(ctx, o)
		if err != nil {
			return err
		}
		return output.show(cmd.OutOrStdout(), report, check && len(report.Faults) > 0)
	})
	flags := cmd.Flags()
	flags.StringSliceVar(&o.Contenders, "contender", []string{"pharos-bgp-15ms", "pharos-arp-50ms"}, "contenders to run")
	flags.DurationVar(&o.Duration, "duration", 10*time.Minute, "how long the load lasts")
	flags.IntVar(&o.Nice, "nice", 0, "nice value of wrk, for a machine that has other work")
	flags.BoolVar(&check, "check", false, "exit with an error if Pharos has a false failover")
	flags.StringVar(&o.Lab, "lab", "soak", "prefix of the labs' names, if several are running")
	output.add(cmd)
	return cmd
}

func readFailovers(file string) (*failover.Report, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	return failover.Read(f)
}

func newIdleCommand(pharos *string) *cobra.Command {
	var (
		o      failover.IdleOptions
		check  bool
		record string
		output format
	)
	cmd := &cobra.Command{
		Use:   "idle",
		Short: "Compare the CPU use of an idle node with HAProxy, keepalived and BIRD",
		Long: `This benchmark brings up two labs without traffic. Pharos runs in one. In the other,
HAProxy checks the same servers, keepalived exchanges heartbeats, and BIRD
announces the same VIPs with BFD. It prints the CPU time of a node's processes,
with one VIP and with 200. Each ratio has a goal and a recorded value, in
lab/bench/goal/ratios.txt. It needs Debian's haproxy, keepalived and bird2.`,
		Example: "  pharos-bench idle\n  pharos-bench idle --rounds 30 --check",
		Args:    cli.Args(0, 0, "no arguments"),
	}
	cmd.RunE = labcmd.InNamespace(true, func(cmd *cobra.Command, _ []string) error {
		if err := o.Validate(); err != nil {
			return cli.Usage(cmd, "%v", err)
		}
		o.Binary = *pharos
		o.Progress = cli.Progress(cmd.ErrOrStderr())
		ctx, stop := cli.Interruptible(cmd)
		defer stop()
		report, err := failover.RunIdle(ctx, o)
		if err != nil {
			return err
		}
		if err := output.show(cmd.OutOrStdout(), report, false); err != nil {
			return err
		}
		return conclude(record, report.Ratios(), check && len(report.Faults) > 0)
	})
	flags := cmd.Flags()
	flags.IntVar(&o.Rounds, "rounds", 9, "number of one-second rounds; the median is reported")
	flags.BoolVar(&check, "check", false, "exit with an error if a measurement fails, or a ratio is worse than the recorded one by more than the noise")
	flags.StringVar(&record, "record", "", "write the ratios into the table in `FILE`, such as lab/bench/goal/ratios.txt")
	flags.StringVar(&o.Lab, "lab", "idle", "name of the lab, if several are running")
	output.add(cmd)
	return cmd
}
