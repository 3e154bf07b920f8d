package steering

import (
	"net/netip"
	"slices"
	"sync/atomic"

	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// QUIC tells the proxy what it needs to steer by connection ID. It outlives the control plane, and then keeps the last members.
type QUIC struct {
	Self       nodefile.Config
	Identity   *security.Identity
	Reconciler *reconcile.Reconciler
	Steering   *steer.Steering

	asked atomic.Bool             // A listener has had HTTP/3. The Updater sees that with the view that follows.
	known atomic.Pointer[members] // from the Updater
}

type members struct {
	voters     []store.Voter
	heartbeats *member.Membership
	uplinks    []string
}

// Cluster returns the present state. The secrets are the gossip keys: all members have them on disk, and they change when one is removed.
func (q *QUIC) Cluster() route.Cluster {
	q.asked.Store(true)
	c := route.Cluster{Secrets: q.Identity.GossipKeys(), Shared: q.Reconciler.Retired().Any()}
	view := q.Reconciler.View()
	if !view.Applied {
		return c
	}
	port := view.Config.EffectiveSteering().Port
	tunnel := func(control string) netip.AddrPort {
		a, err := nodefile.ParseHostPort(control)
		if err != nil {
			return netip.AddrPort{} // It is a host name.
		}
		return netip.AddrPortFrom(a.Addr().Unmap(), port)
	}
	c.Tunnel = tunnel(q.Self.Address)
	known := q.known.Load()
	if known == nil {
		return c
	}
	c.Addresses, c.Uplinks = q.Self.AllAddresses(), known.uplinks
	live := known.heartbeats.Members()
	for _, v := range known.voters {
		p := route.Peer{Name: v.Name, Tunnel: tunnel(v.Address)}
		if v.Name == q.Self.Name || !p.Tunnel.IsValid() {
			continue
		}
		if i := slices.IndexFunc(live, func(m member.Member) bool { return m.Name == v.Name }); i >= 0 {
			p.Alive, p.Draining, p.Heartbeat = live[i].Alive, live[i].Draining, live[i].LastSeen
		}
		p.KernelSilent, p.KernelMissed = q.Steering.FellSilent(p.Tunnel.Addr())
		c.Peers = append(c.Peers, p)
	}
	return c
}
