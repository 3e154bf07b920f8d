package securitycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
)

// operatorView is a new certificate for an operator.
type operatorView struct {
	Name        string    `json:"name"`
	Role        string    `json:"role"`
	Until       time.Time `json:"until"`
	File        string    `json:"file,omitempty"`
	Certificate string    `json:"certificate,omitempty"` // with its key, unless it was written to a file
}

// roleHelp says what the roles of operators and of tokens for the API allow.
const roleHelp = `  view     see everything but secrets
  operate  the same, and drain nodes and servers, set weights, and deny clients
  admin    everything: change the configuration and the members, and run drills`

func newOperatorCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "operator",
		Short: "Create, list and revoke client certificates for operators",
		Long: `An operator's client certificate lets a person manage the cluster from another
machine. "create" issues one, "list" shows them, and "revoke" makes them invalid.`,
	}, newOperatorCreateCommand(o), newOperatorListCommand(o), newOperatorRevokeCommand(o))
}

func newOperatorCreateCommand(o *cli.Options) *cobra.Command {
	var (
		life      = cli.Lifetime(30 * 24 * time.Hour)
		out, role string
	)
	cmd := &cobra.Command{
		Use:   "create NAME --role ROLE",
		Short: "Create a certificate that lets a person manage the cluster from any machine",
		Long: `Create a certificate and key for a person, signed on this node with the cluster's CA.
Put the file into the --dir of the machine where they work, under the name
` + setup.OperatorFile + `, and select a node there with --address. The certificate is valid until its
--ttl ends or "pharos operator revoke" revokes it. Its --role says what it allows:

` + roleHelp,
		Example: `  pharos operator create ann --role operate --out ann.pem
  scp ann.pem client:/var/lib/pharos/` + setup.OperatorFile,
		Args: cli.Args(1, 1, "the operator's NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if role == "" {
				// Scripts of an upgraded cluster keep working until its CA is rotated.
				if in, isFile := cmd.InOrStdin().(*os.File); isFile && term.IsTerminal(int(in.Fd())) || !setup.HasDefaultRole(o.Dir) {
					return cli.Usage(cmd, "--role is required: view, operate or admin")
				}
				role = "admin"
				fmt.Fprintln(cmd.ErrOrStderr(), `warning: without --role, this makes an admin; add --role, which is required after "pharos ca rotate"`)
			}
			ttl := time.Duration(life)
			undo, err := privileges.ActAsOwner(o.Dir) // The certificate is recorded there.
			if err != nil {
				return err
			}
			contents, err := setup.NewOperator(o.Dir, args[0], role, ttl)
			if err := errors.Join(err, undo()); err != nil {
				return err
			}
			shareOperator(o, cmd)
			o.NoteEvent(cmd, "create-operator", fmt.Sprintf("operator %s with the role %s for %v", args[0], role, ttl))
			view := operatorView{Name: args[0], Role: role, Until: time.Now().Add(ttl).UTC().Truncate(time.Second), File: out}
			if out == "" {
				view.Certificate = string(contents)
				return o.Show(cmd, view, func(w io.Writer) { _, _ = w.Write(contents) })
			}
			file, err := os.OpenFile(out, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
			if err != nil {
				return fmt.Errorf("write the certificate: %w", err)
			}
			_, err = file.Write(contents)
			if closed := file.Close(); err == nil {
				err = closed
			}
			if err != nil {
				return fmt.Errorf("write the certificate: %w", errors.Join(err, os.Remove(out)))
			}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "%s has the certificate of operator %s, which is valid until %s.\n", out, view.Name, view.Until.Format(time.DateOnly))
			})
		},
	}
	cmd.Flags().Var(&life, "ttl", "how long the certificate is valid, such as 12h or 90d, 1m to 365d")
	cmd.Flags().StringVar(&role, "role", "", "what the certificate allows: view, operate or admin (required)")
	cmd.Flags().StringVar(&out, "out", "", "new file to write it to (default standard output)")
	return cmd
}

// shareOperator has this machine's node tell the cluster about a new certificate. If the node cannot do that now, it
// does so later automatically.
func shareOperator(o *cli.Options, cmd *cobra.Command) {
	ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout)
	defer cancel()
	config, err := nodefile.Load(o.Dir)
	if err != nil {
		return // no node runs without that file
	}
	if err := client.ShareOperator(ctx, o.Dir, config.Address); err != nil {
		fmt.Fprintf(cmd.ErrOrStderr(), "pharos: warning: the other members accept the certificate once this node runs and reaches a leader: %v\n", err)
	}
}

// certificateView is a certificate that an operator has.
type certificateView struct {
	Name    string     `json:"name"`
	Role    string     `json:"role"`
	Created *time.Time `json:"created"`
	Until   *time.Time `json:"until"`
	Revoked bool       `json:"revoked"`
	Serial  string     `json:"serial"`
}

func (v certificateView) state() string {
	if v.Revoked {
		return "revoked"
	}
	return "good"
}

func newOperatorListCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the operators and their certificates",
		Long:  "List the valid certificates that were made on the nodes, or used with them.",
		Args:  cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.Call(o, cmd, (*client.Client).ListOperators, &pharosv1.ListOperatorsRequest{}, func(answer *pharosv1.ListOperatorsResponse) error {
				view := struct {
					Certificates []certificateView `json:"certificates"`
					Unasked      []views.Unasked   `json:"unasked,omitempty"`
				}{[]certificateView{}, views.UnaskedOf(answer.GetUnasked())}
				for _, c := range answer.GetCertificates() {
					view.Certificates = append(view.Certificates, certificateView{
						Name: c.GetName(), Role: c.GetRole(), Created: cli.Timestamp(c.GetCreated()), Until: cli.Timestamp(c.GetExpires()), Revoked: c.GetRevoked(), Serial: c.GetSerial(),
					})
				}
				return o.Show(cmd, view, func(w io.Writer) {
					cli.Row(w, "NAME", "ROLE", "STATE", "CREATED", "UNTIL", cli.Wide("SERIAL"))
					for _, c := range view.Certificates {
						cli.Row(w, c.Name, c.Role, c.state(), cli.Time(c.Created), cli.Time(c.Until), c.Serial)
					}
					views.PrintUnasked(w, view.Unasked)
				})
			})
		},
	}
}

func newOperatorRevokeCommand(o *cli.Options) *cobra.Command {
	var force bool
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke all certificates of an operator",
		Long: `Revoke all current certificates of an operator. Each node rejects them as soon as it
receives the revocation; a node that is cut off from the cluster still accepts them.
Certificates that are made later are valid.

A name that "pharos operator list" does not have is refused, unless --force is
given.`,
		Args:              cli.Args(1, 1, "the operator's NAME"),
		ValidArgsFunction: o.CompleteArgs(operatorNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return cli.Call(o, cmd, (*client.Client).RevokeOperator, &pharosv1.RevokeOperatorRequest{Name: args[0], Force: force}, func(_ *pharosv1.RevokeOperatorResponse) error {
				view := struct {
					Revoked string `json:"revoked"`
				}{args[0]}
				return o.Show(cmd, view, func(w io.Writer) {
					fmt.Fprintf(w, "The cluster now refuses all existing certificates of operator %s.\n", args[0])
				})
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "revoke even if no certificate with this name is known")
	return cmd
}

func operatorNames(ctx context.Context, client *client.Client) (all []string, err error) {
	answer, err := client.ListOperators(ctx, &pharosv1.ListOperatorsRequest{})
	for _, c := range answer.GetCertificates() {
		if !slices.Contains(all, c.GetName()) {
			all = append(all, c.GetName())
		}
	}
	return all, err
}
