package uplink

import (
	"errors"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/link"
)

var self = nodefile.Config{Name: "n1", Address: "10.0.0.11:7443", Addresses: nodetest.Addrs("10.0.0.11", "2001:db8::11", "10.0.1.2", "127.0.0.1")}

func machine() ([]link.Interface, error) {
	with := func(name string, addresses ...string) link.Interface {
		i := link.Interface{Name: name}
		for _, a := range addresses {
			i.Addresses = append(i.Addresses, netip.MustParsePrefix(a))
		}
		return i
	}
	return []link.Interface{
		with("lo", "127.0.0.1/8", "10.0.0.11/32", "2001:db8::11/128", "198.51.100.1/32"),
		with("eth1", "10.0.1.2/24", "2001:db8:1::2/64", "fe80::2/64"), with("eth2", "10.0.2.2/24"),
	}, nil
}

// secrets opens each password but "rotated".
type secrets struct{ plan.Secrets }

func (secrets) OpenSecret(_, sealed string) (string, error) {
	if sealed == "rotated" {
		return "", errors.New("no key opens it")
	}
	return sealed, nil
}

// uplinks returns a configuration with one neighbor for each ASN.
func uplinks(asns ...uint32) (c config.Config) {
	for i, asn := range asns {
		c.Neighbors = append(c.Neighbors, config.Neighbor{
			Name: fmt.Sprint("leaf", i+1), Address: netip.AddrFrom4([4]byte{10, 0, byte(i + 1), 1}), ASN: asn, LocalASN: 65010, AnnounceNode: new(true),
		})
	}
	return c
}

// network runs a keeper against routers that accept some ASNs. A session needs a second to come up.
type network struct {
	keeper  *Keeper
	accepts []uint32
	now     time.Time
	peering *Peering
	began   map[string]time.Time // by session
	saved   []config.Neighbor
}

func newNetwork(proven []config.Neighbor, accepts ...uint32) *network {
	n := &network{accepts: accepts, now: time.Unix(1e9, 0), saved: proven}
	n.keeper = NewKeeper(self, secrets{}, machine, proven, func(p []config.Neighbor) { n.saved = p })
	return n
}

func sessionOf(n config.Neighbor) string { return fmt.Sprint(n.Name, ":", n.ASN) }

func (n *network) sessions() (up []bgp.SessionStatus) {
	for _, b := range n.peering.In(config.Config{}).Neighbors {
		if slices.Contains(n.accepts, b.ASN) && n.now.Sub(n.began[sessionOf(b)]) >= time.Second && len(n.peering.Routes[b.Name]) > 0 {
			up = append(up, bgp.SessionStatus{Neighbor: b.Name, Established: true, Announced: []netip.Prefix{n.peering.Routes[b.Name][0].Prefix}})
		}
	}
	return up
}

// run runs a configuration for a minute, and returns for how long the node was unreachable.
func (n *network) run(running, agreed config.Config) (unreachable time.Duration) {
	const tick = 250 * time.Millisecond
	for end := n.now.Add(time.Minute); n.now.Before(end); n.now = n.now.Add(tick) {
		n.peering = n.keeper.Step(running, agreed, n.sessions, n.now)
		began := map[string]time.Time{}
		for _, b := range n.peering.In(config.Config{}).Neighbors {
			began[sessionOf(b)] = since(n.began[sessionOf(b)], true, n.now)
		}
		if n.began = began; len(n.sessions()) == 0 {
			unreachable += tick
		}
	}
	return unreachable
}

func describe(neighbors []config.Neighbor) string {
	var all []string
	for _, n := range neighbors {
		all = append(all, sessionOf(n))
	}
	return strings.Join(all, " ")
}

func TestKeptSettingsAreReportedAtOnce(t *testing.T) {
	n := newNetwork(nil, 1)
	n.run(uplinks(1, 1), uplinks(1, 1))
	n.keeper.Step(uplinks(9, 9), uplinks(9, 9), n.sessions, n.now)
	if got := n.keeper.Warning(n.now); !strings.Contains(got, "keeps the previous settings of neighbor leaf2") {
		t.Errorf("the warning is %q", got)
	}
}

