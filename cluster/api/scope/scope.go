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

	"github.com/pharos-lb/pharos/cluster/api/listing"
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
	mention = regexp.MustCompile(`\b(listener|pool|certificate|owner) "?(` + word.String() + `)`)
)

// readable returns as much of a node's message as the owner may read. That is nothing unless it is about the owner or one
// of its objects. The cause after a colon is left out if it names something foreign.
func (s Scope) readable(text string) string {
	own := func(m []string) bool { return s.Has(m[1], m[2]) || m[1] == "owner" && m[2] == s.owner }
	subject, _, _ := strings.Cut(text, ": ")
	for _, try := range []string{text, subject + details} {
		if slices.ContainsFunc(mention.FindAllStringSubmatch(try, -1), own) && !slices.ContainsFunc(word.FindAllString(strings.TrimSuffix(try, details), -1), s.isForeign) {
			return try
		}
	}
	return ""
}

const details = " (the platform's operators see the details)"

func (s Scope) isForeign(name string) bool {
	if grant := s.whole.Grant(s.owner); name == s.owner || grant != nil && slices.Contains(grant.Listeners, name) {
		return false
	}
	return s.whole.Grant(name) != nil || s.index.Listener(name) != nil && !s.Has("listener", name) || s.index.Pool(name) != nil && !s.Has("pool", name) ||
		slices.ContainsFunc(s.whole.Certificates, func(c config.Certificate) bool { return c.Name == name && c.Owner != s.owner })
}

// messages returns what the owner may read of a node's warnings.
func (s Scope) messages(all []string) []string {
	return slices.DeleteFunc(listing.Names(all, s.readable), func(text string) bool { return text == "" })
}

// Reason returns a node's message if the owner may read it, and otherwise its code, which may be empty, with a remedy.
func (s Scope) Reason(code, text string) string {
	if s.All() || text == "" {
		return text
	}
	return cmp.Or(s.readable(text), cmp.Or(strings.NewReplacer("_", " ", "-", " ").Replace(code), "the node has a problem")+details)
}
