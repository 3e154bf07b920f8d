package balance

import "slices"

// ChooseActive selects the one server that gets all requests with [ActivePassive]. That is the
// first of the preferred candidates that is usable, and otherwise the one that [Choose] puts first.
// A preferred index may be -1, which stands for none.
//
// A candidate that is still unchecked counts as usable for the choice, so that the order in which
// first checks end moves nothing. If the chosen server is not usable, the tier is FailOpen or None, and
// active still names it. active is -1 if no candidate has a weight. There are no spare servers,
// since a refused connection must not reach a second database.
func ChooseActive(candidates []Candidate, preferred []int, failOpen bool) (c Choice, active int) {
	hopeful := slices.Clone(candidates)
	for i := range hopeful {
		hopeful[i].Usable = hopeful[i].Usable || hopeful[i].Pending
	}
	usual := Choose(hopeful, true)
	if usual.Tier == None {
		return usual, -1
	}
	active = usual.Active[0]
	for _, i := range preferred {
		if i >= 0 && hopeful[i].Weight > 0 && (hopeful[i].Usable || usual.Tier == FailOpen) {
			active = i
			break
		}
	}
	switch {
	case candidates[active].Usable:
		return Choice{Tier: Primary, Active: []int{active}}, active
	case failOpen:
		return Choice{Tier: FailOpen, Active: []int{active}}, active
	}
	return Choice{Tier: None}, active
}
