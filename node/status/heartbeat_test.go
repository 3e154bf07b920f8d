package status

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/reconcile"
)

func TestHeartbeatsTellWhatIsNotServed(t *testing.T) {
	open := announce.Gate{Open: true}
	closed := func(code announce.ReasonCode) announce.Gate {
		return announce.Gate{Reasons: []announce.Reason{{Code: code}}}
	}
	hash := []uint32{member.VIPHash("a")}
	for name, c := range map[string]struct {
		v4, v6 announce.Gate
		links  []holder.Status
		unwell []uint32
		apart  *member.Apart
	}{
		"all is well":            {open, open, nil, nil, nil},
		"nothing is":             {closed(announce.ReasonDraining), closed(announce.ReasonDraining), nil, hash, nil},
		"IPv6 is not":            {open, closed(announce.ReasonNoAddress), nil, hash, member.Tell([]netip.Addr{nodetest.Web6})},
		"IPv6 is in spite of it": {open, announce.Gate{Open: true, Overruled: []announce.Reason{{Code: announce.ReasonDisk}}}, nil, hash, member.Tell([]netip.Addr{nodetest.Web6})},
		"no router takes IPv6":   {open, closed(announce.ReasonNoNeighbor), nil, nil, member.Tell([]netip.Addr{nodetest.Web6})},
		"its link has no IPv6": {open, open, []holder.Status{{VIP: "a", Addresses: []holder.AddressStatus{
			{Address: nodetest.Web4, Carrier: true}, {Address: nodetest.Web6, Interface: "eth1"},
		}}}, hash, member.Tell([]netip.Addr{nodetest.Web6})},
	} {
		addresses := map[netip.Addr]announce.Gate{nodetest.Web4: c.v4, nodetest.Web6: c.v6}
		v := &reconcile.View{
			Config: nodetest.DualStack(config.ModeBGP).Snapshot.Config, AddressGates: addresses,
			Gates: map[string]announce.Gate{"a": {Open: c.v4.Open || c.v6.Open}},
		}
		var m member.Meta
		addUnwell(&m, v, c.links, map[netip.Addr][]int{nodetest.Web4: {0}, nodetest.Web6: {0}})
		if diff := cmp.Diff(member.Meta{Unwell: c.unwell, Apart: c.apart}, m); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestANodeWithoutBGPSessionIsNoBetter(t *testing.T) {
	v := &reconcile.View{Config: nodetest.OneVIP(1, "a").Snapshot.Config, Gates: map[string]announce.Gate{"a": {Open: true}}}
	m := member.Meta{AppliedVersion: 1}
	if addUnwell(&m, v, nil, map[netip.Addr][]int{}); m.Well("a") {
		t.Error("the node calls itself well")
	}
}

func TestAnOwnersClosedVIPLeavesTheNodeReady(t *testing.T) {
	for owner, want := range map[string]bool{"shop": true, config.Platform: false} {
		v := &reconcile.View{Version: 1, Config: nodetest.OneVIP(1, "a").Snapshot.Config}
		v.Config.Owners, v.Config.Listeners[0].Owner = []config.Owner{{Name: "shop"}}, owner
		if got := ready(withoutOwnersVIPs(describeVIPs(v, nil), v)); got != want {
			t.Errorf("with a listener of %s, the node is ready: %t", config.OwnerName(owner), got)
		}
	}
}
