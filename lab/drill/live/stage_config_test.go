package live

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/lab/drill"
)

var (
	stageVIP = netip.MustParseAddr("2001:db8:100::1")
	oneHost  = drill.StageServersOn([]netip.Addr{netip.MustParseAddr("10.0.9.2")})
)

func usualConfig() config.Config {
	server := []config.Server{{Name: "b1", Address: "10.0.21.2:8080"}}
	return config.Config{
		VIPs: []config.VIP{
			{Name: "other", Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.1")}},
			{Name: "web", Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.1"), stageVIP}},
		},
		Listeners: []config.Listener{{Name: "web", VIP: "web", Port: 80, Pool: "web"}, {Name: "far", VIP: "other", Port: drill.StagePort, Pool: "web"}},
		Pools:     []config.Pool{{Name: "web", Servers: server}},
	}
}

// A stage is taken out of what the configuration has become, whatever it was.
func TestAStageComesAndGoes(t *testing.T) {
	before := usualConfig()
	if err := roomForStage(before, stageVIP); err != nil {
		t.Fatal(err)
	}
	with := withStageListener(withStagePool(before, stageVIP, oneHost), stageVIP)
	if !diff.Equal(before, usualConfig()) || StageLeft(before) {
		t.Error("the configuration that it was added to has changed")
	}
	l, p := with.Listeners[len(with.Listeners)-1], with.Pools[len(with.Pools)-1]
	if l.VIP != "web" || l.Port != 8070 || l.Pool != p.Name || len(p.Servers) != 5 || string(p.Servers[4].Address) != "10.0.9.2:8094" || !StageLeft(with) {
		t.Errorf("%+v\n%+v", l, p)
	}
	// With a slow start, two servers that are back do a third of what they can, and the
	// load is 95 % of what there is: what had queued up was not served in time.
	if p.SlowStart == nil || *p.SlowStart != 0 {
		t.Errorf("servers that are back have a slow start of %v, want none", p.SlowStart)
	}
	changed := with
	changed.Pools = slices.Concat(with.Pools, []config.Pool{{Name: "new"}})
	changed.Listeners = slices.Concat([]config.Listener{{Name: "new", VIP: "web", Port: 443, Pool: "new"}}, with.Listeners)
	want := usualConfig()
	want.Pools = append(want.Pools, config.Pool{Name: "new"})
	want.Listeners = append([]config.Listener{{Name: "new", VIP: "web", Port: 443, Pool: "new"}}, want.Listeners...)
	if got := withoutStage(changed); !diff.Equal(got, want) || !StageLeft(changed) {
		t.Errorf("%s", got.Excerpt())
	}
	if got := withoutStage(before); !diff.Equal(got, before) {
		t.Errorf("where there is none: %s", got.Excerpt())
	}
}

func TestRoomForStage(t *testing.T) {
	for says, change := range map[string]func(*config.Config){
		"no VIP with":                   func(c *config.Config) { c.VIPs = c.VIPs[:1] },
		"a listener named drill":        func(c *config.Config) { c.Listeners[1].Name = "drill" },
		"a pool named drill":            func(c *config.Config) { c.Pools[0].Name = "drill" },
		"already uses port 8070 of VIP": func(c *config.Config) { c.Listeners[0].Port = 8070 },
		"has min_healthy: 1, so":        func(c *config.Config) { c.VIPs[1].MinHealthy = 1 },
	} {
		c := usualConfig()
		change(&c)
		if err := roomForStage(c, stageVIP); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %q", err, says)
		} else if c.VIPs[len(c.VIPs)-1].Name == "web" && !errors.Is(err, drill.ErrNoFault) {
			t.Errorf("%v is no refusal", err)
		}
		if own := withoutStage(c); !diff.Equal(own, c) {
			t.Errorf("%q: what is not the drill's is taken out:\n%s", says, own.Excerpt())
		}
	}
}

func TestUnreached(t *testing.T) {
	well := &pharosv1.ServerStatus{Healthy: true, LastCheck: timestamppb.Now()}
	find := func(of func(server, node string) *pharosv1.ServerStatus) (out []*pharosv1.Server) {
		for _, s := range oneHost {
			found := &pharosv1.Server{Pool: "drill", Name: s.Name}
			for _, n := range []string{"n1", "n2"} {
				found.Nodes = append(found.Nodes, &pharosv1.ServerOnNode{Node: n, Status: of(s.Name, n)})
			}
			out = append(out, found)
		}
		return out
	}
	for _, tc := range []struct {
		name string
		of   func(server, node string) *pharosv1.ServerStatus
		says string
	}{
		{"all are well", func(string, string) *pharosv1.ServerStatus { return well }, ""},
		{"a firewall before one node", func(_, node string) *pharosv1.ServerStatus {
			if node == "n1" {
				return well
			}
			return &pharosv1.ServerStatus{LastReason: "connect: timeout", LastCheck: timestamppb.Now()}
		}, "n2 cannot reach the drill's servers (connect: timeout): allow TCP connections from the nodes to 10.0.9.2:8090, 10.0.9.2:8091"},
		{"one port is closed", func(server, _ string) *pharosv1.ServerStatus {
			if server == "d2" {
				return &pharosv1.ServerStatus{}
			}
			return well
		}, "n1, n2 cannot reach the drill's servers (no health check result yet): allow TCP connections from the nodes to 10.0.9.2:8091"},
		{"nobody has checked", func(string, string) *pharosv1.ServerStatus { return &pharosv1.ServerStatus{Healthy: true} }, "no health check result yet"},
		{"a node does not know them", func(string, string) *pharosv1.ServerStatus { return nil }, "no health check result yet"},
	} {
		err := unreached(find(tc.of), oneHost)
		if tc.says == "" && err != nil || tc.says != "" && (err == nil || !strings.Contains(err.Error(), tc.says)) {
			t.Errorf("%s: %v, want %q", tc.name, err, tc.says)
		}
	}
	if err := unreached(nil, oneHost); err == nil {
		t.Error("the nodes know no server, and that is well")
	}
}

func TestAllReady(t *testing.T) {
	member := func(alive, ready bool, version uint64) *pharosv1.Member {
		return &pharosv1.Member{Name: "n", Alive: alive, Ready: ready, AppliedVersion: version}
	}
	for _, tc := range []struct {
		second *pharosv1.Member
		ok     bool
	}{{member(true, true, 7), true}, {member(true, true, 6), false}, {member(true, false, 7), false}, {member(false, true, 7), false}} {
		if err := allReady([]*pharosv1.Member{member(true, true, 7), tc.second}); (err == nil) != tc.ok {
			t.Errorf("%v: %v", tc.second, err)
		}
	}
}

func TestAnHTTP3ListenerIsAddedOnlyIfThereIsNone(t *testing.T) {
	before, like := usualConfig(), netip.AddrPortFrom(stageVIP, 80)
	before.Listeners[0].Protocol = "http"
	with, err := withHTTP3(before, like, config.Certificate{Name: http3Name})
	if err != nil || !StageLeft(with) || !diff.Equal(withoutStage(with), before) {
		t.Fatalf("the listener is not added and removed: %+v, %v", with, err)
	}
	if port, exists, err := HTTP3Target(with, like); port != drill.HTTP3Port || exists || err != nil {
		t.Errorf("with a leftover: port %d, exists: %v, %v", port, exists, err)
	}
	if _, _, err := HTTP3Target(before, netip.AddrPortFrom(stageVIP, 81)); !errors.Is(err, drill.ErrNoFault) {
		t.Errorf("without an HTTP listener: %v", err)
	}
	before.Listeners = append(before.Listeners, config.Listener{VIP: "web", Port: 443, HTTP3: true})
	if port, exists, err := HTTP3Target(before, like); port != 443 || !exists || err != nil {
		t.Errorf("with the user's listener: port %d, exists: %v, %v", port, exists, err)
	}
}
