package looptest

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/ports"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

var portTests = map[string]func(*testing.T, Engine){
	"are used up by closed connections":  testPortsUsedUp,
	"have a reserve":                     testPortReserve,
	"come from extra addresses":          testExtraSources,
	"come from the addresses in a cycle": testCurrentSource,
	"are scarce":                         testScarcePorts,
	"include that of a dead server":      testOwnPort,
}

const fewPorts = "echo 40000 40127 >/proc/sys/net/ipv4/ip_local_port_range"

// connect dials a server, and waits for the result.
func (l *testLoop) connect(server netip.AddrPort) (*check, error) {
	c := newCheck(l.t)
	l.do(func() { c.Conn = l.Dial(server, c) })
	select {
	case <-c.opened:
		return c, nil
	case err := <-c.closed:
		return nil, err
	case <-time.After(patience):
		return nil, errors.New("the dial had no result")
	}
}

// useUpPorts connects to a server until no port is left. It calls opened on the loop for each connection.
func (l *testLoop) useUpPorts(server netip.AddrPort, opened func(*check)) {
	l.t.Helper()
	for n := range 129 {
		c, err := l.connect(server)
		if errors.Is(err, ports.ErrUsedUp) && n >= 120 {
			return
		}
		if err != nil {
			l.t.Fatalf("connection %d: %v", n, err)
		}
		l.do(func() { opened(c) })
	}
	l.t.Fatal("there were more connections than ports")
}

func testPortsUsedUp(t *testing.T, e Engine) {
	if !Isolated(t, fewPorts) {
		return
	}
	_, full := listen(t)
	_, other := listen(t)
	l := e.start(t)
	l.useUpPorts(full, (*check).Close)
	if _, err := l.connect(other); err != nil {
		t.Errorf("another server cannot be reached: %v", err)
	}
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_local_port_range", []byte("40000 40999"), 0); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the loop uses the wider range", func() bool {
		_, err := l.connect(full)
		return err == nil
	})
}

func testPortReserve(t *testing.T, e Engine) {
	if !Isolated(t, fewPorts) {
		return
	}
	_, full := listen(t)
	l := e.start(t)
	holdDescriptors(t, 50)
	var unsupported error // Linux before 6.3 cannot keep a reserve.
	l.useUpPorts(full, func(c *check) {
		fd, _ := c.Conn.(socket.Dialled).Descriptor()
		_, unsupported = unix.GetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_LOCAL_PORT_RANGE)
	})
	c, err := net.Dial("tcp", full.String())
	if err == nil {
		_ = c.Close()
	}
	if (err == nil) != (unsupported == nil) {
		t.Errorf("a health check got the error %v, and the socket option the error %v", err, unsupported)
	}
}

func testExtraSources(t *testing.T, e Engine) {
	if !Isolated(t, fewPorts) {
		return
	}
	_, server := listen(t)
	var extra []netip.Addr
	for _, a := range []string{"::1", "127.0.0.2", "192.0.2.1", "127.0.0.3"} { // Two cannot be used.
		extra = append(extra, netip.MustParseAddr(a))
	}
	ports.SetExtraSources(extra)
	l := e.start(t)
	from := map[string]int{}
	for range 3*128 + 1 {
		c, err := l.connect(server)
		if errors.Is(err, ports.ErrUsedUp) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		l.do(func() {
			fd, _ := c.Conn.(socket.Dialled).Descriptor()
			from[socket.Local(fd).Addr().String()]++
		})
	}
	if len(from) != 3 || min(from["127.0.0.1"], from["127.0.0.2"], from["127.0.0.3"]) < 120 {
		t.Errorf("the connections came from %v, want nearly 128 from each of three addresses", from)
	}
}

// When the last address is full, the loop starts again with the first.
func testCurrentSource(t *testing.T, e Engine) {
	if !Isolated(t, fewPorts) {
		return
	}
	_, server := listen(t)
	ports.SetExtraSources([]netip.Addr{netip.MustParseAddr("127.0.0.2")})
	l := e.start(t)
	from := map[string][]*check{}
	connect := func() (source string) {
		c, err := l.connect(server)
		if err != nil {
			return ""
		}
		l.do(func() {
			fd, _ := c.Conn.(socket.Dialled).Descriptor()
			source = socket.Local(fd).Addr().String()
		})
		from[source] = append(from[source], c)
		return source
	}
	for connect() != "" {
	}
	l.do(from["127.0.0.1"][0].Abort)
	eventually(t, "the usual address is used again", func() bool { return connect() == "127.0.0.1" })
	l.do(from["127.0.0.2"][0].Abort)
	eventually(t, "the extra address is used again", func() bool { return connect() == "127.0.0.2" })
}

// An engine connects in another way while ports are scarce.
func testScarcePorts(t *testing.T, e Engine) {
	if !Isolated(t, fewPorts) {
		return
	}
	holdDescriptors(t, 50)
	for _, test := range []func(*testing.T, Engine){testRefused, testOpened, testSendBeforeOpen, testDialHangs} {
		test(t, e)
	}
}

// A server of this machine is down, and the kernel has only that server's port for the connection.
func testOwnPort(t *testing.T, e Engine) {
	if !Isolated(t, "echo 40000 40000 >/proc/sys/net/ipv4/ip_local_port_range") {
		return
	}
	l := e.start(t)
	for _, host := range []string{"127.0.0.1", "[::1]"} {
		server := netip.MustParseAddrPort(host + ":40000")
		if _, err := l.connect(server); !errors.Is(err, unix.ECONNREFUSED) {
			t.Fatalf("the connection to %s has ended with %v, want a refusal", server, err)
		}
		eventually(t, "the server can listen again", func() bool {
			ln, err := net.Listen("tcp", server.String())
			return err == nil && ln.Close() == nil
		})
	}
}

func holdDescriptors(t *testing.T, n int) {
	t.Helper()
	for range n {
		f, err := os.Open(os.DevNull)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
	}
}
