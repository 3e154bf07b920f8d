package balance

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestLocalizeProperties(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	stayed, left := 0, 0
	for range 20_000 {
		n := 1 + random.IntN(8)
		candidates, placed := make([]Candidate, n), make([]Placed, n)
		own, usable := 0, 0
		for i := range n {
			c := Candidate{Weight: random.IntN(4), Usable: random.IntN(3) > 0, Backup: random.IntN(5) == 0}
			candidates[i], placed[i].Remote = c, random.IntN(2) == 0
			if c.Backup {
				continue
			}
			if placed[i].Weight = c.Weight; c.Usable {
				placed[i].Available = 1
			}
			if !placed[i].Remote {
				own, usable = own+c.Weight, usable+c.Weight*int(placed[i].Available)
			}
		}
		before := Choose(candidates, false)
		if before.Tier != Primary {
			continue
		}
		after := Localize(before, placed)
		remote := func(i int) bool { return placed[i].Remote }
		var broken string
		switch stays := usable > 0 && 2*usable >= own; {
		case !slices.Equal(slices.Sorted(slices.Values(slices.Concat(after.Active, after.Remote))), before.Active):
			broken = "no server is lost or added"
		case after.Tier != before.Tier || !slices.Equal(after.Spare, before.Spare) || len(after.Active) == 0:
			broken = "zones bring no backup forward"
		case stays && slices.ContainsFunc(after.Active, remote):
			broken = "nothing crosses while half of the zone is available"
		case slices.ContainsFunc(after.Remote, func(i int) bool { return !remote(i) }):
			broken = "no local server is held back"
		case !stays && len(after.Remote) > 0:
			broken = "a weak zone gets help from all others"
		case stays:
			stayed++
		default:
			left++
		}
		if broken != "" {
			t.Fatalf("%s: %+v placed as %+v give %+v", broken, candidates, placed, after)
		}
	}
	if stayed == 0 || left == 0 {
		t.Errorf("%d cases stayed in the zone and %d left it, want both", stayed, left)
	}
}
