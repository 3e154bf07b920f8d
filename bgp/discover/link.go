package discover

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/mdlayher/ndp"
	"github.com/vishvananda/netlink"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"
)

const (
	// advertiseEach is the number of ticks between advertisements to a router that is present: MIN_DELAY_BETWEEN_RAS of
	// RFC 4861 10. FRR accepts no session before it has got one, and solicits none after a restart.
	advertiseEach = 3
	// answersPerTick limits the advertisements that solicitations and new routers can cause.
	answersPerTick = 3
	// quiet is how long the node sends nothing on a link that has come up. Before version 10, FRR's bgpd gets each event
	// of a link twice, on two sockets. If an advertisement overtakes the second "down", bgpd forgets the node's address,
	// zebra never reports it again, and the session stays down until the link fails once more.
	quiet = time.Second
	// hopLimit proves that a message comes from the link itself (RFC 4861 6.1.2).
	hopLimit = 255
)

// link is an interface that is ready for neighbor discovery.
type link struct {
	name  string
	index int
	mac   string
	local netip.Addr // link-local, without a zone
}

// lookUp returns the interface with a name, or why it is not ready. Of several link-local addresses, it prefers the
// one derived from the MAC address, and then local.
func lookUp(name string, local netip.Addr) (l link, problem string, err error) {
	found, err := netlink.LinkByName(name)
	if _, missing := errors.AsType[netlink.LinkNotFoundError](err); missing {
		return l, "this node has no interface " + name + ": correct the neighbor's interface, or limit its nodes", nil
	} else if err != nil {
		return l, "", fmt.Errorf("look up interface %s: %w", name, err)
	}
	attrs := found.Attrs()
	if attrs.RawFlags&unix.IFF_UP == 0 {
		return l, "interface " + name + " is down", nil
	} else if attrs.RawFlags&unix.IFF_LOWER_UP == 0 {
		return l, "interface " + name + " has no carrier", nil
	}
	addresses, err := netlink.AddrList(found, netlink.FAMILY_V6)
	if err != nil {
		return l, "", fmt.Errorf("list the addresses of %s: %w", name, err)
	}
	problem = "interface " + name + " has no IPv6 link-local address: enable IPv6 on it"
	derived := derive(string(attrs.HardwareAddr))
	if i := slices.IndexFunc(addresses, func(a netlink.Addr) bool { return a.IP.Equal(derived.AsSlice()) }); i >= 0 {
		addresses = addresses[i : i+1]
	}
	for _, a := range addresses {
		switch ip, _ := netip.AddrFromSlice(a.IP); {
		case !ip.IsLinkLocalUnicast():
		case a.Flags&unix.IFA_F_DADFAILED != 0:
			problem = fmt.Sprintf("another device on %s has this node's link-local address %s: change one of them", name, ip)
		case a.Flags&unix.IFA_F_TENTATIVE != 0:
			problem = "the link-local address of " + name + " is tentative until duplicate address detection has finished"
		case !l.local.IsValid() || ip == local:
			l = link{name, attrs.Index, string(attrs.HardwareAddr), ip}
		}
	}
	if l.local.IsValid() {
		problem = ""
	}
	return l, problem, nil
}

// derive returns the link-local address of a MAC address (modified EUI-64, RFC 4291 appendix A). It is invalid for a link without one.
func derive(mac string) netip.Addr {
	if len(mac) != 6 {
		return netip.Addr{}
	}
	return netip.AddrFrom16([16]byte{0xfe, 0x80, 8: mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]})
}

// add gives the interface another link-local address. It is as unique as the MAC address, so it skips duplicate address detection.
func (l link) add(a netip.Addr) error {
	address := &netlink.Addr{IPNet: &net.IPNet{IP: a.AsSlice(), Mask: net.CIDRMask(64, 128)}, Flags: unix.IFA_F_NODAD}
	if err := netlink.AddrAdd(&netlink.Device{Index: l.index, Name: l.name}, address); err != nil && !errors.Is(err, unix.EEXIST) {
		return fmt.Errorf("add the link-local address %s to %s, which needs CAP_NET_ADMIN: %w", a, l.name, err)
	}
	return nil
}

// watchLink follows the router on the interface with a name. changed signals that the interface may have changed.
func watchLink(ctx context.Context, name string, known Result, changed <-chan struct{}, report func(Result)) error {
	// The router is remembered while the link is down, because it most likely comes back with it.
	r := &routers{current: known.Router.WithZone("")}
	var wasDown bool
	var quietUntil time.Time
	for ctx.Err() == nil {
		l, problem, err := lookUp(name, known.Local.WithZone(""))
		if err != nil {
			return err
		}
		// FRR computes the MAC address of an IPv4 next hop from the link-local address. With any other address, such as
		// NetworkManager's (RFC 7217), the session is established but all IPv4 packets are lost.
		if derived := derive(l.mac); derived.IsValid() && l.local != derived {
			if err := l.add(derived); err != nil {
				return err
			}
			continue
		}
		if wasDown {
			quietUntil = time.Now().Add(quiet)
		}
		var quietEnds <-chan time.Time
		switch wasDown = problem != ""; {
		case wasDown:
		case time.Now().Before(quietUntil):
			problem, quietEnds = "interface "+name+" has just come up", time.After(time.Until(quietUntil))
		default:
			known.Local = l.local
			if err := l.watch(ctx, r, changed, report); err != nil {
				return err
			}
			continue
		}
		report(Result{Problem: problem})
		select {
		case <-quietEnds:
		case <-changed:
		case <-ctx.Done():
		}
	}
	return ctx.Err()
}

