package clustercmd

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

type drainView struct {
	Node         string `json:"node"`
	InFlight     int32  `json:"in_flight"` // when the drain began
	Finished     int32  `json:"finished"`
	Cut          int32  `json:"cut"`
	LingerTook   string `json:"linger_took"` // time that requests and connections had to finish
	ShutTook     string `json:"shut_took"`   // time for which the VIPs were announced as the routers' last choice
	WithdrawTook string `json:"withdraw_took"`
	Took         string `json:"took"`
}

// askMember calls question with a client of the named member. It asks the node that the
// options name for the member's address.
func askMember(o *cli.Options, cmd *cobra.Command, name string, allowance time.Duration, question func(context.Context, *client.Client) error) error {
	var address string
	err := o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
		answer, err := client.Members(ctx, &pharosv1.MembersRequest{})
		if err != nil {
			return err
		}
		var names []string
		for _, m := range answer.GetMembers() {
			names = append(names, m.GetName())
			if m.GetName() == name {
				address = m.GetControlAddress()
			}
		}
		if address == "" {
			return fmt.Errorf("there is no member %q: the members are %s", name, strings.Join(names, ", "))
		}
		return nil
	})
	if err != nil {
		return err
	}
	return o.AskAt(cmd, address, allowance, question)
}

func newDrainCommand(o *cli.Options) *cobra.Command {
	var deadline time.Duration
	var temporary, force, site bool
	var comment string
	cmd := &cobra.Command{
		Use:   "drain NODE | --site",
		Short: "Take a node or the site out of service and let in-flight requests finish",
		Long: `Take a node out of service in these steps:

1. Ask HTTP clients to close their connections, and let requests finish.
2. Announce the VIPs as the routers' last choice (GRACEFUL_SHUTDOWN of RFC 8326,
   the highest MED, a longer path) until no new connections come.
3. Withdraw the VIPs, and close the listeners.

The command returns when that is done. Connections that are still open at the
deadline are cut, and counted. That includes those of old processes after an upgrade.
The node stays drained, even after a restart, until "pharos undrain".

The drain is refused if no other node would announce one of the VIPs, or have a usable
server in one of their pools.

With --site, all nodes let requests finish, and then announce the VIPs with a rank below
that of any other site that can serve them. The listeners stay open. The command fails
if traffic still arrives after 10 seconds. See "pharos docs sites".`,
		Args:              nodeOrSite(&site, "force", "temporary"),
		ValidArgsFunction: o.CompleteArgs(cli.NodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if deadline < 0 {
				return cli.Usage(cmd, "--deadline %v: must be 0 or more", deadline)
			}
			if site {
				return drainSite(o, cmd, &pharosv1.DrainSiteRequest{Deadline: durationpb.New(deadline), Comment: comment})
			}
			node := strings.ToLower(args[0])
			return askMember(o, cmd, node, deadline+cli.AnswerMargin, func(ctx context.Context, client *client.Client) error {
				answer, err := client.Drain(ctx, &pharosv1.DrainRequest{Deadline: durationpb.New(deadline), Temporary: temporary, Force: force, Comment: comment})
				if err != nil {
					return err
				}
				view := drainView{
					Node: node, Finished: answer.GetFinished(), Cut: answer.GetCut(),
					InFlight: answer.GetInFlight(), LingerTook: cli.Duration(answer.GetLingerTook().AsDuration()), ShutTook: cli.Duration(answer.GetShutTook().AsDuration()),
					WithdrawTook: cli.Duration(answer.GetWithdrawTook().AsDuration()), Took: cli.Duration(answer.GetTook().AsDuration()),
				}
				return o.Show(cmd, view, func(w io.Writer) {
					fmt.Fprintf(w, "%s was drained in %s. Requests and connections in flight: %d, of which %d finished, %d cut.\nIt waited %s before it moved traffic away, announced its VIPs as the routers' last choice for %s, and withdrew them: the last traffic came %s later.\n",
						view.Node, view.Took, view.InFlight, view.Finished, view.Cut, view.LingerTook, view.ShutTook, view.WithdrawTook)
					if moved := view.InFlight - view.Finished - view.Cut; moved > 0 {
						fmt.Fprintf(w, "The other %d do not depend on %s: the kernels of the other nodes forward them.\n", moved, view.Node)
					}
				})
			})
		},
	}
	cmd.Flags().DurationVar(&deadline, "deadline", 30*time.Second, "how long to wait for in-flight requests and connections, at most 24h")
	cmd.Flags().BoolVar(&site, "site", false, "move the traffic of the whole cluster to other sites")
	cli.AddForceFlag(cmd, &force)
	cli.AddCommentFlag(cmd, &comment)
	cmd.Flags().BoolVar(&temporary, "temporary", false, "also end the drain when the node restarts or is upgraded")
	cmd.Flags().Lookup("temporary").Hidden = true // It is for drills, as only-temporary is.
	return cmd
}

func newUndrainCommand(o *cli.Options) *cobra.Command {
	var request pharosv1.UndrainRequest
	var site bool
	cmd := &cobra.Command{
		Use:   "undrain NODE | --site",
		Short: "Bring a drained node or site back into service",
		Long: `Undo "pharos drain": the node opens its listeners and announces its VIPs again.

With --site, the VIPs get their usual rank back. The connections that other sites have
with the returning clients break.`,
		Args:              nodeOrSite(&site, "only-temporary"),
		ValidArgsFunction: o.CompleteArgs(cli.NodeNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			if site {
				return undrainSite(o, cmd, request.GetComment())
			}
			node := strings.ToLower(args[0])
			return askMember(o, cmd, node, 0, func(ctx context.Context, client *client.Client) error {
				answer, err := client.Undrain(ctx, &request)
				if err != nil {
					return err
				}
				view := struct {
					Node string `json:"node"`
				}{node}
				return o.Show(cmd, view, func(w io.Writer) {
					if request.GetOnlyTemporary() {
						fmt.Fprintf(w, "%s no longer has a temporary drain. \"pharos member list\" shows whether it has another one.\n",
							node)
						return
					}
					fmt.Fprintf(w, "%s is no longer drained. It announces its VIPs as soon as it can serve them: "+
						"\"pharos explain vip NAME\" shows whether it does.\n", node)
					if answer.GetSiteDrained() {
						fmt.Fprintln(w, `The whole site is still drained: end that with "pharos undrain --site".`)
					}
				})
			})
		},
	}
	cmd.Flags().BoolVar(&site, "site", false, "end the drain of the whole cluster")
	cli.AddCommentFlag(cmd, &request.Comment)
	cmd.Flags().BoolVar(&request.OnlyTemporary, "only-temporary", false, "leave the node drained if somebody has drained it without --temporary")
	cmd.Flags().Lookup("only-temporary").Hidden = true // It is for drills.
	return cmd
}
