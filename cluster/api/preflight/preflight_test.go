package preflight

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/outage"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// healthyFacts returns a healthy cluster of three nodes that all announce one VIP.
func healthyFacts() Facts {
	s := Facts{Leader: "n1", Statuses: map[string]*pharosv1.NodeStatusResponse{}, Refusals: map[string]string{}}
	for _, n := range []string{"n1", "n2", "n3"} {
		s.Members = append(s.Members, &pharosv1.Member{Name: n, Alive: true, Ready: true, Voter: true})
		s.Statuses[n] = &pharosv1.NodeStatusResponse{Name: n, Vips: []*pharosv1.VIPStatus{{Name: "web", Announcing: true, Neighbors: []string{"tor"}}}}
	}
	return s
}

func drillOf(kind string, nodes ...string) *pharosv1.BeginDrillRequest {
	r := &pharosv1.BeginDrillRequest{Drill: "d", Keep: 1}
	for _, n := range nodes {
		r.Faults = append(r.Faults, &pharosv1.DrillFault{Kind: kind, Node: n})
	}
	return r
}

// withServers gives n2 a pool of three servers, of which two are healthy.
func withServers(s *Facts) {
	s.Statuses["n2"].Pools = []*pharosv1.PoolStatus{{Name: "app", Servers: []*pharosv1.ServerStatus{
		{Name: "app1", Address: "10.0.8.1:80", State: outage.StateHealthy, Weight: 1}, {Name: "app2", Address: "10.0.8.2:80", State: outage.StateHealthy, Weight: 1}, {Name: "app3"},
	}}}
}

// withSecondPool gives n2 the pool app with two healthy servers, and the pool admin with one server.
func withSecondPool(admin *pharosv1.ServerStatus) func(*Facts) {
	return func(s *Facts) {
		s.Statuses["n2"].Pools = []*pharosv1.PoolStatus{
			{Name: "admin", Servers: []*pharosv1.ServerStatus{admin}},
			{Name: "app", Servers: []*pharosv1.ServerStatus{
				{Name: "app1", Address: "10.0.9.1:80", State: outage.StateHealthy, Weight: 1}, {Name: "app2", Address: "10.0.9.2:80", State: outage.StateHealthy, Weight: 1},
			}},
		}
	}
}

// withHostName returns a healthy server whose host name has app1's address, and another one in the given state.
func withHostName(state string) *pharosv1.ServerStatus {
	return &pharosv1.ServerStatus{Name: "a", Address: "admin.example:80", State: outage.StateHealthy, Weight: 1, Addresses: []*pharosv1.ServerAddress{
		{Address: "10.0.9.1:80", State: "HEALTHY"}, {Address: "10.0.9.3:80", State: state},
	}}
}

// serversDead returns a drill in which n2 considers servers down.
func serversDead(servers ...string) *pharosv1.BeginDrillRequest {
	r := drillOf(injection.ServerKill, "n2")
	r.Faults[0].Servers = servers
	return r
}

