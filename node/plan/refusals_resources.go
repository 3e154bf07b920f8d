package plan

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// kernelRefusals checks whether the programs in the kernel have room for a configuration. They
// refuse one that is too large as a whole, so that they would do nothing at all.
func kernelRefusals(c config.Config) (faults diag.FieldErrors) {
	var room kernelRoom
	index := c.Index()
	for i, l := range c.Listeners {
		if l.Dataplane != config.DataplaneKernel {
			continue
		}
		if err := room.take(forwardedListener(index, l)); err != nil {
			faults = append(faults, diag.FieldError{
				Path:    fmt.Sprintf("listeners[%d].dataplane", i),
				Message: fmt.Sprintf("is kernel, but the kernel has no room for it after the earlier listeners: %v. Use dataplane auto or user for some of them", err),
			})
			break // the same is true of all listeners after this one
		}
	}
	if !c.EffectiveSteering().On() {
		return faults
	}
	addresses := 0
	for i, v := range c.VIPs {
		if addresses += len(v.Addresses); addresses > steer.MaxVIPs {
			return append(faults, diag.FieldError{
				Path:    fmt.Sprintf("vips[%d].addresses", i),
				Message: fmt.Sprintf("the VIPs have more than %d addresses, for which steering has no room: use fewer, or turn steering off with steering: {enabled: false}", steer.MaxVIPs),
			})
		}
	}
	return faults
}

// kernelRoom counts what a table for forwarding in the kernel has to hold.
type kernelRoom struct{ table forward.Table }

// take adds a listener. If the table cannot hold it as well, take returns why, and leaves the
// listener out.
func (k *kernelRoom) take(l Forwarded) error {
	before := len(k.table.Services)
	for _, a := range l.addresses {
		service := forward.Service{Name: l.Name, Address: netip.AddrPortFrom(a, l.Port)}
		for _, s := range l.pool.AllServers() {
			at := s.Address.AddrPort() // not valid for a host name, whose addresses can be of both families
			if l.Forward.Mode == config.ForwardTunnel || !at.IsValid() || at.Addr().Is4() == a.Is4() {
				service.Servers = append(service.Servers, forward.Server{Name: s.Name})
			}
		}
		if len(service.Servers) > 0 || len(l.pool.AllServers()) == 0 { // as in ForwardTable
			k.table.Services = append(k.table.Services, service)
		}
	}
	err := k.table.Validate()
	if err != nil {
		k.table.Services = k.table.Services[:before]
	}
	return err
}

// portRefusals returns the listeners whose port the nodes need for themselves at every address,
// so that the proxy could not listen there.
func portRefusals(c config.Config, known []nodefile.Config) (faults diag.FieldErrors) {
	for i, l := range c.Listeners {
		if l.Dataplane == config.DataplaneKernel {
			continue // the proxy opens no socket
		}
		if why := portTaken(c, l, known); why != "" {
			faults = append(faults, diag.FieldError{
				Path:    fmt.Sprintf("listeners[%d].port", i),
				Message: fmt.Sprintf("is %d, %s: use another port", l.Port, why),
			})
		}
	}
	return faults
}

// portTaken returns why the port of a listener is taken, or "" if it is free.
func portTaken(c config.Config, l config.Listener, known []nodefile.Config) string {
	meets := func(ipv4 bool) bool { // asked last, since there may be thousands of VIPs
		return slices.ContainsFunc(VIPOf(c, l.VIP).Addresses, func(b netip.Addr) bool { return ipv4 == b.Is4() })
	}
	datagrams := l.Protocol == config.ProtocolUDP
	watched := l.Uses(true) && slices.Contains(bfd.Ports(), l.Port)
	for i := range c.Neighbors {
		n := &c.Neighbors[i]
		switch {
		case watched && n.BFD != nil && meets(n.OverIPv4()):
			return fmt.Sprintf("which the nodes use to receive BFD packets from neighbor %q", n.Name)
		case !datagrams && n.Passive && n.Port == l.Port && meets(n.OverIPv4()):
			if len(n.Nodes) == 0 || slices.ContainsFunc(n.Nodes, func(node string) bool { return !n.SourceOf(node).IsValid() }) {
				return fmt.Sprintf("on which the nodes listen at all addresses for the passive neighbor %q", n.Name)
			}
		}
	}
	for _, node := range known {
		at, err := netip.ParseAddrPort(node.Metrics)
		everywhere := err == nil && at.Port() == l.Port && !datagrams && at.Addr().IsUnspecified()
		if everywhere && (at.Addr().Is6() || meets(at.Addr().Is4())) {
			return fmt.Sprintf("on which node %s serves its metrics at all addresses (metrics in the node file is %s)", node.Name, node.Metrics)
		}
	}
	return ""
}
