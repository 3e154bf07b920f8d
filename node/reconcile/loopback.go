package reconcile

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/vip/addr"
	"github.com/pharos-lb/pharos/vip/portfilter"
)

// loopback keeps the addresses of the VIPs on the loopback interface, behind their port filter.
type loopback struct {
	addrs  addresses
	ports  portFilter // nil: the ports of VIPs are not filtered
	logger *slog.Logger
	errors map[netip.Addr]string // This says why an address is not on the interface.
	placed map[netip.Addr]bool   // An address maps to true if the last successful check found it on the interface.

	wanted  portfilter.Open // what the configuration opens
	lingers bool            // More than that is open.
}

// allow opens the wanted ports, and those at which QUIC still has connections. The filter lets established TCP
// connections pass by itself, but cannot recognize those of QUIC.
func (l *loopback) allow(wanted portfilter.Open, quic []netip.AddrPort) {
	l.wanted, l.lingers = wanted, false
	for _, at := range quic {
		if port := (portfilter.Port{Address: at.Addr(), Protocol: portfilter.UDP, Number: at.Port()}); !wanted.Ports[port] {
			if !l.lingers {
				l.lingers, wanted.Ports = true, maps.Clone(wanted.Ports)
			}
			wanted.Ports[port] = true
		}
	}
	l.ports.Allow(wanted)
}

// set puts exactly these addresses on the loopback interface. If one cannot be
// added, set records the reason, and only the gate of that address stays closed. If
// the interface cannot be read, for example because the process has no free file descriptors,
// the addresses that were there before count as present.
func (l *loopback) set(want []netip.Addr) {
	slices.SortFunc(want, netip.Addr.Compare)
	want = slices.Compact(want)
	err := l.addrs.Reconcile(want)
	old, was := l.errors, l.placed
	l.errors, l.placed = make(map[netip.Addr]string), make(map[netip.Addr]bool)
	var missing []netip.Addr
	if err != nil {
		var lookErr error
		if missing, lookErr = l.addrs.Missing(); lookErr != nil {
			missing = slices.DeleteFunc(slices.Clone(want), func(a netip.Addr) bool { return was[a] })
		}
	}
	for _, a := range missing {
		l.errors[a] = addr.Trouble(err, a).Error()
	}
	for _, a := range want {
		l.placed[a] = !slices.Contains(missing, a)
	}
	if len(missing) > 0 && !maps.Equal(old, l.errors) {
		l.logger.Error("could not add a VIP to the loopback interface", "addresses", missing, "error", err)
	}
}

// repair restores the addresses, their filter and the kernel settings that another program has changed. It also adds the addresses
// that could not be added before, and closes the ports that QUIC has left.
func (l *loopback) repair(c config.Config, quic func() []netip.AddrPort) {
	l.addrs.KeepSettings()
	if l.lingers {
		l.allow(l.wanted, quic())
	}
	if l.ports != nil {
		l.ports.Keep()
	}
	if missing, err := l.addrs.Missing(); len(l.errors) > 0 || len(missing) > 0 || err != nil {
		l.set(plan.VIPAddresses(c))
	}
}