func TestGuards(t *testing.T) {
	for _, test := range []struct {
		name    string
		request *pharosv1.BeginDrillRequest
		site    func(*Facts)
		refuse  []string // codes
		says    string
	}{
		{name: "one node of three", request: drillOf(injection.Kill, "n2")},
		{name: "two nodes of three take the majority", request: drillOf(injection.Kill, "n2", "n3"), refuse: []string{Quorum}, says: "only 1 of 3 voters would still reach each other, and changes of the configuration need 2"},
		{
			name: "a drill that is meant to take the majority", request: &pharosv1.BeginDrillRequest{
				LosesQuorum: true, Keep: 1, Faults: drillOf(injection.ControlLoss, "n2", "n3").Faults,
			},
		},
		{name: "drained nodes keep their votes", request: drillOf(injection.Drain, "n2", "n3")},
		{name: "an owner has closed its VIP", request: drillOf(injection.Drain, "n1"), site: func(s *Facts) {
			for _, status := range s.Statuses {
				status.Vips = append(status.Vips, &pharosv1.VIPStatus{Name: "shop"})
			}
		}},
		{name: "nobody is left to announce", request: drillOf(injection.Drain, "n1", "n2", "n3"), refuse: []string{Keep}, says: "0 of web"},
		{
			name: "fewer than were asked for", request: &pharosv1.BeginDrillRequest{Keep: 3, Faults: drillOf(injection.Hang, "n2").Faults},
			refuse: []string{Keep}, says: "2 of web",
		},
		{
			name: "a VIP that the broken node alone announces", request: drillOf(injection.BFDLoss, "n2"),
			site: func(s *Facts) {
				s.Statuses["n2"].Vips = append(s.Statuses["n2"].Vips, &pharosv1.VIPStatus{Name: "dns", Announcing: true, Neighbors: []string{"tor"}})
			},
			refuse: []string{Keep}, says: "0 of dns",
		},
		{
			name: "an open gate without a session draws nothing", request: drillOf(injection.Kill, "n2"),
			site: func(s *Facts) {
				s.Statuses["n1"].Vips[0].Neighbors, s.Statuses["n3"].Vips[0].Neighbors = nil, nil
			},
			refuse: []string{Keep},
		},
		{
			name: "a split that leaves a majority", request: &pharosv1.BeginDrillRequest{Keep: 1, Faults: []*pharosv1.DrillFault{
				{Kind: injection.ControlLoss, Node: "n1", From: []string{"n2", "n3"}}, {Kind: injection.ControlLoss, Node: "n2", From: []string{"n1"}},
			}},
		},
		{
			name: "a split that leaves none", request: &pharosv1.BeginDrillRequest{Keep: 1, Faults: []*pharosv1.DrillFault{
				{Kind: injection.ControlLoss, Node: "n1", From: []string{"n2", "n3"}}, {Kind: injection.ControlDeaf, Node: "n2", From: []string{"n3"}},
			}},
			refuse: []string{Quorum},
		},
		{
			name: "a node is dead already", request: drillOf(injection.Kill, "n2"),
			site:   func(s *Facts) { s.Members[2].Alive = false },
			refuse: []string{Healthy, Quorum}, says: "n3 is dead",
		},
		{name: "nobody leads", request: drillOf(injection.Drain, "n2"), site: func(s *Facts) { s.Leader = "" }, refuse: []string{Healthy}, says: "there is no leader"},
		{
			name: "a fault is left", request: drillOf(injection.Kill, "n2"),
			site: func(s *Facts) {
				s.Active = []*pharosv1.FaultStatus{{Node: "n3", Fault: &pharosv1.DrillFault{Kind: injection.Silence}}}
			},
			refuse: []string{Reverted}, says: "n3 still has a fault (silence)",
		},
		{
			name: "a node does not allow it", request: drillOf(injection.Kill, "n2"), site: func(s *Facts) { s.Refusals["n2"] = "write this" },
			refuse: []string{Allowed}, says: "n2: write this",
		},
		{
			name: "a drain would end an operator's drain", request: drillOf(injection.Drain, "n2"), site: func(s *Facts) { s.Statuses["n2"].Draining = true },
			refuse: []string{Allowed}, says: "n2: it is drained",
		},
		{
			name: "a new join would end an operator's drain", request: drillOf(injection.Leave, "n2"), site: func(s *Facts) { s.Statuses["n2"].Draining = true },
			refuse: []string{Allowed}, says: "n2: it is drained",
		},
		{name: "an operator's drain outlasts a restart", request: drillOf(injection.Restart, "n2"), site: func(s *Facts) { s.Statuses["n2"].Draining = true }},
		{name: "the router's link to one node", request: drillOf("far-link-down", "n2")},
		{name: "the router's links to two nodes", request: drillOf("far-link-down", "n2", "n3"), refuse: []string{Quorum}},
		{name: "the router's daemons take the VIPs, and no vote", request: drillOf("router-stop", "n1", "n2", "n3"), refuse: []string{Keep}, says: "0 of web"},
		{name: "new processes take nobody from anything", request: drillOf(injection.Upgrade, "n1", "n2", "n3")},
		{name: "one server of two", request: serversDead("app/app1"), site: withServers},
		{name: "the last healthy server", request: serversDead("app/app1", "app/app2"), site: withServers, refuse: []string{Servers}, says: "left in app"},
		{
			name: "the only server of another pool has the same address", request: serversDead("app/app1"),
			site:   withSecondPool(&pharosv1.ServerStatus{Name: "a", Address: "10.0.9.1:80", State: outage.StateHealthy, Weight: 1}),
			refuse: []string{Servers}, says: "left in admin",
		},
		{
			name: "the only server of another pool has another port", request: serversDead("app/app1"),
			site: withSecondPool(&pharosv1.ServerStatus{Name: "a", Address: "10.0.9.1:81", State: outage.StateHealthy, Weight: 1}),
		},
		{name: "a host name keeps a healthy address", request: serversDead("app/app1"), site: withSecondPool(withHostName("HEALTHY"))},
		{
			name: "a host name loses its last healthy address", request: serversDead("app/app1"), site: withSecondPool(withHostName("UNHEALTHY")),
			refuse: []string{Servers}, says: "left in admin",
		},
		{
			name: "a broken host name takes its addresses from another pool", request: serversDead("admin/a", "app/app2"), site: withSecondPool(withHostName("HEALTHY")),
			refuse: []string{Servers}, says: "left in admin, app",
		},
		{name: "another drill runs", request: drillOf(injection.Kill, "n2"), site: func(s *Facts) { s.Running = DrillRuns("x") }, refuse: []string{OneDrill}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := healthyFacts()
			if test.site != nil {
				test.site(&s)
			}
			var refuse, forced []string
			text := ""
			for _, g := range s.Check(test.request) {
				if g.GetRefuses() {
					refuse = append(refuse, g.GetCode())
					text += g.GetMessage() + "\n"
					if g.GetRemedy() == "" {
						t.Errorf("%s does not say what to do", g.GetCode())
					}
				}
			}
			if d := cmp.Diff(test.refuse, refuse); d != "" || !strings.Contains(text, test.says) {
				t.Errorf("refused by (-want +got):\n%s%s", d, text)
			}
			test.request.Force = true
			for _, g := range s.Check(test.request) {
				if g.GetRefuses() != g.GetFinal() {
					t.Errorf("with force, %v", g)
				}
				if g.GetForced() || g.GetRefuses() {
					forced = append(forced, g.GetCode())
				}
			}
			if d := cmp.Diff(test.refuse, forced); d != "" {
				t.Errorf("with force it is not said what would refuse:\n%s", d)
			}
		})
	}
}
