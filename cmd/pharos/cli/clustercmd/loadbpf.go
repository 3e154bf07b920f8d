package clustercmd

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/bpfloader"
)

// newLoadBPFCommand creates the command of pharos-bpf@.service.
func newLoadBPFCommand() *cobra.Command {
	var path string
	cmd := &cobra.Command{
		Use:   "load-bpf [--listen PATH]",
		Short: "Load eBPF programs for a node that is not root",
		Long: `Loads the eBPF programs that are built into this binary when the node asks for
them. It needs the capabilities CAP_SYS_ADMIN, CAP_BPF, CAP_PERFMON and
CAP_NET_ADMIN, and must run in the node's network namespace. The node finds the
socket in the environment variable PHAROS_BPF_LOADER.

Without --listen, it answers one request on standard input, as pharos-bpf.socket
of the package expects.`,
		Hidden: true,
		Args:   cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if path == "" {
				return bpfloader.Answer(os.Stdin)
			}
			logger, flush, err := newLogger("info", "text")
			if err != nil {
				return err
			}
			defer flush()
			ctx, stop := signal.NotifyContext(context.WithoutCancel(cmd.Context()), syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			return bpfloader.Serve(ctx, path, logger)
		},
	}
	cmd.Flags().StringVar(&path, "listen", "", "create this socket for the owner of its directory, and keep running")
	return cmd
}
