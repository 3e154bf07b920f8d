package retired

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// Connections has one connection for each listener's address. Without any, it fails, which looks like the previous release.
func (f fakeProxy) Connections(_ context.Context, q census.Query) (r census.Result, _ error) {
	c, addresses := census.New(q, 1), f().Listeners[0].Addresses
	if len(addresses) == 0 {
		return r, errors.ErrUnsupported
	}
	for _, a := range addresses {
		c.Add(&census.Connection{Client: a})
	}
	c.AddTo(&r)
	return r, nil
}

func TestProcessesListTheirConnectionsOrCountThem(t *testing.T) {
	wanted, other := netip.MustParseAddrPort("192.0.2.1:1"), netip.MustParseAddrPort("198.51.100.1:1")
	lists, _ := answering(t, func() proxy.Status { return statusWith(2, netip.AddrPort{}, wanted, other) })
	counts, _ := answering(t, func() proxy.Status { return statusWith(5, netip.AddrPort{}) })
	var others Others
	others.Add(lists, counts)
	r, unlisted := others.Connections(census.Query{Client: netip.MustParsePrefix("192.0.2.0/24"), Limit: 10}, noVIP)
	if r.Total != 1 || unlisted != 5 || *r.Connections[0] != (census.Connection{Client: wanted, OldProcess: true}) {
		t.Errorf("%+v, and %d unlisted", r, unlisted)
	}
}
