package store

import (
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/freeport"
)

// listen returns a Transport at a new address.
func listen(tb testing.TB) Transport {
	tb.Helper()
	if measures(tb) {
		return relisten(tb, freeport.Local(tb).String()) // no other process may take the port between two runs of the node
	}
	return relisten(tb, fmt.Sprintf("memory:%d", lastPort.Add(1)))
}

// relisten returns a Transport at the given address. A benchmark gets real sockets. A test gets a
// network in memory, since virtual time stands still while a goroutine waits for a socket.
func relisten(tb testing.TB, at string) Transport {
	tb.Helper()
	if measures(tb) {
		l, err := net.Listen("tcp", at)
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { _ = l.Close() })
		return &tcp{Listener: l}
	}
	p := &port{at: at, calls: make(chan net.Conn), closed: make(chan struct{})}
	if _, taken := ports.LoadOrStore(at, p); taken {
		tb.Fatalf("listen at %s: the address is in use", at)
	}
	tb.Cleanup(func() { _ = p.Close() })
	return p
}

// measures says whether tb is a benchmark, which needs the real clock.
func measures(tb testing.TB) bool {
	_, is := tb.(*testing.B)
	return is
}

// tcp is a Transport over plain loopback TCP.
type tcp struct {
	net.Listener
}

func (*tcp) Dial(_, address string, timeout time.Duration) (net.Conn, error) {
	return net.DialTimeout("tcp", address, timeout)
}

var (
	ports    sync.Map // holds each open *port under its address
	lastPort atomic.Int64
)

// port is a Transport whose connections are pipes in memory.
type port struct {
	at     string
	calls  chan net.Conn
	closed chan struct{}
}

func (p *port) Addr() net.Addr { return address(p.at) }

func (p *port) Accept() (net.Conn, error) {
	select {
	case c := <-p.calls:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *port) Close() error {
	if ports.CompareAndDelete(p.at, p) {
		close(p.closed)
	}
	return nil
}

func (*port) Dial(_, to string, timeout time.Duration) (net.Conn, error) {
	found, open := ports.Load(to)
	if !open {
		return nil, fmt.Errorf("dial %s: %w", to, syscall.ECONNREFUSED)
	}
	other := found.(*port)
	near, far := net.Pipe()
	select {
	case other.calls <- far:
		return near, nil
	case <-other.closed:
		return nil, fmt.Errorf("dial %s: %w", to, syscall.ECONNREFUSED)
	case <-time.After(timeout):
		return nil, fmt.Errorf("dial %s: %w", to, os.ErrDeadlineExceeded)
	}
}
