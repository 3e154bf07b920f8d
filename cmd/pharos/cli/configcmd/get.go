package configcmd

import (
	"context"
	"encoding/json"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

func newGetCommand(o *cli.Options) *cobra.Command {
	var node, neighbor string
	var version uint64
	kinds := configdoc.Kinds()
	cmd := &cobra.Command{
		Use:   "get [KIND [NAME]]",
		Short: "Show the configuration, BGP neighbors and announcements",
		Long: `Show the cluster's configuration, whole or in part. The kinds are
` + strings.Join(kinds[:7], ", ") + `,
` + strings.Join(kinds[7:], ", ") + `. The name of a route is
LISTENER/ROUTE, that of a server POOL/SERVER. The whole configuration with -o yaml
is a document for "pharos apply". --version shows an earlier version.

That document has the objects without an owner, or with --owner, those of one owner.
Tables and single kinds show those of all owners, unless --owner is given.

A node that has no quorum shows its last known configuration. It
says so on standard error, and as "stale" in -o json.

Neighbors are shown with the BGP session that each node has with them; -o yaml shows only
the configuration. "get nodes" shows the zone, weight and ASN of each node.

"get announcements [VIP]" shows each address of each VIP, from each node to each
neighbor that names the node: the attributes if it is announced, or the reason if
it is not. ("get routes" shows the HTTP routes of the listeners.)

"get bfd [NEIGHBOR]" shows the BFD sessions of each node, with the timers that were
negotiated.

Private keys are never shown: -o yaml and -o json have them as the cluster stores
them, sealed ("sealed:v1:..."). Only this cluster can open such a key, and only for
the certificate of that name. Password hashes and credentials in headers and health
checks are sealed too.`,
		Example: "  pharos get -o yaml > cluster.yaml\n  pharos get pool web\n  pharos get routes\n  pharos get neighbors --node n2\n  pharos get announcements web --neighbor tor1\n  pharos get bfd --node n1",
		Args:    cli.Args(0, 2, "a KIND and a NAME, or only a KIND, or nothing"),
		RunE: func(cmd *cobra.Command, args []string) error {
			kind, name := "", ""
			if len(args) > 1 {
				name = args[1]
			}
			if len(args) > 0 {
				kind = configdoc.Kind(args[0])
			}
			switch {
			case neighbor != "" && kind != announcementKind:
				return cli.Usage(cmd, "--neighbor can only be used with announcements")
			case node != "" && kind != announcementKind && kind != bfdKind && (kind != neighborKind || o.Output == cli.FormatYAML):
				return cli.Usage(cmd, "--node can only be used with announcements and bfd, and with neighbors unless -o is yaml")
			}
			var of *uint64
			if cmd.Flags().Changed("version") {
				if of = &version; slices.Contains([]string{announcementKind, bfdKind, neighborKind}, kind) && o.Output != cli.FormatYAML {
					return cli.Usage(cmd, "--version cannot be used with %s, which shows the current state of the nodes", args[0])
				}
			}
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				if kind == announcementKind {
					return getAnnouncements(ctx, cmd, o, client, &pharosv1.RoutingRequest{Vip: name, Node: node, Neighbor: neighbor})
				}
				if kind == bfdKind {
					return getBFD(ctx, o, cmd, client, name, node)
				}
				if len(args) == 0 && o.Output == cli.FormatYAML {
					document, err := client.DocumentOf(ctx, of)
					if err == nil {
						_, err = cmd.OutOrStdout().Write(document)
					}
					return err
				}
				if len(args) == 0 && o.Output == cli.FormatJSON {
					return getJSON(ctx, cmd, o, client, of)
				}
				snapshot, err := client.ConfigWith(ctx, of, kind, name)
				if err != nil {
					return err
				}
				nodes := snapshot.Config.Nodes
				if len(args) > 0 {
					if kind, snapshot.Config, err = configdoc.Select(snapshot.Config, args[0], name); err != nil {
						return err
					}
				}
				if o.Output == cli.FormatYAML {
					_, err := cmd.OutOrStdout().Write(snapshot.Config.Excerpt())
					return err
				}
				if kind == neighborKind {
					return getNeighbors(ctx, cmd, o, client, snapshot, nodes, name, node)
				}
				if kind == nodeKind && name == "" && of == nil && o.AsTable() {
					snapshot.Config.Nodes = withMembers(ctx, client, snapshot.Config)
				}
				return o.Show(cmd, snapshot, func(w io.Writer) { configTable(w, kind, snapshot) })
			})
		},
	}
	cmd.Flags().StringVar(&node, "node", "", "show only neighbors, announcements and BFD sessions of this node")
	cmd.Flags().StringVar(&neighbor, "neighbor", "", "show only announcements to this neighbor")
	cmd.Flags().Uint64Var(&version, "version", 0, "show the configuration of an earlier version: see \"pharos history\"")
	return cmd
}

// getJSON prints a version with its document, which has the same objects as that of -o yaml.
func getJSON(ctx context.Context, cmd *cobra.Command, o *cli.Options, client *client.Client, version *uint64) error {
	answer, err := client.Get(ctx, &pharosv1.GetRequest{Version: version})
	if err != nil {
		return err
	}
	document, err := client.Document(ctx)
	if err != nil {
		return err
	}
	return o.Show(cmd, struct {
		Version uint64          `json:"version"`
		Config  json.RawMessage `json:"config"`
	}{answer.GetVersion(), configdoc.WithBase(answer.GetConfigJson(), answer.GetVersion(), document)}, nil)
}

const nodeKind = "node"

// withMembers returns the entries of the list nodes, and the defaults for the other members, sorted by name.
func withMembers(ctx context.Context, client *client.Client, c config.Config) []config.Node {
	names, _ := cli.NodeNames(ctx, client) // If the members are unknown, the entries are still of use.
	names = append(names, cli.Map(c.Nodes, func(n config.Node) string { return n.Name })...)
	slices.Sort(names)
	return cli.Map(slices.Compact(names), c.Node)
}
