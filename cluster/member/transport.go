package member

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// longestPacket is the largest UDP packet.
	longestPacket = 1 << 16
	// receiveBuffer is the requested size of the UDP socket's buffer. The kernel may allow less.
	receiveBuffer = 2 << 20
	// acceptPause is the pause after a connection could not be accepted, for example for want of
	// file descriptors.
	acceptPause = 100 * time.Millisecond
)

// transport is a memberlist.Transport, with a TCP and a UDP socket on the same port. Unlike
// memberlist's own, it does not allocate 64 KiB for each packet, which was 7 % of the CPU time of an
// idle node.
type transport struct {
	tcp     *net.TCPListener
	udp     *net.UDPConn
	packets chan *memberlist.Packet
	streams chan net.Conn
	closed  chan struct{}
	end     sync.Once
	group   sync.WaitGroup
}

// listen opens the sockets. If the port is 0, the kernel chooses one.
func listen(at netip.AddrPort) (*transport, error) {
	const tries = 10 // with port 0, the port of the TCP socket may be taken for UDP
	var err error
	for range tries {
		var t *transport
		if t, err = listenOnce(at); err == nil {
			t.group.Go(t.receive)
			t.group.Go(t.accept)
			return t, nil
		}
		if at.Port() != 0 {
			break
		}
	}
	return nil, err
}

func listenOnce(at netip.AddrPort) (*transport, error) {
	tcp, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return nil, err
	}
	udp, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.AddrPortFrom(at.Addr(), uint16(tcp.Addr().(*net.TCPAddr).Port))))
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	_ = udp.SetReadBuffer(receiveBuffer)
	return &transport{tcp: tcp, udp: udp, packets: make(chan *memberlist.Packet), streams: make(chan net.Conn), closed: make(chan struct{})}, nil
}

// port returns the port of both sockets.
func (t *transport) port() int { return t.tcp.Addr().(*net.TCPAddr).Port }

// receive passes the packets on until the transport is closed.
func (t *transport) receive() {
	buffer := make([]byte, longestPacket)
	for {
		n, from, err := t.udp.ReadFromUDP(buffer)
		at := time.Now()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n == 0 {
			continue // an ICMP error of an earlier packet, or an empty packet
		}
		select {
		case t.packets <- &memberlist.Packet{Buf: slices.Clone(buffer[:n]), From: from, Timestamp: at}:
		case <-t.closed:
			return
		}
	}
}

// accept passes the connections on until the transport is closed.
func (t *transport) accept() {
	for {
		c, err := t.tcp.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			select {
			case <-time.After(acceptPause):
				continue
			case <-t.closed:
				return
			}
		}
		select {
		case t.streams <- c:
		case <-t.closed:
			_ = c.Close()
			return
		}
	}
}

// FinalAdvertiseAddr implements memberlist.Transport.
func (t *transport) FinalAdvertiseAddr(address string, port int) (net.IP, int, error) {
	ip := net.ParseIP(address)
	if ip == nil {
		return nil, 0, fmt.Errorf("%q is not an IP address", address)
	}
	if ip4 := ip.To4(); ip4 != nil {
		ip = ip4
	}
	return ip, port, nil
}

// WriteTo implements memberlist.Transport.
func (t *transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, err
	}
	_, err = t.udp.WriteToUDPAddrPort(b, to)
	return time.Now(), err
}

// PacketCh implements memberlist.Transport.
func (t *transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// DialTimeout implements memberlist.Transport.
func (t *transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

// StreamCh implements memberlist.Transport.
func (t *transport) StreamCh() <-chan net.Conn { return t.streams }

// Shutdown implements memberlist.Transport. It may be called several times.
func (t *transport) Shutdown() (err error) {
	t.end.Do(func() {
		close(t.closed)
		err = errors.Join(t.tcp.Close(), t.udp.Close())
	})
	t.group.Wait()
	return err
}
