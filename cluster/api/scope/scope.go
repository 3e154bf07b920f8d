// Package scope decides what a call for one owner may see of a configuration, and of what the nodes report. It does no I/O.
//
// A foreign object looks like one that does not exist. Answers are rebuilt from the fields that an owner may see, so a
// new field stays hidden until it is added here.
package scope

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
)

// Scope is the part of a configuration that a request is for. Without an owner, that is all of it.
type Scope struct {
	owner string
	whole config.Config
	index *config.Index
}

// Of returns the scope of a request's field owner.
func Of(owner string, c config.Config) Scope { return Scope{owner, c, c.Index()} }

// All reports whether the request names no owner.
func (s Scope) All() bool { return s.owner == config.Platform }

// Config returns the objects in the scope. A shared listener has only its name and the owner's routes and certificates.
func (s Scope) Config() config.Config {
	if s.All() {
		return s.whole
	}
	return s.whole.Part(s.owner)
}

// Has reports whether an object is in the scope. kind and name are as in [config.Index.OwnerOf].
func (s Scope) Has(kind, name string) bool { return s.All() || s.index.OwnerOf(kind, name) == s.owner }

// HasRoute reports whether a route is in the scope.
func (s Scope) HasRoute(listener, route string) bool { return s.Has("route", listener+"/"+route) }

// VIPs returns a function that reports whether a VIP has a listener that the owner uses.
func (s Scope) VIPs() func(name string) bool {
	if s.All() {
		return func(string) bool { return true }
	}
	used := map[string]bool{}
	for _, l := range s.Config().Listeners {
		used[s.index.Listener(l.Name).VIP] = true
	}
	return func(name string) bool { return used[name] }
}

// Keep returns the elements of a list whose objects are in the scope.
func Keep[T interface{ GetName() string }](s Scope, kind string, list []T) []T {
	return slices.DeleteFunc(slices.Clone(list), func(one T) bool { return !s.Has(kind, one.GetName()) })
}

var (
	word    = regexp.MustCompile(`[\w-]+(\.[\w-]+)*`)
	mention = regexp.MustCompile(`\b(listener|pool|certificate) "?(` + word.String() + `)`)
)

// concerns reports whether a node's message is about an object of the owner, and names no foreign one.
func (s Scope) concerns(text string) bool {
	return slices.ContainsFunc(mention.FindAllStringSubmatch(text, -1), func(m []string) bool { return s.Has(m[1], m[2]) }) &&
		!slices.ContainsFunc(word.FindAllString(text, -1), s.isForeign)
}

func (s Scope) isForeign(name string) bool {
	return s.index.Listener(name) != nil && !s.Has("listener", name) || s.index.Pool(name) != nil && !s.Has("pool", name) ||
		slices.ContainsFunc(s.whole.Certificates, func(c config.Certificate) bool { return c.Name == name && c.Owner != s.owner })
}

// Reason returns a node's message if the owner may read it, and otherwise its code, which may be empty, with a remedy.
func (s Scope) Reason(code, text string) string {
	if s.All() || text == "" || s.concerns(text) {
		return text
	}
	return cmp.Or(strings.NewReplacer("_", " ", "-", " ").Replace(code), "the node has a problem") + " (the platform's operators see the details)"
}
