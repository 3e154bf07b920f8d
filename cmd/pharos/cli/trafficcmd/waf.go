package trafficcmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func newWAFCommand(o *cli.Options) *cobra.Command {
	return cli.Group(&cobra.Command{
		Use:   "waf",
		Short: "Show what the web application firewall has found",
		Long: `"report" shows what the web application firewall (WAF) has found. To turn the firewall
on, see "pharos docs waf".`,
	}, newWAFReportCommand(o))
}

func newWAFReportCommand(o *cli.Options) *cobra.Command {
	request := &pharosv1.WAFReportRequest{}
	cmd := &cobra.Command{
		Use:   "report [ID]",
		Short: "Show which requests were blocked, or would have been, and how to let them pass",
		Long: `Show which rules have flagged requests as attacks, on all nodes: for each rule and
path, how many requests there were, and the last one as an example. In detect mode,
these requests were allowed; in block mode, they were refused.

To fix a false positive, copy the rule's line from below the table into waf.exclude
of the listener or route.

With the ID that a client was shown, only that request is shown. A node remembers
the last 1000 requests, and forgets them when it restarts.`,
		Example: "  pharos waf report\n  pharos waf report --node n2 -o json\n  pharos waf report 5f1d0c7e9b3a48d2a6c4e8f017b92d35",
		Args:    cli.Args(0, 1, "the ID of a request, or nothing"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				request.Id = args[0]
			}
			return cli.Call(o, cmd, (*client.Client).WAFReport, request, func(answer *pharosv1.WAFReportResponse) error {
				view := wafReportOf(answer)
				if request.GetId() != "" && len(view.Findings) == 0 {
					return fmt.Errorf("no node has a record of the request %s: it was not blocked, or it is too old; look for it in the access log", request.GetId())
				}
				return o.Show(cmd, view, view.table)
			})
		},
	}
	cmd.Flags().StringVar(&request.Node, "node", "", "show only the findings of this node")
	return cmd
}

// wafFindingView is one rule that requests for a path have met.
type wafFindingView struct {
	Listener string `json:"listener"`
	Route    string `json:"route,omitempty"`
	Path     string `json:"path"`
	Rule     uint32 `json:"rule,omitempty"` // absent: a limit has refused the request
	Message  string `json:"message"`
	Requests uint64 `json:"requests"`
	Blocked  uint64 `json:"blocked"`
	// The last request.
	Where  string    `json:"where,omitempty"`
	Value  string    `json:"value,omitempty"`
	ID     string    `json:"id"`
	Node   string    `json:"node"`
	Client string    `json:"client,omitempty"`
	Time   time.Time `json:"time"`
	// Exclusion belongs into exclude of the waf, if the rule is wrong.
	Exclusion string `json:"exclusion,omitempty"`
}

type wafReportView struct {
	Findings []*wafFindingView `json:"findings"`
	Unasked  []views.Unasked   `json:"unasked,omitempty"`
}

func wafReportOf(answer *pharosv1.WAFReportResponse) wafReportView {
	view := wafReportView{Findings: []*wafFindingView{}, Unasked: views.UnaskedOf(answer.GetUnasked())}
	type key struct {
		listener, route, path, where, message string
		rule                                  uint32
	}
	known := map[key]*wafFindingView{}
	for _, n := range answer.GetNodes() {
		for _, f := range n.GetFindings() {
			k := key{f.GetListener(), f.GetRoute(), f.GetPath(), f.GetWhere(), f.GetMessage(), f.GetRule()}
			sum := known[k]
			if sum == nil {
				sum = &wafFindingView{Listener: f.GetListener(), Route: f.GetRoute(), Path: f.GetPath(), Rule: f.GetRule(), Message: f.GetMessage(), Where: f.GetWhere()}
				known[k] = sum
				view.Findings = append(view.Findings, sum)
			}
			sum.Requests, sum.Blocked = sum.Requests+f.GetRequests(), sum.Blocked+f.GetBlocked()
			if at := f.GetTime().AsTime(); at.After(sum.Time) {
				sum.Time, sum.Value, sum.ID, sum.Client, sum.Node, sum.Exclusion = at, f.GetValue(), f.GetId(), f.GetClient(), n.GetNode(), f.GetExclusion()
			}
		}
	}
	slices.SortStableFunc(view.Findings, func(a, b *wafFindingView) int { return cmp.Compare(b.Requests, a.Requests) })
	return view
}

func (v wafReportView) table(w io.Writer) {
	cli.Row(w, "REQUESTS", "BLOCKED", "LISTENER/ROUTE", "PATH", "RULE", "EXAMPLE", "ID")
	for _, f := range v.Findings {
		rule, example := fmt.Sprint(f.Rule), "-"
		if f.Rule == 0 {
			rule = "-"
		}
		if f.Where != "" {
			example = fmt.Sprintf("%s: %q", f.Where, f.Value)
		}
		cli.Row(w, f.Requests, f.Blocked, f.Listener+"/"+cmp.Or(f.Route, "-"), f.Path, rule, example, f.ID)
	}
	views.PrintUnasked(w, v.Unasked)
	if !slices.ContainsFunc(v.Findings, func(f *wafFindingView) bool { return f.Exclusion != "" }) {
		return
	}
	fmt.Fprintln(w, "\nTo fix a false positive, add its line to the waf section of the listener or route:\n\nexclude:")
	for _, f := range v.Findings {
		if f.Exclusion != "" {
			cli.Printf(w, "  - %s  # %s\n", f.Exclusion, f.Message)
		}
	}
}
