package trafficcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/cmd/pharos/top"
)

// usualTopLimit is how many entries a table has by default.
const usualTopLimit = 20

func newTopCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{Use: "top"}
	cli.Group(cmd)
	showTop(o, cmd)
	cmd.AddCommand(newTopClientsCommand(o))
	return cmd
}

func newTopClientsCommand(o *cli.Options) *cobra.Command {
	var choice topChoice
	cmd := &cobra.Command{
		Use:   "clients",
		Short: "Show the clients with the most requests, connections, bytes or refusals",
		Long: `Show the clients that have caused the most load in the last 10 to 20 seconds, on all
nodes together, as rates per second. A client is an IPv4 address, or a /64 of IPv6.
Requests and bytes count when a request or connection has ended. Refusals are
rejected connections, and requests that the nodes themselves answered with a 4xx
status, for example because of a limit.

Each node tracks its thousand busiest clients.`,
		Example: "  pharos top clients\n  pharos top clients --by bytes --limit 5\n  pharos top clients --node n2 -o json",
		Args:    cli.Args(0, 0, ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				answer, more, err := topSource{client: client, node: choice.node, limit: choice.limit}.topClients(ctx, choice.by, "")
				if err != nil {
					return err
				}
				view := topClientsOf(answer, more)
				return o.Show(cmd, view, view.table)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&choice.node, "node", "", "show only the clients of this node")
	flags.StringVar(&choice.by, "by", "requests", "sort by requests, connections, bytes or refusals")
	flags.Uint32Var(&choice.limit, "limit", usualTopLimit, "how many clients to show")
	return cmd
}

// topClientView is one client. The figures are per second.
type topClientView struct {
	Client      string   `json:"client"`
	Requests    float64  `json:"requests"`
	Connections float64  `json:"connections"`
	Bytes       float64  `json:"bytes"`
	Refusals    float64  `json:"refusals"`
	Nodes       []string `json:"nodes"`
}

type topClientsView struct {
	Clients []topClientView `json:"clients"`
	More    bool            `json:"more,omitempty"` // There are clients beyond --limit.
	Unasked []views.Unasked `json:"unasked,omitempty"`
}

func topClientsOf(answer *pharosv1.TopClientsResponse, more bool) topClientsView {
	view := topClientsView{Clients: []topClientView{}, More: more, Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, c := range answer.GetClients() {
		view.Clients = append(view.Clients, topClientView{c.GetClient(), c.GetRequests(), c.GetConnections(), c.GetBytes(), c.GetRefusals(), c.GetNodes()})
	}
	return view
}

func (v topClientsView) table(w io.Writer) {
	cli.Row(w, "CLIENT", "REQUESTS/S", "CONNECTIONS/S", "DATA/S", "REFUSED/S", "NODES")
	figure := func(n float64) string { return fmt.Sprintf("%.1f", n) }
	for _, c := range v.Clients {
		cli.Row(w, c.Client, figure(c.Requests), figure(c.Connections), size(int64(c.Bytes)), figure(c.Refusals), strings.Join(c.Nodes, " "))
	}
	if v.More {
		fmt.Fprintf(w, "showing the first %d: raise --limit to see more\n", len(v.Clients))
	}
	views.PrintUnasked(w, v.Unasked)
	suggestDeny(w, v.Clients)
}

// topChoice is what the user wants to see.
type topChoice struct {
	view, by, filter, node string
	limit                  uint32
}

// showTop makes "top" itself show something. It keeps its subcommands.
func showTop(o *cli.Options, cmd *cobra.Command) {
	var choice topChoice
	subcommand := cmd.RunE
	cmd.Short = "Show live traffic by node, pool, server, route and client"
	cmd.Long = `Show live traffic by node, listener, pool, server, route and client: requests,
errors, bytes and latencies, on all nodes together. On a terminal, this is a live
view, and ? lists its keys. Otherwise, or with -o, it is one table, or JSON.

Figures are per second, averaged over the last 10 to 20 seconds. An error is a
response with a status of 5xx, or a connection that failed because of a node or a
server. A client error is a response with a status of 4xx. The route LISTENER/(none)
has the requests that no route takes. NO_COLOR in the environment switches colors off.

"pharos top clients" lists the busiest clients.`
	cmd.Example = "  pharos top\n  pharos top --view routes\n  pharos top --view servers --by errors --filter shop/ -o json"
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if len(args) > 0 {
			return subcommand(cmd, args)
		}
		view, known := top.ViewNamed(choice.view)
		if !known {
			return cli.Usage(cmd, "--view %q: must be %s", choice.view, orList(top.ViewNames()))
		}
		if orders := view.Orders(); choice.by != "" && !slices.Contains(orders, choice.by) {
			return cli.Usage(cmd, "--by %q: %s can be sorted by %s", choice.by, view.Name, orList(orders))
		}
		if out := terminal(cmd); out != nil && !cmd.Flags().Changed("output") {
			return showLiveTop(o, cmd, out, view, choice)
		}
		return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
			return printTop(ctx, o, cmd, client, view, choice)
		})
	}
	flags := cmd.Flags()
	flags.StringVar(&choice.view, "view", top.Nodes, "what to show: "+strings.Join(top.ViewNames(), ", "))
	flags.StringVar(&choice.by, "by", "", "sort by name, requests, errors, client_errors, refusals, connections, bytes or latency (default: latency for routes, name for nodes, else requests)")
	flags.StringVar(&choice.filter, "filter", "", "show only entries with this text in their names")
	flags.StringVar(&choice.node, "node", "", "show only the traffic of this node")
	flags.Uint32Var(&choice.limit, "limit", usualTopLimit, "maximum number of entries in a table")
	_ = cmd.RegisterFlagCompletionFunc("view", cobra.FixedCompletions(top.ViewNames(), cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// orList writes words as "a, b or c".
func orList(words []string) string {
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " or " + words[last]
}

// listed is how many things the live view can show; a filter finds the others.
const listed = 200

func showLiveTop(o *cli.Options, cmd *cobra.Command, out *os.File, view top.View, choice topChoice) error {
	client, err := o.Connect()
	if err != nil {
		return err
	}
	defer func() { _ = client.Close() }()
	model := top.New(view, choice.by, choice.filter, os.Getenv("NO_COLOR") == "")
	return topSource{client: client, node: choice.node, limit: listed}.live(cmd, out, model)
}

func printTop(ctx context.Context, o *cli.Options, cmd *cobra.Command, client *client.Client, view top.View, choice topChoice) error {
	source := topSource{client: client, node: choice.node, limit: choice.limit}
	question := top.Question{View: view.Name, By: cmp.Or(choice.by, view.By), Contains: choice.filter}
	if view.Name == top.Clients {
		answer, more, err := source.topClients(ctx, question.By, choice.filter)
		if err != nil {
			return err
		}
		list := topClientsOf(answer, more)
		return o.Show(cmd, list, list.table)
	}
	answer, err := source.things(ctx, question)
	if err != nil {
		return err
	}
	list := activitiesOf(view.Kind, answer)
	return o.Show(cmd, list, list.table)
}

// activityView is the activity of one object, as "top" shows it. The figures are per second, except for open and the latencies.
type activityView struct {
	Name string `json:"name"`
	activityFiguresView
	Nodes []nodeActivityView `json:"nodes"`
}

type nodeActivityView struct {
	Node string `json:"node"`
	activityFiguresView
	State   string  `json:"state,omitempty"`           // Only a server has this field.
	Servers *uint32 `json:"servers,omitempty"`         // Only a pool has this field.
	Healthy *uint32 `json:"healthy_servers,omitempty"` // Only a pool has this field.
}

type activityFiguresView struct {
	Requests     float64 `json:"requests"`
	Errors       float64 `json:"errors"`
	ClientErrors float64 `json:"client_errors"`
	Refusals     float64 `json:"refusals"`
	Connections  float64 `json:"connections"`
	BytesIn      float64 `json:"bytes_in"`
	BytesOut     float64 `json:"bytes_out"`
	MedianMS     float64 `json:"median_ms"`
	P95MS        float64 `json:"p95_ms"`
	P99MS        float64 `json:"p99_ms"`
	Open         int64   `json:"open"`
}

type activitiesView struct {
	Kind       string          `json:"kind"`
	Activities []activityView  `json:"activities"`
	All        uint32          `json:"all"` // It counts all entries, including those beyond --limit.
	Unasked    []views.Unasked `json:"unasked,omitempty"`
}

func figuresOf(f *pharosv1.ActivityFigures) activityFiguresView {
	return activityFiguresView{
		f.GetRequests(), f.GetErrors(), f.GetClientErrors(), f.GetRefusals(), f.GetConnections(), f.GetBytesIn(), f.GetBytesOut(), f.GetMedianMs(), f.GetP95Ms(), f.GetP99Ms(), f.GetOpen(),
	}
}

func activitiesOf(kind string, answer *pharosv1.ActivityResponse) activitiesView {
	view := activitiesView{Kind: kind, Activities: []activityView{}, All: answer.GetAll(), Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, a := range answer.GetActivities() {
		one := activityView{Name: a.GetName(), activityFiguresView: figuresOf(a.GetFigures()), Nodes: []nodeActivityView{}}
		for _, n := range a.GetNodes() {
			here := nodeActivityView{Node: n.GetNode(), activityFiguresView: figuresOf(n.GetFigures()), State: n.GetState()}
			if kind == "pool" {
				here.Servers, here.Healthy = &n.Servers, &n.Healthy
			}
			one.Nodes = append(one.Nodes, here)
		}
		view.Activities = append(view.Activities, one)
	}
	return view
}

func (v activitiesView) table(w io.Writer) {
	cli.Row(w, strings.ToUpper(v.Kind), "REQUESTS/S", "ERRORS/S", "4XX/S", "REFUSED/S", cli.Wide("CONNECTIONS/S"), "OPEN", cli.Wide("RECEIVED/S"), "SENT/S", cli.Wide("MEDIAN"), "95 %", cli.Wide("99 %"))
	figure := func(n float64) string { return fmt.Sprintf("%.1f", n) }
	took := func(ms float64) string {
		if ms == 0 {
			return ""
		}
		return top.ThreeDigits(ms) + " ms"
	}
	for _, a := range v.Activities {
		cli.Row(w, a.Name, figure(a.Requests), figure(a.Errors), figure(a.ClientErrors), figure(a.Refusals), figure(a.Connections), a.Open, size(int64(a.BytesIn)), size(int64(a.BytesOut)), took(a.MedianMS), took(a.P95MS), took(a.P99MS))
	}
	if shown := len(v.Activities); int(v.All) > shown {
		fmt.Fprintf(w, "showing %d of %d: raise --limit to see more\n", shown, v.All)
	}
	views.PrintUnasked(w, v.Unasked)
}
