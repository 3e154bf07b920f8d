package views

import (
	"fmt"
	"io"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// Explanation says why one node announces a VIP, or why not.
type Explanation struct {
	Node       string    `json:"node"`
	Error      string    `json:"error,omitempty"`       // It says why the node gave no answer.
	ApplyError string    `json:"apply_error,omitempty"` // It says why the node does not run the newest version.
	VIP        *VIP      `json:"vip,omitempty"`
	Sessions   []Session `json:"sessions,omitempty"`
	Steering   *Steering `json:"steering,omitempty"`
	// Listeners are the listeners of the VIP.
	Listeners []Listener `json:"listeners,omitempty"`
	// Services are the Kubernetes Services behind the VIP, and Kubernetes their clusters. They are the same for all nodes.
	Services   []string     `json:"services,omitempty"`
	Kubernetes []Kubernetes `json:"kubernetes,omitempty"`
}

// ExplanationsOf returns the explanation of each node.
func ExplanationsOf(answer *pharosv1.ExplainResponse) []Explanation {
	views := []Explanation{}
	for _, n := range answer.GetNodes() {
		view := Explanation{Node: n.GetNode(), Error: n.GetError(), ApplyError: n.GetApplyError(), Sessions: SessionsOf(n.GetSessions()), Steering: steeringOf(n.GetSteering())}
		if n.GetVip() != nil {
			view.VIP = new(vipOf(n.GetVip()))
		}
		view.Listeners = cli.Map(n.GetListeners(), listenerOf)
		view.Services, view.Kubernetes = answer.GetServices(), cli.Map(answer.GetKubernetes(), kubernetesOf)
		views = append(views, view)
	}
	return views
}

// ExplainTable writes the output of "pharos explain vip".
func ExplainTable(w io.Writer, vip string, views []Explanation, now time.Time) {
	if len(views) > 0 {
		views[0].explainServices(w, now)
	}
	announcing := 0
	for _, v := range views {
		switch {
		case v.Error != "":
			cli.Printf(w, "%s: unknown: %s\n", v.Node, v.Error)
		case v.VIP == nil:
			fmt.Fprintf(w, "%s: unknown: the node did not report on this VIP\n", v.Node)
		case v.VIP.ARP != nil:
			explainARP(w, v.Node, *v.VIP, now)
			v.explainDataplane(w)
			continue // a VIP in ARP mode needs no BGP session
		case v.VIP.Announcing:
			announcing++
			fmt.Fprintf(w, "%s: announces %s%s\n", v.Node, cli.List(v.VIP.told()), since(v.VIP.Since))
			fmt.Fprintf(w, "    announced to %s%s\n", cli.List(v.VIP.Neighbors), v.VIP.bandwidth())
			if r := v.VIP.RankReason; r != nil {
				cli.Printf(w, "    with rank %s, because of %s%s: %s\n", v.VIP.Rank, r.Code, age(r.Since, now), r.Message)
			} else if v.VIP.Rank != "" {
				fmt.Fprintf(w, "    with rank %s\n", v.VIP.Rank)
			}
			v.VIP.explainAddresses(w, now)
			for _, r := range v.VIP.Reasons {
				if v.VIP.explained(r) {
					continue
				}
				cli.Printf(w, "    despite %s%s: %s\n", r.Code, age(r.Since, now), r.Message)
			}
		default:
			from := since(v.VIP.Since)
			if v.VIP.open { // Since is the time of the node's decision, not of the announcement
				from = ""
			}
			fmt.Fprintf(w, "%s: does not announce the VIP%s\n", v.Node, from)
			if len(v.VIP.Reasons) == 0 {
				fmt.Fprintln(w, "    no BGP neighbor has received it")
			}
			for _, r := range v.VIP.Reasons {
				cli.Printf(w, "    %s%s: %s\n", r.Code, age(r.Since, now), r.Message)
			}
		}
		for _, s := range v.Sessions {
			if s.LastError != "" && !(v.VIP != nil && v.VIP.says(s.LastError)) {
				cli.Printf(w, "    session with %s (%s) is %s: %s\n", s.Neighbor, s.Address, s.State, s.LastError)
			}
		}
		v.explainDataplane(w)
	}
	if arpTotal(w, vip, views) {
		return
	}
	fmt.Fprintf(w, "%d of %d nodes announce VIP %s.\n", announcing, len(views), vip)
}

// explainDataplane prints why the node runs an older configuration, why it does not steer
// packets to other nodes, and why the kernel does not forward a listener.
func (v Explanation) explainDataplane(w io.Writer) {
	if v.ApplyError != "" {
		cli.Printf(w, "    the newest configuration does not run here: %s\n", v.ApplyError)
	}
	v.Steering.explain(w)
	for _, l := range v.Listeners {
		if l.DataplaneReason != "" {
			cli.Printf(w, "    listener %s uses dataplane %s: %s\n", l.Name, l.Dataplane, l.DataplaneReason)
		}
	}
}

// age is how long a reason has existed by this machine's clock. It is never negative,
// although the node's clock may be ahead.
func age(t *time.Time, now time.Time) string {
	if t == nil {
		return ""
	}
	return " for " + cli.Duration(max(now.Sub(*t), 0))
}

func since(t *time.Time) string {
	if t == nil {
		return ""
	}
	return " since " + cli.Time(t)
}
