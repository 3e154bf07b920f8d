package step

import (
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// routeKey returns the key by which the limit of a route counts a request.
func routeKey(l *shed.ClientLimiter, r Request) uint64 {
	key, per := clientKey(l, r), l.Per()
	if per.Host {
		key = l.Narrow(key, r.Host())
	}
	if per.Path {
		key = l.Narrow(key, r.Normalization().Read(r.Path()).Text)
	}
	if per.Query {
		key = l.Narrow(key, r.Query())
	}
	return key
}

// clientKey returns the key of the client that has sent a request.
func clientKey(l *shed.ClientLimiter, r Request) uint64 {
	switch kind, name := l.Named(); kind {
	case shed.ByQuery:
		// The value is decoded, or a client would get a new limit for each spelling of it.
		raw, _ := route.Parameter(r.Query(), name)
		return l.ValueKey(route.AppendDecoded(r.Scratch(), raw), r.Client())
	case shed.ByHeaderAddress:
		if named, ok := http1.LastAddress(r.Fields(), name); ok {
			return l.NamedAddressKey(named, r.Client())
		}
		return l.ValueKey(nil, r.Client())
	}
	return l.Key(r)
}
