package agent

import (
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/lease"
)

// The last resort of a VIP depends on this knowledge.
func TestSurvivorsKnowWhetherTheyAreAMajority(t *testing.T) {
	for members := 2; members <= 7; members++ {
		for left := 1; left < members; left++ {
			t.Run(fmt.Sprintf("%d of %d", left, members), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					nodes, term, majority := inMemory(t, members, new(atomic.Int64)), want(0).Term, left > members/2
					for i, n := range nodes {
						w := want(uint32(i))
						w.Delay = time.Duration(members-i) * 10 * time.Millisecond
						n.SetWant("web", true, w)
					}
					time.Sleep(2 * lease.MaxTerm)
					for _, n := range nodes[left:] {
						n.stop()
					}
					time.Sleep(5 * term)
					for range 50 {
						time.Sleep(term / 10)
						for _, n := range nodes[:left] {
							s, unanswered := n.State("web")
							if named := s.Holder != "" && s.Holder != n.name; unanswered < term != majority || named && left > 1 && s.Tentative == majority {
								t.Fatalf("%s has had no answer of a majority for %s, and has the state %+v", n.name, unanswered, s)
							}
						}
					}
				})
			})
		}
	}
}

func TestANodeWithoutAMajorityOutranksNobody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := inMemory(t, 5, new(atomic.Int64))
		nodes[0].SetWant("web", true, want(1))
		nodes[1].SetWant("web", true, want(2))
		for i, best := range []string{"n2", "n2", "n1"} {
			nodes[2+i].stop()
			time.Sleep(2 * silence)
			if bidders := nodes[0].Bidders("web"); len(bidders) != 2 || bidders[0].Node != best {
				t.Errorf("%d nodes are left, and the bidders are %v; want %s first", 4-i, bidders, best)
			}
		}
	})
}

// A node that has its quorum or its link back raises its rank.
func TestWatchersLearnOfANewRank(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := inMemory(t, 3, new(atomic.Int64))
		nodes[0].SetWant("web", true, want(1))
		nodes[1].SetWant("web", true, want(0))
		time.Sleep(3 * lease.MaxTerm)
		changed := nodes[0].Changed()
		nodes[1].SetWant("web", true, want(2))
		select {
		case <-changed:
		case <-time.After(bidLife):
			t.Error("the watchers were not told")
		}
	})
}