// watch exchanges messages with the link's routers until the interface changes or ctx ends.
func (l link) watch(ctx context.Context, r *routers, changed <-chan struct{}, report func(Result)) error {
	conn, err := l.listen()
	if err != nil {
		return fmt.Errorf("open an ICMPv6 socket on %s, which needs CAP_NET_RAW: %w", l.name, err)
	}
	var reader sync.WaitGroup
	defer reader.Wait()
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	heard := make(chan message)
	reader.Go(func() { receive(ctx, conn, heard) })

	send := func(m ndp.Message, to netip.Addr) {
		b, _ := ndp.MarshalMessage(m) // These messages are always valid.
		// A lost message is repeated, and a link that is down is noticed by netlink.
		_ = conn.SetWriteDeadline(time.Now().Add(tick / 10))
		_, _ = conn.WriteTo(b, &ipv6.ControlMessage{HopLimit: hopLimit, Src: l.local.AsSlice(), IfIndex: l.index}, &net.IPAddr{IP: to.AsSlice()})
	}
	ticks, answers := 0, 0
	onTick := func() {
		for _, router := range r.tick() {
			send(&ndp.NeighborSolicitation{TargetAddress: router, Options: l.options()}, router)
		}
		if !r.present() {
			send(&ndp.RouterSolicitation{Options: l.options()}, netip.IPv6LinkLocalAllRouters())
		}
		if !r.present() || ticks%advertiseEach == 0 {
			send(l.advertisement(), netip.IPv6LinkLocalAllNodes())
		}
		ticks, answers = ticks+1, 0
	}
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	r.silence = map[netip.Addr]int{}
	if r.current.IsValid() {
		r.silence[r.current] = 0 // It gets the time to answer before another router can take its place.
	}
	for onTick(); ; {
		router, problem := r.choose(l.name)
		report(Result{OnLink(router, l.index), OnLink(l.local, l.index), problem})
		select {
		case <-ticker.C:
			onTick()
		case m := <-heard:
			if m.tell(r) && answers < answersPerTick {
				answers++
				send(l.advertisement(), netip.IPv6LinkLocalAllNodes())
			}
		case <-changed:
			if now, _, err := lookUp(l.name, l.local); err != nil || now != l {
				return err
			}
		case <-ctx.Done():
			return nil
		}
	}
}

func (l link) listen() (*ipv6.PacketConn, error) {
	raw, err := net.ListenIP("ip6:ipv6-icmp", &net.IPAddr{IP: l.local.AsSlice(), Zone: OnLink(l.local, l.index).Zone()})
	if err != nil {
		return nil, err
	}
	var filter ipv6.ICMPFilter
	filter.SetAll(true)
	filter.Accept(ipv6.ICMPTypeRouterSolicitation)
	filter.Accept(ipv6.ICMPTypeRouterAdvertisement)
	filter.Accept(ipv6.ICMPTypeNeighborAdvertisement)
	conn := ipv6.NewPacketConn(raw)
	if err := errors.Join(
		conn.SetICMPFilter(&filter), conn.SetControlMessage(ipv6.FlagHopLimit, true),
		conn.SetMulticastLoopback(false), // The node's own kernel must not take it for a router.
		conn.JoinGroup(&net.Interface{Index: l.index}, &net.IPAddr{IP: net.IPv6linklocalallrouters}),
	); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return conn, nil
}

// receive passes on the messages from the link until ctx ends.
func receive(ctx context.Context, conn *ipv6.PacketConn, heard chan<- message) {
	buf := make([]byte, 9000)
	for ctx.Err() == nil {
		n, control, from, err := conn.ReadFrom(buf)
		if err != nil || control == nil || control.HopLimit != hopLimit {
			continue
		}
		source, _ := netip.AddrFromSlice(from.(*net.IPAddr).IP)
		if m, ok := parse(buf[:n], source); ok {
			select {
			case heard <- m:
			case <-ctx.Done():
			}
		}
	}
}

// advertisement returns a router advertisement that only makes this node's address known. With a router lifetime of 0
// and no prefixes, nobody takes the node for a default router or derives an address from it (RFC 4861 4.2).
func (l link) advertisement() ndp.Message {
	return &ndp.RouterAdvertisement{Options: append(l.options(), &ndp.RawOption{Type: mark[0], Length: mark[1], Value: slices.Clone(mark[2:])})}
}

func (l link) options() []ndp.Option {
	if len(l.mac) != 6 {
		return nil // a tunnel, for example
	}
	return []ndp.Option{&ndp.LinkLayerAddress{Direction: ndp.Source, Addr: net.HardwareAddr(l.mac)}}
}
