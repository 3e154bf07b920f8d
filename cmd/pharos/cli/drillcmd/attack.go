package drillcmd

import (
	"fmt"
	"io"
	"net/netip"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/unit"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/traffic/attack"
)

// newAttackCommand creates the command that drills with too much traffic run alongside
// their probes. It ends with its standard input. It prints the number of connections that the
// target has accepted so far, or of bodies that have passed, with one number per line.
func newAttackCommand() *cobra.Command {
	var config attack.Config
	var target string
	cmd := &cobra.Command{
		Use:    "attack",
		Short:  "Act as clients that overload the cluster (used by drills)",
		Hidden: true,
		Args:   drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			var err error
			if config.Target, err = netip.ParseAddrPort(target); err != nil {
				return usagef("--target: %w", err)
			}
			a, err := attack.New(config)
			if err != nil {
				return usage(err)
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			cli.CancelAtEOF(cmd, cancel)
			over := make(chan struct{})
			go func() { defer close(over); a.Run(ctx) }()
			return tellMet(cmd.OutOrStdout(), a, over)
		},
	}
	f := cmd.Flags()
	f.StringVar((*string)(&config.Kind), "kind", "", "what the clients do, such as burst")
	f.StringVar(&target, "target", "", "ADDRESS:PORT to connect to")
	f.IntVar(&config.Connections, "connections", 100, "connections open at once")
	f.DurationVar(&config.Duration, "duration", time.Minute, "maximum duration")
	config.BodyBytes = 16 * unit.MiB
	f.Var(cli.Size{Value: &config.BodyBytes, Unit: unit.Byte}, "body", "size of each body, such as 512k")
	return cmd
}

// tellMet prints the result of the attack so far, again and again, unless it is 0.
func tellMet(w io.Writer, a *attack.Attack, over <-chan struct{}) error {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	for {
		if met := a.Met(); met > 0 {
			if _, err := fmt.Fprintln(w, met); err != nil {
				return err
			}
		}
		select {
		case <-tick.C:
		case <-over:
			return nil
		}
	}
}
