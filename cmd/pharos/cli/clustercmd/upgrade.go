package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/handover"
)

// upgradeSlack is how long the steps after the start of the new process may take. It is
// added to --start-timeout.
const upgradeSlack = time.Minute

// upgradeView is the result of an upgrade.
type upgradeView struct {
	Pid     int    `json:"pid"`
	Version string `json:"version"`
	Took    string `json:"took"`
}

// newUpgradeCommand creates the command that lets a new process take over the node on this
// machine.
func newUpgradeCommand(o *cli.Options) *cobra.Command {
	var request handover.Request
	cmd := &cobra.Command{
		Use:   "upgrade",
		Short: "Hand this node over to a new binary, or reload its node file",
		Long: `Replace the process of this machine's node by a new one, after its binary or its
node file was changed.

The running process starts the new one with its own arguments, and hands it the
listening sockets and the BGP sessions. No connection is refused, and the routers
see no change. The old process exits when its last connection closes, or after
upgrade_timeout of the node file. If the new process cannot start, or is not ready
in time, it is stopped, and the old one keeps running: the command then says why,
with exit code 1.

SIGUSR2 does the same, but reports the outcome only in the log.`,
		Args: cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.Address != "" {
				return cli.Usage(cmd, "--address %s: only the node on this machine can be upgraded, and it is found by --dir", o.Address)
			}
			if request.StartTimeout <= 0 {
				return cli.Usage(cmd, "--start-timeout %v: must be more than 0", request.StartTimeout)
			}
			if request.Binary != "" {
				path, err := filepath.Abs(request.Binary)
				if err != nil {
					return err
				}
				request.Binary = path
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), request.StartTimeout+upgradeSlack)
			defer cancel()
			answer, err := handover.Ask(ctx, o.Dir, request)
			if failed := new(handover.Failure); errors.As(err, &failed) {
				return fmt.Errorf("the node was not upgraded and runs as before: %w", err)
			}
			if err != nil {
				return err
			}
			view := upgradeView{answer.Pid, answer.Version, answer.Took.Round(time.Millisecond).String()}
			return o.Show(cmd, view, func(w io.Writer) {
				fmt.Fprintf(w, "Process %d now runs the node, with version %s. The upgrade took %s.\n", view.Pid, view.Version, view.Took)
			})
		},
	}
	cmd.Flags().StringVar(&request.Binary, "binary", "", "program to start (default: the path that the node was started with)")
	cmd.Flags().DurationVar(&request.StartTimeout, "start-timeout", handover.DefaultStartTimeout, "how long the new process may take to be ready")
	return cmd
}
