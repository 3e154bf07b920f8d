package status

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/endpoint"
)

func TestDescribeNamesTheSessionsThatCarryAVIP(t *testing.T) {
	snap := nodetest.OneVIP(3, "a", "b")
	now := time.Unix(1000, 0)
	v := &reconcile.View{Version: 3, Applied: true, Config: snap.Snapshot.Config, Gates: map[string]announce.Gate{
		"a": {Open: true, Since: now},
		"b": {Reasons: []announce.Reason{{Code: announce.ReasonDraining, Message: "m", Since: now}}},
	}}
	sessions := []bgp.SessionStatus{
		{Neighbor: "tor", Address: netip.MustParseAddr("10.0.1.1"), ASN: 65000, Established: true, State: "established", Since: now, Announced: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}},
		{Neighbor: "down", State: "active", Announced: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}},
	}
	got := describe(v, proxy.Status{Connections: 4, InFlight: 2}, sessions)
	if diff := cmp.Diff([]string{"tor"}, got.Vips[0].Neighbors); diff != "" {
		t.Errorf("neighbors of a: %s", diff)
	}
	if !got.Vips[0].Announcing || got.Vips[1].Announcing || got.Vips[1].Reasons[0].Code != "draining" {
		t.Errorf("gates: %v", got.Vips)
	}
	if got.Sessions[0].Asn != 65000 || got.Sessions[0].Address != "10.0.1.1" || got.Sessions[1].Since != nil {
		t.Errorf("sessions: %v", got.Sessions)
	}
	if ready(got) {
		t.Error("ready though b is not announced")
	}
	got.Vips[1].Reasons[0].Code = string(announce.ReasonNotSelected)
	if !ready(got) {
		t.Error("not ready though b is for other nodes to announce")
	}
	got.Vips = got.Vips[:1]
	if !ready(got) {
		t.Error("not ready though all is announced")
	}
	got.Vips[0].Neighbors = nil
	if ready(got) {
		t.Error("ready though no session carries the VIP")
	}
}

func TestAVIPCountsAsAnnouncedWhenARouterWasTold(t *testing.T) {
	told := bgp.SessionStatus{Neighbor: "tor", Established: true, Announced: []netip.Prefix{plan.PrefixOf(nodetest.Web4)}}
	lost := told
	lost.Established = false
	bgpVIP, arpVIP := nodetest.DualStack(config.ModeBGP).Snapshot.Config.VIPs[0], nodetest.DualStack(config.ModeARP).Snapshot.Config.VIPs[0]
	for name, c := range map[string]struct {
		vip      config.VIP
		sessions []bgp.SessionStatus
		held     []holder.Status
		want     bool
	}{
		"one address":          {bgpVIP, []bgp.SessionStatus{told}, nil, true},
		"no session":           {bgpVIP, nil, nil, false},
		"a session that ended": {bgpVIP, []bgp.SessionStatus{lost}, nil, false},
		"another VIP":          {bgpVIP, []bgp.SessionStatus{{Neighbor: "tor", Established: true, Announced: []netip.Prefix{netip.MustParsePrefix("198.51.100.9/32")}}}, nil, false},
		"held here":            {arpVIP, nil, []holder.Status{{VIP: "a", Held: true}}, true},
		"held elsewhere":       {arpVIP, nil, []holder.Status{{VIP: "a", Holder: "n2"}}, false},
	} {
		if got := announces(c.vip, c.sessions, c.held); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}

func TestTheStatusShowsAUnixSocket(t *testing.T) {
	if got := describePool(backend.PoolStatus{Servers: []backend.ServerStatus{{Address: endpoint.OfSocket("/run/app.sock")}}}).Servers[0].Address; got != "unix:/run/app.sock" {
		t.Errorf("the status has the address %s", got)
	}
}
