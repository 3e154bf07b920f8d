package reconcile

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/nodetest"
	"github.com/pharos-lb/pharos/node/tasks"
	"github.com/pharos-lb/pharos/proxy"
)

// appliedAfter offers a state, and returns how much virtual time passes until it runs.
func appliedAfter(t *testing.T, r *Reconciler, d fsm.Desired) time.Duration {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	r.Offer(d)
	if _, failure, err := r.WaitApplied(ctx, d.Revision); failure != nil || err != nil {
		t.Fatal(failure, err)
	}
	return time.Since(began)
}

func TestNodesReplaceTheirBGPSessionsInTurns(t *testing.T) {
	slower := func(c *config.Config) { c.Neighbors[0].HoldTime = time.Minute }
	for _, tt := range []struct {
		name   string
		nodes  []string
		change func(*config.Config)
		down   bool
		canary bool
		turn   time.Duration
	}{
		{name: "the first node", nodes: []string{"n2", "n1"}, change: slower},
		{name: "the second node", nodes: []string{"n1", "a", "z"}, change: slower, turn: 1},
		{name: "a neighbor for all nodes", change: slower, turn: 2},
		{name: "the fourth node", nodes: []string{"a", "b", "c", "n1"}, change: slower},
		{name: "a new name", nodes: []string{"a", "b", "n1"}, change: func(c *config.Config) { c.Neighbors[0].Name = "leaf" }, turn: 2},
		{name: "the session is down", nodes: []string{"a", "n1"}, change: slower, down: true},
		{name: "a canary", nodes: []string{"a", "n1"}, change: slower, canary: true},
		{name: "the session stays", nodes: []string{"a", "n1"}, change: func(c *config.Config) { c.Neighbors[0].ConnectRetry = time.Minute }},
		{name: "the neighbor is removed", nodes: []string{"a", "n1"}, change: func(c *config.Config) { c.Neighbors = nil }},
		{name: "no other node needs a turn", nodes: []string{"a", "n1"}, change: func(c *config.Config) { slower(c); c.Neighbors[0].Nodes = []string{"n1"} }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newFakes()
				p.sessions = []bgp.SessionStatus{{Neighbor: "tor"}}
				if !tt.down {
					p.sessions[0].Announced = []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}
				}
				r := reconcilerFor(t, p, false)
				r.SetMembers([]string{"m1", "m2", "n1"})
				before, after := nodetest.OneVIP(1, "a"), nodetest.OneVIP(2, "a")
				before.Snapshot.Config.Neighbors[0].Nodes, after.Snapshot.Config.Neighbors[0].Nodes = tt.nodes, tt.nodes
				tt.change(&after.Snapshot.Config)
				if tt.canary {
					after.Trial = &fsm.Trial{ID: "x", Canary: "n1", Began: time.Now(), Expires: time.Now().Add(time.Hour)}
				}
				appliedAfter(t, r, before)
				if took := appliedAfter(t, r, after); took != tt.turn*sessionTurn {
					t.Errorf("the node waited for %v, want %v", took, tt.turn*sessionTurn)
				}
			})
		})
	}
}

// withPeers returns the reconciler of n1, which announces a VIP like some other nodes. It also returns a function that
// makes later states, whose hold time in seconds is their version.
func withPeers(t *testing.T, p *fakes, nodes ...string) (*Reconciler, func(version uint64) fsm.Desired) {
	p.sessions = []bgp.SessionStatus{{Neighbor: "tor", Announced: []netip.Prefix{netip.MustParsePrefix("198.51.100.1/32")}}}
	r := reconcilerFor(t, p, false)
	at := func(version uint64) fsm.Desired {
		d := nodetest.OneVIP(version, "a")
		d.Snapshot.Config.Neighbors[0].Nodes, d.Snapshot.Config.Neighbors[0].HoldTime = nodes, time.Duration(version)*time.Second
		return d
	}
	appliedAfter(t, r, at(10))
	return r, at
}

