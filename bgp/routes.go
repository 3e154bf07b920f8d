package bgp

import (
	"maps"
	"net/netip"
	"slices"
)

// routeSet has routes in canonical form, by their prefixes. It is never changed after it was
// made, so that sessions can share it.
type routeSet map[netip.Prefix]Route

// routeSets makes one routeSet for all neighbors of a State that share their list of routes in
// memory. With 200 VIPs and 200 neighbors, a set for each would take 9 MB.
type routeSets map[listID]routeSet

// listID identifies a list of routes in memory.
type listID struct {
	first *Route
	count int
}

func (all routeSets) of(routes []Route) routeSet {
	if len(routes) == 0 {
		return nil
	}
	id := listID{&routes[0], len(routes)}
	if all[id] == nil {
		set := make(routeSet, len(routes))
		for _, r := range routes {
			set[r.Prefix] = r.canonical()
		}
		all[id] = set
	}
	return all[id]
}

// after returns the routes that result from some steps.
func (set routeSet) after(steps []step) routeSet {
	next := make(routeSet, len(set))
	maps.Copy(next, set)
	for _, st := range steps {
		if st.action == withdraw {
			delete(next, st.route.Prefix)
		} else {
			next[st.route.Prefix] = st.route
		}
	}
	return next
}

// follow replaces the routes of the session. It returns receipts for the changes that an
// established session will send at once. On an error, the earlier changes stay in effect and are
// recorded in s.routes.
func (s *session) follow(desired []Route, sets routeSets) (receipts []receipt, err error) {
	s.giving.Lock()
	defer s.giving.Unlock()
	old, next := s.routes, sets.of(desired)
	if s.loaded {
		steps := plan(old, desired)
		for i, st := range steps {
			if st.action == withdraw {
				s.awaitRepeated(st.route.Prefix)
			}
			if r, due := s.receiptFor(st); due {
				receipts = append(receipts, r)
			}
			if st.action == withdraw {
				err = s.engine.withdraw(old[st.route.Prefix])
			} else {
				err = s.engine.announce(st.route)
			}
			if err != nil {
				next = old.after(steps[:i])
				break
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.routes = next
	return receipts, err
}

// load gives the engine the routes, before its first connection. It needs none until then, and each
// costs it 600 bytes and some 20 µs, which a node with many neighbors would spend before it starts
// the first session. local is the connection's address. If it changes, so do the routes that have it as next hop.
func (s *session) load(local netip.Addr) error {
	s.giving.Lock()
	defer s.giving.Unlock()
	if s.loaded && (s.engine.local == local || !s.params.discovers()) {
		return nil
	}
	s.loaded, s.engine.local = false, local
	prefixes := slices.SortedFunc(maps.Keys(s.routes), comparePrefix)
	for _, p := range prefixes {
		if err := s.engine.announce(s.routes[p]); err != nil {
			for _, given := range prefixes { // they may not be wanted any more at the next attempt
				_ = s.engine.withdraw(s.routes[given])
			}
			return err
		}
	}
	s.loaded = true
	return nil
}
