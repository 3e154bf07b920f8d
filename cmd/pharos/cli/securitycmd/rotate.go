package securitycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// rotationView is a rotation that has ended.
type rotationView struct {
	Rotated string     `json:"rotated"`
	ID      string     `json:"id"`
	Members []string   `json:"members"`
	Until   *time.Time `json:"until,omitempty"` // the old one is still used until then
}

// rotationEvery is how often a command asks how far a rotation is.
const rotationEvery = 200 * time.Millisecond

// rotationSteps says what a member has done after each step of a rotation.
var rotationSteps = [...]string{1: "has received the new key", 2: "uses the new key", 3: "has deleted the old key"}

// rotation is the state of one run of a command that replaces a secret.
type rotation struct {
	o      *cli.Options
	secret string // This is the secret's name in the API.
	wait   time.Duration
	done   func(io.Writer) // It writes the final message of the table output.
	grace  time.Duration   // The old secret stays valid for this long.
}

// newRotateCommand makes a command that replaces a secret of the cluster and waits for the end.
func newRotateCommand(r *rotation, short, long string) *cobra.Command {
	cmd := &cobra.Command{
		Use: "rotate", Short: short,
		Long: long + `

Traffic, heartbeats and configuration changes continue during the rotation. All
members have to take part, so the command is refused while one of them is down or
runs an older build. If the command is interrupted, the rotation continues:
"pharos status" shows a warning until it has finished. Run the command again to see
the progress.`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.wait <= 0 {
				return cli.Usage(cmd, "--wait-timeout %v: must be more than 0", r.wait)
			}
			return r.o.Ask(cmd, r.wait, func(ctx context.Context, client *client.Client) error { return r.run(ctx, cmd, client) })
		},
	}
	cmd.Flags().DurationVar(&r.wait, "wait-timeout", 5*time.Minute, "how long to wait for all members")
	return cmd
}

// run starts a rotation, or resumes the one that runs, and shows its progress until its end.
func (r *rotation) run(ctx context.Context, cmd *cobra.Command, c *client.Client) error {
	request := &pharosv1.RotateRequest{Secret: r.secret}
	if cmd.Flags().Changed("grace") {
		request.Grace = durationpb.New(r.grace)
	}
	answer, err := c.Rotate(ctx, request)
	if err != nil {
		return err
	}
	id, did := answer.GetId(), map[string]int32{}
	limit := time.NewTimer(r.wait)
	defer limit.Stop()
	tick := time.NewTicker(rotationEvery)
	defer tick.Stop()
	for {
		for _, m := range answer.GetMembers() {
			for step := did[m.GetName()] + 1; step <= m.GetStep() && int(step) < len(rotationSteps); step++ {
				fmt.Fprintf(cmd.ErrOrStderr(), "%s %s\n", m.GetName(), rotationSteps[step])
				did[m.GetName()] = step
			}
		}
		if view, over := r.result(answer); over {
			return r.o.Show(cmd, view, func(w io.Writer) {
				if view.Until != nil {
					waitsUntil(w, *view.Until)
				} else {
					r.done(w)
				}
			})
		}
		select {
		case <-tick.C:
		case <-limit.C:
			return unfinishedRotation(answer, r.wait)
		case <-ctx.Done():
			return ctx.Err()
		}
		next, err := c.Rotate(ctx, &pharosv1.RotateRequest{Secret: r.secret, Id: id})
		var failed *client.Error
		if errors.As(err, &failed) && failed.Unreached {
			continue // the node may be restarting
		}
		if failed != nil && failed.Code == codes.Unauthenticated && r.secret == "ca" { // The last step revokes the old tokens.
			return fmt.Errorf("%w: the rotation goes on, but this command's token is no longer valid, as happens to all tokens when the old CA is retired: "+
				"\"pharos status\" on a node shows whether the rotation has ended", apierr.ErrUncertain)
		}
		if err != nil {
			return err
		}
		answer = next
	}
}

// result returns the output of the command, and whether there is nothing more to wait for: the
// rotation has ended, or continues at a later time.
func (r *rotation) result(answer *pharosv1.RotateResponse) (view rotationView, over bool) {
	view = rotationView{Rotated: r.secret, ID: answer.GetId()}
	over = answer.GetDone()
	if until := cli.Timestamp(answer.GetUntil()); !over && answer.GetStep() == 1 && until != nil && time.Now().Before(*until) {
		view.Until, over = until, true
	}
	for _, m := range answer.GetMembers() {
		view.Members = append(view.Members, m.GetName())
		over = over && m.GetStep() > 0
	}
	return view, over
}

// unfinishedRotation returns the error for a rotation that takes too long.
func unfinishedRotation(answer *pharosv1.RotateResponse, waited time.Duration) error {
	var late, down []string
	for _, m := range answer.GetMembers() {
		switch {
		case m.GetStep() >= answer.GetStep():
		case m.GetAlive():
			late = append(late, m.GetName())
		default:
			down = append(down, m.GetName())
		}
	}
	text := fmt.Sprintf("the rotation is not finished after %v, and continues in the background", waited)
	if len(down) > 0 {
		names := strings.Join(down, ", ")
		text += fmt.Sprintf("; it waits for %s, from which no heartbeats arrive: start %s, or, if it is permanently lost, use \"pharos member remove\"", names, names)
	}
	if len(late) > 0 {
		text += fmt.Sprintf("; it waits for %s: see the log there for the cause", strings.Join(late, ", "))
	}
	return errors.New(text + "; \"pharos status\" shows a warning until the rotation has finished")
}

func newGossipKeyCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "gossip-key",
		Short: "Rotate the key that encrypts the heartbeats",
		Long:  `The members encrypt their heartbeats with a shared key. "rotate" replaces it.`,
	}
	cli.Group(cmd)
	cmd.AddCommand(newRotateCommand(&rotation{o: o, secret: "gossip-key", done: func(w io.Writer) {
		fmt.Fprintln(w, "All members use the new gossip key, and the old one is deleted.")
	}}, "Replace the key that encrypts the heartbeats, and wait until all members use the new one",
		`Replace the key with which the members encrypt their heartbeats.`))
	return cmd
}

func newSecretsCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secrets",
		Short: "Seal a secret for Git, or rotate the key that encrypts secrets",
		Long: `The cluster stores private keys and passwords encrypted. "seal" encrypts one for a document
in Git. "rotate" replaces the encryption key.`,
	}
	cli.Group(cmd)
	cmd.AddCommand(newSealCommand(o))
	cmd.AddCommand(newRotateCommand(&rotation{o: o, secret: "secrets", done: func(w io.Writer) {
		fmt.Fprintln(w, "All secrets of the cluster are encrypted with the new key, and the old one is deleted.")
	}}, "Replace the key that encrypts the cluster's secrets, and wait until all are re-encrypted",
		`Replace the key that encrypts private keys and passwords in the configuration and its
history, the keys of session tickets and cookies, and the private keys on the nodes'
disks. The secrets themselves stay the same: if somebody may have read them, replace
them too.

Documents exported earlier with "pharos get" contain secrets that only the old key can
decrypt: export them again. Values from "pharos secrets seal" stay usable. Backups contain
their own key and stay readable, but cannot open values that are sealed from now on: take
a new one. Anyone who has the old key can still read copies of a node's old Raft log, and
the values that were sealed before the rotation.`))
	return cmd
}

func newCACommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the cluster's CA certificate, or rotate the CA",
		Long: `Print the cluster's CA certificate. It is read from the node or operator files on this
machine or, with a token, fetched from the node at --address. Clients of the HTTP API, such
as curl, need it to verify the nodes' certificates. It is not secret.

"pharos ca rotate" replaces the CA.`,
		Example: "  pharos ca > ca.pem\n  curl --cacert ca.pem https://10.0.0.1:7443/v1/openapi.json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			certificate, err := fetchCA(cmd.Context(), o)
			if err != nil {
				return cli.Advise(err)
			}
			view := struct {
				Certificate string `json:"certificate"`
			}{string(certificate)}
			return o.Show(cmd, view, func(w io.Writer) { _, _ = w.Write(certificate) })
		},
	}
	cmd.AddCommand(newCARotateCommand(o))
	return cmd
}

func fetchCA(ctx context.Context, o *cli.Options) ([]byte, error) {
	token, err := o.Token()
	if err != nil {
		return nil, err
	}
	if token == "" {
		return client.Authority(o.Dir)
	}
	address, err := o.ControlAddress()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return client.AuthorityAt(ctx, token, address)
}

// newCARotateCommand makes "pharos ca rotate".
func newCARotateCommand(o *cli.Options) *cobra.Command {
	r := &rotation{o: o, secret: "ca", done: func(w io.Writer) {
		fmt.Fprintln(w, "All members have certificates from the new CA, and trust only that CA.")
	}}
	cmd := newRotateCommand(r,
		"Replace the cluster's CA, and wait until all members use the new one",
		`Replace the certificate authority, which is valid for ten years, and the certificates of
all members.

Operator certificates, API tokens, and the CA certificate that HTTP API clients got from
"pharos ca" stop working when the old CA is retired. If any exist, --grace is required:
it sets how long their owners have to get new ones. During the grace period, the members
trust both CAs, the new CA issues new certificates and tokens, and "pharos ca" prints
both CAs. --grace 0s retires the old CA immediately; use it if the CA's key may have
leaked. You can change the grace period before it ends.`)
	cmd.Example = "  pharos ca rotate --grace 168h\n  pharos ca rotate --grace 0s"
	cmd.Flags().DurationVar(&r.grace, "grace", 0, "how long the old CA stays valid, up to 2160h")
	return cmd
}

// waitsUntil says when the new CA takes over, if that is later.
func waitsUntil(w io.Writer, until time.Time) {
	fmt.Fprintf(w, `All members trust the new CA, and use it from %s on. Until then:
- create new certificates for operators with "pharos operator create"; "pharos operator list" shows which ones will stop working
- create new tokens with "pharos token create --role"
- give clients of the HTTP API the output of "pharos ca", which has both authorities
`, until.UTC().Format(time.RFC3339))
}
