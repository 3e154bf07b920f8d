package proxy

import (
	"github.com/pharos-lb/pharos/proxy/policy/shed"
)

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
