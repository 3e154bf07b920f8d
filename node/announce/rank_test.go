package announce

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// site is three nodes with a VIP and its pools a and b. A heartbeat arrives one tick after it was sent.
type site struct {
	desired fsm.Desired
	nodes   [3]siteNode
	others  []member.Meta // further members
	now     time.Time
}

type siteNode struct {
	Decider
	empty            []string
	drained, stalled bool
	revision         uint64
	heartbeat        member.Meta
}

const tick = 100 * time.Millisecond

func newSite(edit func(*config.Config)) *site {
	c := config.Config{
		VIPs:      []config.VIP{{Name: "web", Mode: config.ModeBGP, Addresses: []netip.Addr{netip.MustParseAddr("198.51.100.1")}}},
		Listeners: []config.Listener{{Name: "a", VIP: "web", Pool: "a"}, {Name: "b", VIP: "web", Pool: "b"}},
		Pools:     []config.Pool{{Name: "a"}, {Name: "b"}},
	}
	edit(&c)
	s := &site{desired: fsm.FromSnapshot(config.Snapshot{Version: 1, Config: c}), now: time.Unix(1e9, 0)}
	s.run(time.Second)
	return s
}

func role(r config.Site) func(*config.Config) { return func(c *config.Config) { c.VIPs[0].Site = r } }

func (s *site) run(d time.Duration) {
	for range d / tick {
		s.now = s.now.Add(tick)
		var heard []member.Meta
		for i := range s.nodes {
			heard = append(heard, s.nodes[i].heartbeat)
		}
		for i := range s.nodes {
			n := &s.nodes[i]
			f := Facts{
				Running: &s.desired, Needs: NeedsOf(&s.desired), Revision: n.revision, SiteDrained: n.drained, Supplies: map[string]backend.Supply{},
				Others:   slices.Concat(heard[:i], heard[i+1:], s.others),
				Sessions: func() []bgp.SessionStatus { return nil }, Lag: func(string) time.Duration { return time.Second },
				NextHops: func(config.VIP, netip.Addr) int { return 1 },
			}
			if n.stalled {
				f.Probes.Owed = time.Second
			}
			for _, name := range []string{"a", "b"} {
				pool := backend.PoolStatus{Name: name, Checked: true, Healthy: 1}
				if slices.Contains(n.empty, name) {
					pool.Healthy, f.Supplies[name] = 0, backend.Empty
				}
				f.Proxy.Pools, f.Proxy.Listeners = append(f.Proxy.Pools, pool), append(f.Proxy.Listeners, proxy.ListenerStatus{Name: name, Accepting: true})
			}
			n.Step(&f, s.now)
			n.heartbeat = member.Meta{Name: fmt.Sprint(i), AppliedVersion: 1, Revision: n.revision, Shortfalls: new(n.Shortfalls()), AllUnwell: !n.VIPs()["web"].Well()}
		}
	}
}

func (s *site) lose(pools ...string) {
	for i := range s.nodes {
		s.nodes[i].empty = pools
	}
}

func (s *site) ranks() (all []string) {
	for i := range s.nodes {
		if g := s.nodes[i].VIPs()["web"]; g.Open {
			all = append(all, g.Rank.String())
		}
	}
	return all
}

// want checks that all nodes announce with a rank.
func (s *site) want(t *testing.T, r Rank, why ReasonCode) {
	t.Helper()
	if got, reason := s.ranks(), s.nodes[0].VIPs()["web"].Demotion; !slices.Equal(got, slices.Repeat([]string{r.String()}, 3)) || reason.Code != why {
		t.Fatalf("got %q because of %+v, want %s on all nodes because of %q", got, reason, r, why)
	}
}

