package statuscmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newExplainCommand(o *cli.Options) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "explain",
		Short: "Explain how a request is routed, or why a VIP is announced",
		Long: `Ask the nodes for the reasons of their decisions. "request" shows what they would do
with a request, and "vip" shows why they announce a VIP or not. Neither changes anything.`,
	}
	cli.Group(cmd)
	cmd.AddCommand(&cobra.Command{
		Use:   "vip NAME",
		Short: "Explain for each node why it announces a VIP, or why not",
		Long: `Show for each node whether it announces a VIP and, if it does not, the reason.
"pharos docs reasons" explains each reason code, and what to do about it.

NAME can also be an address of the VIP. The Kubernetes Services behind the VIP are
shown too.`,
		Args:              cli.Args(1, 1, "the NAME of a VIP"),
		ValidArgsFunction: o.CompleteArgs(vipNames),
		RunE: func(cmd *cobra.Command, args []string) error {
			return o.Ask(cmd, 0, func(ctx context.Context, client *client.Client) error {
				answer, err := client.Explain(ctx, &pharosv1.ExplainRequest{Vip: args[0]})
				if err != nil {
					return err
				}
				nodes, name := views.ExplanationsOf(answer), cmp.Or(answer.GetVip(), args[0]) // The previous release names none.
				routes := views.RoutesOf(ctx, client, &pharosv1.RoutingRequest{Vip: name})
				for i := range nodes {
					if nodes[i].VIP != nil {
						nodes[i].VIP.AddRoutes(routes[nodes[i].Node])
					}
				}
				return o.Show(cmd, nodes, func(w io.Writer) { views.ExplainTable(w, name, nodes, time.Now()) })
			})
		},
	})
	cmd.AddCommand(newExplainRequestCommand(o))
	return cmd
}

func vipNames(ctx context.Context, client *client.Client) (all []string, err error) {
	snapshot, err := client.ConfigWith(ctx, nil, "vip", "")
	if err != nil {
		return nil, err
	}
	return cli.Map(snapshot.Config.VIPs, func(v config.VIP) string { return v.Name }), nil
}

func newExplainRequestCommand(o *cli.Options) *cobra.Command {
	var request pharosv1.ExplainPathRequest
	cmd := &cobra.Command{
		Use:   "request [METHOD] URL",
		Short: "Explain what each node would do with a request",
		Long: `Explain what each node would do with a request now: which listener and route match
it, and why the other routes do not; how limits, authentication, the firewall, the
cache and rewrites affect it; and which server would receive what request.

The nodes answer with the code that serves real requests. Nothing is sent to a
server, and nothing is counted in a limit, a metric or a log.

Write the request as for curl. Without a scheme and a port, it goes to port 443 if a
listener uses that port, and otherwise to port 80.`,
		Example: "  pharos explain request https://api.example.com/v1/users/7 --from 192.0.2.7\n" +
			"  pharos explain request POST api.example.com/v1/users -H 'Cookie: beta=1' --to 198.51.100.1:443",
		Args: cli.Args(1, 2, "a URL, with or without a METHOD before it"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 2 {
				if request.Method != "" {
					return cli.Usage(cmd, "the method is given twice: as %s and as %s", args[0], request.GetMethod())
				}
				if isMethod(args[1]) && !isMethod(args[0]) {
					slices.Reverse(args)
				}
				request.Method = args[0]
			}
			request.Url = args[len(args)-1]
			return cli.Call(o, cmd, (*client.Client).ExplainPath, &request, func(answer *pharosv1.ExplainPathResponse) error {
				view := requestPathOf(answer)
				return o.Show(cmd, view, view.table)
			})
		},
	}
	flags := cmd.Flags()
	flags.StringVarP(&request.Method, "request", "X", "", "the method (default GET)")
	flags.StringArrayVarP(&request.Headers, "header", "H", nil, "a header field, such as 'Cookie: beta=1'; may be given several times")
	flags.StringVar(&request.From, "from", "", "the client's address (default 192.0.2.1, an address reserved for documentation)")
	flags.StringVar(&request.To, "to", "", "the VIP's address that the client connects to, with or without a port (default: any VIP with a listener on the port)")
	flags.StringVar(&request.Node, "node", "", "ask only this node")
	return cmd
}

