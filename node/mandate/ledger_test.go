package mandate

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/pool"
)

// Each step is a word. A letter is the agreed server: a and x have the same address, and A is a at another one. With led,
// the lease is renewed. With applied, the others have the revision, and with behind, the one before it. With removed, a member
// leaves. A duration passes. =right is what the node may do.
func TestBook(t *testing.T) {
	servers := map[string]pool.Mandate{
		"none": {},
		"a":    {Server: "a", Address: netip.MustParseAddrPort("10.0.0.1:1")},
		"x":    {Server: "x", Address: netip.MustParseAddrPort("10.0.0.1:1")},
		"A":    {Server: "a", Address: netip.MustParseAddrPort("10.0.0.3:1")},
		"b":    {Server: "b", Address: netip.MustParseAddrPort("10.0.0.2:1")},
	}
	for name, steps := range map[string]string{
		"a start needs a lease and the other nodes":    "a applied = led = applied =granted",
		"the first server of a pool is used at once":   "none led a =granted",
		"a failover waits for the other nodes":         "a led applied b = behind = applied =granted",
		"an unreachable node is waited for a term":     "a led applied b 3s led = 2s led = 1s led =granted",
		"only a confirmation ends that wait":           "a led applied b 3s led 3s = led =granted",
		"a removed member may still have a lease":      "a led applied removed b applied = 3s led 3s applied =granted",
		"a new name is no failover":                    "a led applied x =granted",
		"a new address is one":                         "a led applied A =",
		"failovers may have been missed without lease": "a led applied 6s led = applied =granted",
	} {
		t.Run(name, func(t *testing.T) {
			b, now, revision := NewLedger(Lease{}), time.Hour, uint64(1)
			var agreed pool.Mandate
			for i, step := range strings.Fields(steps) {
				if m, ok := servers[step]; ok {
					agreed = m
					revision++
				}
				passed, _ := time.ParseDuration(step)
				now += passed
				switch step {
				case "led":
					b.Renew(now, now)
				case "removed":
					b.SetMembers([]string{"n1", "n2"}, now)
					b.SetMembers([]string{"n1"}, now)
				case "applied":
					b.Applied(b.Awaited(now), now)
				case "behind":
					b.Applied(revision-1, now)
				}
				b.Agree(map[string]pool.Mandate{"db": agreed}, revision, now)
				want := agreed
				if right, ok := strings.CutPrefix(step, "="); ok {
					if want.Right = pool.Right(right); b.Lease().Pools["db"] != want {
						t.Fatalf("step %d: got %+v, want %+v", i, b.Lease().Pools["db"], want)
					}
				}
			}
		})
	}
}

func TestWitnessesAreTheFewestThatLeaveNoQuorum(t *testing.T) {
	for voters := 1; voters <= 9; voters++ {
		if rest, quorum := voters-witnessesOf(voters), voters/2+1; rest != quorum-1 {
			t.Errorf("of %d voters, %d need not confirm, and %d are a quorum", voters, rest, quorum)
		}
	}
}
