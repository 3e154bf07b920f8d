package status

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/testing/protocmp"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/node/reconcile"
)

func TestEveryAnnouncementThatIsNotMadeHasAReason(t *testing.T) {
	const web4, web6, dns = "198.51.100.1/32", "2001:db8:100::1/128", "198.51.100.2/32"
	now := time.Unix(1000, 0)
	up := func(name string, prefixes ...string) bgp.SessionStatus {
		s := bgp.SessionStatus{Neighbor: name, Established: true, State: "established", Since: now}
		for _, p := range prefixes {
			s.Announced = append(s.Announced, netip.MustParsePrefix(p))
		}
		return s
	}
	down := func(name, reason string) bgp.SessionStatus {
		return bgp.SessionStatus{Neighbor: name, State: "active", LastError: reason}
	}
	open := map[string]announce.Gate{"web": {Open: true}, "dns": {Open: true}}
	both := []bgp.SessionStatus{up("tor1", web4, web6, dns), up("tor2", web4, dns)}
	all := map[string]string{
		"web tor1 " + web4: "announced", "web tor1 " + web6: "announced", "dns tor1 " + dns: "announced",
		"web tor2 " + web4: "announced", "web tor2 " + web6: "no_next_hop", "dns tor2 " + dns: "announced",
	}
	for _, test := range []struct {
		name     string
		config   func(*config.Config)
		gates    map[string]announce.Gate
		sessions []bgp.SessionStatus
		want     map[string]string // what differs from all
	}{
		{name: "all is well", gates: open, sessions: both},
		{
			name: "a closed gate", gates: map[string]announce.Gate{"web": {Open: true}, "dns": {Reasons: []announce.Reason{{Code: announce.ReasonDraining}, {Code: announce.ReasonNoListener}}}},
			sessions: []bgp.SessionStatus{up("tor1", web4, web6), up("tor2", web4)},
			want:     map[string]string{"dns tor1 " + dns: "draining no_listener", "dns tor2 " + dns: "draining no_listener"},
		},
		{
			name: "a closed gate, and the withdrawal is under way", gates: map[string]announce.Gate{"web": {Open: true}, "dns": {Reasons: []announce.Reason{{Code: announce.ReasonDraining}}}},
			sessions: both,
			want:     map[string]string{"dns tor1 " + dns: "announced draining withdrawing", "dns tor2 " + dns: "announced draining withdrawing"},
		},
		{
			name: "the node is not selected", config: func(c *config.Config) { c.VIPs[1].Nodes = []string{"n2"} },
			gates: open, sessions: []bgp.SessionStatus{up("tor1", web4, web6), up("tor2", web4)},
			want: map[string]string{"dns tor1 " + dns: "node_not_selected", "dns tor2 " + dns: "node_not_selected"},
		},
		{
			name: "the neighbor is not selected", config: func(c *config.Config) { c.VIPs[1].Neighbors = []string{"tor2", "other"} },
			gates: open, sessions: []bgp.SessionStatus{up("tor1", web4, web6), up("tor2", web4, dns)},
			want: map[string]string{"dns tor1 " + dns: "neighbor_not_selected"},
		},
		{
			name: "a session is down", gates: open, sessions: []bgp.SessionStatus{up("tor1", web4, web6, dns), down("tor2", "connection refused")},
			want: map[string]string{"web tor2 " + web4: "session_down", "dns tor2 " + dns: "session_down"},
		},
		{
			name: "a session is not there yet", gates: open, sessions: both[:1],
			want: map[string]string{"web tor2 " + web4: "session_down", "dns tor2 " + dns: "session_down"},
		},
		{
			name: "a family that the router does not speak", gates: open,
			sessions: []bgp.SessionStatus{func() bgp.SessionStatus {
				s := up("tor1", web4, dns)
				s.Unspoken = []netip.Prefix{netip.MustParsePrefix(web6)}
				return s
			}(), both[1]},
			want: map[string]string{"web tor1 " + web6: "family_not_negotiated"},
		},
		{
			name: "an UPDATE on its way", gates: open, sessions: []bgp.SessionStatus{up("tor1", web4, web6), both[1]},
			want: map[string]string{"dns tor1 " + dns: "pending"},
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			c := nodetest.SampleConfig()
			if test.config != nil {
				test.config(&c)
			}
			self := nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2", "2001:db8:1::2")}
			state, err := plan.BGPState(c, self, func(vip string) bool { return test.gates[vip].Open })
			if err != nil {
				t.Fatal(err)
			}
			want := map[string]string{}
			maps.Copy(want, all)
			maps.Copy(want, test.want)
			got := map[string]string{}
			for a := range announcements(c, self, (&reconcile.View{Gates: test.gates}).Gate, &state, test.sessions) {
				text := ""
				if a.announced {
					text = "announced"
				}
				for _, r := range a.reasons {
					text += " " + string(r.Code)
					if r.Message == "" && r.Code != announce.ReasonDraining && r.Code != announce.ReasonNoListener {
						t.Errorf("%s has no words", r.Code)
					}
				}
				if !a.announced && len(a.reasons) > 0 {
					text = text[1:]
				}
				got[a.vip+" "+a.neighbor+" "+a.route.Prefix.String()] = text
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// The output shows the state that the speaker was given, even if that has more than the
// configuration, such as the community of a drain.
func TestAnnouncementsShowWhatTheSpeakerWasGiven(t *testing.T) {
	c := nodetest.SampleConfig()
	self := nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2")}
	state, err := plan.BGPState(c, self, func(string) bool { return true })
	if err != nil {
		t.Fatal(err)
	}
	const gracefulShutdown = 0xffff0000
	state.Neighbors[0].Routes[0].Communities = []uint32{gracefulShutdown}
	draining := map[string]announce.Gate{"web": {Reasons: []announce.Reason{{Code: announce.ReasonDraining}}}, "dns": {Open: true}}
	sessions := []bgp.SessionStatus{{Neighbor: "tor1", Established: true, Announced: []netip.Prefix{state.Neighbors[0].Routes[0].Prefix}}}
	all := slices.Collect(announcements(c, self, (&reconcile.View{Gates: draining}).Gate, &state, sessions))
	i := slices.IndexFunc(all, func(a announcement) bool { return a.vip == "web" && a.neighbor == "tor1" })
	if got := all[i]; !got.announced || len(got.reasons) > 0 || !slices.Equal(got.route.Communities, []uint32{gracefulShutdown}) {
		t.Errorf("%+v", got)
	}
	// Without it, the gate speaks.
	if got := slices.Collect(announcements(c, self, (&reconcile.View{Gates: draining}).Gate, nil, sessions))[i]; len(got.reasons) != 2 || got.reasons[1].Code != announce.ReasonWithdrawing {
		t.Errorf("%+v", got)
	}
}

func TestAnnouncementsInTheAPIsWords(t *testing.T) {
	c := nodetest.SampleConfig()
	c.Neighbors[1].ASN, c.Neighbors[1].LocalPreference = 65010, new(uint32(7))
	c.VIPs[0].Communities = []string{"65535:0", "65010:1"}
	c.VIPs[0].LargeCommunities = []string{"4200000001:1:2"}
	v := &reconcile.View{Config: c, Gates: map[string]announce.Gate{"web": {Open: true}, "dns": {Reasons: []announce.Reason{{Code: announce.ReasonDraining, Message: "m"}}}}}
	sessions := []bgp.SessionStatus{{Neighbor: "tor1", Address: netip.MustParseAddr("10.0.1.1"), ASN: 65000, Established: true, State: "established", Announced: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}}}
	described, all := describeRouting(v, nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2")}, sessions, false)
	got := &pharosv1.NodeRoutingResponse{Sessions: described, Announcements: slices.Collect(all)}
	want := &pharosv1.NodeRoutingResponse{
		Sessions: []*pharosv1.SessionStatus{{Neighbor: "tor1", Address: "10.0.1.1", Asn: 65000, State: "established", Announced: []string{"198.51.100.1/32"}}},
		Announcements: []*pharosv1.Announcement{
			{
				Vip: "web", Neighbor: "tor1", Prefix: "198.51.100.1/32", Announced: true, NextHop: "10.0.1.2", AsPath: []uint32{65010, 65010, 65010}, Med: new(uint32(50)),
				Communities: []string{"65010:1", "graceful-shutdown"}, LargeCommunities: []string{"4200000001:1:2"},
			},
			{Vip: "web", Neighbor: "tor1", Prefix: "2001:db8:100::1/128", Reasons: []*pharosv1.Reason{{Code: "no_next_hop", Message: "this node has no address of the same family as 2001:db8:100::1 to use as next hop"}}},
			{
				Vip: "web", Neighbor: "tor2", Prefix: "198.51.100.1/32", NextHop: "10.9.0.7", LocalPreference: new(uint32(7)),
				Communities: []string{"graceful-shutdown", "65010:1"}, LargeCommunities: []string{"4200000001:1:2"},
				Reasons: []*pharosv1.Reason{{Code: "session_down", Message: "there is no BGP session with this neighbor yet"}},
			},
			{Vip: "web", Neighbor: "tor2", Prefix: "2001:db8:100::1/128", Reasons: []*pharosv1.Reason{{Code: "no_next_hop", Message: "this node has no address of the same family as 2001:db8:100::1 to use as next hop"}}},
			{
				Vip: "dns", Neighbor: "tor1", Prefix: "198.51.100.2/32", NextHop: "10.0.1.2", AsPath: []uint32{65010, 65010, 65010}, Med: new(uint32(50)),
				Communities: []string{"65010:1"}, Reasons: []*pharosv1.Reason{{Code: "draining", Message: "m"}},
			},
			{
				Vip: "dns", Neighbor: "tor2", Prefix: "198.51.100.2/32", NextHop: "10.9.0.7", LocalPreference: new(uint32(7)),
				Reasons: []*pharosv1.Reason{{Code: "draining", Message: "m"}},
			},
		},
	}
	if diff := cmp.Diff(want, got, protocmp.Transform()); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}

	_, all = describeRouting(v, nodefile.Config{Name: "n1", Addresses: nodetest.Addrs("10.0.1.2")}, sessions, true)
	left := want.GetAnnouncements()
	for a := range all {
		whole := left[0]
		brief := &pharosv1.Announcement{Vip: whole.Vip, Neighbor: whole.Neighbor, Prefix: whole.Prefix, Announced: whole.Announced, Reasons: whole.Reasons}
		if diff := cmp.Diff(brief, a, protocmp.Transform()); diff != "" {
			t.Errorf("in brief (-want +got):\n%s", diff)
		}
		left = left[1:]
	}
	if len(left) > 0 {
		t.Errorf("in brief, these are missing: %v", left)
	}
}

// describeAll returns a function that describes all announcements, and returns their number.
func describeAll(tb testing.TB, neighbors int) func(brief bool) int {
	c, self := nodetest.ManyNeighbors(tb, neighbors)
	all, err := plan.BGPState(c, self, func(string) bool { return true })
	if err != nil {
		tb.Fatal(err)
	}
	view := &reconcile.View{Config: c, Handed: &all}
	return func(brief bool) (count int) {
		_, all := describeRouting(view, self, nil, brief)
		for range all {
			count++
		}
		return count
	}
}

//test:allocs
func TestAnAnnouncementIsDescribedWithFewAllocations(t *testing.T) {
	describe := describeAll(t, 20)
	if each := testing.AllocsPerRun(1, func() { describe(false) }) / float64(describe(false)); each > 3 {
		t.Errorf("%.1f allocations for each, want at most 3", each)
	}
	if each := testing.AllocsPerRun(1, func() { describe(true) }) / float64(describe(true)); each >= 1 {
		t.Errorf("%.1f allocations for each brief one, want less than 1", each)
	}
}

// BenchmarkRouting measures what 200 VIPs and 200 neighbors cost for each "pharos status".
func BenchmarkRouting(b *testing.B) {
	describe := describeAll(b, 200)
	b.ReportAllocs()
	for b.Loop() {
		describe(true)
	}
}
