package main

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

type tokenView struct {
	Token       string     `json:"token"`
	Expires     *time.Time `json:"expires"`
	Address     string     `json:"address"`
	JoinCommand string     `json:"join_command"`
}

func newTokenCommand(o *options) *cobra.Command {
	cmd := &cobra.Command{Use: "token", Short: "Create tokens for new nodes and for programs"}
	group(cmd)
	cmd.AddCommand(newTokenCreateCommand(o), newTokenListCommand(o), newTokenRevokeCommand(o))
	return cmd
}

func newTokenCreateCommand(o *options) *cobra.Command {
	var ttl time.Duration
	var request pharosv1.CreateAPITokenRequest
	life := lifetime(90 * 24 * time.Hour)
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a token for one new node, or with --role for a program",
		Long: `Create a token for one new node, and print the command to join with.

With --role, create a token for the API instead. A program sends it in the header
"Authorization: Bearer TOKEN", and the commands of pharos take it from the file that
--token-file names, or from PHAROS_TOKEN. It is shown once. Its role says what it allows:

` + roleHelp,
		Example: "  pharos token create\n  pharos token create --role operate --for 90d --name deploy -m \"deployment of the shop\"",
		Args:    arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.GetRole() != "" {
				if cmd.Flags().Changed("ttl") {
					return usage(cmd, "--ttl is for tokens of new nodes: use --for with --role")
				}
				request.Lifetime = durationpb.New(time.Duration(life))
				return o.createAPIToken(cmd, &request)
			}
			for _, name := range []string{"for", "name", "comment"} {
				if cmd.Flags().Changed(name) {
					return usage(cmd, "--%s can only be used with --role", name)
				}
			}
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				answer, err := client.CreateToken(ctx, &pharosv1.CreateTokenRequest{Ttl: durationpb.New(ttl)})
				if err != nil {
					return err
				}
				view := tokenView{
					Token: answer.GetToken(), Expires: stamp(answer.GetExpires()), Address: answer.GetAddress(),
					JoinCommand: joinCommand(answer.GetAddress(), answer.GetToken()),
				}
				return o.show(cmd, view, func(w io.Writer) {
					fmt.Fprintf(w, "To join one node, run this on it before %s:\n\n%s\n", clock(view.Expires), view.JoinCommand)
				})
			})
		},
	}
	flags := cmd.Flags()
	flags.DurationVar(&ttl, "ttl", time.Hour, "how long the token of a new node is valid, 1s to 24h")
	flags.StringVar(&request.Role, "role", "", "create a token for the API with this role: view, operate or admin")
	flags.Var(&life, "for", "with --role: how long the token is valid, such as 12h or 90d, at most 365d")
	flags.StringVar(&request.Name, "name", "", "with --role: the token's name (default: a generated name)")
	addComment(cmd, &request.Comment)
	flags.Lookup("comment").Usage = "with --role: what the token is for"
	return cmd
}

// lifetime is a duration that can also be given in days.
type lifetime time.Duration

// Set implements pflag.Value.
func (l *lifetime) Set(text string) error {
	d, err := api.ParseDuration(text)
	*l = lifetime(d)
	return err
}

// String implements pflag.Value.
func (l *lifetime) String() string {
	if d := time.Duration(*l); d%(24*time.Hour) != 0 {
		return d.String()
	}
	return strconv.FormatInt(int64(time.Duration(*l)/(24*time.Hour)), 10) + "d"
}

// Type implements pflag.Value.
func (*lifetime) Type() string { return "duration" }

// apiTokenView is a token for the API.
type apiTokenView struct {
	Token   string     `json:"token,omitempty"` // the secret, when it was just created
	Name    string     `json:"name"`
	Role    string     `json:"role"`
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
		Name: t.GetName(), Role: t.GetRole(), State: t.GetState(), Comment: t.GetComment(), By: t.GetBy(),
		Created: stamp(t.GetCreated()), Expires: stamp(t.GetExpires()), Revoked: stamp(t.GetRevoked()), Used: stamp(t.GetUsed()),
	}
}

func (o *options) createAPIToken(cmd *cobra.Command, request *pharosv1.CreateAPITokenRequest) error {
	return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
		answer, err := client.CreateAPIToken(ctx, request)
		if err != nil {
			return err
		}
		view := apiTokenViewOf(answer.GetDetails())
		view.Token = answer.GetToken()
		return o.show(cmd, view, func(w io.Writer) {
			fmt.Fprintln(w, view.Token) // alone on standard output, so that it can be written to a file
			fmt.Fprintf(cmd.ErrOrStderr(), "The token %s has the role %s until %s. It is not shown again.\n", view.Name, view.Role, clock(view.Expires))
		})
	})
}

func newTokenListCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the tokens for the API",
		Long: `List the tokens for the API, including those that were revoked or have expired in the
last 30 days. The time of the last use is accurate to within an hour.`,
		Args: arguments(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				answer, err := client.ListAPITokens(ctx, &pharosv1.ListAPITokensRequest{})
				if err != nil {
					return err
				}
				view := struct {
					Tokens []apiTokenView `json:"tokens"`
				}{[]apiTokenView{}}
				for _, t := range answer.GetTokens() {
					view.Tokens = append(view.Tokens, apiTokenViewOf(t))
				}
				return o.show(cmd, view, func(w io.Writer) {
					row(w, "NAME", "ROLE", "STATE", "EXPIRES", "USED", "BY", "COMMENT", wide("CREATED"))
					for _, t := range view.Tokens {
						row(w, t.Name, t.Role, t.State, clock(t.Expires), clock(t.Used), t.By, t.Comment, clock(t.Created))
					}
				})
			})
		},
	}
}

func newTokenRevokeCommand(o *options) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke a token for the API",
		Long: `Revoke a token for the API. Each node rejects it as soon as it receives the revocation; a
node that is cut off from the cluster still accepts it.`,
		Args: arguments(1, 1, "the token's NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.ask(cmd, 0, func(ctx context.Context, client *api.Client) error {
				if _, err := client.RevokeAPIToken(ctx, &pharosv1.RevokeAPITokenRequest{Name: args[0]}); err != nil {
					return err
				}
				view := struct {
					Revoked string `json:"revoked"`
				}{args[0]}
				return o.show(cmd, view, func(w io.Writer) { fmt.Fprintf(w, "The cluster now refuses the token %s.\n", args[0]) })
			})
		},
	}
}

func tokensOf(ctx context.Context, client *api.Client) (all []string, err error) {
	answer, err := client.ListAPITokens(ctx, &pharosv1.ListAPITokensRequest{})
	for _, t := range answer.GetTokens() {
		if t.GetRevoked() == nil {
			all = append(all, t.GetName())
		}
	}
	return all, err
}
