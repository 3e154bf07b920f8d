package convert

import (
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/registry"
)

// This file is about programs on the load balancer's own machine. They used a loopback address before. Now they connect
// to the VIP, which is then also their source address.

// keepLocal lets only such programs connect to a listener, and applies the rules for loopback addresses to them.
func keepLocal(l *registry.Listener, vip *VIP) {
	var own []netip.Prefix
	for _, a := range vip.Addresses {
		own = append(own, netip.PrefixFrom(a, a.BitLen()))
	}
	l.Allow, l.Routes = withOwn(l.Allow, own), slices.Clone(l.Routes) // Each VIP has its own copy of the listener.
	for i := range l.Routes {
		l.Routes[i].Sources = withOwn(l.Routes[i].Sources, own)
	}
	if l.ClientLimit != nil {
		l.ClientLimit = new(*l.ClientLimit)
		l.ClientLimit.Exempt = withOwn(l.ClientLimit.Exempt, own)
	}
	// If the programs name other clients, allow would refuse these clients, and admit anybody who names the VIP.
	switch {
	case len(l.AcceptProxy) > 0:
		l.AcceptProxy, l.DirectClients = own, registry.DirectClientsRefuse
	case slices.ContainsFunc(l.TrustedSources, meansLocal):
		l.TrustedSources, l.DirectClients = own, registry.DirectClientsRefuse
	default:
		l.Allow, l.TrustedSources, l.ClientAddressHeader, l.DirectClients = own, nil, "", ""
	}
}

func isLoopback(n netip.Prefix) bool { return n.Addr().IsLoopback() }

// meansLocal reports whether a network has some loopback address, of IPv4 or of IPv6.
func meansLocal(n netip.Prefix) bool { return isLoopback(n) || n.Bits() == 0 }

// withOwn adds the addresses of a VIP to a list that has a loopback address.
func withOwn(list, own []netip.Prefix) []netip.Prefix {
	if !slices.ContainsFunc(list, isLoopback) {
		return list
	}
	for _, address := range own {
		if !slices.ContainsFunc(list, address.Overlaps) {
			list = append(slices.Clip(list), address)
		}
	}
	return list
}

// For a public listener, the operator decides. The old rules may have kept out the machine's public address on purpose.
const loopbackAdvice = "A rule below names a loopback address, but programs on the nodes connect from the VIP. Add the VIP there if the rule is meant for them."

// namesLoopback reports whether a listener has rules for clients with a loopback address.
func namesLoopback(l *registry.Listener) bool {
	return slices.ContainsFunc(l.Networks(), func(list *[]netip.Prefix) bool { return list != &l.Deny && slices.ContainsFunc(*list, isLoopback) })
}
