package proxy

import (
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

// TopClients returns up to n clients that cause the most load now, for one owner or, if that is empty, for all.
func (p *Proxy) TopClients(owner string, n int) []tally.ClientRate {
	return p.clients.Top(clock.Now(), owner, n)
}

// Deny makes all listeners refuse the clients of these networks, and ends their connections. It
// ends the denial of the networks in allowed.
func (p *Proxy) Deny(networks, allowed []netip.Prefix) {
	p.denied.Change(networks, allowed)
	if len(networks) > 0 {
		p.forwarders.dismiss(p.denied.Has)
	}
}

// bansOf returns the table of the clients that the routes of a listener ban, or nil if no route does. If possible,
// it keeps the previous table, so that bans last through a change.
func bansOf(l *Listener, previous *shed.ClientLimiter, seed *shed.Seed) *shed.ClientLimiter {
	c := shed.ClientConfig{Key: shed.ByAddress, PrefixV6: 64}
	for i := range l.Routes {
		c.Ban = max(c.Ban, l.Routes[i].Ban)
	}
	if c.Ban == 0 {
		return nil
	}
	if l.Clients != nil {
		c.PrefixV6, c.Exempt = l.Clients.PrefixV6, l.Clients.Exempt
	}
	if previous != nil && previous.Retune(c) {
		return previous
	}
	return shed.NewClientLimiter(c, seed)
}
