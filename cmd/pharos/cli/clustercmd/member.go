package clustercmd

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newMemberCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{Use: "member", Short: "List and remove the cluster's members"}, newMemberListCommand(o), newMemberRemoveCommand(o))
}

func newMemberListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the members, with their state as the queried node sees it",
		Args:  cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).Members, &pharosv1.MembersRequest{}, func(answer *pharosv1.MembersResponse) error {
				members := views.MembersOf(answer.GetMembers())
				return o.Show(cmd, members, func(w io.Writer) {
					views.MemberTable(w, members)
					for _, m := range answer.GetMembers() {
						for _, problem := range m.GetProblems() {
							views.Warn(w, problem)
						}
					}
					views.Warn(w, views.QuorumWarning(members))
				})
			})
		},
	}
}

func newMemberRemoveCommand(o *cli.Options) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "remove NAME",
		Short: "Remove a node from the cluster permanently",
		Long: `Remove a node from the cluster: it loses its vote, and the members refuse its
certificate and all that it signs from now on. They also replace the gossip key and
the key that encrypts secrets. If the node runs, it drains. In a cluster of two, stop
it only afterwards, since the removal needs its vote.

The node's data directory still has the private keys and passwords that the
configuration had until now. Delete it.

The removal is refused if the remaining nodes that are up would have no majority.
Without --force, it is also refused if no other node would announce one of the VIPs.`,
		Args:              cli.Args(1, 1, "the NAME of a member"),
		ValidArgsFunction: o.CompleteArgs(cli.NodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Call(o, cmd, (*client.Client).RemoveMember, &pharosv1.RemoveMemberRequest{Name: args[0], Force: force}, func(answer *pharosv1.RemoveMemberResponse) error {
				view := struct {
					Removed string `json:"removed"`
					Pending string `json:"pending,omitempty"`
				}{args[0], answer.GetPending()}
				return o.Show(cmd, view, func(w io.Writer) {
					fmt.Fprintf(w, "%s is no longer a member.\n", args[0])
					if view.Pending != "" {
						fmt.Fprintf(w, "Not finished yet: %s.\n", view.Pending)
					}
				})
			})
		},
	}
	cli.AddForceFlag(cmd, &force)
	return cmd
}
