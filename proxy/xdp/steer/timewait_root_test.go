package steer

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/xdp/xdptest"
)

// A client may use a port again while a node still has the earlier connection in TIME-WAIT. That
// socket must not take the packets of the new connection, which belongs to another node.
func TestASocketInTimeWaitLeavesALaterConnectionAlone(t *testing.T) {
	for _, row := range []struct {
		name    string
		vip     netip.Addr
		tunnel  bool   // by IPv6
		brought string // n1 has the socket in TIME-WAIT, and is asked before n3
	}{
		{"the router brings IPv4 to it", vip4, false, "n1"},
		{"the router brings IPv6 to it", vip6, false, "n1"},
		{"another node asks it by IPv4", vip4, false, "n2"},
		{"another node asks it by IPv6", vip6, true, "n2"},
	} {
		t.Run(row.name, func(t *testing.T) {
			f := newFabric(t, 3)
			f.steer(row.tunnel)
			f.leaveTimeWait("n1", "n1", row.vip)
			f.serve("n3", row.vip)
			f.bring("n3")
			later := xdptest.Connection{Conn: f.dialFromOnePort(row.vip)}
			f.greeting(later, "n3")
			f.bring(row.brought)
			if err := later.Exchange(1000); err != nil {
				t.Error(err)
			}
		})
	}
}

// The socket in TIME-WAIT still gets the last packets of its own connection, so that nobody resets it.
func TestASocketInTimeWaitGetsItsOwnPackets(t *testing.T) {
	for _, brought := range []string{"n1", "n2"} {
		t.Run("brought to "+brought, func(t *testing.T) {
			f := newFabric(t, 3)
			all := f.steer(false)
			f.leaveTimeWait("n1", brought, vip4)
			for n, s := range all {
				if got := s.Status().Counts; got.Unknown != 0 || n != "n2" && got.Handed != 0 {
					t.Errorf("%s has counted %+v", n, got)
				}
			}
		})
	}
}

// A node without a listener steers a new connection, even if it has an earlier one in TIME-WAIT.
func TestASocketInTimeWaitTakesNoNewConnection(t *testing.T) {
	f := newFabric(t, 2)
	f.steer(false)
	f.leaveTimeWait("n1", "n1", vip4)
	f.serve("n2", vip4)
	f.greeting(f.dialFromOnePort(vip4), "n2")
}

// A kernel without BTF does not let the program read its sockets. The program must work there, too.
func TestTheProgramLoadsWithoutReadingSockets(t *testing.T) {
	xdptest.NeedRoot(t)
	var p program
	if err := p.load(BlindObject()); err != nil {
		t.Fatal(err)
	}
	defer p.close()
	info, err := p.objects.Steer.Info()
	if err != nil {
		t.Fatal(err)
	}
	whole, err := loaded()
	if err != nil || whole.blind != nil {
		t.Fatalf("the whole program: %v, %v", err, whole)
	}
	wholeInfo, err := whole.objects.Steer.Info()
	if err != nil {
		t.Fatal(err)
	}
	size, _ := info.TranslatedSize()
	if wholeSize, _ := wholeInfo.TranslatedSize(); size >= wholeSize {
		t.Errorf("the kernel has kept the code that reads sockets: %d bytes, of %d", size, wholeSize)
	}
}

// leaveTimeWait makes a connection that a node closes first. The router then sends the client's
// FIN to the node brought. The node does not listen afterwards.
func (f *fabric) leaveTimeWait(node, brought string, vip netip.Addr) {
	f.t.Helper()
	stop := f.Accept(node, netip.AddrPortFrom(vip, 80).String(), func(c net.Conn) { _ = c.Close() })
	defer stop()
	f.bring(node)
	c := f.dialFromOnePort(vip)
	if _, err := c.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		f.t.Fatalf("read: %v, want the end of the connection", err)
	}
	// The client acknowledges the FIN at once. Only then does the node's socket become one in TIME-WAIT.
	f.acknowledge(c)
	f.bring(brought)
	// With this option, Close returns when the FIN is acknowledged, and the port is free.
	if err := errors.Join(c.SetLinger(int(xdptest.Patience/time.Second)), c.Close()); err != nil {
		f.t.Fatal(err)
	}
}

func (f *fabric) acknowledge(c *net.TCPConn) {
	f.t.Helper()
	raw, err := c.SyscallConn()
	if err != nil {
		f.t.Fatal(err)
	}
	if failed := raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 1) }); failed != nil || err != nil {
		f.t.Fatal(failed, err)
	}
}

// dialFromOnePort connects to the VIP, always from the same port of the client.
func (f *fabric) dialFromOnePort(vip netip.Addr) *net.TCPConn {
	f.t.Helper()
	var c net.Conn
	var err error
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: 20000}, Timeout: xdptest.Patience}
	f.In("c", func() { c, err = dialer.Dial("tcp", netip.AddrPortFrom(vip, 80).String()) })
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { _ = c.Close() })
	if err := c.SetDeadline(time.Now().Add(xdptest.Patience)); err != nil {
		f.t.Fatal(err)
	}
	return c.(*net.TCPConn)
}

// greeting reads the line with which a node's echo server begins.
func (f *fabric) greeting(c net.Conn, node string) {
	f.t.Helper()
	want := node + " " + c.LocalAddr().String() + "\n"
	got := make([]byte, len(want))
	if _, err := io.ReadFull(c, got); err != nil || string(got) != want {
		f.t.Fatalf("read %q, %v, want %q", got, err, want)
	}
}
