package retired

import (
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/observe/census"
)

// Connections lists the connections of the processes. unlisted counts those of processes that cannot list theirs, whether
// they match or not. It takes at most two seconds.
func (o *Others) Connections(q census.Query, vip func(netip.Addr) bool) (r census.Result, unlisted int) {
	o.askEach(question{Census: &q}, vip, func(w Work) {
		if w.Census == nil {
			unlisted += w.Connections
			return
		}
		for _, c := range w.Census.Connections {
			c.OldProcess = true
		}
		r.Merge(*w.Census, q.Limit)
	})
	return r, unlisted
}
