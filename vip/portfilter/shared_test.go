package portfilter

import (
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestASharedPortStaysClosedWithoutItsListener(t *testing.T) {
	n := newNetwork(t)
	stream, datagrams := must(net.Listen("tcp", ":53")), must(net.ListenPacket("udp", ":53"))
	defer func() { _, _ = stream.Close(), datagrams.Close() }()
	n.share(5353)
	n.expect("tcp", "53", false)
	n.expect("udp", "53", false)
}

func TestRepliesComeFromTheSharedPort(t *testing.T) {
	n := newNetwork(t)
	n.share(1111)
	n.share(5353)
	for _, s := range sides {
		var client net.Conn
		n.asClient(func() { client = must(net.Dial("udp", net.JoinHostPort(s.vip, "53"))) })
		standIn := must(net.ListenPacket("udp", net.JoinHostPort(s.vip, "5353")))
		for _, length := range []int{1, 4000} { // The kernel computes the checksum of fragments before the translation.
			must(standIn.WriteTo(make([]byte, length), client.LocalAddr()))
			_ = client.SetDeadline(time.Now().Add(patience))
			if got, err := client.Read(make([]byte, 5000)); got != length {
				t.Errorf("%s: got %d of %d bytes: %v", s.name, got, length, err)
			}
		}
		_, _ = client.Close(), standIn.Close()
	}
}

// share opens port 53 of both VIPs as a shared port.
func (n *network) share(standIn uint16) {
	n.t.Helper()
	open := Open{Ports: map[Port]bool{}, Shared: map[Port]uint16{}}
	for _, s := range sides {
		for _, protocol := range []Protocol{TCP, UDP} {
			port := Port{netip.MustParseAddr(s.vip), protocol, 53}
			open.Ports[port], open.Shared[port] = true, standIn
		}
	}
	if n.filter.Allow(open); n.filter.Trouble() != nil {
		n.t.Fatal(n.filter.Trouble())
	}
}
