package listener

import (
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"
)

// Accepted connections inherit the options of the listening socket, so that no
// call is needed for each.
func TestAcceptedConnectionsAreKeptAlive(t *testing.T) {
	fd := accepted(t)
	for name, row := range map[string]struct{ level, option, want int }{
		"SO_KEEPALIVE":     {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		"TCP_KEEPIDLE":     {unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 60},
		"TCP_KEEPINTVL":    {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 15},
		"TCP_NODELAY":      {unix.IPPROTO_TCP, unix.TCP_NODELAY, 1},
		"TCP_USER_TIMEOUT": {unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 300000},
	} {
		if got, err := unix.GetsockoptInt(fd, row.level, row.option); err != nil || got != row.want {
			t.Errorf("%s = %d, %v; want %d", name, got, err, row.want)
		}
	}
}

// Older releases hand over sockets whose connections would wait for Nagle's algorithm.
func TestAnAdoptedSocketSendsWithoutDelay(t *testing.T) {
	old, err := Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = old.Close() }()
	fd, err := old.Dup()
	if err == nil {
		err = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	s, err := Adopt(old.Address(), fd)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	if on, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY); err != nil || on != 1 {
		t.Errorf("TCP_NODELAY = %d, %v; want 1", on, err)
	}
}