func TestANewRoundOfTurnsWaitsForTheSecondNodeOfTheLastOne(t *testing.T) {
	for _, tt := range []struct {
		name  string
		nodes []string
		pause time.Duration
		want  time.Duration
	}{
		{"the first of two nodes", []string{"n1", "z"}, sessionTurn, sessionTurn},
		{"the second of two nodes", []string{"a", "n1"}, 0, 2 * sessionTurn},
		{"the last of three nodes", []string{"a", "b", "n1"}, 0, 2 * sessionTurn},
		{"the round is over", []string{"n1", "z"}, 2 * sessionTurn, 0},
		{"the only node", []string{"n1"}, 0, 0},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r, at := withPeers(t, newFakes(), tt.nodes...)
				appliedAfter(t, r, at(20))
				time.Sleep(tt.pause)
				if took := appliedAfter(t, r, at(30)); took != tt.want {
					t.Errorf("the second change took %v, want %v", took, tt.want)
				}
			})
		})
	}
}

func TestATurnForAFailedConfigurationHoldsUpNothingElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newFakes()
		r, at := withPeers(t, p, "a", "n1")
		p.mu.Lock()
		p.refuse = func(c proxy.Config) error {
			if c.Listeners[0].Name == "taken" {
				return errors.New("the port is taken")
			}
			return nil
		}
		p.mu.Unlock()
		failing := at(20)
		failing.Snapshot.Config.Listeners[0].Name = "taken"
		r.Offer(failing)
		time.Sleep(sessionTurn + retryInterval + time.Second) // The second try now waits for its turn.

		failing.Revision++
		failing.Denied = map[string]fsm.Denial{"192.0.2.7/32": {Until: time.Now().Add(time.Hour)}}
		r.Offer(failing)
		if synctest.Wait(); len(r.View().Desired.Denied) != 1 {
			t.Error("a denial waits for the turn")
		}
		if took := appliedAfter(t, r, at(30)); took != sessionTurn {
			t.Errorf("the correction waited for %v, want a whole turn", took)
		}
	})
}

func TestTheOldServersServeUntilNewHostNamesAreResolved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const slow = 700 * time.Millisecond
		z := &zone{by: map[string]string{"slow.internal": "10.0.0.1"}}
		names := resolve.New(resolve.Config{Save: func([]resolve.Known) {}, Logger: slog.New(slog.DiscardHandler), Lookup: func(ctx context.Context, q resolve.Question, early func(resolve.Answer)) resolve.Answer {
			if time.Sleep(slow); q.Name != "slow.internal" {
				<-ctx.Done()
			}
			return z.look(ctx, q, early)
		}})
		defer tasks.Start(t.Context(), func(ctx context.Context) { _ = names.Run(ctx) })()
		p := newFakes()
		p.names = names
		r := reconcilerFor(t, p, false)
		at := func(version uint64, address config.Endpoint) fsm.Desired {
			d := nodetest.OneVIP(version, "a")
			d.Snapshot.Config.Pools[0].Servers[0].Address = address
			return d
		}
		appliedAfter(t, r, at(1, "10.0.0.9:80"))
		if took := appliedAfter(t, r, at(2, "slow.internal:80")); took > slow+stepRest || len(r.proxy.Status().Pools[0].Servers) != 1 {
			t.Errorf("after %v, the proxy has the pools %v", took, r.proxy.Status().Pools)
		}

		r.Offer(at(3, "silent.internal:80"))
		time.Sleep(time.Second)
		if took := appliedAfter(t, r, at(4, "silent.internal:81")); took != discovery.NamesPatience-time.Second {
			t.Errorf("a change that came during the wait took %v", took)
		}
		if took := appliedAfter(t, r, at(5, "silent.internal:82")); took != 0 {
			t.Errorf("a change without a new name took %v", took)
		}

		r.Offer(at(6, "mistyped.internal:80"))
		time.Sleep(time.Second)
		took := appliedAfter(t, r, at(7, "10.0.0.9:80"))
		if time.Sleep(time.Minute); took != 0 || r.View().Version != 7 {
			t.Errorf("the correction took %v, and version %d runs", took, r.View().Version)
		}

		free := time.Now().Add(time.Second)
		p.mu.Lock()
		p.refuse = func(c proxy.Config) error {
			if servers := c.Pools[0].Servers; len(servers) == 0 {
				t.Error("the second try does not wait for the host name")
			} else if servers[0].Host != "" && time.Now().Before(free) {
				return errors.New("the port is taken")
			}
			return nil
		}
		p.mu.Unlock()
		r.Offer(at(8, "slow.internal:80"))
		if time.Sleep(time.Minute); r.View().Version != 8 {
			t.Errorf("after a failed try, version %d runs", r.View().Version)
		}
	})
}
