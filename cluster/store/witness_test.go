package store

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func TestTheLogConfirmsActiveServersWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := cluster(t, 3, nil)
		n := nodes[0]
		change := func(c fsm.Command) fsm.ActiveClaim {
			leader := leaderOf(t, nodes...)
			if err := submit(t, leader, c).Err(); err != nil {
				t.Fatal(err)
			}
			state := leader.State()
			await(t, n, "the change", func(s fsm.State) bool { return s.Revision == state.Revision })
			return fsm.ActiveClaim{Revision: state.Revision, Digest: state.ActiveDigest(), Voters: []string{"n1", "n2", "n3"}}
		}
		pools := func(address string, most int) fsm.Command {
			doc, err := config.Parse("f", fmt.Appendf(nil, `pools: [{name: db, balance: active_passive, health_check: {}, max_requests: %d,
  servers: [{name: a, address: "192.0.2.1:1"}, {name: b, address: "%s"}]}]`, most, address))
			if err != nil {
				t.Fatal(err)
			}
			return fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: doc}}
		}
		change(pools("192.0.2.2:1", 1))
		beforeFailover := change(fsm.Command{Activate: &fsm.Activate{Pool: "db", To: "a"}})
		beforeMove := change(fsm.Command{Activate: &fsm.Activate{Pool: "db", From: "a", To: "b"}})
		current := change(pools("192.0.2.3:1", 1))
		change(pools("192.0.2.3:1", 2))
		otherVoters, ahead := current, current
		otherVoters.Voters = []string{"n1", "n2"}
		ahead.Revision, ahead.Digest = current.Revision+9, "later"
		check := func(when string) {
			t.Helper()
			for name, row := range map[string]struct {
				claim fsm.ActiveClaim
				want  bool
			}{
				"a missed failover":        {beforeFailover, false},
				"a missed new address":     {beforeMove, false},
				"a missed harmless change": {current, true},
				"other voters":             {otherVoters, false},
				"a caller that is ahead":   {ahead, true},
			} {
				if got := n.Confirms(row.claim); got != row.want {
					t.Errorf("%s, %s: got %v", when, name, got)
				}
			}
		}
		check("with all entries applied")

		for _, other := range nodes[1:] {
			if err := other.stop(); err != nil {
				t.Fatal(err)
			}
		}
		n = n.restart(t)
		if err := n.Started(testContext(t)); err != nil || n.Replayed() {
			t.Fatalf("the log was replayed without a leader, or the start failed: %v", err)
		}
		check("with entries that are not known to be committed")
	})
}
