package retired

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

func noVIP(netip.Addr) bool { return false }

func statusWith(n int, server netip.AddrPort, listener ...netip.AddrPort) proxy.Status {
	return proxy.Status{
		Connections: n, InFlight: n,
		Listeners: []proxy.ListenerStatus{{Name: "db", Addresses: listener, Connections: n}},
		Pools:     []backend.PoolStatus{{Name: "db", Servers: []backend.ServerStatus{{Name: "a", Address: server, InFlight: n}}}},
	}
}

func wantCounts(t *testing.T, s proxy.Status, want int) {
	t.Helper()
	if s.Connections != want || s.InFlight != want || s.Listeners[0].Connections != want || s.Pools[0].Servers[0].InFlight != want {
		t.Errorf("want %d everywhere: %+v", want, s)
	}
}

type fakeProxy func() proxy.Status

func (f fakeProxy) Status() proxy.Status { return f() }
func (fakeProxy) Settle()                {}
func (fakeProxy) Hasten(context.Context) {}
func (fakeProxy) Tapered() int           { return 0 }

func (fakeProxy) Supersede([]proxy.Flow) map[proxy.Destination]int { return nil }

// answering runs a process's side until it is told to cut, or until end is called.
func answering(t *testing.T, status func() proxy.Status) (p Process, end func()) {
	return answeringFor(t, fakeProxy(status))
}

func answeringFor(t *testing.T, of Proxy) (p Process, end func()) {
	a, err := Listen(of)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(a.Cut())
	ended := make(chan struct{})
	go func() { _ = a.Run(ctx); close(ended) }()
	end = func() { cancel(); <-ended }
	t.Cleanup(end)
	return a.Process(), end
}

func TestTheWorkOfAllProcessesAddsUp(t *testing.T) {
	var others Others
	first, end := answering(t, func() proxy.Status { return statusWith(2, netip.AddrPort{}) })
	second, _ := answering(t, func() proxy.Status { return statusWith(3, netip.AddrPort{}) })
	others.Add(first, second)
	wantCounts(t, others.Work(noVIP).AddTo(statusWith(1, netip.AddrPort{})), 6)

	end()
	wantCounts(t, others.Work(noVIP).AddTo(statusWith(1, netip.AddrPort{})), 4)
	if left := others.Processes(); len(left) != 1 || left[0] != second {
		t.Errorf("left: %v", left)
	}
}

func TestFinishWaitsForTheEndOfAProcess(t *testing.T) {
	var others Others
	var asked atomic.Int32
	again := make(chan struct{})
	p, end := answering(t, func() proxy.Status {
		if asked.Add(1) == 2 {
			close(again)
		}
		return proxy.Status{} // It may still be delivering the end of a response.
	})
	others.Add(p)
	go func() { <-again; end() }()
	if cut := others.Finish(t.Context(), noVIP); cut != 0 || asked.Load() < 2 {
		t.Errorf("%d cut after %d questions", cut, asked.Load())
	}
}

func TestFinishCutsAtItsDeadline(t *testing.T) {
	var others Others
	p, _ := answering(t, func() proxy.Status { return proxy.Status{InFlight: 5} })
	others.Add(p)
	over, cancel := context.WithCancel(t.Context())
	cancel()
	if cut := others.Finish(over, noVIP); cut != 5 {
		t.Errorf("%d cut", cut)
	}
}

// The previous release answers nothing, nor does a process that hangs.
func TestTheSocketsOfASilentProcessAreCounted(t *testing.T) {
	vip := netip.MustParseAddr("127.0.0.2")
	// pair returns the two ends of a connection to an address.
	pair := func(host string) (dialed, accepted *net.TCPConn) {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if dialed, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err == nil {
			accepted, err = l.AcceptTCP()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { dialed.Close(); accepted.Close() })
		return dialed, accepted
	}
	client, fromClient := pair(vip.String())
	toServer, _ := pair("127.0.0.1")
	silent := exec.Command("sleep", "600")
	for _, conn := range []*net.TCPConn{fromClient, toServer} {
		file, err := conn.File()
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		silent.ExtraFiles = append(silent.ExtraFiles, file)
	}
	if err := silent.Start(); err != nil {
		t.Fatal(err)
	}
	var others Others
	others.Add(Process{Pid: silent.Process.Pid})
	work := others.Work(func(a netip.Addr) bool { return a == vip })
	address := func(a net.Addr) netip.AddrPort { return netip.MustParseAddrPort(a.String()) }
	wantCounts(t, work.AddTo(statusWith(0, address(toServer.RemoteAddr()), address(fromClient.LocalAddr()))), 1)

	if os.Geteuid() == 0 { // A reset needs CAP_NET_ADMIN.
		others.ask(question{Cut: true}, func(a netip.Addr) bool { return a == vip })
		_ = client.SetDeadline(time.Now().Add(20 * time.Second))
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("after the cut, the client gets %v", err)
		}
	}

	_ = silent.Process.Signal(os.Kill)
	_ = silent.Wait()
	if others.Work(noVIP); len(others.Processes()) != 0 {
		t.Error("a process that has ended stays listed")
	}
}
