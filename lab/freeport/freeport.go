// Package freeport provides free ports for tests in all directories that open a port later, or
// open it again. A port that the kernel has chosen is not reserved once it is closed.
package freeport

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"
)

// The ports are below the range that the kernel uses for outgoing connections
// (ip_local_port_range, ip-sysctl.rst). Each process has a block of its own.
const (
	lowest = 10_000
	size   = 200
	blocks = 110
)

var (
	mu          sync.Mutex
	last        int       // the last port that was returned
	block, lock = claim() // claimed at the start of the process, because some tests count open sockets
)

// claim reserves a block of ports that no other process uses. The block is reserved as long
// as the socket is open, and the kernel closes that when the process ends.
func claim() (first int, lock net.Listener) {
	for i := range blocks {
		if l, err := net.Listen("unix", fmt.Sprintf("@pharos-test-ports-%d", i)); err == nil {
			return lowest + i*size, l
		}
	}
	return 0, nil
}

// Local does the same as On for the address 127.0.0.1.
func Local(tb testing.TB) netip.AddrPort {
	tb.Helper()
	return On(tb, netip.AddrFrom4([4]byte{127, 0, 0, 1}))
}

// On returns an address of a host with a port that is free for TCP and UDP. On returns that
// port again only after some hundred others.
func On(tb testing.TB, host netip.Addr) netip.AddrPort {
	tb.Helper()
	if lock == nil {
		tb.Fatalf("all test port ranges are in use by %d other processes", blocks)
	}
	mu.Lock()
	defer mu.Unlock()
	var err error
	for range size {
		last = (last + 1) % size
		at := netip.AddrPortFrom(host, uint16(block+last))
		if err = bindable(at); err == nil {
			return at
		}
	}
	tb.Fatalf("no port of %s is free: %v", host, err)
	return netip.AddrPort{}
}

// Dialer returns a dialer for one TCP connection from a free port of 127.0.0.1, and that port.
func Dialer(tb testing.TB) (*net.Dialer, uint16) {
	tb.Helper()
	at := Local(tb)
	// A free port may have connections in TIME-WAIT. Listeners ignore these by default, but dialers do not.
	reuse := func(_, _ string, c syscall.RawConn) error {
		var set error
		err := c.Control(func(fd uintptr) { set = syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) })
		return errors.Join(err, set)
	}
	return &net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(at), Control: reuse}, at.Port()
}

func bindable(at netip.AddrPort) error {
	// A process that another test starts now would have these sockets until its exec, and so keep the port.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }()
	c, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(at))
	if err != nil {
		return err
	}
	return c.Close()
}