func TestNoChangeCutsANodeOff(t *testing.T) {
	renamed, silent := uplinks(1, 1), uplinks(1, 1)
	for i := range 2 {
		renamed.Neighbors[i].Name += "x"
		silent.Neighbors[i].AnnounceNode = new(false)
	}
	for name, tt := range map[string]struct {
		from, to     config.Config
		unreachable  time.Duration
		using, saved string
		warning      string
	}{
		"both sessions restart":       {from: uplinks(1, 1), to: uplinks(2, 2), using: "leaf1:2 leaf2:2", saved: "leaf1:2 leaf2:2"},
		"both are renamed":            {from: uplinks(1, 1), to: renamed, using: "leaf1x:1 leaf2x:1", saved: "leaf1x:1 leaf2x:1"},
		"one is removed":              {from: uplinks(1, 1), to: uplinks(1), using: "leaf1:1", saved: "leaf1:1"},
		"one is mistyped":             {from: uplinks(1, 1), to: uplinks(1, 9), using: "leaf1:1 leaf2:9", saved: "leaf1:1 leaf2:9"},
		"the last good one follows":   {from: uplinks(1, 9), to: uplinks(9, 9), using: "leaf2:9 leaf1:1", saved: "leaf1:1 leaf2:9", warning: "no session with the new settings"},
		"both are mistyped":           {from: uplinks(1, 1), to: uplinks(9, 9), using: "leaf1:9 leaf2:1", saved: "leaf1:1 leaf2:1", warning: "no session with the new settings"},
		"both are removed":            {from: uplinks(1, 1), using: "leaf1:1 leaf2:1", saved: "leaf1:1 leaf2:1", warning: "--confirm"},
		"announce_node is turned off": {from: uplinks(1, 1), to: silent, using: "leaf1:1 leaf2:1", saved: "leaf1:1 leaf2:1", warning: "--confirm"},
		"the only one restarts":       {from: uplinks(1), to: uplinks(2), unreachable: time.Second, using: "leaf1:2", saved: "leaf1:2"},
		"the only one is mistyped": {
			from: uplinks(1), to: uplinks(9), unreachable: patience + 1250*time.Millisecond, using: "leaf1:1", saved: "leaf1:1", warning: "no session with the new settings",
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNetwork(nil, 1, 2)
			n.run(tt.from, tt.from)
			if got := n.run(tt.to, tt.to); got != tt.unreachable {
				t.Errorf("the node was unreachable for %s, want %s", got, tt.unreachable)
			}
			if using, saved := describe(n.peering.Neighbors), describe(n.saved); using != tt.using || saved != tt.saved {
				t.Errorf("it uses %q and has saved %q, want %q and %q", using, saved, tt.using, tt.saved)
			}
			if got := n.keeper.Warning(n.now); !strings.Contains(got, tt.warning) || got != "" && tt.warning == "" {
				t.Errorf("the warning is %q, want %q", got, tt.warning)
			}
			if got := newNetwork(n.saved, 1, 2).run(tt.to, tt.to); got > time.Second+tt.unreachable {
				t.Errorf("after a restart, the node was unreachable for %s", got)
			}
		})
	}
}

func TestANodeFollowsRoutersThatAreChangedAfterIt(t *testing.T) {
	for _, c := range [][2]config.Config{{uplinks(1), uplinks(2)}, {uplinks(1, 1), uplinks(2, 2)}} {
		n := newNetwork(nil, 1)
		n.run(c[0], c[0])
		n.run(c[1], c[1])
		n.accepts = []uint32{2}
		if n.run(c[1], c[1]); describe(n.peering.Neighbors) != describe(c[1].Neighbors) {
			t.Errorf("the node uses %q, want %q", describe(n.peering.Neighbors), describe(c[1].Neighbors))
		}
	}
}

func TestOnlyATrialEndsTheAnnouncements(t *testing.T) {
	two, none := uplinks(1, 1), config.Config{}
	n := newNetwork(nil, 1)
	n.run(two, two)
	if n.run(none, two); n.peering != nil {
		t.Fatalf("during the trial, the node uses %q", describe(n.peering.Neighbors))
	}
	if got := n.run(two, two); got != time.Second {
		t.Errorf("after the rollback, the node was unreachable for %s", got)
	}
	n.run(none, two)
	if n.run(none, none); n.peering != nil || n.saved != nil {
		t.Errorf("after the confirmation, the node uses %v and has saved %v", n.peering, n.saved)
	}
}

func TestTheClustersConfigurationTakesOverTheSessionsOfANewNode(t *testing.T) {
	c := uplinks(1, 1)
	n := newNetwork(c.Neighbors, 1)
	n.run(config.Config{}, config.Config{})
	before := n.peering
	if got := n.run(c, c); got != 0 || before == nil || n.peering != before {
		t.Errorf("the node was unreachable for %s, and went from %v to %v", got, before, n.peering)
	}
}

func TestAPasswordThatCannotBeOpenedIsNotKept(t *testing.T) {
	old := uplinks(1)
	old.Neighbors[0].Password = "rotated"
	n := newNetwork(old.Neighbors, 1)
	if n.run(config.Config{}, config.Config{}); n.peering != nil || n.saved != nil {
		t.Errorf("the node uses %v and has saved %v", n.peering, n.saved)
	}
}

func TestOwnRoutesAreBareAndHaveNextHopsOnTheLink(t *testing.T) {
	c := uplinks(1, 1)
	c.Neighbors[0].Communities, c.Neighbors[0].ASPathPrepend, c.Neighbors[0].MED = []string{"no-export"}, 3, new(uint32(5))
	c.Neighbors[1].AnnounceNode = nil
	c.VIPs = []config.VIP{{Name: "web", Mode: config.ModeBGP, Addresses: nodetest.Addrs("198.51.100.1")}}
	n := newNetwork(nil, 1)
	n.run(c, c)
	state, err := plan.BGPState(n.peering.In(c), self, func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	state = n.peering.AddTo(state.GracefulShutdown())
	want := []bgp.Route{
		{Prefix: netip.MustParsePrefix("10.0.0.11/32"), NextHop: netip.MustParseAddr("10.0.1.2")},
		{Prefix: netip.MustParsePrefix("2001:db8::11/128"), NextHop: netip.MustParseAddr("2001:db8:1::2")},
	}
	if got := state.Neighbors[0].Routes; len(got) != 3 || !reflect.DeepEqual(got[:2], want) {
		t.Errorf("leaf1 gets %+v, want %+v and the VIP", got, want)
	}
	if got := state.Neighbors[1].Routes; len(got) != 1 || got[0].NextHop != netip.MustParseAddr("10.0.2.2") {
		t.Errorf("leaf2 gets %+v, want only the VIP, with the next hop 10.0.2.2", got)
	}
}

func TestAVIPIsNeverTheNodesOwnAddress(t *testing.T) {
	interfaces, _ := machine()
	if got := onLoopback(self, interfaces, nodetest.Addrs("2001:db8::11")); !slices.Equal(got, nodetest.Addrs("10.0.0.11")) {
		t.Errorf("got %v", got)
	}
}
