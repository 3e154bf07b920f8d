package uring

import (
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Some kernels run a multishot receive only once for data and a reset that arrive together, however
// many messages it has delivered before. To do the same on every kernel, the test lets the receive
// wait on a silent socket, and delivers the messages itself.
func TestAResetThatTheReceiveMissesIsNoticed(t *testing.T) {
	allowed(t)
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	err = unix.Connect(fd, &unix.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: ln.Addr().(*net.TCPAddr).Port})
	if err != nil && !errors.Is(err, unix.EINPROGRESS) {
		t.Fatal(err)
	}
	peer, err := ln.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	silent, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _, _ = unix.Close(silent[0]), unix.Close(silent[1]) }()
	l, err := New()
	if err != nil {
		t.Fatal(err)
	}
	var done atomic.Bool
	ended, closed := make(chan error, 1), make(chan error, 1)
	go func() { ended <- l.Run(done.Load) }()
	defer func() { done.Store(true); l.Post(func() {}); <-ended }()
	l.Post(func() {
		c := l.newConn(silent[0], netip.AddrPort{})
		c.handler = &prober{data: func([]byte) {}, closed: func(err error) { closed <- err }}
		c.receive(0)
		c.fd = fd
		for _, message := range []string{"first", "last"} {
			c.received(int32(len(message)), []byte(message), true)
		}
		_ = peer.SetLinger(0)
		_ = peer.Close()
	})
	select {
	case err := <-closed:
		if !errors.Is(err, unix.ECONNRESET) {
			t.Errorf("closed with %v, want a reset", err)
		}
	case <-time.After(time.Minute):
		t.Error("waited a minute in vain for the reset")
	}
}
