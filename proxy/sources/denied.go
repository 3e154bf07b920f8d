package sources

import (
	"net/netip"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/step"
)

// Denied has the clients that no listener serves for now. The zero value and nil have none. All
// methods are safe for concurrent use.
type Denied struct{ filter atomic.Pointer[Filter] }

// Set replaces the networks.
func (d *Denied) Set(networks []netip.Prefix) {
	if len(networks) == 0 {
		d.filter.Store(nil)
		return
	}
	var all lists
	for _, p := range networks {
		all.add(p.Addr(), lastOf(p), denied)
	}
	f := new(Filter)
	f.set(all)
	d.filter.Store(f)
}

// Has reports whether a client is denied.
func (d *Denied) Has(client netip.Addr) bool {
	if d == nil {
		return false
	}
	f := d.filter.Load()
	return f != nil && !f.Admits(client)
}

// Request implements [step.Step], for clients behind a trusted proxy: they are known by their
// requests only.
func (d *Denied) Request(r step.Request) step.Result {
	if !d.Has(r.Client()) {
		return step.Result{}
	}
	return step.Result{Refusal: step.Refusal{Status: 403, Reason: NotAllowed}}
}
