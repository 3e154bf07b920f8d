package sni

import "strings"

// Names maps server names to values such as pools. An exact name takes
// precedence over wildcards, a longer wildcard over a shorter one, and the
// default applies last. Names is made by [NewNames] and never changes, so event
// loops read it without locks.
type Names[T any] struct {
	exact     map[string]T
	wildcards map[string]T // by the part after the *, which begins with a dot
	otherwise T
}

// NewNames returns the names of a listener. Keys are host names, regardless of
// case, or wildcards: "*." before a host name matches one or more labels in
// front of it. otherwise is the value for all other names, and for clients that
// send no name.
func NewNames[T any](by map[string]T, otherwise T) *Names[T] {
	n := &Names[T]{exact: make(map[string]T), wildcards: make(map[string]T), otherwise: otherwise}
	for name, t := range by {
		name = strings.ToLower(name)
		if rest, ok := strings.CutPrefix(name, "*"); ok {
			n.wildcards[rest] = t
		} else {
			n.exact[name] = t
		}
	}
	return n
}

// Find returns the value for a name in the form that Parse returns. It does not
// allocate.
func (n *Names[T]) Find(name string) T {
	t, _ := find(n, name)
	return t
}

// Lookup is like Find, and also reports whether a key has matched.
func (n *Names[T]) Lookup(name []byte) (t T, listed bool) { return find(n, name) }

func find[T any, S string | []byte](n *Names[T], name S) (T, bool) {
	if t, ok := n.exact[string(name)]; ok {
		return t, true
	}
	if len(n.wildcards) == 0 {
		return n.otherwise, false
	}
	for i := 1; i < len(name); i++ { // the * matches at least one character
		if name[i] == '.' {
			if t, ok := n.wildcards[string(name[i:])]; ok {
				return t, true
			}
		}
	}
	return n.otherwise, false
}
