package servercmd

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

func newRegistryCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "registry",
		Short: "Show the PostgreSQL table of servers, and accept its changes",
		Long: `Pools can take their servers from a PostgreSQL table: see "pharos docs postgresql".
"show" prints the state of that table, and "accept" lets a pending change take effect.`,
	}, newRegistryShowCommand(o), newRegistryAcceptCommand(o))
}

func newRegistryShowCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the table's pools, its last read and its pending changes",
		Long: `Show the pools whose servers come from the PostgreSQL table, when the table was last
read, and the changes that wait for "pharos registry accept".`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).GetRegistry, &pharosv1.GetRegistryRequest{}, func(answer *pharosv1.RegistryStatus) error {
				view := views.RegistryOf(answer)
				return o.Show(cmd, view, view.Table)
			})
		},
	}
}

func newRegistryAcceptCommand(o *cli.Options) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "accept POOL",
		Short: "Accept the removal of many servers from a pool, whose rows were deleted",
		Long: `Accept a change of the table that removes more of a pool's servers than
registry.max_removal, or that comes from a restored backup. Until you accept it, the
change stays pending and the pool is unchanged.

The command shows which servers are removed, added or changed, and asks for
confirmation, unless --yes is given.`,
		Example: "  pharos registry accept payments",
		Args:    cli.Args(1, 1, "the POOL's name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			var waits *views.RegistryChange
			err := o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				answer, err := client.GetRegistry(ctx, &pharosv1.GetRegistryRequest{})
				if err != nil {
					return err
				}
				waits, err = views.RegistryOf(answer).Waiting(args[0])
				return err
			})
			if err != nil {
				return err
			}
			var what strings.Builder
			waits.Explain(&what, args[0])
			if yes {
				fmt.Fprint(cmd.ErrOrStderr(), top.Printable(what.String(), "\n"))
			} else if err := cli.Confirm(cmd, what.String()); err != nil { // no connection waits while somebody reads
				return err
			}
			return cli.Call(o, cmd, (*client.Client).AcceptRemoval, &pharosv1.AcceptRemovalRequest{Pool: args[0], Id: waits.ID}, func(answer *pharosv1.AcceptRemovalResponse) error {
				view := struct {
					Pool     string                `json:"pool"`
					Revision uint64                `json:"revision"`
					Change   *views.RegistryChange `json:"change"`
				}{args[0], answer.GetRevision(), waits}
				return o.Show(cmd, view, func(w io.Writer) { fmt.Fprintf(w, "Pool %s follows the table again.\n", args[0]) })
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	return cmd
}
