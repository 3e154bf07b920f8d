package reconcile

import (
	"context"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/probe"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

// bgpSpeaker lists the methods of bgp.Speaker that the reconciler uses.
type bgpSpeaker interface {
	Reconcile(context.Context, bgp.State) error
	Status() []bgp.SessionStatus
	Events() <-chan struct{}
}

// addresses lists the methods of addr.Manager that the reconciler uses.
type addresses interface {
	// Reconcile puts exactly these addresses on the loopback interface. The error names the
	// addresses that it could not put there.
	Reconcile([]netip.Addr) error
	// Missing returns the addresses of the last Reconcile that are not on the interface, for
	// whatever reason.
	Missing() ([]netip.Addr, error)
	KeepSettings()
}

// dataPlane lists the methods of proxy.Proxy that the reconciler uses.
type dataPlane interface {
	Apply(context.Context, proxy.Config) error
	Status() proxy.Status
	// Summary does the same as Status, but leaves out the servers of the pools.
	Summary() proxy.Status
	QUICPorts() []netip.AddrPort
	SetPathErrors(backend.PathErrors)
	Supplies() map[string]backend.Supply
	Confirm(pool string, empty bool)
	Lag(pool string) time.Duration
	Changes() <-chan struct{}
	BeginDrain(ctx context.Context)
	Dismiss(ctx context.Context, listeners map[string]bool)
	// Lingering returns the number of connections that BeginDrain found open and that are
	// still open.
	Lingering() int
	FinishDrain(context.Context) proxy.DrainReport
}

// selfCheck lists the methods of probe.SelfCheck that the reconciler uses.
type selfCheck interface {
	// Follow makes these targets the only ones that are probed.
	Follow([]probe.Target)
	// Pause stops or resumes probing. The results so far stay valid.
	Pause(bool)
	State() probe.State
	Changes() <-chan struct{}
}

// arpHolder lists the methods of holder.Holder that the reconciler uses.
type arpHolder interface {
	// Set gives the holder its VIPs. When it returns, the node answers for none that it must
	// not answer for.
	Set([]holder.VIP)
	Status() []holder.Status
	// Changes receives a value when a link becomes usable or unusable.
	Changes() <-chan struct{}
}

// portFilter lists the methods of portfilter.Filter that the reconciler uses.
type portFilter interface {
	Allow(portfilter.Open)
	Ignore(vips []netip.Addr, d time.Duration) error
	Keep()
	Trouble() error
}

// steering lists the methods of xdp.Steering that the reconciler uses.
type steering interface {
	// Ready reports whether steering works with all living nodes as far as it can, so that
	// there is nothing left to wait for.
	Ready() bool
	// Whole reports whether packets of this node's connections reach it even if a router
	// sends them to another node.
	Whole() bool
	Changes() <-chan struct{}
}

// forwarding lists the methods of forward.Forwarding that the reconciler uses.
type forwarding interface {
	Apply(*forward.Table) error
	// Ready reports whether the kernel has the last table, or cannot take it.
	Ready() bool
	Changes() <-chan struct{}
	Status() forward.Status
	Summary() forward.Status
	Informed() bool
	Flush(context.Context)
	Stranded() int
}
