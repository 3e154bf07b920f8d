package reconcile

import (
	"cmp"
	"context"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Another site resets each connection that is open when the routers switch. So the nodes stop answering SYNs, let the
// last short connections end, and only then lower their rank. A client repeats its SYN after a second (RFC 6298
// section 2.1). By then it reaches the other site or, if there is none, this one answers again.
const (
	siteQuiet   = 300 * time.Millisecond // from the start of the pause to the new rank
	sitePause   = 950 * time.Millisecond
	siteClosing = sitePause + convergeMax // Slower routers still send clients for a while, which must not stay.
)

// siteDrain follows the drain of the whole site. It bypasses the configuration, which may be postponed, frozen or
// failing: a node that lowered its rank late would get the traffic of all nodes.
type siteDrain struct {
	offered atomic.Pointer[offeredSiteDrain] // Any goroutine may use it.

	fsm.SiteDrain
	switched time.Time // when the phase became SiteDrained; zero: the node announced nothing then
	closing  bool      // the proxy asks clients to close their connections
}

type offeredSiteDrain struct {
	fsm.SiteDrain
	revision uint64
}

// offer takes the drain from a state, unless the log is being replayed. It reports whether the phase is new.
func (s *siteDrain) offer(d *fsm.Desired) bool {
	was := cmp.Or(s.offered.Load(), &offeredSiteDrain{})
	if d.Revision < was.revision {
		return false
	}
	s.offered.Store(&offeredSiteDrain{d.SiteDrain, d.Revision})
	return d.SiteDrain != was.SiteDrain
}

// drained reports whether the VIPs have the rank of a drained site.
func (s *siteDrain) drained(now time.Time) bool {
	return s.Phase == fsm.SiteDrained && !now.Before(s.switched.Add(siteQuiet))
}

// followSite carries out the current phase of the site's drain.
func (r *Reconciler) followSite(ctx context.Context, now time.Time) {
	s, c := &r.site, &r.network.live.Snapshot.Config
	if o := s.offered.Load(); o != nil && o.SiteDrain != s.SiteDrain {
		r.logger.Info("the site's drain changed", "phase", cmp.Or(o.Phase, "ended"))
		s.SiteDrain, s.switched = o.SiteDrain, time.Time{}
		var open []netip.Addr
		for _, v := range c.VIPs {
			if v.Mode == config.ModeBGP && r.gates.VIPs()[v.Name].Open {
				open = append(open, v.Addresses...)
			}
		}
		if s.Phase == fsm.SiteDrained && len(open) > 0 {
			if s.switched = now; r.loopback.ports != nil {
				if err := r.loopback.ports.Ignore(open, sitePause); err != nil {
					r.logger.Warn("connections that start while the routers switch sites may be reset", "error", err)
				}
			}
		}
	}
	was := s.closing
	if s.closing = s.Phase == fsm.SiteFinishing || now.Before(s.switched.Add(siteClosing)); s.closing {
		ctx, cancel := context.WithTimeout(ctx, s.Deadline)
		defer cancel()
		r.proxy.Dismiss(ctx, c.BGPListeners())
	} else if was {
		r.proxy.Dismiss(ctx, nil)
	}
}
