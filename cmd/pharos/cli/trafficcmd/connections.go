package trafficcmd

import (
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newConnectionsCommand(o *cli.Options) *cobra.Command {
	request := &pharosv1.ConnectionsRequest{}
	cmd := &cobra.Command{
		Use:   "connections",
		Short: "List the open connections of clients on all nodes",
		Long: `List the open connections and UDP flows of clients on all nodes, the oldest first, and
count all that match.

An HTTP connection shows the route, pool and server of its oldest matching request in
flight, and the body bytes of all that match. An idle connection has none of these.
"-o wide" shows all columns.

The lines below the table say what is missing, such as a node that did not answer.`,
		Example: "  pharos connections\n  pharos connections --client 192.0.2.0/24 -o wide\n  pharos connections --server web/web-1 --limit 1000 -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if request.GetLimit() < 1 {
				return cli.Usage(cmd, "--limit %d: must be at least 1", request.GetLimit())
			}
			return cli.Call(o, cmd, (*client.Client).Connections, request, func(answer *pharosv1.ConnectionsResponse) error {
				view := connectionsOf(answer)
				return o.Show(cmd, view, view.table)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&request.Client, "client", "", "only the connections of this address or network")
	flags.StringVar(&request.Listener, "listener", "", "only those of this listener")
	flags.StringVar(&request.Pool, "pool", "", "only those that use this pool")
	flags.StringVar(&request.Server, "server", "", "only those that use this server, as SERVER or POOL/SERVER")
	flags.StringVar(&request.Node, "node", "", "only those on this node")
	flags.Int32Var(&request.Limit, "limit", 100, "how many to list, at most 10000")
	return cmd
}

type connectionView struct {
	Node         string   `json:"node"`
	Client       string   `json:"client"`
	ForwardedFor string   `json:"forwarded_for,omitempty"`
	Owner        string   `json:"owner,omitempty"`
	Listener     string   `json:"listener"`
	Protocol     string   `json:"protocol"`
	TLS          bool     `json:"tls"`
	State        string   `json:"state"`
	AgeSeconds   *float64 `json:"age_seconds,omitempty"`
	Route        string   `json:"route,omitempty"`
	Pool         string   `json:"pool,omitempty"`
	Server       string   `json:"server,omitempty"`
	Requests     uint32   `json:"requests,omitempty"`
	BytesIn      *uint64  `json:"bytes_in,omitempty"`
	BytesOut     *uint64  `json:"bytes_out,omitempty"`
	Kernel       bool     `json:"kernel,omitempty"`
	OldProcess   bool     `json:"old_process,omitempty"`
}

type unlistedView struct {
	Node    string `json:"node"`
	Reason  string `json:"reason"`
	Count   uint64 `json:"count,omitempty"`
	Message string `json:"message"`
}

type connectionsView struct {
	Connections []connectionView `json:"connections"`
	Total       uint64           `json:"total"`
	Unlisted    []unlistedView   `json:"unlisted,omitempty"`
	Unasked     []views.Unasked  `json:"unasked,omitempty"`
}

func connectionsOf(answer *pharosv1.ConnectionsResponse) connectionsView {
	return connectionsView{
		Total: answer.GetTotal(), Unasked: views.UnaskedOf(answer.GetUnasked()),
		Unlisted: cli.Map(answer.GetUnlisted(), func(u *pharosv1.UnlistedConnections) unlistedView {
			return unlistedView{u.GetNode(), u.GetReason(), u.GetCount(), u.GetMessage()}
		}),
		Connections: cli.Map(answer.GetConnections(), func(c *pharosv1.Connection) connectionView {
			view := connectionView{
				Node: c.GetNode(), Client: c.GetClient(), ForwardedFor: c.GetForwardedFor(), Owner: c.GetOwner(), Listener: c.GetListener(),
				Protocol: c.GetProtocol(), TLS: c.GetTls(), State: c.GetState(), Route: c.GetRoute(), Pool: c.GetPool(), Server: c.GetServer(),
				Requests: c.GetRequests(), BytesIn: c.BytesIn, BytesOut: c.BytesOut, Kernel: c.GetKernel(), OldProcess: c.GetOldProcess(),
			}
			if c.GetAge() != nil {
				view.AgeSeconds = new(c.GetAge().AsDuration().Round(time.Millisecond).Seconds())
			}
			return view
		}),
	}
}

func (v connectionsView) table(w io.Writer) {
	if len(v.Connections) > 0 {
		cli.Row(w, "NODE", "CLIENT", cli.Wide("FORWARDED FOR"), cli.Wide("OWNER"), "LISTENER/ROUTE", "PROTOCOL", cli.Wide("TLS"), "STATE", "AGE",
			"POOL/SERVER", cli.Wide("REQUESTS"), "BYTES IN/OUT")
	}
	path := func(parent, child string) string { return strings.Trim(parent+"/"+child, "/") }
	for _, c := range v.Connections {
		var age, bytes string
		if c.AgeSeconds != nil {
			age = (time.Duration(*c.AgeSeconds) * time.Second).String()
		}
		if c.BytesIn != nil && c.BytesOut != nil {
			bytes = fmt.Sprintf("%d/%d", *c.BytesIn, *c.BytesOut)
		}
		if c.Kernel {
			c.Node += "(kernel)"
		} else if c.OldProcess {
			c.Node += "(old)"
		}
		cli.Row(w, c.Node, c.Client, c.ForwardedFor, c.Owner, path(c.Listener, c.Route), c.Protocol, cli.YesNo(c.TLS), c.State, age,
			path(c.Pool, c.Server), c.Requests, bytes)
	}
	if listed := uint64(len(v.Connections)); listed < v.Total {
		fmt.Fprintf(w, "Total: %d, of which the oldest %d are listed. Add a filter, or raise --limit.\n", v.Total, listed)
	} else {
		fmt.Fprintf(w, "Total: %d\n", v.Total)
	}
	for _, u := range v.Unlisted {
		cli.Printf(w, "%s: %s\n", u.Node, u.Message)
	}
	views.PrintUnasked(w, v.Unasked)
}
