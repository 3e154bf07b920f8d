package drillcmd

import (
	"context"
	"errors"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/lab/drill/live"
)

// newStageCommand creates the command that adds the service of a drill to the cluster's
// configuration, or removes it. It can also remove what a killed drill has left.
func newStageCommand(o *cli.Options) *cobra.Command {
	var (
		nodes, on []string
		vip, like string
		remove    bool
	)
	cmd := &cobra.Command{
		Use:    "stage",
		Short:  "Add a drill's own servers to the cluster (used by drills)",
		Hidden: true,
		Args:   drillArgs(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(nodes) == 0 {
				address, err := o.ControlAddress()
				if err != nil {
					return err
				}
				nodes = []string{address}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), o.Timeout)
			defer cancel()
			if remove {
				return live.RemoveStage(ctx, live.WithCertificate(o.Dir), nodes)
			}
			if like != "" {
				listener, err := netip.ParseAddrPort(like)
				if err != nil {
					return usagef("--http3-like: %w", err)
				}
				return live.AddHTTP3(ctx, live.WithCertificate(o.Dir), nodes, listener)
			}
			address, err := netip.ParseAddr(vip)
			if err != nil {
				return usagef("--vip: %w", err)
			}
			var machines []netip.Addr
			for _, text := range on {
				machine, err := netip.ParseAddr(text)
				if err != nil {
					return usagef("--on: %w", err)
				}
				machines = append(machines, machine)
			}
			if len(machines) == 0 {
				return usage(errors.New("--on is required: name the machines of the servers"))
			}
			return live.AddStage(ctx, live.WithCertificate(o.Dir), nodes, address, machines)
		},
	}
	f := cmd.Flags()
	f.StringArrayVar(&nodes, "node", nil, "control address of a node to ask, HOST:PORT; if repeated, any one of them is used (default this machine's node)")
	f.StringVar(&vip, "vip", "", "address of the VIP for the drill's listener")
	f.StringSliceVar(&on, "on", nil, "addresses of the machines that the servers run on")
	f.StringVar(&like, "http3-like", "", "instead of servers: add an HTTP/3 listener that serves the same as the listener at ADDRESS:PORT")
	f.BoolVar(&remove, "remove", false, "remove the drill's listener and pool")
	return cmd
}
