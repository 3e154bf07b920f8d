// Package privilegecmd is the family of hidden commands by which the package runs a node without root.
package privilegecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/privileges"
)

// Commands is the [cli.Family] of this package.
func Commands(o *cli.Options) []*cobra.Command {
	return []*cobra.Command{newRunProgramsCommand(), newNeedsRootCommand(o)}
}

func newRunProgramsCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "run-programs",
		Short:  "Run the node's hooks and health check commands, as pharos-programs.service",
		Hidden: true,
		Args:   cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if os.Getenv("LISTEN_PID") != strconv.Itoa(os.Getpid()) {
				return errors.New(`only systemd starts this command: run "systemctl start pharos-programs.socket"`)
			}
			socket := os.NewFile(3, "the socket from systemd") // sd_listen_fds(3)
			l, err := net.FileListener(socket)
			if err := errors.Join(err, socket.Close()); err != nil { // Programs would inherit the original.
				return err
			}
			ctx, stop := signal.NotifyContext(cmd.Context(), syscall.SIGTERM)
			defer stop()
			return privileges.ServePrograms(ctx, l)
		},
	}
}

func newNeedsRootCommand(o *cli.Options) *cobra.Command {
	return &cobra.Command{
		Use:    "needs-root [GROUP...]",
		Short:  "List what would stop working if the node ran as the user pharos, with these further groups",
		Hidden: true,
		RunE: func(cmd *cobra.Command, groups []string) error {
			self, err := nodefile.Load(o.Dir)
			if errors.Is(err, nodefile.ErrNoNode) {
				return nil
			} else if err != nil {
				return err
			}
			var newest config.Snapshot
			if err := o.Ask(cmd, 0, func(ctx context.Context, c *client.Client) (err error) {
				newest, err = c.Config(ctx)
				return err
			}); err != nil {
				return err
			}
			_, noSchedule := os.Stat(filepath.Join(o.Dir, "drills"))
			if err := privileges.BecomeService(groups); err != nil {
				return err
			}
			all := privileges.Obstacles(self, newest.Config)
			if noSchedule == nil {
				all = append(all, fmt.Sprintf(`%s has a schedule of drills: "pharos drill schedule serve" must run as that user too`,
					o.Dir))
			}
			if len(all) > 0 {
				return errors.New("the node needs root:\n  " + strings.Join(all, "\n  "))
			}
			return nil
		},
	}
}
