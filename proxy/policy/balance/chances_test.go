package balance

import (
	"math"
	"testing"
)

func TestChancesAreThoseOfTheAlgorithm(t *testing.T) {
	for name, row := range map[Algorithm]struct{ want [3]float64 }{
		RoundRobinName: {[3]float64{.25, .5, .25}},
		RandomTwo:      {[3]float64{.25, .5, .25}},
		LeastConn:      {[3]float64{0, 2. / 3, 1. / 3}}, // the first member is busy
	} {
		members := []Member{{ID: 1, Weight: 1, Load: &Load{}}, {ID: 2, Weight: 2, Load: &Load{}}, {ID: 3, Weight: 1, Load: &Load{}}}
		p := New(Config{Algorithm: name}, members, nil)
		if name == LeastConn {
			members[0].Load.Begin()
		}
		for i, got := range Chances(p, 0, 0, len(members)) {
			if math.Abs(got-row.want[i]) > .08 {
				t.Errorf("%s: member %d has %.3f, want %.3f", name, i, got, row.want[i])
			}
		}
		if r, ok := p.(*RoundRobin); ok && r.Position() != 0 {
			t.Errorf("asking has used up %d turns", r.Position())
		}
	}
	members := []Member{{ID: 1, Weight: 1, Load: &Load{}}, {ID: 2, Weight: 1, Load: &Load{}}}
	p := New(Config{Algorithm: SourceHash}, members, nil)
	for key := range uint64(8) {
		key = mix(key)
		if got := Chances(p, key, 0, 2); got[p.Pick(key, 0)] != 1 {
			t.Errorf("key %x goes to %d for certain, and not with chances of %v", key, p.Pick(key, 0), got)
		}
	}
}
