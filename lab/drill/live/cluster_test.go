package live

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/injection"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/drill"
	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/fault/agent"
)

func TestServersOfPools(t *testing.T) {
	var c config.Config
	if err := json.Unmarshal([]byte(`{"pools": [
		{"name": "app", "servers": [{"name": "app1"}, {"name": "app2"}, {"name": "spare", "backup": true}]},
		{"name": "other", "servers": [{"name": "far"}]}
	]}`), &c); err != nil {
		t.Fatal(err)
	}
	if d := cmp.Diff([]string{"app/app1", "app/app2"}, serversOf(c, []string{"app"})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	node := &pharosv1.NodeStatusResponse{Pools: []*pharosv1.PoolStatus{
		{Name: "app", Servers: []*pharosv1.ServerStatus{{Name: "app1", EffectiveWeight: 1}, {Name: "drained"}}},
		{Name: "db", Servers: []*pharosv1.ServerStatus{{Name: "standby", EffectiveWeight: 1}, {Name: "primary", EffectiveWeight: 1, Active: true}}},
	}}
	if d := cmp.Diff([]string{"app/app1", "db/primary"}, servingOf(node, []string{"app", "db"})); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

// TestEveryDrillRunsOnARealCluster holds what a node can do to itself against what drills
// ask for. What a machine refuses then is for other reasons.
func TestEveryDrillRunsOnARealCluster(t *testing.T) {
	for _, s := range drill.Scenarios() {
		_, crowd := drill.TrafficClients[s.Kind]
		noFaultOfANode := s.Sites || slices.Contains([]drill.Kind{drill.Migrate, drill.UplinkDown, drill.LeafDown}, s.Kind)
		if crowd || noFaultOfANode || doneByRouter(s.Kind) {
			continue
		}
		err := agent.New(t.TempDir()).Check(injection.Break{FaultOrder: injection.FaultOrder{Kind: string(s.Kind)}})
		if err != nil && strings.Contains(err.Error(), "a node cannot inject") {
			t.Errorf("%s: %v", s.Name, err)
		}
	}
}

// A server of a real cluster is broken at each node, and all at one time.
func TestFaultsOfACluster(t *testing.T) {
	s := &Cluster{nodes: []string{"n1", "n2"}, servers: []string{"app/app1", "app/app2"}, contact: newContact(nil)}
	both := drill.Plan{Steps: []drill.Step{{Kind: drill.ServerKill, Node: "app/app1"}, {Kind: drill.ServerKill, Node: "app/app2"}}}
	want := []*pharosv1.DrillFault{
		{Kind: injection.ServerKill, Node: "n1", Servers: s.servers}, {Kind: injection.ServerKill, Node: "n2", Servers: s.servers},
	}
	if d := cmp.Diff(want, s.faults(both), protocmp.Transform()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	cut := drill.Plan{Steps: []drill.Step{{Kind: drill.ControlLoss, Node: "n1", From: []string{"n2"}}}}
	if d := cmp.Diff([]*pharosv1.DrillFault{{Kind: injection.ControlLoss, Node: "n1", From: []string{"n2"}}}, s.faults(cut), protocmp.Transform()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	staged := &Cluster{nodes: s.nodes, servers: []string{"d1", "d2"}, processes: drill.ServerProcesses{"d1": nil, "d2": nil}}
	if _, err := staged.Faults(drill.Plan{Steps: []drill.Step{{Kind: drill.ServerKill, Node: "d1"}, {Kind: drill.ServerKill, Node: "d2"}}, Apart: time.Second}); err != nil {
		t.Errorf("servers that run here: %v", err)
	}
	if r := staged.request(drill.Cascade(), drill.Plan{Steps: []drill.Step{{Kind: drill.ServerKill, Node: "d1"}}}); !r.GetOutside() || len(r.GetFaults()) != 2 {
		t.Errorf("the cluster is asked for %v", r)
	}
	// All nodes lose their VIPs with the router's daemons, and one the others, too.
	s.router = &routerFault{silences: []string{"n2"}}
	want = []*pharosv1.DrillFault{{Kind: string(drill.RouterStop), Node: "n1"}, {Kind: string(drill.RouterStop), Node: "n2"}, {Kind: injection.ControlLoss, Node: "n2"}}
	if d := cmp.Diff(want, s.faults(drill.Plan{Steps: []drill.Step{{Kind: drill.RouterStop, Node: "the router"}}}), protocmp.Transform()); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
	for _, tc := range []struct {
		step drill.Step
		err  error
		says string
	}{
		{drill.Step{Kind: drill.Kill, Node: "n3"}, drill.ErrNoNode, "n1, n2, app/app1"},
		{drill.Step{Kind: drill.RouterStop, Node: "n1"}, drill.ErrNoFault, "--router"},
		{drill.Step{Kind: drill.FarLinkDown, Node: "n1"}, drill.ErrNoFault, "--router"},
		{drill.Step{Kind: drill.SessionReset, Node: "n1"}, drill.ErrNoFault, "--router"},
	} {
		if _, err := s.Fault(tc.step.Kind, tc.step.Node); !errors.Is(err, tc.err) || !strings.Contains(err.Error(), tc.says) {
			t.Errorf("%+v: %v", tc.step, err)
		}
	}
	s.arp = true
	if _, err := s.Fault(drill.FarLinkDown, "n1"); !errors.Is(err, drill.ErrNoFault) || !strings.Contains(err.Error(), "mode arp") {
		t.Errorf("a router that has no part in the VIP: %v", err)
	}
}

// A node that cannot be asked for a while is not a drill that failed.
func TestAFaultIsAwaitedThoughItsNodeIsNotHeard(t *testing.T) {
	silent := &client.Error{Message: "n1 is not alive", Unreached: true}
	began := time.Date(2026, 12, 20, 7, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name  string
		quiet time.Duration // how long the node cannot be reached
		state string        // that it tells then
		then  error
		want  error
	}{
		{"soon heard again", 5 * time.Second, injection.Active, nil, nil},
		{"mended meanwhile, by an abort", 0, injection.Reverted, nil, nil},
		{"gone", time.Hour, "", nil, silent},
		{"refused", 0, "", errNothingBroken, errNothingBroken},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, start := &remoteFault{fault: &pharosv1.DrillFault{Kind: injection.Upgrade, Node: "n1"}}, time.Now()
				m, err := f.broken(t.Context(), func(context.Context) (answered, error) {
					if time.Since(start) < tc.quiet {
						return answered{}, silent
					}
					return answered{&pharosv1.FaultStatus{State: tc.state, BreakBegan: timestamppb.New(began), BreakDone: timestamppb.New(began)}, time.Second}, tc.then
				})
				if !errors.Is(err, tc.want) || err == nil && !m.Began.Equal(began.Add(-time.Second)) {
					t.Errorf("%+v, %v", m, err)
				}
			})
		})
	}
}

