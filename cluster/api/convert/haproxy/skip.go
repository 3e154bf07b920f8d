package haproxy

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
)

// skipper finds the rules that are only for other hosts or paths than those of the present requests. A frontend with a
// thousand hosts has thousands of such rules.
type skipper struct{ byHost, byPath convert.Sieve[*rule] }

func newSkipper() (s skipper) {
	s.byHost.KeysOf = func(r *rule) []string { return r.when.keys(host, hostKeys) }
	s.byPath.KeysOf = func(r *rule) []string {
		return r.when.keys(path, func(all []text) []string { return pathKeys(all, convert.KeysOfPrefix) })
	}
	return s
}

// skip returns how many of the next rules cannot apply to the present requests.
func (b *builder) skip(rules []*rule) int {
	if skip := b.skipBy(&b.skipper.byHost, rules, b.presentHosts()); skip > 0 {
		return skip
	}
	return b.skipBy(&b.skipper.byPath, rules, b.presentPaths())
}

func (b *builder) skipBy(sieve *convert.Sieve[*rule], rules []*rule, keys []string) int {
	if keys == nil {
		return 0
	}
	skip, read := sieve.Skip(rules, keys)
	b.steps += read
	b.work += 4 * len(keys)
	return skip
}

// presentHosts returns the keys of all hosts that the next rule can see. It returns nil if they are not known by name.
func (b *builder) presentHosts() []string {
	for _, r := range slices.Backward(b.changes) {
		if e := r.does.edits; e != nil && strings.EqualFold(e.name, string(host)) {
			if e.how != "set" || strings.Contains(e.value, "$") || hasMark(e.value) {
				return nil
			}
			return []string{withoutPort(strings.ToLower(e.value))}
		}
	}
	if len(b.have.hosts) == 0 {
		return nil
	}
	return hostKeys(b.have.hosts[0])
}

// presentPaths does the same for paths.
func (b *builder) presentPaths() []string {
	if len(b.have.paths) == 0 || slices.ContainsFunc(b.changes, func(r *rule) bool { return r.does.replaces != nil }) {
		return nil
	}
	return pathKeys(b.have.paths[0], convert.KeysOfText)
}

// keys returns the keys of which a request needs one for the formula to hold. It returns nil if it may hold for any.
func (f *formula) keys(on subject, of func([]text) []string) (all []string) {
	if f.op == is && f.atom.on == on && !f.atom.early {
		return of(f.atom.texts)
	}
	for _, p := range f.parts {
		switch some := p.keys(on, of); {
		case f.op == and && some != nil:
			return some
		case f.op == or && some == nil:
			return nil
		case f.op == or:
			all = append(all, some...)
		}
	}
	return all
}

// hostKeys returns the hosts that meet some conditions, or nil if one of these does not name a whole host.
func hostKeys(conditions []text) (all []string) {
	for _, t := range conditions {
		if t.how != equal || t.fold {
			return nil
		}
		all = append(all, t.text)
	}
	return all
}

// pathKeys returns the keys of some conditions, or nil if one of these does not say how a path begins.
func pathKeys(conditions []text, of func(string) []string) (all []string) {
	for _, t := range conditions {
		if t.how != equal && t.how != begin {
			return nil
		}
		all = append(all, of(t.text)...)
	}
	return all
}
