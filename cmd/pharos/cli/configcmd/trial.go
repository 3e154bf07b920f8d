package configcmd

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newTrialCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "trial",
		Short: "Show or abort a change that is on trial (--canary, --confirm)",
		Long: `Show the configuration that "pharos apply --canary" or "--confirm" has put on trial: what
it changes, who started it and when it ends. For a canary, it also compares the traffic on
that node with the other nodes. After the end, it shows the outcome, until the
next change. The platform and each owner can have one trial: --owner chooses it. Without
--owner, the running trials of all owners are listed too.`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				own, owners, err := views.AskTrial(ctx, client, o.Owner)
				if err != nil {
					return err
				}
				view := struct {
					*views.Trial
					OwnerTrials []*views.Trial `json:"owner_trials,omitempty"`
				}{own, owners}
				return o.Show(cmd, view, func(w io.Writer) {
					if own != nil {
						own.Table(w)
					} else if len(owners) == 0 {
						fmt.Fprintln(w, "No configuration is on trial.")
					}
					for _, t := range owners {
						cli.Printf(w, "%s.\n", t.Sentence())
					}
				})
			})
		},
	}
	cmd.AddCommand(&cobra.Command{
		Use:   "abort",
		Short: "Roll back the configuration that is on trial",
		Args:  cli.Args(0, 0, ""),
		RunE:  endTrial(o, false),
	})
	return cmd
}

func newConfirmCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "confirm",
		Short: "Keep the configuration that is on trial",
		Long: `Keep the configuration that "pharos apply --confirm" has put on trial. Without this, the
cluster rolls back to the previous version when the trial ends. During a canary trial, this
command ends the evaluation and applies the change to all nodes immediately.`,
		Args: cli.Args(0, 0, ""),
		RunE: endTrial(o, true),
	}
}

func endTrial(o *cli.Options, keep bool) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		return cli.Call(o, cmd, (*client.Client).EndTrial, &pharosv1.EndTrialRequest{Keep: keep}, func(answer *pharosv1.EndTrialResponse) error {
			view := views.TrialOf(answer.GetTrial())
			return o.Show(cmd, view, view.Table)
		})
	}
}
