package route

import "slices"

// entrance applies the platform's refusals of whole hosts to the owners' rules. Such a refusal is a wall. A rule that lets
// some clients in, whatever the path, is a gate: "only the office may enter". A wall without hosts, and without a gate for
// the request's host, is for unknown hosts, and refuses none of an owner.
type entrance struct {
	table *Table // the walls and the rules that let clients past them, under their indexes among the platform's rules
	gated *Table // the hosts of the gates
}

// takesWholeHosts reports whether a rule has no condition other than on the host.
func (r *Rule) takesWholeHosts() bool {
	hostless := *r
	hostless.HostRegex = ""
	return !r.namesPath() && hostless.conditionKey() == ""
}

// newEntrance returns nil if the platform has no wall.
func newEntrance(platform *Table) *entrance {
	a := Access{Guards: make([]Guard, len(platform.rules))}
	rules, both, gated := make([]Rule, len(platform.rules)), newDraft(0), newDraft(0)
	both.listed = platform.listed
	for i, g := range platform.access.Guards {
		r := platform.rules[i]
		switch {
		case r.namesPath():
			continue
		case g.Refuses && r.takesWholeHosts():
			a.Guards[i].Refuses = true
		case !g.admits() || slices.ContainsFunc(r.When, func(w When) bool { return w.Pool != "" }):
			continue
		case !r.takesWholeHosts():
			gated.add(i, Rule{Hosts: r.Hosts, HostRegex: r.HostRegex})
		}
		r.Path, r.PathKind = "", ""
		rules[i] = r
		both.add(i, r)
	}
	if a.coversAll(Guard{}) {
		return nil
	}
	t := both.table()
	t.rules = rules
	return &entrance{table: t.With(a), gated: gated.table()}
}

// refusal returns the wall that refuses a request, or None. e may be nil.
func (e *entrance) refusal(r Request) int {
	if e == nil {
		return None
	}
	wall := e.table.Decide(r).Rule
	switch {
	case wall == None || !e.table.access.guard(wall).Refuses:
		return None
	case !e.table.rules[wall].namesHost() && e.gated.find(e.gated.host(r.Host()), nil, r) == None:
		return None
	}
	return wall
}
