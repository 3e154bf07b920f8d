package reconcile

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/node/announce"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

const (
	announced = "announce [198.51.100.1/32]"
	withdrawn = "announce []"
)

// lacking returns the heartbeat of a node that has no server in these pools.
func lacking(pools ...string) member.Meta {
	m := member.Meta{Name: "n2", AppliedVersion: 1, Shortfalls: new(member.Shortfalls)}
	for _, pool := range pools {
		m.Shortfalls.Add(member.Need{Pool: pool})
		m.Shortfalls.Add(member.Need{Pool: pool, MinHealthy: 1})
	}
	return m
}

func (p *fakes) lack(r *Reconciler, pools ...string) {
	p.mu.Lock()
	p.empty = pools
	p.mu.Unlock()
	r.Wake()
}

func (p *fakes) session(established bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sessions = []bgp.SessionStatus{{Neighbor: "tor", Established: established}}
}

func hear(r *Reconciler, all ...member.Meta) {
	others := func() []member.Meta { return all }
	r.others.Store(&others)
	r.Wake()
}

// announcing runs a reconciler until it announces its VIP beside a node that lacks nothing.
func announcing(t *testing.T, d fsm.Desired) (*fakes, *Reconciler) {
	p := newFakes()
	r := reconcilerFor(t, p, false)
	hear(r, lacking())
	r.Offer(d)
	time.Sleep(time.Minute)
	p.take()
	return p, r
}

func TestWhoWithdrawsForLackOfServers(t *testing.T) {
	minHealthy := func(v *config.VIP) { v.MinHealthy = 1 }
	unwell, older, previous := lacking(), lacking(), member.Meta{Name: "n2", AppliedVersion: 1}
	unwell.AllUnwell, older.AppliedVersion = true, 0
	for name, c := range map[string]struct {
		edit      func(*config.VIP)
		here      []string
		other     member.Meta
		withdraws bool
	}{
		"the other node has the pool":               {nil, []string{"shop"}, lacking(), true},
		"the pool is down everywhere":               {nil, []string{"shop"}, lacking("shop"), false},
		"another pool is down everywhere":           {nil, []string{"app", "shop"}, lacking("app"), true},
		"the same with min_healthy":                 {minHealthy, []string{"app", "shop"}, lacking("app"), true},
		"min_healthy is missed everywhere":          {minHealthy, []string{"app"}, lacking("app"), false},
		"each node has a pool that the other lacks": {nil, []string{"shop"}, lacking("app"), false},
		"the other node does not announce":          {nil, []string{"shop"}, unwell, false},
		"it runs an older configuration":            {nil, []string{"shop"}, older, false},
		"the previous release says nothing":         {nil, []string{"shop"}, previous, false},
		"it does with min_healthy":                  {minHealthy, []string{"shop"}, previous, true},
		"the pool belongs to no listener":           {nil, []string{"spare"}, lacking(), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p, r := announcing(t, nodetest.TwoPools(1, c.edit))
				hear(r, c.other)
				p.lack(r, c.here...)
				time.Sleep(time.Minute)
				if journal := p.take(); slices.Equal(journal, []string{withdrawn}) != c.withdraws || len(journal) > 1 {
					t.Errorf("journal %q, want a withdrawal: %v", journal, c.withdraws)
				}
			})
		})
	}
}

func TestACanaryKeepsItsVIPOnlyForThePoolsOfItsOwner(t *testing.T) {
	for owner, withdraws := range map[string]bool{config.Platform: false, "shop": false, "blog": true} {
		synctest.Test(t, func(t *testing.T) {
			d := nodetest.TwoPools(1, nil)
			c := d.Snapshot.Config
			d.Snapshot.Config = config.Config{VIPs: c.VIPs, Neighbors: c.Neighbors, Owners: []config.Owner{{Name: "blog"}, {Name: "shop"}}}.
				With("shop", config.Config{Listeners: c.Listeners, Pools: c.Pools})
			began := time.Now().Add(time.Second)
			p, r := announcing(t, d.WithTrials(&fsm.Trial{ID: "t", Owner: owner, Canary: "n1", Began: began, Expires: began.Add(time.Hour)}))
			p.lack(r, "shop")
			time.Sleep(time.Minute)
			if journal := p.take(); slices.Equal(journal, []string{withdrawn}) != withdraws || len(r.View().Trials) != 1 {
				t.Errorf("with the canary of %q, the journal is %q, want a withdrawal: %v", owner, journal, withdraws)
			}
		})
	}
}

