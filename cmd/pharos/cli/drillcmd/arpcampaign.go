package drillcmd

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/labcmd"
	"github.com/pharos-lb/pharos/lab/drill/campaign"
	"github.com/pharos-lb/pharos/lab/netns"
)

// newARPCampaignCommand creates "pharos drill arp-campaign".
func newARPCampaignCommand() *cobra.Command {
	options := campaign.DefaultOptions()
	var lab, output string
	var kinds []string
	cmd := &cobra.Command{
		Use:    "arp-campaign",
		Short:  "Inject random faults in ARP mode, and check that no VIP ever has two holders",
		Hidden: true,
		Long: fmt.Sprintf(`Break the lab's nodes and the switch between them at random. Each fault lasts up to
1.8 s, and is then repaired. Meanwhile, a sniffer at the switch asks all nodes who has
the VIPs, and the VIPs are held strictly (takeover: strict).

The verdict uses only what the sniffer saw: no VIP has two holders at one time,
and each has one soon after each repair (--settle).

The kinds of fault:
  %s`, strings.Join(campaignWords(campaign.Kinds()), "\n  ")),
		Example: "  pharos lab up --topology l2\n  pharos drill arp-campaign\n  pharos drill arp-campaign --seed 7 --faults 20 --kind freeze,partition",
		Args:    drillArgs(cobra.NoArgs),
		RunE: labcmd.InNamespace(false, func(cmd *cobra.Command, _ []string) error {
			if output != "table" && output != "json" {
				return usagef("--output %q: must be table or json", output)
			}
			if !cmd.Flags().Changed("seed") {
				options.Seed = rand.Uint64()
			}
			options.Kinds = cli.Map(kinds, func(k string) campaign.Kind { return campaign.Kind(k) })
			if err := options.Validate(); err != nil {
				return usage(err)
			}
			l, err := netns.Open(lab)
			if err != nil {
				return usage(err)
			}
			if _, err := campaign.Plan(options.Seed, options.Faults, []string{"a", "b"}, options.Kinds); err != nil {
				return usage(err)
			}
			binary, err := os.Executable()
			if err != nil {
				return fmt.Errorf("find the pharos binary to listen with: %w", err)
			}
			ctx, cancel := cli.Interruptible(cmd)
			defer cancel()
			env, err := campaign.NewLab(ctx, l, binary)
			if err != nil {
				return usage(err)
			}
			progress := cli.Progress(cmd.ErrOrStderr())
			progress(fmt.Sprintf("%d faults of %s, seed %d", options.Faults, env.Name(), options.Seed))
			result, err := campaign.Run(ctx, env, options, progress)
			if err != nil {
				return &cli.ExitError{Code: exitInvalid, Err: err}
			}
			write := result.Table
			if output == "json" {
				write = result.JSON
			}
			if err := write(cmd.OutOrStdout()); err != nil {
				return err
			}
			switch {
			case len(result.Invalid) > 0:
				return &cli.ExitError{Code: exitInvalid, Err: errors.New("the campaign is invalid, so it proves nothing: the report says why")}
			case !result.Passed:
				return &cli.ExitError{Code: exitLimitExceeded, Err: errors.New("a VIP had two holders, or got none in time: the report says which")}
			}
			return nil
		}),
	}
	f := cmd.Flags()
	f.StringVar(&lab, "lab", "l2", "the lab to break")
	f.Uint64Var(&options.Seed, "seed", 0, "the seed of the random faults (default a random one, which is printed)")
	f.IntVar(&options.Faults, "faults", options.Faults, "number of faults to inject")
	f.StringSliceVar(&kinds, "kind", campaignWords(campaign.Kinds()), "kinds of fault to draw from")
	f.DurationVar(&options.Interval, "interval", options.Interval, "time between ARP or neighbor discovery requests for an address, per node")
	f.DurationVar(&options.Settle, "settle", options.Settle, "maximum time from a repair until each VIP has one holder")
	f.StringVarP(&output, "output", "o", "table", "table or json")
	return cmd
}
