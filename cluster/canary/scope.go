package canary

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

// Scope is the traffic that a change touches. Other traffic is evidence neither for the change nor against it.
type Scope struct {
	watches map[Subject]*watch
	// wide says that the change concerns the node as a whole, so that any server that fails on the canary alone counts.
	wide bool
}

// watch is one comparison of the canary with the other nodes.
type watch struct {
	of []Subject // the counts that are summed up
	// instead is what the other nodes are measured by, if the subject gets no traffic in their configuration.
	instead []Subject
	needed  bool // the change is not kept without enough requests here
	removed bool // only the other nodes have the subject; of[0] is the subject itself
}

// everything is the subject of a change that concerns all traffic.
var everything = Subject{"all", "listeners"}

// ScopeOf returns what the change from one valid configuration to another touches.
func ScopeOf(from, to config.Config) Scope {
	b := scoping{
		Scope: Scope{watches: map[Subject]*watch{}}, from: from.Index(), to: to.Index(), used: poolsInUse(from),
		routes: map[string]diff.Change{}, pools: map[string]bool{}, certificates: map[string]bool{}, listeners: map[string]bool{},
	}
	for _, c := range diff.Changes(from, to) {
		b.note(c, to)
	}
	for _, p := range to.Pools {
		if p.TLS != nil && b.certificates[p.TLS.Certificate] {
			b.pools[p.Name] = true
		}
	}
	// A pool that only stands by, such as one with the weight 0, gets no requests to wait for.
	inUse := poolsInUse(to)
	for name := range b.pools {
		b.watch(Subject{Pool, name}, inUse[name])
	}
	for i := range to.Listeners {
		b.listener(&to.Listeners[i])
	}
	return b.Scope
}

// scoping builds a Scope. Its maps have what was added or changed, by name; routes also has the removals.
type scoping struct {
	Scope
	from, to                       *config.Index
	used                           map[string]bool // the pools that got requests before
	routes                         map[string]diff.Change
	listeners, pools, certificates map[string]bool
}

func (b *scoping) watch(s Subject, needed bool) *watch {
	if b.watches[s] == nil {
		b.watches[s] = &watch{of: []Subject{s}}
	}
	w := b.watches[s]
	w.needed = w.needed || needed
	return w
}

func (b *scoping) note(c diff.Change, to config.Config) {
	removal := c.Action == diff.ActionRemove
	switch c.Kind {
	case diff.KindRoute:
		b.routes[c.Name] = c
	case diff.KindCertificate:
		b.certificates[c.Name] = true
	case diff.KindPool, diff.KindServer:
		if pool, _, _ := strings.Cut(c.Name, "/"); b.to.Pool(pool) != nil {
			b.pools[pool] = true
		}
	case diff.KindListener:
		if !removal {
			// The certificates and the order of routes may belong to one of several owners: see listener.
			b.listeners[c.Name] = slices.ContainsFunc(c.Fields, func(f string) bool { return !isField(f, "tls.certificates", "order of routes") })
		} else if was := b.from.Listener(c.Name); !slices.ContainsFunc(to.Listeners, func(l config.Listener) bool {
			return l.VIP == was.VIP && l.Port == was.Port && b.from.Listener(l.Name) == nil // only renamed
		}) {
			b.watch(Subject{Listener, c.Name}, false).removed = true
		}
	case diff.KindVIP, diff.KindNeighbor, diff.KindNode, diff.KindSteering, diff.KindAccessLog, diff.KindTracing:
		subject := everything
		if c.Kind == diff.KindVIP {
			subject = Subject{c.Kind, c.Name}
		}
		var all []Subject
		for i := range to.Listeners {
			if l := &to.Listeners[i]; subject == everything || l.VIP == c.Name {
				all = append(all, Subject{Listener, l.Name})
				b.watch(Subject{Listener, l.Name}, false)
			}
		}
		b.watch(subject, len(all) > 0).of, b.wide = all, true
	}
}

