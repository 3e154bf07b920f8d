package securitycmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

type tokenView struct {
	Token       string     `json:"token"`
	Expires     *time.Time `json:"expires"`
	Address     string     `json:"address"`
	JoinCommand string     `json:"join_command"`
}

func newTokenCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "token",
		Short: "Create, list and revoke API tokens, and create join tokens",
		Long: `A join token lets one new node join the cluster. An API token lets a program use the
API with a role. "create" makes both kinds; "list" and "revoke" are for API tokens.`,
	}, newTokenCreateCommand(o), newTokenListCommand(o), newTokenRevokeCommand(o))
}

func newTokenCreateCommand(o *cli.Options) *cobra.Command {
	var ttl time.Duration
	var request pharosv1.CreateAPITokenRequest
	life := cli.Lifetime(90 * 24 * time.Hour)
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a token for one new node, or with --role for a program",
		Long: `Create a token for one new node, and print the command to join with.

With --role, create a token for the API instead. A program sends it in the header
"Authorization: Bearer TOKEN", and the commands of pharos take it from the file that
--token-file names, or from PHAROS_TOKEN. It is shown once. With --owner, it acts on and sees
only that owner's objects. Its role says what it allows:

` + roleHelp,
		Example: "  pharos token create\n  pharos token create --role operate --for 90d --name deploy -m \"deployment of the shop\"",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.GetRole() != "" {
				if cmd.Flags().Changed("ttl") {
					return cli.Usage(cmd, "--ttl is for tokens of new nodes: use --for with --role")
				}
				request.Lifetime = durationpb.New(time.Duration(life))
				return createAPIToken(o, cmd, &request)
			}
			for _, name := range []string{"for", "name", "comment", "owner"} {
				if cmd.Flags().Changed(name) {
					return cli.Usage(cmd, "--%s can only be used with --role", name)
				}
			}
			return cli.Call(o, cmd, (*client.Client).CreateToken, &pharosv1.CreateTokenRequest{Ttl: durationpb.New(ttl)}, func(answer *pharosv1.CreateTokenResponse) error {
				view := tokenView{
					Token: answer.GetToken(), Expires: cli.Timestamp(answer.GetExpires()), Address: answer.GetAddress(),
					JoinCommand: views.JoinCommand(answer.GetAddress(), answer.GetToken()),
				}
				return o.Show(cmd, view, func(w io.Writer) {
					fmt.Fprintf(w, "To join one node, run this on it before %s:\n\n%s\n", cli.Time(view.Expires), view.JoinCommand)
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&ttl, "ttl", time.Hour, "how long the token of a new node is valid, 1s to 24h")
	flags.StringVar(&request.Role, "role", "", "create a token for the API with this role: view, operate or admin")
	flags.Var(&life, "for", "with --role: how long the token is valid, such as 12h or 90d, at most 365d")
	flags.StringVar(&request.Name, "name", "", "with --role: the token's name (default: a generated name)")
	cli.AddCommentFlag(cmd, &request.Comment)
	flags.Lookup("comment").Usage = "with --role: what the token is for"
	return cmd
}

// apiTokenView is a token for the API.
type apiTokenView struct {
	Token   string     `json:"token,omitempty"` // the secret, when it was just created
	Name    string     `json:"name"`
	Role    string     `json:"role"`
	Owner   string     `json:"owner,omitempty"`
	State   string     `json:"state"`
	Comment string     `json:"comment"`
	By      string     `json:"by"`
	Created *time.Time `json:"created"`
	Expires *time.Time `json:"expires"`
	Revoked *time.Time `json:"revoked,omitempty"`
	Used    *time.Time `json:"used,omitempty"`
}

func apiTokenViewOf(t *pharosv1.APIToken) apiTokenView {
	return apiTokenView{
		Name: t.GetName(), Role: t.GetRole(), Owner: t.GetOwner(), State: t.GetState(), Comment: t.GetComment(), By: t.GetBy(),
		Created: cli.Timestamp(t.GetCreated()), Expires: cli.Timestamp(t.GetExpires()), Revoked: cli.Timestamp(t.GetRevoked()), Used: cli.Timestamp(t.GetUsed()),
	}
}

func createAPIToken(o *cli.Options, cmd *cobra.Command, request *pharosv1.CreateAPITokenRequest) error {
	return cli.Call(o, cmd, (*client.Client).CreateAPIToken, request, func(answer *pharosv1.CreateAPITokenResponse) error {
		view := apiTokenViewOf(answer.GetDetails())
		view.Token = answer.GetToken()
		return o.Show(cmd, view, func(w io.Writer) {
			fmt.Fprintln(w, view.Token) // alone on standard output, so that it can be written to a file
			fmt.Fprintf(cmd.ErrOrStderr(), "The token %s has the role %s until %s. It is not shown again.\n", view.Name, view.rights(), cli.Time(view.Expires))
		})
	})
}

// rights returns the token's role, and its owner if it has one.
func (t apiTokenView) rights() string {
	if t.Owner == "" {
		return t.Role
	}
	return t.Role + " for " + t.Owner
}

func newTokenListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens for the API",
		Long: `List the tokens for the API, including those that were revoked or have expired in the
last 30 days. The time of the last use is accurate to within an hour.`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).ListAPITokens, &pharosv1.ListAPITokensRequest{}, func(answer *pharosv1.ListAPITokensResponse) error {
				view := struct {
					Tokens []apiTokenView `json:"tokens"`
				}{cli.Map(answer.GetTokens(), apiTokenViewOf)}
				return o.Show(cmd, view, func(w io.Writer) {
					cli.Row(w, "NAME", "ROLE", "STATE", "EXPIRES", "USED", "BY", "COMMENT", cli.Wide("CREATED"))
					for _, t := range view.Tokens {
						cli.Row(w, t.Name, t.rights(), t.State, cli.Time(t.Expires), cli.Time(t.Used), t.By, t.Comment, cli.Time(t.Created))
					}
				})
			})
		},
	}
}

func newTokenRevokeCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke a token for the API",
		Long: `Revoke a token for the API. Each node rejects it as soon as it receives the revocation; a
node that is cut off from the cluster still accepts it.`,
		Args:              cli.Args(1, 1, "the token's NAME"),
		ValidArgsFunction: o.CompleteArgs(tokenNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Call(o, cmd, (*client.Client).RevokeAPIToken, &pharosv1.RevokeAPITokenRequest{Name: args[0]}, func(_ *pharosv1.RevokeAPITokenResponse) error {
				view := struct {
					Revoked string `json:"revoked"`
				}{args[0]}
				return o.Show(cmd, view, func(w io.Writer) { fmt.Fprintf(w, "The cluster now refuses the token %s.\n", args[0]) })
			})
		},
	}
}

func tokenNames(ctx context.Context, client *client.Client) (all []string, err error) {
	answer, err := client.ListAPITokens(ctx, &pharosv1.ListAPITokensRequest{})
	for _, t := range answer.GetTokens() {
		if t.GetRevoked() == nil {
			all = append(all, t.GetName())
		}
	}
	return all, err
}