func TestRankOfASite(t *testing.T) {
	active, standby, plain := role(config.SiteActive), role(config.SiteStandby), role("")
	for name, c := range map[string]struct {
		edit    func(*config.Config)
		empty   []string
		drained bool
		want    Rank
		why     ReasonCode
	}{
		"standby":                          {standby, nil, false, RankStandby, ""},
		"a dead pool":                      {active, []string{"a"}, false, RankDegraded, ReasonSiteDegraded},
		"a dead pool on standby":           {standby, []string{"a"}, false, RankDegradedStandby, ReasonSiteDegraded},
		"a dead pool without the key":      {plain, []string{"a"}, false, RankActive, ""},
		"all pools dead without the key":   {plain, []string{"a", "b"}, false, RankDown, ReasonSiteDown},
		"drained":                          {standby, []string{"a"}, true, RankDrained, ReasonSiteDrained},
		"a drain does not hide dead pools": {active, []string{"a", "b"}, true, RankDown, ReasonSiteDown},
		"below min_healthy":                {func(c *config.Config) { active(c); c.VIPs[0].MinHealthy = 2 }, nil, false, RankDegraded, ReasonSiteDegraded},
		"an owner's pool on a shared VIP": {func(c *config.Config) {
			active(c)
			c.Owners, c.Listeners[0].Owner, c.Pools[0].Owner = []config.Owner{{Name: "team"}}, "team", "team"
		}, []string{"a"}, false, RankActive, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(c.edit)
			s.lose(c.empty...)
			for i := range s.nodes {
				s.nodes[i].drained = c.drained
			}
			s.run(2 * tick)
			s.want(t, c.want, c.why)
		})
	}
}

func TestNodesChangeTheirRankTogether(t *testing.T) {
	s := newSite(role(config.SiteActive))
	apart := 0
	for _, empty := range [][]string{{"a", "b"}, nil} {
		for step := range 60 {
			if step%4 == 0 && step < 12 { // Their health checks run at different times.
				s.nodes[step/4].empty = empty
			}
			if s.run(tick); len(slices.Compact(s.ranks())) != 1 {
				apart++
			}
		}
		if empty != nil {
			s.want(t, RankDown, ReasonSiteDown)
		}
	}
	if s.want(t, RankActive, ""); apart > 1 {
		t.Errorf("the ranks differed for %d ticks, and a heartbeat takes one", apart)
	}
}

func TestTheHoldDownOfASiteGrowsWhileItFlaps(t *testing.T) {
	s := newSite(role(""))
	for _, hold := range []time.Duration{2 * time.Second, 4 * time.Second, 8 * time.Second} {
		s.lose("a", "b")
		s.run(time.Second)
		s.lose()
		s.run(hold)
		s.want(t, RankDown, ReasonSiteHoldDown)
		s.run(time.Second + tick)
		s.want(t, RankActive, "")
	}

	// A restarted node has forgotten the flaps.
	s.lose("a", "b")
	s.run(time.Second)
	s.lose()
	s.nodes[2] = siteNode{}
	for s.run(tick); s.ranks()[2] == "down"; s.run(tick) {
		s.want(t, RankDown, ReasonSiteHoldDown)
	}
	s.run(tick)
	s.want(t, RankActive, "")
}

func TestANewNodeStartsWithTheRankOfItsSite(t *testing.T) {
	s := newSite(role(""))
	s.lose("a", "b")
	s.run(time.Second)
	s.nodes[2] = siteNode{} // Without health checks, its pools look healthy until it has tried them.
	s.run(time.Second)
	s.want(t, RankDown, ReasonSiteHoldDown)

	s = newSite(role(""))
	s.nodes = [3]siteNode{{drained: true, revision: 9}, {drained: true, revision: 9}, {drained: true, revision: 9}}
	s.run(time.Second)
	s.nodes[2] = siteNode{revision: 1} // It is still copying the log.
	s.run(time.Second)
	s.want(t, RankDrained, ReasonSiteDrained)
}

func TestASiteWhoseNodesAllHangIsDown(t *testing.T) {
	s := newSite(role(""))
	for i := range s.nodes {
		s.nodes[i].stalled = true
	}
	s.run(3 * time.Second)
	s.want(t, RankDown, ReasonSiteDown)
}

func TestNoRankBesideThePreviousRelease(t *testing.T) {
	s := newSite(role(""))
	s.others = []member.Meta{{Name: "old", AppliedVersion: 1, AllUnwell: true}}
	s.lose("a", "b")
	s.run(5 * time.Second)
	s.want(t, RankActive, "")
}

func TestADeadSiteThatFailsClosedWithdraws(t *testing.T) {
	s := newSite(func(c *config.Config) { c.VIPs[0].FailOpen, c.VIPs[0].MinHealthy = new(false), 1 })
	s.lose("a", "b")
	if s.run(5 * time.Second); len(s.ranks()) > 0 {
		t.Errorf("announced as %q", s.ranks())
	}
}
