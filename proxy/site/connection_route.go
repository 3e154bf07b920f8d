package site

import (
	"net/netip"
	"strings"

	"github.com/pharos-lb/pharos/proxy/policy/dfa"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/sources"
)

// ConnectionRoute takes the connections that meet all of its conditions. A nil condition always holds.
type ConnectionRoute struct {
	Sources, NotSources *sources.Set
	Name, NotName       *dfa.Regexp // They must ignore letter case.
	Pool                *pool.Pool  // If it is nil, the connection is refused.
}

// Route returns the index of the first route that takes a client, or -1. name is the server name that it asks for.
func (s *Stream) Route(client netip.Addr, name string) int {
	if len(s.Routes) == 0 {
		return -1
	}
	asked := []byte(strings.TrimSuffix(name, "."))
	matches := func(regex *dfa.Regexp) bool { return regex != nil && len(asked) > 0 && regex.Match(asked) }
	for i := range s.Routes {
		r := &s.Routes[i]
		if r.takesAddress(client) && (r.Name == nil || matches(r.Name)) && !matches(r.NotName) {
			return i
		}
	}
	return -1
}

// RoutesByAddress reports whether one route takes a client whatever name it asks for.
func (s *Stream) RoutesByAddress(client netip.Addr) bool {
	for i := range s.Routes {
		if r := &s.Routes[i]; r.takesAddress(client) {
			return r.Name == nil && r.NotName == nil
		}
	}
	return false
}

func (r *ConnectionRoute) takesAddress(client netip.Addr) bool {
	return (r.Sources == nil || r.Sources.Has(client)) && !r.NotSources.Has(client)
}
