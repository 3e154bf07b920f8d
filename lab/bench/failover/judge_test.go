package failover

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestFaults(t *testing.T) {
	away := turn("pharos-arp", Kill, 1, 0, 0, 0)
	away.Returned = false
	theirsAway := turn("keepalived-1s", Kill, 1, 0, 0, 0)
	theirsAway.Returned = false
	invalid := turn("keepalived-1s", Link, 2, 0, 0, 0)
	invalid.Invalid = []string{"the prober was late"}
	none := []string{}
	for _, tt := range []struct {
		name  string
		turns []Turn
		want  []string
	}{
		{"all is well", []Turn{turn("pharos-arp", Silence, 1, 400*ms, 200, 0), turn("keepalived-1s", Silence, 1, 396*ms, 198, 0)}, none},
		{"theirs is worse", []Turn{turn("pharos-arp", Silence, 1, 250*ms, 125, 0), turn("keepalived-1s", Silence, 1, 3000*ms, 1500, 9)}, none},
		{
			"the worst turn misses the goal, the middle one does not",
			[]Turn{turn("pharos-bgp", Kill, 1, 2*ms, 1, 0), turn("pharos-bgp", Kill, 2, 2*ms, 1, 0), turn("pharos-bgp", Kill, 3, 122*ms, 61, 0)},
			[]string{"pharos-bgp, kill: the longest gap was 122 ms, and the goal is at most 120 ms"},
		},
		{
			"one lease is held to more than the other",
			[]Turn{turn("pharos-arp", Silence, 1, 252*ms, 126, 0), turn("pharos-arp-100ms", Silence, 1, 252*ms, 126, 0)},
			[]string{"pharos-arp-100ms, silence: the longest gap was 252 ms, and the goal is at most 250 ms"},
		},
		{
			"a planned stop fails none",
			[]Turn{turn("pharos-bgp", Stop, 1, 2*ms, 1, 0)},
			[]string{"pharos-bgp, stop: 1 new connections failed in the worst turn, and the goal is at most 0"},
		},
		{
			"nor does the return, of whatever it was",
			[]Turn{turn("pharos-bgp", Freeze, 1, 0, 0, 2)},
			[]string{"pharos-bgp, back: 2 new connections failed in the worst turn, and the goal is at most 0"},
		},
		{
			"nor does a partition's end",
			[]Turn{turn("pharos-arp", Partition, 1, 402*ms, 201, 1)},
			[]string{
				"pharos-arp, partition: the longest gap was 402 ms, and the goal is at most 400 ms",
				"pharos-arp, heal: 1 new connections failed in the worst turn, and the goal is at most 0",
			},
		},
		{
			"slower than keepalived's default by more than can be told apart",
			[]Turn{turn("pharos-arp", Silence, 1, 205*ms, 100, 0), turn("keepalived-1s", Silence, 1, 200*ms, 100, 0)},
			[]string{"pharos-arp, silence: the median of the longest gaps is 205 ms, and for keepalived-1s it is 200 ms"},
		},
		{
			"the default need not be as fast as keepalived at its fastest, the fastest must",
			[]Turn{turn("pharos-arp", Silence, 1, 205*ms, 100, 0), turn("pharos-arp-100ms", Silence, 1, 205*ms, 100, 0), turn("keepalived-50ms", Silence, 1, 160*ms, 80, 0)},
			[]string{"pharos-arp-100ms, silence: the median of the longest gaps is 205 ms, and for keepalived-50ms it is 160 ms"},
		},
		{
			"more than keepalived loses",
			[]Turn{turn("pharos-arp", Stop, 1, 20*ms, 10, 0), turn("keepalived-1s", Stop, 1, 18*ms, 9, 0)},
			[]string{
				"pharos-arp, stop: 10 new connections failed in the worst turn, and the goal is at most 0",
				"pharos-arp, stop: the median number of failed new connections is 10, compared with 9 for keepalived-1s",
			},
		},
		{"not back", []Turn{away}, []string{"pharos-arp, back: in 1 of 1 turns the node did not carry traffic again in time"}},
		{"whether keepalived is back is not judged", []Turn{theirsAway}, none},
		{
			"what shows nothing is no pass, whoever it is of",
			[]Turn{invalid, turn("keepalived-1s", Link, 1, 0, 0, 0)},
			[]string{"keepalived-1s, link: the measurement failed: link, round 2: the prober was late", "keepalived-1s, back: the measurement failed: link, round 2: the prober was late"},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if diff := cmp.Diff(tt.want, faultsOf(figuresOf(tt.turns))); diff != "" {
				t.Errorf("(-want +got):\n%s", diff)
			}
		})
	}
}

// Each row of each contender that is ours has a goal: none can pass unseen.
func TestEachRowHasAGoal(t *testing.T) {
	ours := 0
	for _, c := range Contenders() {
		for _, f := range Faults() {
			for _, row := range []Row{Row(f), f.after()} {
				_, ok := goals(c, row)
				if want := c.Ours && f.hits(c); ok != want {
					t.Errorf("%s, %s: a goal %v, want %v", c.Name, row, ok, want)
				}
				if ok {
					ours++
				}
			}
		}
		for _, name := range append(c.Beside, c.NotWorseThan...) {
			if other := contender(name); other.Segment != c.Segment || other.Ours || len(other.Beside) > 0 {
				t.Errorf("%s is beside %s, which is no baseline of it", c.Name, name)
			}
		}
	}
	if ours == 0 {
		t.Error("no contender is ours")
	}
}
