package clustercmd

import (
	"context"
	"net/netip"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/node/decap"
)

// newDecapCommand creates a command for the servers of a pool, which are not nodes.
func newDecapCommand() *cobra.Command {
	var nodes, vips, interfaces []string
	var cleanUp bool
	cmd := &cobra.Command{
		Use:   "decap --from NODE,... --vip ADDRESS,...",
		Short: "On a backend server: decapsulate the nodes' tunnel packets",
		Long: `Run this on the servers of a pool whose listener forwards in tunnel mode. The
kernel then unpacks the clients' packets that the nodes send in the tunnel, until
this command gets SIGTERM or SIGINT.

The server needs the VIPs on its interface lo, and needs routes to the clients,
because it replies to them directly from the VIP. The tunnel is UDP, port 7480;
packets that do not come from a node are dropped. The command needs the capabilities
CAP_NET_ADMIN, CAP_BPF and CAP_PERFMON, and Linux 6.1 or later. The package has
pharos-decap.service for it. While it does not run, the server is unhealthy.

If the command is killed, the kernel keeps unpacking packets until you run
"pharos decap --clean-up" or start the command again.`,
		Example: "  ip address add 198.51.100.1/32 dev lo\n  pharos decap --from 10.0.1.2,10.0.2.2,10.0.3.2 --vip 198.51.100.1",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cleanUp {
				return decap.CleanUp()
			}
			logger, flush, err := newLogger("info", "text")
			if err != nil {
				return err
			}
			defer flush()
			c := decap.Config{Interfaces: interfaces, Logger: logger}
			if c.Nodes, err = addressList(cmd, "from", nodes); err != nil {
				return err
			}
			if c.VIPs, err = addressList(cmd, "vip", vips); err != nil {
				return err
			}
			ctx, stop := signal.NotifyContext(context.WithoutCancel(cmd.Context()), syscall.SIGTERM, syscall.SIGINT)
			defer stop()
			return decap.Run(ctx, c)
		},
	}
	flags := cmd.Flags()
	flags.StringSliceVar(&nodes, "from", nil, "addresses of the nodes; packets from others are dropped")
	flags.StringSliceVar(&vips, "vip", nil, "VIP addresses to accept packets for")
	flags.StringSliceVar(&interfaces, "interface", nil, "the interfaces on which the packets arrive (default: all that have an address)")
	flags.BoolVar(&cleanUp, "clean-up", false, "remove what a killed run has left in the kernel")
	return cmd
}

// addressList reads the values of a flag that takes addresses, at least one.
func addressList(cmd *cobra.Command, flag string, values []string) ([]netip.Addr, error) {
	if len(values) == 0 {
		return nil, cli.Usage(cmd, "--%s is required", flag)
	}
	var out []netip.Addr
	for _, v := range values {
		a, err := netip.ParseAddr(formats.BareAddress(v))
		if err != nil {
			return nil, cli.Usage(cmd, "--%s %s: must be an IP address", flag, v)
		}
		out = append(out, a.Unmap())
	}
	return out, nil
}