// listener adds what the change touches of a listener of the new configuration.
func (b *scoping) listener(l *config.Listener) {
	self, rest := Subject{Listener, l.Name}, Subject{Route, l.Name + "/"}
	was := b.from.Listener(l.Name)
	if was == nil {
		was = &config.Listener{}
	}
	// part has the owners whose requests may now take another way through the listener.
	part, needed, loses := map[string]bool{}, false, false
	var gained []string // pools that get requests from new routes or from the listener itself
	before := make(map[string]*config.Route, len(was.Routes))
	for i := range was.Routes {
		r := &was.Routes[i]
		before[r.Name] = r
		if s := (Subject{Route, l.Name + "/" + r.Name}); b.routes[s.Name].Action == diff.ActionRemove {
			b.watches[s] = &watch{of: []Subject{s, rest}, removed: true}
			part[r.Owner], loses = true, true
		}
	}
	var common []*config.Route
	for i := range l.Routes {
		r := &l.Routes[i]
		s, old := Subject{Route, l.Name + "/" + r.Name}, before[r.Name]
		c, changed := b.routes[s.Name]
		if old != nil {
			common = append(common, r)
		}
		if changed || b.anyPool(&config.Listener{Routes: l.Routes[i : i+1]}) {
			b.watch(s, changed)
		}
		if slices.ContainsFunc(c.Fields, selects) || changed && old == nil {
			part[r.Owner], loses = true, loses || old != nil
		}
		if !changed {
			continue
		}
		for pool, share := range shares(r) {
			if old == nil {
				gained = append(gained, pool)
			} else if share > shares(old)[pool] {
				b.gains(pool, s)
			}
		}
	}
	for i := range was.Routes {
		if r := &was.Routes[i]; b.routes[l.Name+"/"+r.Name].Action != diff.ActionRemove {
			if common[0].Name != r.Name { // reordered
				part[r.Owner], needed = true, true
			}
			common = common[1:]
		}
	}
	now, earlier := certificatesOf(l), certificatesOf(was)
	for _, name := range slices.Concat(slices.Collect(maps.Keys(now)), slices.Collect(maps.Keys(earlier))) {
		if now[name] != earlier[name] || b.certificates[name] {
			part[cmp.Or(b.to.OwnerOf(diff.KindCertificate, name), b.from.OwnerOf(diff.KindCertificate, name))], needed = true, true
		}
	}
	own, ownBefore := withoutRoutes(l), withoutRoutes(was).Pools()
	if b.anyPool(own) {
		part[l.Owner] = true
	}
	gained = append(gained, slices.DeleteFunc(own.Pools(), func(p string) bool { return slices.Contains(ownBefore, p) })...)

	whole := b.listeners[l.Name] || b.watches[self] != nil
	if !whole && len(part) == 0 {
		return
	}
	w := b.watch(self, b.listeners[l.Name])
	if all := slices.Concat(was.Routes, l.Routes); !whole && slices.ContainsFunc(all, func(r config.Route) bool { return !part[r.Owner] }) {
		mine := map[Subject]bool{}
		for i := range all {
			if part[all[i].Owner] {
				mine[Subject{Route, l.Name + "/" + all[i].Name}] = true
			}
		}
		if loses || part[l.Owner] {
			mine[rest] = true
		}
		w.of = slices.Collect(maps.Keys(mine))
	}
	w.needed = w.needed || needed && len(w.of) > 0
	for i := range l.Routes {
		if before[l.Routes[i].Name] == nil {
			b.watch(Subject{Route, l.Name + "/" + l.Routes[i].Name}, true).instead = w.of
		}
	}
	for _, pool := range gained {
		b.gains(pool, w.of...)
	}
}

// gains notes that a pool gets requests that the other nodes count for the given subjects.
func (b *scoping) gains(pool string, from ...Subject) {
	if w := b.watch(Subject{Pool, pool}, true); !b.used[pool] {
		w.instead = append(slices.Clone(w.instead), from...)
		slices.SortFunc(w.instead, bySubject)
		w.instead = slices.Compact(w.instead)
	}
}

// anyPool reports whether a listener sends requests to a pool that has changed.
func (b *scoping) anyPool(l *config.Listener) bool {
	return len(b.pools) > 0 && slices.ContainsFunc(l.AllPools(), func(p string) bool { return b.pools[p] })
}

func withoutRoutes(l *config.Listener) *config.Listener {
	bare := *l
	bare.Routes = nil
	return &bare
}

func certificatesOf(l *config.Listener) map[string]bool {
	names := map[string]bool{}
	if l.TLS != nil {
		for _, name := range l.TLS.Certificates {
			names[name] = true
		}
	}
	return names
}

func poolsInUse(c config.Config) map[string]bool {
	used := map[string]bool{}
	for i := range c.Listeners {
		for _, pool := range c.Listeners[i].Pools() {
			used[pool] = true
		}
	}
	return used
}

// shares returns the part of a route's requests that each pool gets, if any.
func shares(r *config.Route) map[string]float64 {
	if r.Pool != "" {
		return map[string]float64{r.Pool: 1}
	}
	all, sum := map[string]float64{}, 0
	for _, s := range r.Split {
		sum += s.Weight
	}
	for _, s := range r.Split {
		if s.Weight > 0 {
			all[s.Pool] = float64(s.Weight) / float64(sum)
		}
	}
	return all
}

// selects reports whether a changed field of a route decides which requests the route takes.
func selects(field string) bool {
	return isField(field, "host", "path", "methods", "headers", "cookies", "query", "raw", "when", "sources")
}

func isField(field string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(field, p) })
}

// narrow returns a node's report without what the change does not touch. With standIns, a subject that gets no traffic
// in the old configuration has the counts of what it replaces.
func (s Scope) narrow(n Node, standIns bool) Node {
	out := Node{Name: n.Name, Counts: map[Subject]Counts{}, Pools: map[string]Servers{}, Troubles: maps.Clone(n.Troubles)}
	for subject, w := range s.watches {
		of, replaced := w.of, standIns && w.instead != nil
		if replaced {
			of = w.instead
		}
		var sum Counts
		for _, one := range of {
			sum = sum.plus(n.Counts[one])
		}
		if replaced {
			sum.Latency = nil // Other work may take other time. The route or the listener still compares latencies.
		}
		if sum.Requests > 0 {
			out.Counts[subject] = sum
		}
	}
	touched := func(pool string) bool { return s.wide || s.watches[Subject{Pool, pool}] != nil }
	for pool, servers := range n.Pools {
		if touched(pool) {
			out.Pools[pool] = servers
		}
	}
	maps.DeleteFunc(out.Troubles, func(what string, _ Trouble) bool {
		server, isServer := strings.CutPrefix(what, ServerTrouble)
		pool, _, _ := strings.Cut(server, "/")
		return isServer && !touched(pool)
	})
	return out
}

func (s Scope) narrowAll(nodes []Node, standIns bool) (out []Node) {
	for _, n := range nodes {
		out = append(out, s.narrow(n, standIns))
	}
	return out
}

// Figures returns a Figure for each subject in the scope that had traffic, or has other servers on the canary.
func (s Scope) Figures(canary Node, others []Node) []Figure {
	return figures(s.narrow(canary, false), s.narrowAll(others, false))
}
