package l4

import (
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
)

// BenchmarkUDPLoop reports the CPU time of the loop's thread for an exchange. All clients send, and then the server
// answers them all. The loop waits meanwhile, so the size of its batches does not depend on the scheduler.
func BenchmarkUDPLoop(b *testing.B) {
	for _, row := range []struct {
		name      string
		clients   int
		responses *int
	}{{"single", 1, nil}, {"small", 64, nil}, {"queries", 64, new(1)}} {
		b.Run(row.name, func(b *testing.B) {
			must := func(err error) {
				if err != nil {
					b.Fatal(err)
				}
			}
			server, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
			must(err)
			defer func() { _ = server.Close() }()
			socket, err := listener.BindUDP(netip.MustParseAddrPort("127.0.0.1:0"))
			must(err)
			defer func() { _ = socket.Close() }()
			fd, err := socket.Dup()
			must(err)
			front := udpFrontend(newPool("p", server.LocalAddr().(*net.UDPAddr).AddrPort()), time.Hour)
			front.Stream.Datagrams.Responses = row.responses
			u := &udpBench{d: NewDatagrams(slog.New(slog.DiscardHandler), nil, DefaultFlows)}
			u.d.mostLoops = 1
			u.acceptor, err = u.d.Acceptor(fd, socket.Address(), listener.New("front", front))
			must(err)
			u.acceptor.Start()
			defer u.d.Drain(noTime(), time.Now())
			defer u.acceptor.Stop()
			clients, flows, data := make([]net.Conn, row.clients), make([]netip.AddrPort, row.clients), make([]byte, 100)
			for i := range clients {
				clients[i], err = net.Dial("udp", socket.Address().String())
				must(err)
				defer func() { _ = clients[i].Close() }()
			}
			hold := u.stalled
			if row.clients == 1 {
				hold = func(f func()) { f() }
			}
			before := threadTime(u.acceptor.packets)
			for b.Loop() {
				hold(func() {
					for _, c := range clients {
						_, _ = c.Write(data)
					}
				})
				for i := range flows {
					_, flows[i], err = server.ReadFromUDPAddrPort(data)
					must(err)
				}
				hold(func() {
					for _, flow := range flows {
						_, _ = server.WriteToUDPAddrPort(data, flow)
					}
				})
				for _, c := range clients {
					_, err := c.Read(data)
					must(err)
				}
			}
			b.ReportMetric(float64(threadTime(u.acceptor.packets)-before)/float64(b.N*row.clients), "loop-ns/exchange")
		})
	}
}

// threadTime returns the CPU time of the loop that serves p.
func threadTime(p *packets) time.Duration {
	used := make(chan time.Duration)
	p.post(func() {
		var t unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
		used <- time.Duration(t.Nano())
	})
	return <-used
}
