package plan

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/vip/link"
)

func TestTheProgramsAreAttachedToUplinksWithoutANodeAddress(t *testing.T) {
	with := func(name, address string) link.Interface {
		return link.Interface{Name: name, Addresses: []netip.Prefix{netip.MustParsePrefix(address)}}
	}
	all := []link.Interface{with("lo", "10.0.0.11/32"), with("eth0", "192.0.2.2/24"), with("eth1", "fe80::2/64"), with("eth2", "10.0.2.2/24")}
	c := config.Config{Neighbors: []config.Neighbor{
		{Interface: "eth1"}, {Address: netip.MustParseAddr("10.0.2.1")}, {Interface: "eth0", Nodes: []string{"n2"}},
	}}
	for address, want := range map[string][]string{"10.0.0.11:7443": {"eth1", "eth2"}, "192.0.2.2:7443": {"eth0", "eth1"}} {
		table, _ := SteeringTable(c, nodefile.Config{Name: "n1", Address: address}, nil, nil, all)
		if !slices.Equal(table.Interfaces, want) {
			t.Errorf("with the address %s, steering is on %v, want %v", address, table.Interfaces, want)
		}
	}
}

func TestAnswersAvoidAnUplinkWithoutCarrier(t *testing.T) {
	e := Environment{Uplinks: []string{"eth1", "eth2"}, Interfaces: []link.Interface{
		{Name: "eth1", Index: 3}, {Name: "eth2", Index: 4, Carrier: true}, {Name: "eth3", Index: 5, Carrier: true}, {Name: "eth4", Index: 6},
	}}
	table := ForwardTable(nil, nil, nodefile.Config{}, e, false)
	if want := (forward.Detour{Spare: 4, Lost: [3]uint32{3}}); table.Detour != want || !slices.Equal(table.Interfaces, e.Uplinks) {
		t.Errorf("the detour is %+v on %v, want %+v on the uplinks", table.Detour, table.Interfaces, want)
	}
}
