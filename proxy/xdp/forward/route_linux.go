package forward

import (
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// wayTo looks up a route in the kernel.
func wayTo(kernel *netlink.Handle, to netip.Addr) (way, error) {
	routes, err := kernel.RouteGet(net.IP(to.AsSlice()))
	if err != nil || len(routes) == 0 {
		return way{}, fmt.Errorf("no route to %s: %w", to, err)
	}
	r := routes[0]
	link, err := kernel.LinkByIndex(r.LinkIndex)
	if err != nil {
		return way{}, fmt.Errorf("interface of the route to %s: %w", to, err)
	}
	w := way{ifindex: r.LinkIndex, mtu: link.Attrs().MTU, next: to, routed: r.Gw != nil || r.Via != nil, local: r.Type == unix.RTN_LOCAL}
	if r.Gw != nil {
		w.next, _ = netip.AddrFromSlice(r.Gw)
		w.next = w.next.Unmap()
	} else if via, ok := r.Via.(*netlink.Via); ok {
		w.next, _ = netip.AddrFromSlice(via.Addr)
	}
	if r.MTU > 0 && r.MTU < w.mtu {
		w.mtu = r.MTU
	}
	if source, ok := netip.AddrFromSlice(r.Src); ok {
		w.source = source.Unmap()
	}
	return w, nil
}
