package bgp

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRoutesOfAGracefulShutdownAreValidAndTheOriginalStays(t *testing.T) {
	med, highest, preference, lowest := uint32(7), uint32(1<<32-1), uint32(200), uint32(0)
	plain := route(vip4, "10.0.1.2")
	plain.MED, plain.Communities = &med, []uint32{1}
	long, preferred := plain, plain
	long.Prepend = 16
	preferred.LocalPref = &preference
	for name, tt := range map[string]struct {
		asn    uint32 // the router's ASN
		before Route
		change func(*Route)
	}{
		"another AS":              {65000, plain, func(r *Route) { r.Prepend = 3 }},
		"another AS, a long path": {65000, long, func(r *Route) { r.Prepend = 19 }},
		"one AS":                  {65010, plain, func(r *Route) { r.LocalPref = &lowest }},
		"one AS, a preference":    {65010, preferred, func(r *Route) { r.LocalPref = &lowest }},
	} {
		t.Run(name, func(t *testing.T) {
			// The second neighbor is of another kind. Each neighbor is decided by
			// itself.
			before := state(neighbor(1, tt.asn, 65010, tt.before), neighbor(2, 65000, 65010, plain), neighbor(3, 65010, 65010, plain))
			after := before.GracefulShutdown()
			if err := after.Validate(); err != nil {
				t.Fatal(err)
			}
			want := tt.before
			want.Communities, want.MED = []uint32{1, 65535 << 16}, &highest
			tt.change(&want)
			same := cmp.Options{cmp.Comparer(func(a, b netip.Prefix) bool { return a == b }), cmp.Comparer(func(a, b netip.Addr) bool { return a == b })}
			if diff := cmp.Diff(want, after.Neighbors[0].Routes[0], same); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(tt.before, before.Neighbors[0].Routes[0], same); diff != "" {
				t.Errorf("the state that it was made of (-want +got):\n%s", diff)
			}
		})
	}
}

// A router that has a second path prefers it, and keeps the path that is about to
// go.
func TestFRRPrefersAnotherWayAfterAGracefulShutdown(t *testing.T) {
	for name, router := range map[string]struct {
		asn        int
		preference uint32
	}{
		"of another AS": {65000, 0}, // FRR sets it by the community
		"of our AS":     {65010, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := startRouter(t, routerConfig{index: 1, asn: router.asn, remote: 65010})
			s := startSpeaker(t)
			// There are two paths to the same VIP. If nothing else decides, FRR
			// prefers the older one.
			leaving, staying := neighbor(1, uint32(router.asn), 65010, route(vip4, "10.0.1.2")), neighbor(2, uint32(router.asn), 65010, route(vip4, "10.0.1.3"))
			staying.Address = netip.MustParseAddr("fd00:1::1")
			reconcile(t, s, state(leaving))
			best := func() (hop string, of int, left *path) {
				paths := r.paths("ipv4", vip4)
				for i, p := range paths {
					if p.Best.Overall {
						hop = p.Nexthops[0].IP
					}
					if p.Nexthops[0].IP == "10.0.1.2" {
						left = &paths[i]
					}
				}
				return hop, len(paths), left
			}
			eventually(t, "the first way in FRR", func() bool { hop, _, _ := best(); return hop == "10.0.1.2" })
			reconcile(t, s, state(leaving, staying))
			eventually(t, "both ways in FRR", func() bool { _, of, _ := best(); return of == 2 })

			shut := state(leaving).GracefulShutdown()
			shut.Neighbors = append(shut.Neighbors, staying)
			reconcile(t, s, shut)
			var left *path
			eventually(t, "FRR to prefer the other way, and to keep this one", func() bool {
				hop, of, p := best()
				left = p
				return hop == "10.0.1.3" && of == 2
			})
			if left.Community.String != "graceful-shutdown" || left.LocalPref == nil || *left.LocalPref != router.preference {
				t.Errorf("what FRR has received: %+v", *left)
			}
		})
	}
}

// From best to worst: each rank, and then a draining node of that rank.
func TestRanksKeepTheirOrder(t *testing.T) {
	for _, own := range []Route{{}, {Prepend: 16, LocalPref: new(uint32(1<<32 - 1))}, {Prepend: 1, LocalPref: new(uint32(6))}} {
		longest, lowest := -1, uint64(1<<32)
		for rank := range 6 {
			between, within := own, own
			between.Demote(rank, false)
			within.Demote(rank, true)
			preference := uint64(100)
			if within.LocalPref != nil {
				preference = uint64(*within.LocalPref)
			}
			if between.Prepend <= longest || preference >= lowest || preference == 0 || within.Prepend != own.Prepend {
				t.Errorf("rank %d of %+v: %d copies after %d, preference %d after %d", rank, own, between.Prepend, longest, preference, lowest)
			}
			staying := between.Prepend
			if between.shut(false); between.Prepend <= staying {
				t.Errorf("rank %d of %+v: a draining node has no longer path", rank, own)
			}
			longest, lowest = between.Prepend, preference
		}
		if longest >= 50 {
			t.Errorf("a path has %d copies", longest)
		}
	}
}