func isMethod(text string) bool {
	return slices.Contains([]string{"GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"}, strings.ToUpper(text))
}

// requestPathView is what the nodes would do with a request.
type requestPathView struct {
	Nodes   []nodePathView  `json:"nodes"`
	Unasked []views.Unasked `json:"unasked,omitempty"`
}

type nodePathView struct {
	Node        string           `json:"node"`
	ApplyError  string           `json:"apply_error,omitempty"` // It says why the node does not run the newest version.
	VIP         string           `json:"vip,omitempty"`
	Announced   bool             `json:"announced"` // The node attracts the VIP's traffic.
	Listener    string           `json:"listener,omitempty"`
	Protocol    string           `json:"protocol,omitempty"`
	Address     string           `json:"address,omitempty"`
	Beside      []string         `json:"beside,omitempty"`  // These other listeners have the same port.
	Refusal     string           `json:"refusal,omitempty"` // It says why the client gets no answer.
	Notes       []string         `json:"notes,omitempty"`
	Client      string           `json:"client,omitempty"`
	Route       string           `json:"route,omitempty"`
	Routes      []routeLookView  `json:"routes,omitempty"`
	OtherRoutes uint32           `json:"other_routes,omitempty"` // This many routes are for other hosts.
	Steps       []stepLookView   `json:"steps,omitempty"`
	Status      int32            `json:"status,omitempty"` // The node itself answers with this status.
	Location    string           `json:"location,omitempty"`
	Reason      string           `json:"reason,omitempty"`
	Pools       []pathPoolView   `json:"pools,omitempty"`
	Method      string           `json:"method,omitempty"` // The server gets this method.
	Target      string           `json:"target,omitempty"`
	Host        string           `json:"host,omitempty"`
	Pool        string           `json:"pool,omitempty"` // Servers belong to this pool.
	Session     string           `json:"session,omitempty"`
	Servers     []pathServerView `json:"servers,omitempty"`
}

type routeLookView struct {
	Route  string `json:"route"`
	Taken  bool   `json:"taken"`
	Reason string `json:"reason,omitempty"`
}

type stepLookView struct {
	Step    string `json:"step"`
	OfRoute bool   `json:"of_route"`
	Does    string `json:"does"`
	Note    string `json:"note,omitempty"`
}

type pathPoolView struct {
	Pool  string  `json:"pool"`
	Share float64 `json:"share"`
}

type pathServerView struct {
	Name    string  `json:"name"`
	Address string  `json:"address"`
	Share   float64 `json:"share"`
	Reason  string  `json:"reason,omitempty"`
}

func requestPathOf(answer *pharosv1.ExplainPathResponse) requestPathView {
	view := requestPathView{Nodes: []nodePathView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	for _, n := range answer.GetNodes() {
		one := nodePathView{
			Node: n.GetNode(), ApplyError: n.GetApplyError(), VIP: n.GetVip(), Announced: n.GetAnnounced(), Listener: n.GetListener(), Protocol: n.GetProtocol(),
			Address: n.GetAddress(), Beside: n.GetBeside(), Refusal: n.GetRefusal(), Notes: n.GetNotes(), Client: n.GetClient(), Route: n.GetRoute(),
			OtherRoutes: n.GetOtherRoutes(), Status: n.GetStatus(), Location: n.GetLocation(), Reason: n.GetReason(),
			Method: n.GetMethod(), Target: n.GetTarget(), Host: n.GetHost(), Pool: n.GetPool(), Session: n.GetSession(),
		}
		for _, r := range n.GetRoutes() {
			one.Routes = append(one.Routes, routeLookView{r.GetRoute(), r.GetTaken(), r.GetReason()})
		}
		for _, s := range n.GetSteps() {
			one.Steps = append(one.Steps, stepLookView{s.GetStep(), s.GetOfRoute(), s.GetDoes(), s.GetNote()})
		}
		for _, p := range n.GetPools() {
			one.Pools = append(one.Pools, pathPoolView{p.GetPool(), p.GetShare()})
		}
		for _, s := range n.GetServers() {
			one.Servers = append(one.Servers, pathServerView{s.GetName(), s.GetAddress(), s.GetShare(), s.GetReason()})
		}
		view.Nodes = append(view.Nodes, one)
	}
	return view
}
