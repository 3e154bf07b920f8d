package views

import (
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/node/announce"
)

func TestExplainTellsTheAgeOfEachReason(t *testing.T) {
	now := time.Date(2026, 11, 22, 5, 4, 3, 0, time.UTC)
	ago := func(d time.Duration) *time.Time { at := now.Add(-d); return &at }
	var out strings.Builder
	ExplainTable(&out, "web", []Explanation{
		{Node: "n1", VIP: &VIP{Name: "web", Reasons: []Reason{
			{Code: "probe_failed", Message: "no answer", Since: ago(1500 * time.Millisecond)},
			{Code: "disk_full", Message: "1 KiB left", Since: ago(90 * time.Minute)},
			{Code: "draining", Message: "the node's clock is ahead", Since: ago(-time.Minute)},
		}}},
		{Node: "n2", VIP: &VIP{Name: "web", Announcing: true, Neighbors: []string{"tor"}, Reasons: []Reason{
			{Code: "too_few_healthy", Message: "pool app", Since: ago(time.Minute)},
		}}, Listeners: []Listener{
			{Name: "mail", Dataplane: "user", DataplaneReason: "no ports are left"},
			{Name: "dns", Dataplane: "kernel (nat)"},
		}},
	}, now)
	for _, want := range []string{
		"probe_failed for 1.5s: no answer\n", "disk_full for 1h30m0s: 1 KiB left\n", "draining for 0s: ",
		"despite too_few_healthy for 1m0s: pool app\n", "1 of 2 nodes announce VIP web.\n",
		"\n    listener mail uses dataplane user: no ports are left\n",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing in\n%s", want, out.String())
		}
	}
	if strings.Contains(out.String(), "dns") {
		t.Errorf("there is nothing to say of a listener that the kernel carries:\n%s", out.String())
	}
}

// The output depends on what the routers have received. An address without a next hop, or a
// VIP without a session, is not announced.
func TestExplainGoesByWhatRoutersWereTold(t *testing.T) {
	const web4, web6 = "198.51.100.1", "2001:db8::1"
	route := func(neighbor, address string, code announce.ReasonCode, message string) *pharosv1.Announcement {
		a := &pharosv1.Announcement{Vip: "web", Neighbor: neighbor, Prefix: address + map[bool]string{true: "/32", false: "/128"}[address == web4], Announced: code == ""}
		if code != "" {
			a.Reasons = []*pharosv1.Reason{{Code: string(code), Message: message}}
		}
		return a
	}
	noHop := func(neighbor string) *pharosv1.Announcement {
		return route(neighbor, web6, announce.ReasonNoNextHop, "this node has no address of the same family")
	}
	down := func(neighbor, address string) *pharosv1.Announcement {
		return route(neighbor, address, announce.ReasonSessionDown, "the BGP session is down (active)")
	}
	var views []Explanation
	for _, n := range []struct {
		name      string
		neighbors []string
		reasons   []*pharosv1.Reason
		routes    []*pharosv1.Announcement
	}{
		{"n1", []string{"tor1"}, []*pharosv1.Reason{{Code: "no_neighbor", Message: web6 + " is not announced: none names this node"}}, []*pharosv1.Announcement{
			route("tor1", web4, "", ""), down("tor2", web4), noHop("tor1"),
		}},
		{"n2", nil, nil, []*pharosv1.Announcement{down("tor1", web4), noHop("tor1")}},
		{"n3", nil, nil, nil}, // the node did not answer the second call
	} {
		all := ExplanationsOf(&pharosv1.ExplainResponse{Nodes: []*pharosv1.NodeExplanation{{Node: n.name, Vip: &pharosv1.VIPStatus{
			Name: "web", Addresses: []string{web4, web6}, Announcing: true, Neighbors: n.neighbors, Reasons: n.reasons,
		}}}})
		var routes vipRoutes
		if n.routes != nil {
			routes = vipRoutes{"web": n.routes}
		}
		all[0].VIP.AddRoutes(routes)
		views = append(views, all...)
	}
	var out strings.Builder
	ExplainTable(&out, "web", views, time.Now())
	const want = `n1: announces 198.51.100.1
    announced to tor1
    198.51.100.1 not announced to all neighbors: session_down: to tor2: the BGP session is down (active)
    2001:db8::1 not announced: no_next_hop: to tor1: this node has no address of the same family
n2: does not announce the VIP
    session_down: to tor1: the BGP session is down (active)
    no_next_hop: to tor1: this node has no address of the same family
n3: does not announce the VIP
    no BGP neighbor has received it
1 of 3 nodes announce VIP web.
`
	if out.String() != want {
		t.Errorf("it says\n%swant\n%s", out.String(), want)
	}
	if got := views[0].VIP.announced() + ", " + views[1].VIP.announced(); got != "only 198.51.100.1, no" {
		t.Errorf("status says %q", got)
	}
}
