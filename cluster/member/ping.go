package member

import (
	"context"
	"net"
	"net/netip"
	"time"
)

// Ping sends heartbeats over UDP to a member at an address, until one is answered within the ProbeTimeout or ctx ends.
// The member need not be known.
func (m *Membership) Ping(ctx context.Context, name string, address netip.AddrPort) (answered bool) {
	for tick := time.Tick(m.cfg.ProbeInterval); ; {
		if list := m.list.Load(); list != nil {
			if _, err := list.Ping(name, net.UDPAddrFromAddrPort(address)); err == nil {
				return true
			}
		}
		select {
		case <-tick:
		case <-ctx.Done():
			return false
		}
	}
}
