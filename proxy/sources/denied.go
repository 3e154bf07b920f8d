package sources

import (
	"net/netip"
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/step"
)

// Denied has the clients that no listener serves for now. The zero value and nil have none. All
// methods are safe for concurrent use.
type Denied struct{ networks atomic.Pointer[Set] }

// Set replaces the networks.
func (d *Denied) Set(networks []netip.Prefix) { d.networks.Store(NewSet(networks)) }

// Has reports whether a client is denied.
func (d *Denied) Has(client netip.Addr) bool { return d != nil && d.networks.Load().Has(client) }

// Request implements [step.Step], for clients behind a trusted proxy: they are known by their
// requests only.
func (d *Denied) Request(r step.Request) step.Result {
	if !d.Has(r.Client()) {
		return step.Result{}
	}
	return step.Result{Refusal: step.Refusal{Status: 403, Reason: NotAllowed}}
}
