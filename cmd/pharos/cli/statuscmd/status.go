// Package statuscmd is the family of commands that shows the state of the cluster and explains its
// decisions: status, watch and explain.
package statuscmd

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return o.CompleteFlags(newStatusCommand(o), newWatchCommand(o), newExplainCommand(o))
}

func newStatusCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the state of a node, its VIPs, its servers and the cluster",
		Long: `Show the state of this machine's node, or of the node at --address: the Raft leader,
the configuration version, warnings, VIPs, BGP neighbors, listeners, servers,
certificates, and the other members as this node sees them.

The exit code is 0 if the node answers, even if it reports warnings. To find out why
a VIP is not announced, run "pharos explain vip NAME".`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				answer, err := client.Status(ctx, &pharosv1.StatusRequest{})
				if err != nil {
					return err
				}
				view := views.StatusOf(answer)
				if text := views.QuorumWarning(view.Members); text != "" {
					view.Warnings = append(view.Warnings, text)
				}
				if answer.GetOwner() == "" { // The routes are the platform's.
					routes := views.RoutesOf(ctx, client, &pharosv1.RoutingRequest{Node: view.Node, Brief: true})[view.Node]
					for i := range view.VIPs {
						view.VIPs[i].AddRoutes(routes)
					}
				}
				return o.Show(cmd, view, view.Table)
			})
		},
	}
}
