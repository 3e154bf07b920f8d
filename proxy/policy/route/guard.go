package route

import "slices"

// CheckKind is a kind of check that a rule can demand of requests.
type CheckKind uint8

// The kinds, in the order in which requests pass them.
const (
	Ban CheckKind = iota
	BodySize
	Limits // This is a rule's first limit. The others follow, since an inner rule can replace each one alone.
)

// MostLimits is how many limits a rule can have.
const MostLimits = 8

// The kinds after the limits.
const (
	PlatformLogin CheckKind = Limits + MostLimits + iota // a Login of the platform for an owner's rule; only a Check has this kind
	Login
	Firewall
	CheckKinds // the number of kinds
)

// IsLimit reports whether the kind is one of a rule's limits.
func (k CheckKind) IsLimit() bool { return Limits <= k && k < Limits+MostLimits }

// Guard describes how a rule restricts access, so that no request can bypass it.
type Guard struct {
	Refuses bool // all its requests get an error
	// Checks identify the checks that its requests must pass. Equal numbers of one kind stand for equal checks; 0: none.
	Checks [CheckKinds]int32
	// Inherited marks the checks that are the listener's or an outer rule's. They do not guard what this rule matches.
	Inherited [CheckKinds]bool
	// Replaces marks the kinds that the rule inherits from no outer rule, and Lifts has single checks that it does not inherit.
	Replaces [CheckKinds]bool
	Lifts    []int32
	// Fixed says that the rule has a fixed response, so a firewall has nothing to protect.
	Fixed bool
	// Redirects says that the rule only sends clients elsewhere, so it gives access to nothing.
	Redirects bool
	// Forwards says that the rule passes paths to something that may interpret them differently, such as a server.
	Forwards bool
	Pools    []string // the pools to which it forwards
	// Moves is nil unless the rule rewrites paths. It then has a Path that matches all results.
	Moves *Rule
}

// own returns the guard without what it has inherited.
func (g Guard) own() Guard {
	for kind, inherited := range g.Inherited {
		if inherited {
			g.Checks[kind] = 0
		}
	}
	return g
}

// heritable returns the part of the guard that inner rules inherit. A refusal's limits and ban are for the refused.
func (g Guard) heritable() Guard {
	g.Checks[Ban] = 0
	if g.Refuses {
		g.Refuses, g.Checks = false, [CheckKinds]int32{Login: g.Checks[Login]}
	}
	return g
}

// passTo reduces the guard to what a rule inside it inherits.
func (g *Guard) passTo(inner *Guard) {
	*g = g.heritable()
	for kind, check := range g.Checks {
		if check != 0 && (inner.Replaces[kind] || slices.Contains(inner.Lifts, check)) {
			g.Checks[kind] = 0
		}
	}
}

// restricts reports whether the guard keeps any request out.
func (g Guard) restricts() bool { return g.Refuses || g.Checks != [CheckKinds]int32{} }

// admits reports whether requests that pass the guard get a resource.
func (g Guard) admits() bool { return !g.Refuses && !g.Redirects }

// covers reports whether a request that passes g has passed all checks that other requires.
func (g Guard) covers(other Guard) bool {
	for i, check := range other.Checks {
		if check != 0 && check != g.Checks[i] {
			return false
		}
	}
	return !other.Refuses
}

// Access says how a table reads paths, and what guards its rules have. The zero value is Strict without guards.
type Access struct {
	Normalization Normalization
	Guards        []Guard // by rule; nil: all rules have Unmatched
	Unmatched     Guard   // the guard for requests that match no rule
}

func (a *Access) guard(rule int) *Guard {
	if rule == None || a.Guards == nil {
		return &a.Unmatched
	}
	return &a.Guards[rule]
}

// coversAll reports whether a request that passes g could get past no guard.
func (a *Access) coversAll(g Guard) bool {
	return g.covers(a.Unmatched) && !slices.ContainsFunc(a.Guards, func(other Guard) bool { return !g.covers(other) })
}

// With returns a table of the same rules with these guards and this normalization.
func (t *Table) With(a Access) *Table {
	if t.sharing != nil {
		return t.sharing.with(a)
	}
	other := *t
	other.access = a
	if other.guarded = !a.coversAll(Guard{}); other.guarded {
		other.repeatable = repeatableOf(t.rules)
		other.testsTexts = slices.ContainsFunc(t.rules, func(r Rule) bool { return len(r.When) > 0 })
		other.testsMethods = slices.ContainsFunc(t.rules, func(r Rule) bool { return len(r.Methods) > 0 })
		other.moves = newMoves(t.rules, &a)
		other.overlaps = newOverlaps(t.rules, &a, t.listed)
	}
	return &other
}
