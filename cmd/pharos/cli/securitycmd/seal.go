package securitycmd

import (
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/boundedfile"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/document"
)

func newSealCommand(o *cli.Options) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "seal",
		Short: "Encrypt a secret, so that it can be committed to Git",
		Long: `Read a secret from standard input or a file, and print it encrypted. Write the output in
place of any private key, password or credential of a document. A line end after the
secret is not part of it.

Only this cluster can open the value, and only in a document of the same owner. It stays
usable after "pharos secrets rotate", after members are replaced, and after a restore.`,
		Example: "  pharos secrets seal\n  pharos secrets seal -f shop.key --owner shop",
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 { // The usual error would repeat them.
				return cli.Usage(cmd, "the secret is not an argument, which other users could see: give it on standard input, or use -f FILE")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error {
			raw, err := readSecret(cmd, file)
			if err != nil {
				return fmt.Errorf("read the secret: %w", err)
			}
			value, err := document.Value(raw)
			if err != nil {
				return fmt.Errorf("the secret %w", err)
			}
			return cli.Call(o, cmd, (*client.Client).Seal, &pharosv1.SealRequest{Value: value}, func(answer *pharosv1.SealResponse) error {
				view := struct {
					Sealed string `json:"sealed"`
				}{answer.GetSealed()}
				return o.Show(cmd, view, func(w io.Writer) { fmt.Fprintln(w, view.Sealed) })
			})
		},
	}
	cmd.Flags().StringVarP(&file, "file", "f", document.Stdin, "the file with the secret, or - for standard input")
	return cmd
}

// readSecret reads a file or standard input. A terminal does not show what is typed.
func readSecret(cmd *cobra.Command, file string) ([]byte, error) {
	if file != document.Stdin {
		return boundedfile.ReadFile(file, boundedfile.Small)
	}
	if in, ok := cmd.InOrStdin().(*os.File); ok && term.IsTerminal(int(in.Fd())) {
		fmt.Fprint(cmd.ErrOrStderr(), "Secret (one line; use -f for a key): ")
		defer fmt.Fprintln(cmd.ErrOrStderr())
		return term.ReadPassword(int(in.Fd()))
	}
	return boundedfile.ReadAll("standard input", cmd.InOrStdin(), boundedfile.Small)
}
