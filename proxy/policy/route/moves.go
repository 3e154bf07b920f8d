package route

import (
	"slices"
	"sync"
)

// moves finds the guards that a request reaches because its rule rewrites the path: if /api becomes /, then /api/admin is
// a way to the /admin of the same pool.
type moves struct {
	direct   map[string]bool // the pools that get paths as clients send them
	watched  []bool          // by rule: it rewrites paths for such a pool
	compared sync.Map        // whether a pair's first rule rewrites all its paths into the second one
}

// newMoves returns nil if no rewritten path can reach a guard.
func newMoves(rules []Rule, a *Access) *moves {
	m := &moves{direct: map[string]bool{}, watched: make([]bool, len(a.Guards))}
	guarded := false
	for i := None; i < len(a.Guards); i++ {
		if g := a.guard(i); g.Moves == nil {
			guarded = guarded || i != None && rules[i].namesPath() && g.own().restricts()
			for _, pool := range g.Pools {
				m.direct[pool] = true
			}
		}
	}
	for i, g := range a.Guards {
		m.watched[i] = g.Moves != nil && slices.ContainsFunc(g.Pools, func(pool string) bool { return m.direct[pool] })
	}
	if !guarded || !slices.Contains(m.watched, true) {
		return nil
	}
	return m
}

func (r *Rule) namesPath() bool { return r.Path != "" && (r.PathKind != Prefix || r.Path != "/") }

// Watches reports whether a rule rewrites paths in such a way that [Table.Move] must see them.
func (t *Table) Watches(rule int) bool {
	if t.sharing != nil {
		return rule != None && t.sharing.watches(rule)
	}
	return t.moves != nil && rule != None && t.moves.watched[rule]
}

// Move extends a decision by the guards of the path to which its rule rewrites the request.
func (t *Table) Move(r Request, d Decision, path []byte) Decision {
	if t.sharing != nil {
		return t.sharing.extend(r, d, path, true)
	}
	i := t.inquire(t.host(r.Host()), r, d)
	i.moved = true
	if plain(path) {
		i.resource(path, t.find(i.host, path, r))
		return i.decision()
	}
	s := scratches.Get().(*scratch)
	defer scratches.Put(s)
	for m := range (traitsOf(path) & lax).subsets {
		reading, ok := normalise(s.a[:0], path, m)
		if i.unclear = i.unclear || !ok; ok {
			i.resource(reading, t.find(i.host, reading, r))
		}
	}
	return i.decision()
}

// reaches reports whether the guard of a rule holds for the paths that mover has rewritten. It does not if it protects
// other servers, or if mover is an exception because it rewrites all its paths into that rule.
func (t *Table) reaches(mover, rule int) bool {
	if rule == None || !t.rules[rule].namesPath() {
		return false
	}
	from, to := t.access.guard(mover), t.access.guard(rule)
	shared := slices.ContainsFunc(from.Pools, func(pool string) bool { return slices.Contains(to.Pools, pool) })
	if to.Moves != nil || !shared && !to.Refuses {
		return false
	}
	pair := [2]int{mover, rule}
	into, known := t.moves.compared.Load(pair)
	if !known {
		outer := widened(t.rules[rule])
		into = new(comparer).pathInside(from.Moves, &outer)
		t.moves.compared.Store(pair, into)
	}
	return !into.(bool)
}
