package pool

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
)

// zoned returns a pool of a node in the zone e, with the servers e0, e1, ... and w0, w1, ...
func zoned(checked bool, east, west int) Spec {
	s := spec(checked)
	s.Zone = "e"
	for i := range east + west {
		zone, n := "e", i
		if i >= east {
			zone, n = "w", i-east
		}
		s.Servers = append(s.Servers, ServerSpec{Name: fmt.Sprint(zone, n), Zone: zone, Address: addr(fmt.Sprintf("10.0.0.%d:80", i+1)), Weight: 1})
	}
	return s
}

// checkAll gives the servers enough results to change their health.
func (r *rig) checkAll(ok bool, names string) {
	for name := range strings.FieldsSeq(names) {
		for range 2 {
			r.Observe(r.server(name), ok, "", time.Now())
		}
	}
	r.after(0)
}

// wantFirst asserts which servers are the first choice of some request.
func (r *rig) wantFirst(what, who string) {
	r.t.Helper()
	var got []string
	for range 200 {
		sel := r.Select(nil, 0, Now())
		got = append(got, sel.Next().Name)
	}
	slices.Sort(got)
	if got := strings.Join(slices.Compact(got), " "); got != who {
		r.t.Errorf("%s: requests go to %q, want %q", what, got, who)
	}
}

func TestANodeLeavesItsZoneBelowHalfOfItsWeight(t *testing.T) {
	s := zoned(true, 4, 1)
	live(t, s, func(r *rig) {
		r.wantFirst("before any check", "e0 e1 e2 e3")
		r.checkAll(true, "w0 e0")
		r.wantFirst("most are not checked yet", "e0")
		r.checkAll(true, "e1 e2 e3")
		r.checkAll(false, "e0 e1")
		r.wantFirst("half", "e2 e3")
		if r.Working() != 3 || r.Persisted([]byte("w0")) == nil || r.member("w0").ZoneUse != Reserve || r.Warning() != "" {
			t.Errorf("w0 must count and keep its sessions: %d work, use %q, warning %q", r.Working(), r.member("w0").ZoneUse, r.Warning())
		}
		if w := r.Outlook(0, nil, Now())[4]; w.Share != 0 || !strings.Contains(w.Why, "is in zone w") {
			t.Errorf("the outlook of w0 is %v, %q", w.Share, w.Why)
		}
		s.Servers[2].State = health.Draining
		r.Update(filled(s))
		r.wantFirst("one more is drained", "e3 w0")
		if r.member("w0").ZoneUse != Crossing || !strings.Contains(r.Warning(), "zone e") {
			t.Errorf("use %q, warning %q", r.member("w0").ZoneUse, r.Warning())
		}
		s.Servers[3].Weight = 3
		r.Update(filled(s))
		r.wantFirst("the last one has half of the weight", "e3")
	})
}

func TestSlowStartDelaysTheReturnToAZoneButNeverCausesLeavingIt(t *testing.T) {
	s := zoned(true, 4, 1)
	s.Health.SlowStart = 100 * time.Second
	small := s
	small.Servers = s.Servers[3:]
	live(t, small, func(r *rig) {
		r.checkAll(true, "e3 w0")
		r.Update(filled(s))
		r.checkAll(true, "e0 e1 e2")
		r.wantFirst("three cold servers were added", "e0 e1 e2 e3")
		r.checkAll(false, "e0 e1 e2 e3")
		r.checkAll(true, "e0 e1 e2 e3")
		for second := range 50 {
			if second == 40 {
				r.wantFirst("less than half warm", "e0 e1 e2 e3 w0")
			}
			for _, m := range r.Members() {
				r.send(m.Name, good)
			}
			r.after(time.Second)
		}
		r.wantFirst("half warm", "e0 e1 e2 e3")
	})
}

func TestRetriesReachEveryZone(t *testing.T) {
	for _, algorithm := range []balance.Algorithm{balance.RoundRobinName, balance.LeastConn, balance.RandomTwo, balance.Latency, balance.First} {
		s := zoned(false, 100, 100)
		s.Balance.Algorithm = algorithm
		live(t, s, func(r *rig) {
			zones := func() (all string) {
				for _, name := range walk(r.Pool) {
					all += name[:1]
				}
				return all
			}
			if got := zones(); got != "ee"+strings.Repeat("we", 7) {
				t.Errorf("%s: attempts go to the zones %s", algorithm, got)
			}
			for _, m := range r.Members()[:100] {
				r.send(m.Name, Outcome{Kind: ConnectFailed})
			}
			if got := zones(); got[0] != 'w' || !r.Spills() {
				t.Errorf("%s: after all of the zone have refused, attempts go to %s", algorithm, got)
			}
			if r.Refusing() {
				t.Errorf("%s: the pool counts as unreachable, although another zone works", algorithm)
			}
		})
	}
}

func TestBackupsComeAfterOtherZones(t *testing.T) {
	s := zoned(true, 2, 1)
	s.Servers[1].Backup = true
	live(t, s, func(r *rig) {
		r.checkAll(true, "e0 e1 w0")
		if got := walk(r.Pool); !slices.Equal(got, []string{"e0", "w0", "e1"}) {
			t.Errorf("attempts go to %v", got)
		}
		r.checkAll(false, "e0")
		r.wantFirst("the local primary is down", "w0")
	})
}

func TestAFullZoneSpillsOnlyWhenAllItsServersAreFull(t *testing.T) {
	s := zoned(false, 20, 2)
	s.Limits.ServerMaxInFlight = 1
	for i := range s.Servers {
		s.Servers[i].MaxInFlight = 1
	}
	live(t, s, func(r *rig) {
		if limit := r.Limits.Gate().Limit(); limit != 22 {
			t.Errorf("the pool admits %d requests, want 22", limit)
		}
		got := ""
		for range 22 {
			sel := r.Select(nil, 0, Now())
			for next := sel.Next(); next != nil; next = sel.Next() {
				if r.Begin(next) {
					got += next.Name[:1]
					break
				}
			}
		}
		if got != strings.Repeat("e", 20)+"ww" {
			t.Errorf("requests went to the zones %s", got)
		}
	})
}