// The nodes check a server at different times, so each restart of a pool's only server makes them differ twice.
func TestAServerThatFailsForAllNodesMovesNoVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := announcing(t, nodetest.TwoPools(1, nil))
		for range 5 {
			p.lack(r, "shop")
			time.Sleep(fakeLag)
			hear(r, lacking("shop"))
			time.Sleep(time.Minute)
			hear(r, lacking())
			time.Sleep(fakeLag)
			p.lack(r)
			time.Sleep(time.Second)
		}
		wantJournal(t, p)
	})
}

func TestANodeWithoutServersStepsInOnlyWhileNoOtherIsBetter(t *testing.T) {
	for _, failOpen := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p, r := announcing(t, nodetest.TwoPools(1, func(v *config.VIP) { v.FailOpen = &failOpen }))
			p.lack(r, "shop")
			time.Sleep(fakeLag + announce.FailOpenDelay + time.Millisecond)
			wantJournal(t, p, withdrawn)
			if got := r.View().Gates["a"].Reasons; len(got) != 1 || got[0].Code != announce.ReasonNoServer {
				t.Errorf("reasons %v", got)
			}
			r.Offer(nodetest.TwoPools(2, func(v *config.VIP) { v.FailOpen = &failOpen }))
			wantJournal(t, p, "listen [http-a]") // The other node has not applied it yet.

			hear(r)
			wantJournal(t, p, announced)
			back := lacking()
			back.AppliedVersion = 2
			hear(r, back)
			wantJournal(t, p, withdrawn)

			p.lack(r)
			wantJournal(t, p)
			time.Sleep(announce.HoldDownMax)
			wantJournal(t, p, announced)
		})
	}
}

func TestANodeThatStartsWithoutServersWaitsForHeartbeats(t *testing.T) {
	for _, heard := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p := newFakes()
			p.empty = []string{"shop"}
			r := reconcilerFor(t, p, false)
			r.Offer(nodetest.TwoPools(1, nil))
			time.Sleep(announce.HearingPatience / 2)
			if journal := p.take(); slices.Contains(journal, announced) {
				t.Errorf("before any heartbeat: %q", journal)
			}
			if heard {
				hear(r, lacking())
			}
			time.Sleep(announce.HearingPatience)
			if journal := p.take(); slices.Contains(journal, announced) == heard {
				t.Errorf("a better node was heard: %v, journal %q", heard, journal)
			}
		})
	}
}

func TestANodeThatWasCutOffDoesNotTakeItselfForTheLastOne(t *testing.T) {
	for _, othersLive := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			p, r := announcing(t, nodetest.TwoPools(1, nil))
			p.session(false)
			hear(r)
			p.lack(r, "app", "shop")
			time.Sleep(time.Minute)
			wantJournal(t, p, withdrawn)

			p.session(true)
			time.Sleep(announce.ReturnPatience / 2)
			wantJournal(t, p)
			if othersLive {
				hear(r, lacking())
			}
			time.Sleep(announce.ReturnPatience)
			if journal := p.take(); slices.Contains(journal, announced) == othersLive {
				t.Errorf("other nodes live: %v, journal %q", othersLive, journal)
			}
		})
	}
}

func TestAPoolBelowMinHealthyEverywhereHidesNoOtherFault(t *testing.T) {
	o := well()
	o.Short, o.MinHealthy, o.FailOpen, o.Lacks, o.OthersWell = []string{"app"}, 2, true, true, true
	g := announce.Gate{}.Step(o, time.Unix(1, 0))
	if !g.Well() || !slices.Equal(announce.Codes(g.Overruled), []announce.ReasonCode{announce.ReasonTooFewHealthy}) {
		t.Errorf("gate %+v", g)
	}
}

func TestAnotherNodesFailureIsConfirmedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, r := announcing(t, nodetest.TwoPools(1, nil))
		hear(r, lacking("shop"))
		time.Sleep(time.Minute)
		synctest.Wait()
		if !slices.Equal(p.confirmed, []string{"shop"}) {
			t.Errorf("confirmed %q", p.confirmed)
		}
	})
}

func TestServersThatAnswerNoFlowInTheKernelAreDoubted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u unanswered
		for i, step := range []struct {
			counts  forward.Counts
			doubted bool
		}{{forward.Counts{Flows: 5}, false}, {forward.Counts{Flows: 6, Answers: 3}, false}, {forward.Counts{Flows: 6, Answers: 3}, false}, {forward.Counts{Flows: 7, Answers: 3}, true}} {
			time.Sleep(stepInterval)
			status := func() forward.Status {
				return forward.Status{Services: []forward.ServiceStatus{{Name: "l", Counts: step.counts}}}
			}
			if got := u.look(map[string]string{"l": "db"}, status, time.Now()); slices.Equal(got, []string{"db"}) != step.doubted {
				t.Errorf("step %d: %q", i, got)
			}
		}
	})
}
