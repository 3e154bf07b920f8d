package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
)

// scale runs a Weigher in virtual time, as the reconciler does, and records the changes of one route and the notices.
type scale struct {
	Weigher
	facts   WeightFacts
	open    map[netip.Addr]bool
	session bgp.SessionStatus
	watched netip.Addr
	at      time.Duration
	last    uint64
	log     []string
}

var firstVIP, secondVIP = netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("192.0.2.2")

func newScale() *scale {
	s := &scale{open: map[netip.Addr]bool{}, watched: firstVIP, session: bgp.SessionStatus{Neighbor: "tor", Established: true}}
	s.facts = WeightFacts{
		Self: "n1", Steered: true, Open: func(a netip.Addr) bool { return s.open[a] },
		Sessions: func() []bgp.SessionStatus { return []bgp.SessionStatus{s.session} },
		Config: &config.Config{
			VIPs:      []config.VIP{{Mode: config.ModeBGP, Addresses: []netip.Addr{firstVIP}}},
			Neighbors: []config.Neighbor{{Name: "tor", SlowStart: 40 * time.Second}, {Name: "other"}},
			Nodes:     []config.Node{{Name: "n1", Weight: 5}},
		},
	}
	return s
}

// run steps now, and then only when the Weigher asks for it.
func (s *scale) run(seconds int) {
	zero, end := time.Unix(1000, 0), s.at+time.Duration(seconds)*time.Second
	for ; s.at <= end; s.at = s.Next.Sub(zero) {
		shifts := s.Shifts
		s.Step(s.facts, zero.Add(s.at))
		var sent uint64
		if s.open[s.watched] {
			sent = s.Bandwidths.Of("tor", s.watched)
		}
		if sent != s.last {
			s.log = append(s.log, fmt.Sprintf("%gs=%g", s.at.Seconds(), float64(sent)/weightUnit))
		} else if shifts != s.Shifts {
			s.log = append(s.log, fmt.Sprintf("%gs!", s.at.Seconds()))
		}
		if s.last = sent; s.Next.IsZero() {
			break
		}
	}
	s.at = end
}

// settle opens the gate, waits for the full weight, and starts the record again at 0 s.
func (s *scale) settle() {
	s.open[firstVIP] = true
	s.run(60)
	s.at, s.log = 0, nil
}

func TestTheBandwidthOfARouteOverTime(t *testing.T) {
	const ramp = "0s=1 9s! 10s=2 19s! 20s=3 29s! 30s=4 39s! 40s=5" // "!" is a notice
	for name, c := range map[string]struct {
		story func(*scale)
		want  string
	}{
		"a start":            {func(s *scale) { s.run(0); s.open[firstVIP] = true }, ramp},
		"a gate opens again": {func(s *scale) { s.settle(); clear(s.open); s.run(0); s.open[firstVIP] = true }, "0s=0 " + ramp},
		"a lost session": {func(s *scale) {
			s.settle()
			s.session.Established, s.session.Flaps = false, 1
			s.run(0)
			s.session.Established = true
		}, ramp},
		"a late session": {func(s *scale) {
			s.session.Established, s.open[firstVIP] = false, true
			s.run(45)
			s.session.Established = true
		}, "0s=1 54s! 55s=2 64s! 65s=3 74s! 75s=4 84s! 85s=5"},
		"a failure on the ramp": {func(s *scale) { s.open[firstVIP] = true; s.run(15); clear(s.open) }, "0s=1 9s! 10s=2 15s=0"},
		"an upgrade": {func(s *scale) {
			s.facts.TakingOver = true
			s.run(0)
			s.open[firstVIP] = true
			s.run(1)
			s.facts.TakingOver = false
		}, "0s=5"},
		"a new VIP": {func(s *scale) {
			s.settle()
			s.facts.Config.VIPs[0].Addresses, s.watched, s.last = []netip.Addr{firstVIP, secondVIP}, secondVIP, 0
			s.run(1)
			s.open[secondVIP] = true
		}, "1s=5"},
		"a new weight":             {func(s *scale) { s.settle(); s.facts.Config.Nodes[0].Weight = 9 }, "0s! 1s=9"},
		"another node's weight":    {func(s *scale) { s.settle(); s.facts.Config.Nodes[0].Name = "n2" }, "0s! 1s=1"},
		"no steering":              {func(s *scale) { s.facts.Steered, s.open[firstVIP] = false, true }, "0s=5"},
		"steering fails meanwhile": {func(s *scale) { s.open[firstVIP] = true; s.run(15); s.facts.Steered = false }, "0s=1 9s! 10s=2 39s! 40s=5"},
		"slow_start is removed":    {func(s *scale) { s.open[firstVIP] = true; s.run(5); s.facts.Config.Neighbors[0].SlowStart = 0 }, "0s=1 5s! 6s=5"},
		"a very short slow_start":  {func(s *scale) { s.facts.Config.Neighbors[0].SlowStart, s.open[firstVIP] = time.Second, true }, "0s=1 1s=5"},
		"weights are removed":      {func(s *scale) { s.settle(); s.facts.Config = &config.Config{VIPs: s.facts.Config.VIPs} }, "0s! 1s=0"},
		"weights are introduced": {func(s *scale) {
			weighted := s.facts.Config
			s.facts.Config = &config.Config{VIPs: weighted.VIPs}
			s.settle()
			s.facts.Config = weighted
		}, "0s! 1s=5"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScale()
			c.story(s)
			s.run(100)
			if !slices.Equal(s.log, strings.Fields(c.want)) || !s.Next.IsZero() || !s.Bandwidths.Uniform() {
				t.Errorf("got %v with the next step at %v, want %s and none", s.log, s.Next, c.want)
			}
		})
	}
}

func TestOnlyTheRoutesThatReturnStartSlowly(t *testing.T) {
	s := newScale()
	s.facts.Config.VIPs[0].Addresses = []netip.Addr{firstVIP, secondVIP}
	s.settle()
	s.open[secondVIP] = true
	s.run(0)
	got := []uint64{s.Bandwidths.Of("tor", secondVIP), s.Bandwidths.Of("tor", firstVIP), s.Bandwidths.Of("other", secondVIP)}
	if want := []uint64{1e6, 5e6, 5e6}; !slices.Equal(got, want) {
		t.Errorf("the returning route, another VIP and a neighbor without slow_start have %v, want %v", got, want)
	}
}