// armingNode answers that a fault is armed. When it is asked later, the fault has the given state.
type armingNode struct {
	pharosv1.ControlClient
	state, reason string
}

func (armingNode) InjectFault(context.Context, *pharosv1.InjectFaultRequest, ...grpc.CallOption) (*pharosv1.FaultStatus, error) {
	now := timestamppb.Now()
	return &pharosv1.FaultStatus{Drill: "d", State: injection.Armed, Now: now, BreakBegan: now, Until: timestamppb.New(time.Now().Add(time.Second))}, nil
}

func (n armingNode) ListFaults(context.Context, *pharosv1.ListFaultsRequest, ...grpc.CallOption) (*pharosv1.ListFaultsResponse, error) {
	return &pharosv1.ListFaultsResponse{Faults: []*pharosv1.FaultStatus{{Drill: "d", State: n.state, Error: n.reason}}}, nil
}

// A node has to answer before it cuts itself off, so the drill learns only afterwards whether that worked.
func TestAFaultThatFailsAfterItWasArmedIsAnError(t *testing.T) {
	const reason = "nft refuses the rules"
	reverts := func(ctx context.Context, _ fault.Moment, revert fault.Revert) error {
		_, err := revert(ctx)
		return err
	}
	givesUp := func(context.Context, fault.Moment, fault.Revert) error { return errors.New("the router still has n1") }
	for _, tc := range []struct {
		name  string
		state string
		body  func(context.Context, fault.Moment, fault.Revert) error
	}{
		{"the drill notices nothing", injection.Failed, reverts},
		{"the drill waits in vain for the router", injection.Failed, givesUp},
		{"the fault worked, and only the first try to revert it failed", injection.Reverted, reverts},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				// n2 passes the calls on to n1.
				s := &Cluster{nodes: []string{"n2"}, control: map[string]string{"n2": "n2:7443"}, contact: newContact(func(string) (*client.Client, error) {
					return &client.Client{ControlClient: armingNode{state: tc.state, reason: reason}}, nil
				})}
				s.drill = "d"
				silence := &remoteFault{env: s, fault: &pharosv1.DrillFault{Kind: injection.Silence, Node: "n1"}}
				err := fault.With(t.Context(), silence, tc.body)
				if tc.state == injection.Reverted {
					if err != nil {
						t.Error(err)
					}
				} else if err == nil || strings.Count(err.Error(), reason) != 1 || strings.Contains(err.Error(), "NOT reverted") {
					t.Errorf("err = %v, want the node's reason once", err)
				}
			})
		})
	}
}

func TestMigrateAsksNoNodeForAFault(t *testing.T) {
	r := new(Cluster).request(drill.Scenario{Kind: drill.Migrate}, drill.Plan{Steps: []drill.Step{{Kind: drill.Migrate}}})
	if !r.GetOutside() || len(r.GetFaults()) > 0 {
		t.Errorf("the cluster would refuse %v", r)
	}
}
