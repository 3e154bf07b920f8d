package plan

import (
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/probe"
)

// ProbeTargets returns the addresses at which this node probes itself.
func ProbeTargets(c config.Config) []probe.Target {
	carried := ForwardedNames(c)
	// Only VIPs and listeners matter. Copying the rest would take most of the time.
	c = config.Config{VIPs: slices.Clone(c.VIPs), Listeners: slices.Clone(c.Listeners)}
	for i := range c.Listeners {
		c.Listeners[i].Routes = nil
	}
	for i := range c.VIPs {
		if c.VIPs[i].Probe == nil {
			c.VIPs[i].Probe = &config.Probe{}
		}
	}
	c = c.Effective()
	listeners := make(map[string][]*config.Listener, len(c.VIPs))
	for i := range c.Listeners {
		l := &c.Listeners[i]
		listeners[l.VIP] = append(listeners[l.VIP], l)
	}
	var out []probe.Target
	for _, v := range c.VIPs {
		if *v.Probe.Interval == 0 {
			continue
		}
		for _, l := range listeners[v.Name] {
			for _, a := range v.Addresses {
				out = append(out, probe.Target{
					Key:  probe.Key{Listener: l.Name, Address: netip.AddrPortFrom(a, l.Port)},
					Kind: probeKind(l.Protocol), Interval: *v.Probe.Interval, Timeout: v.Probe.Timeout, Fall: v.Probe.Fall,
					Kernel: carried[l.Name], QUIC: l.HTTP3,
				})
			}
		}
	}
	return out
}

// SameTargets reports whether two configurations share the same VIPs and listeners in memory, and
// thus have the same probe targets. It returns false if a listener asks for kernel forwarding,
// because that also depends on the pools.
func SameTargets(a, b config.Config) bool {
	return config.Config{VIPs: a.VIPs, Listeners: a.Listeners}.Is(config.Config{VIPs: b.VIPs, Listeners: b.Listeners}) &&
		!slices.ContainsFunc(b.Listeners, config.Listener.InKernel)
}

func probeKind(p config.Protocol) probe.Kind {
	switch p {
	case config.ProtocolHTTP:
		return probe.HTTP
	case config.ProtocolHTTPS:
		return probe.HTTPS
	case config.ProtocolUDP:
		return probe.Datagram
	}
	return probe.Stream
}
