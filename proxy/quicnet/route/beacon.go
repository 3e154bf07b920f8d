package route

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// A partition may cut all traffic between nodes while the routers still reach them. The one path that is left is the
// clients' path, so a node that misses another sends beacons to its own VIPs.
const (
	// With this many source ports for each node, ECMP misses a node during deadAfter-1 rounds with a probability of e^-32.
	beaconsEach = 8
	mostBeacons = 512 // in a round
)

func (m *Mesh) sendBeacons(v *view, busy []netip.AddrPort, c Cluster) {
	// Routers choose by the address, so one port of each is enough.
	busy = slices.CompactFunc(slices.SortedFunc(slices.Values(busy), netip.AddrPort.Compare), func(a, b netip.AddrPort) bool { return a.Addr() == b.Addr() })
	beacon := v.ring[0].sign(append([]byte{kindBeacon}, m.self[:nodeLength]...))
	for range min(beaconsEach*(len(v.peers)+1)*len(busy)*len(c.Uplinks), mostBeacons) {
		m.beacons++
		sendBy(c.Addresses, c.Uplinks[m.beacons/len(busy)%len(c.Uplinks)], busy[m.beacons%len(busy)], beacon)
	}
}

// sendBy sends a datagram from a new source port. It is bound to an interface, or the kernel would deliver it to the VIP on lo.
func sendBy(own []netip.Addr, uplink string, to netip.AddrPort, message []byte) {
	dialer := net.Dialer{Control: func(_, _ string, c syscall.RawConn) (err error) {
		closed := c.Control(func(fd uintptr) { err = unix.BindToDevice(int(fd), uplink) })
		return errors.Join(closed, err)
	}}
	// The kernel may choose the VIP as the source, and other nodes drop packets from their own addresses.
	if i := slices.IndexFunc(own, func(a netip.Addr) bool { return a.Is4() == to.Addr().Is4() && a.IsGlobalUnicast() }); i >= 0 {
		dialer.LocalAddr = net.UDPAddrFromAddrPort(netip.AddrPortFrom(own[i], 0))
	}
	if c, err := dialer.Dial("udp", to.String()); err == nil { // An uplink may be down, or lack the address family.
		_ = writeNow(c.(*net.UDPConn), message)
		_ = c.Close()
	}
}

// tellSuccessor sends a message to whichever process of this node reads a port.
func (m *Mesh) tellSuccessor(message []byte, busy []netip.AddrPort) {
	for _, address := range busy {
		if port, ok := m.ports.Load(address); ok {
			port.(Port).Send(message, address)
		}
	}
}

// hearAtVIP handles a message that a port has read. A former key is enough for a beacon, which can only prevent resets.
func (m *Mesh) hearAtVIP(v *view, signed []byte) {
	var message []byte
	var signer *Key
	if len(signed) <= 128 && (signed[0] == kindBeacon || signed[0] == kindFormer) {
		message, signer = verify(v.keys, signed)
	}
	switch {
	case signer == nil:
		m.Count(Unknown)
	case message[0] == kindBeacon:
		v.hear(message[1:])
	case slices.Contains(v.ring, signer):
		m.learn(signer, message[1:])
	}
}
