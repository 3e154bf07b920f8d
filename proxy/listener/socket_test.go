package listener

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

func TestBindAnAddressThatIsNotHere(t *testing.T) {
	for _, a := range []string{"198.51.100.77:0", "[2001:db8::77]:0"} {
		s, err := Bind(netip.MustParseAddrPort(a))
		if errors.Is(err, syscall.EAFNOSUPPORT) {
			continue
		}
		if err != nil {
			t.Errorf("Bind(%s) = %v: freebind must not need the address", a, err)
			continue
		}
		if s.Address().Port() == 0 {
			t.Errorf("Address of %s = %v, want the port that was chosen", a, s.Address())
		}
		_ = s.Close()
	}
}

func TestBothFamiliesOfOnePort(t *testing.T) {
	four, err := Bind(netip.MustParseAddrPort("0.0.0.0:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = four.Close() }()
	six, err := Bind(netip.AddrPortFrom(netip.IPv6Unspecified(), four.Address().Port()))
	if errors.Is(err, syscall.EAFNOSUPPORT) {
		t.Skip("no IPv6")
	}
	if err != nil {
		t.Fatalf("[::] beside 0.0.0.0: %v", err)
	}
	_ = six.Close()
}

func TestAcceptQueued(t *testing.T) {
	s, err := Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	if fd, ok := s.AcceptQueued(); ok {
		t.Fatalf("accepted %d of an empty queue", fd)
	}
	for range 3 {
		c, err := net.Dial("tcp", s.Address().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
	}
	n := 0
	for fd, ok := s.AcceptQueued(); ok; fd, ok = s.AcceptQueued() {
		_ = unix.Close(fd)
		n++
	}
	if n != 3 {
		t.Errorf("%d connections were queued, want 3", n)
	}
	_ = s.Close()
	if _, err := s.Dup(); !errors.Is(err, errClosed) {
		t.Errorf("Dup of a closed socket = %v", err)
	}
}

// accepted returns the descriptor of a connection that a new listening socket has accepted.
func accepted(t *testing.T) int {
	t.Helper()
	s, err := Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	c, err := net.Dial("tcp", s.Address().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := unix.Poll([]unix.PollFd{{Fd: int32(s.fd), Events: unix.POLLIN}}, 30_000); err != nil && err != unix.EINTR {
		t.Fatal(err)
	}
	fd, ok := s.AcceptQueued()
	if !ok {
		t.Fatal("the connection is not there")
	}
	t.Cleanup(func() { _ = unix.Close(fd) })
	return fd
}

// A client that stopped reading once held 4 MB of the kernel's memory.
func TestLittleWaitsForAClientThatDoesNotRead(t *testing.T) {
	fd := accepted(t)
	var err error
	for piece := make([]byte, 64<<10); err == nil; {
		_, err = unix.Write(fd, piece)
	}
	if err != unix.EAGAIN {
		t.Fatal(err)
	}
	if unsent, err := unix.IoctlGetInt(fd, unix.SIOCOUTQNSD); err != nil || unsent > socket.MostUnsent+128<<10 {
		t.Errorf("%d bytes wait in the kernel, %v", unsent, err)
	}
}
