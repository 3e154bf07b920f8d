package xdptest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"
)

// Patience is the timeout for events that must happen in a test.
const Patience = time.Minute

// Address gives a device the addresses 10.9.net.host/24 and 2001:db8:9:net::host/64.
func (n *Net) Address(device string, net, host int) {
	n.T.Helper()
	n.Command("ip", "addr", "add", fmt.Sprintf("10.9.%d.%d/24", net, host), "dev", device)
	n.Command("ip", "addr", "add", fmt.Sprintf("2001:db8:9:%d::%d/64", net, host), "dev", device, "nodad")
}

// DefaultBy sets the default routes to the host with those addresses.
func (n *Net) DefaultBy(net, host int) {
	n.T.Helper()
	n.Command("ip", "route", "add", "default", "via", fmt.Sprintf("10.9.%d.%d", net, host))
	n.Command("ip", "route", "add", "default", "via", fmt.Sprintf("2001:db8:9:%d::%d", net, host))
}

// Start calls run in a namespace. It ends when the test ends or stop is called.
func (n *Net) Start(name string, run func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() {
		if err := n.Enter(name); err != nil {
			done <- err
			return
		}
		done <- run(ctx)
	}()
	ended := false
	stop = func() {
		if ended {
			return
		}
		ended = true
		cancel()
		if err := <-done; err != nil {
			n.T.Errorf("%s: %v", name, err)
		}
	}
	n.T.Cleanup(stop)
	return stop
}

// Accept listens in a namespace and calls answer for each connection, until the test ends or
// stop is called. Open connections continue after stop.
func (n *Net) Accept(name, address string, answer func(net.Conn)) (stop func()) {
	n.T.Helper()
	var l net.Listener
	n.In(name, func() {
		var err error
		// A node listens by plain TCP. Programs cannot read the sockets of Go's default, MPTCP.
		var plain net.ListenConfig
		plain.SetMultipathTCP(false)
		if l, err = plain.Listen(n.T.Context(), "tcp", address); err != nil {
			n.T.Fatal(err)
		}
	})
	n.T.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err == nil {
				go answer(c)
			}
		}
	}()
	return func() { _ = l.Close() }
}

// Echo starts a server in a namespace. It sends the namespace's name and the client's address
// as it sees it, and then echoes all data.
func (n *Net) Echo(name, address string) (stop func()) {
	n.T.Helper()
	return n.Accept(name, address, func(c net.Conn) {
		defer func() { _ = c.Close() }()
		_, _ = fmt.Fprintf(c, "%s %s\n", name, c.RemoteAddr())
		_, _ = io.Copy(c, c)
	})
}

// EchoDatagrams is like Echo, for each datagram.
func (n *Net) EchoDatagrams(name string, at netip.AddrPort) (stop func()) {
	n.T.Helper()
	var c net.PacketConn
	n.In(name, func() {
		var err error
		if c, err = net.ListenPacket("udp", at.String()); err != nil {
			n.T.Fatal(err)
		}
	})
	n.T.Cleanup(func() { _ = c.Close() })
	go func() {
		buffer := make([]byte, 1<<16)
		for {
			size, from, err := c.ReadFrom(buffer)
			if errors.Is(err, net.ErrClosed) {
				return
			} else if err == nil {
				_, _ = c.WriteTo(fmt.Appendf(nil, "%s %s\n%s", name, from, buffer[:size]), from)
			}
		}
	}()
	return func() { _ = c.Close() }
}

// Connection is a client's connection to Echo.
type Connection struct {
	net.Conn
	Server string // name of the server that accepted the connection
	Seen   string // address of the client as seen by the server
}

// Dial connects from a namespace to Echo in another one. The connection is closed at the end of
// the test.
func (n *Net) Dial(from string, to netip.AddrPort) (Connection, error) {
	n.T.Helper()
	var c net.Conn
	var err error
	n.In(from, func() { c, err = net.DialTimeout("tcp", to.String(), Patience) })
	if err != nil {
		return Connection{}, err
	}
	n.T.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		return Connection{}, err
	}
	var hello []byte
	for b := make([]byte, 1); len(hello) == 0 || hello[len(hello)-1] != '\n'; hello = append(hello, b...) {
		if _, err := io.ReadFull(c, b); err != nil {
			return Connection{}, err
		}
	}
	server, seen, _ := strings.Cut(strings.TrimSpace(string(hello)), " ")
	return Connection{c, server, seen}, nil
}

// MustDial is like Dial, but ends the test if it fails.
func (n *Net) MustDial(from string, to netip.AddrPort) Connection {
	n.T.Helper()
	c, err := n.Dial(from, to)
	if err != nil {
		n.T.Fatal(err)
	}
	return c
}

// Exchange sends size bytes and reads the echo.
func (c Connection) Exchange(size int) error {
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		return err
	}
	failed := make(chan error, 1)
	go func() {
		_, err := c.Write(make([]byte, size))
		failed <- err
	}()
	if _, err := io.ReadFull(c, make([]byte, size)); err != nil {
		return fmt.Errorf("read back %d bytes: %w", size, errors.Join(err, c.SetDeadline(time.Now()), <-failed))
	}
	return <-failed
}

// Datagrams returns a UDP socket in a namespace that is connected to EchoDatagrams in another
// one. It is closed at the end of the test.
func (n *Net) Datagrams(from string, to netip.AddrPort) net.Conn {
	n.T.Helper()
	var c net.Conn
	n.In(from, func() {
		var err error
		if c, err = net.Dial("udp", to.String()); err != nil {
			n.T.Fatal(err)
		}
	})
	n.T.Cleanup(func() { _ = c.Close() })
	return c
}

// Ask sends one datagram of a flow, and returns the name of the server that answers. If a node
// says that the datagram was too long for its way, the client sends it again in smaller fragments.
func (n *Net) Ask(c net.Conn, size int) (server string) {
	n.T.Helper()
	if err := c.SetDeadline(time.Now().Add(Patience)); err != nil {
		n.T.Fatal(err)
	}
	buffer := make([]byte, 1<<16)
	send := func() (int, error) {
		if _, err := c.Write(make([]byte, size)); err != nil {
			return 0, err
		}
		return c.Read(buffer)
	}
	got, err := send()
	if errors.Is(err, syscall.EMSGSIZE) {
		got, err = send()
	}
	head, data, _ := strings.Cut(string(buffer[:got]), "\n")
	if err != nil || len(data) != size {
		n.T.Fatalf("%d bytes are answered by %d: %v", size, len(data), err)
	}
	server, _, _ = strings.Cut(head, " ")
	return server
}

// OneHop calls exchange until each packet takes only one hop between the nodes, which must
// happen eventually. count returns the number of hops so far, and the number of packets that
// took them.
func (n *Net) OneHop(what string, count func() (hops, packets uint64), exchange func()) {
	n.T.Helper()
	for deadline := time.Now().Add(Patience); ; {
		hops, packets := count()
		exchange()
		hopsNow, packetsNow := count()
		if packetsNow > packets && hopsNow-hops == packetsNow-packets {
			return
		}
		if time.Now().After(deadline) {
			n.T.Fatalf("%s: %d packets still take %d hops", what, packetsNow-packets, hopsNow-hops)
		}
	}
}
