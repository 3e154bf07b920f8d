package step

import (
	"github.com/pharos-lb/pharos/proxy/l7/http1"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// clientKey returns the key by which a limit counts a request.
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
