package ports

import (
	"net/netip"
	"slices"
	"sync/atomic"
)

// extraSources belongs to the process, as the ports belong to the machine.
var extraSources atomic.Pointer[[]netip.Addr]

// SetExtraSources names further addresses of this machine from which connections to a server may come, once the ports of
// the address that the kernel chooses are used up. Each address has the whole range of ports for each server.
func SetExtraSources(addresses []netip.Addr) { extraSources.Store(new(slices.Clone(addresses))) }

// ExtraSources returns the addresses of SetExtraSources. The caller must not change them.
func ExtraSources() []netip.Addr {
	if addresses := extraSources.Load(); addresses != nil {
		return *addresses
	}
	return nil
}
