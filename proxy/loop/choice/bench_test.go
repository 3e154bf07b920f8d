package choice_test

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"runtime"
	"strconv"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/pool"
)

// proxy is a server of sessions on one engine.
type proxy struct {
	address netip.AddrPort
	used    time.Duration // CPU time
	took    time.Duration
	served  int
}

func startProxy(b *testing.B, kind choice.Kind, loops int, origin netip.AddrPort) *proxy {
	b.Helper()
	if _, err := choice.Make(kind); err != nil {
		b.Skip(err)
	}
	quiet := slog.New(slog.DiscardHandler)
	servers := frontendtest.Pool("web", quiet)
	servers.Update(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{{Name: "a", Address: origin, Weight: 1}}})
	options := frontendtest.ConnOptions()
	options.Idle = time.Minute // keeps connections open while the other engine has its turn
	servers.SetConnOptions(&options)
	s, err := l7.New(quiet, l7.Options{Loops: loops, Engine: kind})
	if err != nil {
		b.Fatal(err)
	}
	socket, err := listener.Bind(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		b.Fatal(err)
	}
	fd, err := socket.Dup()
	if err != nil {
		b.Fatal(err)
	}
	front := listener.New("front", &frontend.Frontend{Pool: servers, HTTP: frontendtest.HTTP()})
	a := s.Acceptor(fd, front.Name, s.Sessions(front, nil))
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	a.Start()
	b.Cleanup(func() {
		a.Stop()
		cancel()
		if err := <-ended; err != nil {
			b.Error(err)
		}
		_ = socket.Close()
	})
	return &proxy{address: socket.Address()}
}

// turn makes the client send requests through p, and adds up the CPU time that
// this process uses meanwhile. The other proxy is idle.
func (p *proxy) turn(b *testing.B, client *process, size, conns, requests int) {
	b.Helper()
	before := cpuTime(b)
	if _, err := fmt.Fprintln(client.in, p.address, size, conns, requests); err != nil {
		b.Fatal(err)
	}
	ns, err := strconv.ParseInt(client.line(b), 10, 64)
	if err != nil {
		b.Fatal(err)
	}
	p.used += cpuTime(b) - before
	p.took += time.Duration(ns)
	p.served += requests
}

func cpuTime(b *testing.B) time.Duration {
	b.Helper()
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkEngines compares the engines side by side. It reports the proxy's
// CPU time for each request, without client and server, which are other
// processes, and the requests per second. Connections are kept on both sides.
// The engines take turns, so that other load on the machine affects both.
//
// Each client sends its next request as soon as it has an answer. With 1
// connection, the rate shows the latency of a single request.
func BenchmarkEngines(b *testing.B) {
	for _, c := range []struct{ size, conns, loops int }{
		{128, 64, 2},
		{128, 64, 1},
		{128, 512, 2},
		{16 << 10, 64, 2},
		{16 << 10, 64, 1},
		{128, 8, 2},
		{128, 1, 1},
	} {
		b.Run(fmt.Sprintf("size=%d/conns=%d/loops=%d", c.size, c.conns, c.loops), func(b *testing.B) {
			// A loop may occupy its CPU while it waits.
			defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(c.loops + 1))
			origin := netip.MustParseAddrPort(spawn(b, "origin").line(b))
			client := spawn(b, "client")
			epoll := startProxy(b, choice.Epoll, c.loops, origin)
			uring := startProxy(b, choice.IOUring, c.loops, origin)
			const turns = 8
			requests := b.N/(2*turns) + c.conns
			for _, p := range []*proxy{epoll, uring} { // warm up
				p.turn(b, client, c.size, c.conns, requests/4+c.conns)
				*p = proxy{address: p.address}
			}
			b.ResetTimer()
			for i := range turns {
				first, second := epoll, uring
				if i%2 == 1 {
					first, second = second, first
				}
				first.turn(b, client, c.size, c.conns, requests)
				second.turn(b, client, c.size, c.conns, requests)
			}
			b.StopTimer()
			cost := func(p *proxy) float64 {
				return float64(p.used.Microseconds()) / float64(p.served)
			}
			b.ReportMetric(cost(epoll), "epoll-cpu-us/req")
			b.ReportMetric(cost(uring), "uring-cpu-us/req")
			b.ReportMetric(cost(uring)/cost(epoll), "uring/epoll-cpu")
			b.ReportMetric(float64(epoll.served)/epoll.took.Seconds(), "epoll-req/s")
			b.ReportMetric(float64(uring.served)/uring.took.Seconds(), "uring-req/s")
			b.ReportMetric(0, "ns/op")
		})
	}
}
