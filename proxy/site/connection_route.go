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
	Name, NotName       *dfa.Regexp
	Pool                *pool.Pool // If it is nil, the connection is refused.
}

// Route returns the index of the first route that takes a client, or -1. name is the server name that it asks for.
func (s *Stream) Route(client netip.Addr, name string) int {
	if len(s.Routes) == 0 {
		return -1
	}
	lower := []byte(strings.ToLower(strings.TrimSuffix(name, ".")))
	matches := func(regex *dfa.Regexp) bool { return regex != nil && len(lower) > 0 && regex.Match(lower) }
	for i := range s.Routes {
		r := &s.Routes[i]
		byAddress := (r.Sources == nil || r.Sources.Has(client)) && !r.NotSources.Has(client)
		if byAddress && (r.Name == nil || matches(r.Name)) && !matches(r.NotName) {
			return i
		}
	}
	return -1
}
