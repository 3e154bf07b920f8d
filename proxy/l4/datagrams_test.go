package l4

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/looptest"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

// udpBench is a UDP listener on loopback.
type udpBench struct {
	t        *testing.T
	d        *Datagrams
	l        *listener.Listener
	socket   *listener.Socket
	acceptor *PacketAcceptor
}

func newUDPBench(t *testing.T, at string, idle time.Duration, most int, servers ...netip.AddrPort) *udpBench {
	t.Helper()
	d := NewDatagrams(slog.New(slog.DiscardHandler), nil, most)
	t.Cleanup(func() {
		d.Drain(noTime(), time.Now())
		if n := d.Open(); n != 0 {
			t.Errorf("%d flows are left after Drain", n)
		}
	})
	return listenUDP(t, d, at, idle, servers...)
}

// listenUDP adds a listener to d.
func listenUDP(t *testing.T, d *Datagrams, at string, idle time.Duration, servers ...netip.AddrPort) *udpBench {
	t.Helper()
	b := &udpBench{t: t, d: d}
	b.l = listener.New("front", udpFrontend(newPool("p", servers...), idle))
	var err error
	b.socket, err = listener.BindUDP(netip.MustParseAddrPort(at))
	if errors.Is(err, syscall.EAFNOSUPPORT) || errors.Is(err, syscall.EADDRNOTAVAIL) {
		t.Skip("no IPv6")
	}
	if err != nil {
		t.Fatal(err)
	}
	b.acceptor = b.accept(b.l)
	b.acceptor.Start()
	t.Cleanup(func() {
		b.acceptor.Stop()
		_ = b.socket.Close()
	})
	return b
}

func udpFrontend(p *pool.Pool, idle time.Duration) *frontend.Frontend {
	return &frontend.Frontend{Pool: p, Stream: frontend.Stream{Idle: idle}}
}

func noTime() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

func (b *udpBench) accept(l *listener.Listener) *PacketAcceptor {
	b.t.Helper()
	fd, err := b.socket.Dup()
	if err != nil {
		b.t.Fatal(err)
	}
	a, err := b.d.Acceptor(fd, b.socket.Address(), l)
	if err != nil {
		b.t.Fatal(err)
	}
	return a
}

// client returns a client's socket that is connected to the listener. It accepts answers only
// from the address that it sent to.
func (b *udpBench) client(at string) *net.UDPConn {
	b.t.Helper()
	c, err := net.Dial("udp", netip.AddrPortFrom(netip.MustParseAddr(at), b.socket.Address().Port()).String())
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(patience))
	return c.(*net.UDPConn)
}

func exchange(t *testing.T, c *net.UDPConn, question string) string {
	t.Helper()
	if _, err := c.Write([]byte(question)); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64<<10)
	n, err := c.Read(b)
	if err != nil {
		t.Fatalf("waiting for the answer to %.20q: %v", question, err)
	}
	return string(b[:n])
}

// Answers come from the address that the client sent to, whatever address the socket is bound
// to, and whichever family the server has.
func TestUDPAnswersFromTheAddressAsked(t *testing.T) {
	for name, row := range map[string]struct{ bind, ask, server string }{
		"IPv4":                            {"127.0.0.1:0", "127.0.0.1", "127.0.0.1:0"},
		"another address than the usual":  {"127.0.0.9:0", "127.0.0.9", "127.0.0.1:0"},
		"the unspecified address":         {"0.0.0.0:0", "127.0.0.7", "127.0.0.1:0"},
		"IPv6":                            {"[::1]:0", "::1", "[::1]:0"},
		"the unspecified address of IPv6": {"[::]:0", "::1", "127.0.0.1:0"},
	} {
		t.Run(name, func(t *testing.T) {
			b := newUDPBench(t, row.bind, patience, DefaultFlows, netip.AddrPort{})
			server, _ := proxytest.UDP(t, row.server, "a")
			b.l.SetFrontend(udpFrontend(newPool("p", server), patience))
			c := b.client(row.ask)
			for _, question := range []string{"question", "", "another"} {
				if got := exchange(t, c, question); got != "a"+question {
					t.Errorf("the answer is %q, want %q", got, "a"+question)
				}
			}
			big := string(make([]byte, 60000))
			if got := exchange(t, c, big); got != "a"+big {
				t.Errorf("%d bytes came back of a large datagram, want %d", len(got), len(big)+1)
			}
			if n := b.l.Accepted.Load(); n != 1 {
				t.Errorf("%d flows, want 1", n)
			}
			proxytest.Eventually(t, "eight datagrams counted as passed on", func() bool { return b.d.Forwarded.Load() == 8 })
		})
	}
}

// The proxy expects one answer, and reads only that at first.
func TestUDPSeveralAnswersToOneDatagramArriveInOrder(t *testing.T) {
	server, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	_ = server.SetDeadline(time.Now().Add(patience))
	c := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server.LocalAddr().(*net.UDPAddr).AddrPort()).client("127.0.0.1")
	_, _ = c.Write([]byte("question"))
	b := make([]byte, 100)
	_, flow, err := server.ReadFromUDPAddrPort(b)
	if err != nil {
		t.Fatal(err)
	}
	const answers = 2*batchSize + 2
	for size := range answers { // The first answer is empty.
		_, _ = server.WriteToUDPAddrPort(b[:size], flow)
	}
	for size := range answers {
		if n, err := c.Read(b); n != size || err != nil {
			t.Fatalf("an answer has %d bytes (%v), want %d", n, err, size)
		}
	}
}

func TestUDPClientsAreKeptApart(t *testing.T) {
	one, _ := proxytest.UDP(t, "127.0.0.1:0", "1")
	two, _ := proxytest.UDP(t, "127.0.0.1:0", "2")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, one, two)
	got := map[string]int{}
	for i := range 20 {
		c := b.client("127.0.0.1")
		question := fmt.Sprint("-", i)
		answer := exchange(t, c, question)
		got[answer[:1]]++
		for range 3 { // the flow stays at its server
			if again := exchange(t, c, question); again != answer {
				t.Fatalf("answers %q and %q", answer, again)
			}
		}
	}
	if got["1"] != 10 || got["2"] != 10 {
		t.Errorf("clients by server: %v, want 10 each", got)
	}
	if b.d.Open() != 20 || b.l.Open.Load() != 20 {
		t.Errorf("%d and %d flows, want 20", b.d.Open(), b.l.Open.Load())
	}
}

func TestUDPIdleFlowEnds(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	b := newUDPBench(t, "127.0.0.1:0", 20*time.Millisecond, DefaultFlows, server)
	_, _ = b.client("127.0.0.1").Write([]byte("x"))
	proxytest.Eventually(t, "the end of the flow", func() bool { return b.l.Requests.Load() == 1 && b.d.Open() == 0 })
	if b.l.Requests.Load() != 1 || b.l.Failed.Load() != 0 {
		t.Errorf("%d ended, %d failed; want 1 and none", b.l.Requests.Load(), b.l.Failed.Load())
	}
	if n, m := b.l.Frontend().Pool.Members()[0].InFlight.Load(), b.l.Frontend().Pool.Limits.Gate().InFlight(); n != 0 || m != 0 {
		t.Errorf("%d in flight, %d slots of the pool held, want none", n, m)
	}
}

func TestUDPLongestIdleFlowMakesRoom(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	b := newUDPBench(t, "127.0.0.1:0", patience, 2, server)
	one, two, three := b.client("127.0.0.1"), b.client("127.0.0.1"), b.client("127.0.0.1")
	exchange(t, one, "x")
	exchange(t, two, "x")
	exchange(t, one, "x")   // now the flow of two has been idle for the longest time
	exchange(t, three, "x") // takes the place of the flow of two
	if b.d.Open() != 2 || b.d.Evicted.Load() != 1 {
		t.Errorf("%d flows, %d evicted; want 2 and 1", b.d.Open(), b.d.Evicted.Load())
	}
	exchange(t, one, "x")
	if n := b.l.Accepted.Load(); n != 3 {
		t.Errorf("%d flows were made, want 3: the one in use was evicted", n)
	}
}

// A port where nobody listens answers by ICMP. Then everything that the client has sent goes
// to another server. It may be several datagrams, since resolvers ask for both families at the
// same time. With one dead server of two, 23 of 24 queries were lost once.
func TestUDPWhatADeadServerRefusesIsSentToAnotherOne(t *testing.T) {
	for _, algorithm := range []balance.Algorithm{balance.RoundRobinName, balance.LeastConn, balance.SourceHash, balance.RandomTwo, balance.Latency} {
		t.Run(string(algorithm), func(t *testing.T) {
			dead, conn := proxytest.UDP(t, "127.0.0.1:0", "dead")
			_ = conn.Close()
			alive, _ := proxytest.UDP(t, "127.0.0.1:0", "alive")
			b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows)
			p := frontendtest.Pool("p", slog.New(slog.DiscardHandler))
			p.Update(pool.Spec{Balance: balance.Config{Algorithm: algorithm}, FailOpen: true, Servers: []pool.ServerSpec{
				{Name: "dead", Address: dead, Weight: 1}, {Name: "alive", Address: alive, Weight: 1},
			}})
			b.l.SetFrontend(udpFrontend(p, patience))
			for i := range 12 {
				c := b.client("127.0.0.1")
				for _, question := range []string{"A", "AAAA"} {
					if _, err := c.Write([]byte(question)); err != nil {
						t.Fatal(err)
					}
				}
				answer := make([]byte, 100)
				for got := map[string]bool{}; !got["aliveA"] || !got["aliveAAAA"]; {
					n, err := c.Read(answer)
					if err != nil {
						t.Fatalf("client %d has the answers %v: %v", i, got, err)
					}
					got[string(answer[:n])] = true
				}
			}
			for i, want := range []int64{0, 12} {
				if n := p.Members()[i].InFlight.Load(); n != want {
					t.Errorf("%d in flight at server %d, want %d", n, i, want)
				}
			}
		})
	}
}

func TestUDPWithoutAServerDrops(t *testing.T) {
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows)
	_, _ = b.client("127.0.0.1").Write([]byte("x"))
	proxytest.Eventually(t, "the drop", func() bool { return b.d.Dropped.Load() == 1 })
	if b.l.Failed.Load() != 1 || b.d.Open() != 0 {
		t.Errorf("%d failed, %d open; want 1 and none", b.l.Failed.Load(), b.d.Open())
	}
}

// During a drain, existing flows continue and new ones are refused.
func TestUDPDrain(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server)
	old := b.client("127.0.0.1")
	exchange(t, old, "x")
	began := time.Now()
	exchange(t, b.client("127.0.0.1"), "x")
	b.acceptor.Stop()
	if got := exchange(t, old, "y"); got != "ay" {
		t.Errorf("answer %q while draining", got)
	}
	_, _ = b.client("127.0.0.1").Write([]byte("x"))
	proxytest.Eventually(t, "the drop", func() bool { return b.d.Dropped.Load() == 1 })
	if n := b.d.OpenSince(began); n != 1 {
		t.Errorf("%d flows are from before, want 1", n)
	}
	if cut, older := b.d.Drain(noTime(), began); cut != 2 || older != 1 {
		t.Errorf("Drain cut %d, %d of them older; want 2 and 1", cut, older)
	}
	if _, ok := b.d.Dup(b.socket.Address()); ok {
		t.Error("the socket is left after Drain")
	}
	b.acceptor = b.accept(b.l) // the test's cleanup stops this acceptor
}

// A replaced listener hands its socket over. Its flows continue, and new flows belong to the new
// listener.
func TestUDPSocketChangesHands(t *testing.T) {
	one, _ := proxytest.UDP(t, "127.0.0.1:0", "1")
	two, _ := proxytest.UDP(t, "127.0.0.1:0", "2")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, one)
	old := b.client("127.0.0.1")
	exchange(t, old, "x")
	next := listener.New("next", udpFrontend(newPool("q", two), patience))
	a := b.accept(next)
	b.acceptor.Stop()
	a.Start()
	b.acceptor = a
	if got := exchange(t, old, "x"); got != "1x" {
		t.Errorf("the old flow answers %q", got)
	}
	if got := exchange(t, b.client("127.0.0.1"), "x"); got != "2x" {
		t.Errorf("the new flow answers %q", got)
	}
	if b.l.Open.Load() != 1 || next.Open.Load() != 1 {
		t.Errorf("%d and %d flows, want 1 each", b.l.Open.Load(), next.Open.Load())
	}
}

// HTTP/3 leaves GRO on, with which the server would get one long datagram.
func TestUDPTakesOverASocketFromHTTP3(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "1")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server)
	client := b.client("127.0.0.1")
	exchange(t, client, "x")
	fd, _ := b.socket.Dup()
	defer unix.Close(fd)
	err := unix.SetsockoptInt(fd, unix.IPPROTO_UDP, unix.UDP_GRO, 1)
	next := b.accept(b.l)
	b.acceptor.Stop()
	b.acceptor = next
	next.Start()
	if raw, _ := client.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_SEGMENT, 2) })
	}
	if got := exchange(t, client, "aabb"); got != "1aa" || err != nil {
		t.Errorf("the first answer is %q: %v", got, err)
	}
}

// An address can be removed and added again while its flows continue. The new listener takes over
// their socket, since it cannot bind another one.
func TestUDPAddressComesBackWhileFlowsLiveOn(t *testing.T) {
	server, _ := proxytest.UDP(t, "127.0.0.1:0", "a")
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows, server)
	old := b.client("127.0.0.1")
	exchange(t, old, "x")
	b.acceptor.Stop()
	_ = b.socket.Close()
	if _, err := listener.BindUDP(b.socket.Address()); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("binding beside the flows = %v, want address in use", err)
	}
	fd, ok := b.d.Dup(b.socket.Address())
	if !ok {
		t.Fatal("the socket is gone, and a flow lives on")
	}
	var err error
	if b.socket, err = listener.AdoptUDP(b.socket.Address(), fd); err != nil {
		t.Fatal(err)
	}
	b.acceptor = b.accept(b.l)
	b.acceptor.Start()
	exchange(t, old, "x")
	exchange(t, b.client("127.0.0.1"), "x")
}

// An acceptor that never started leaves nothing open.
func TestUDPAcceptorThatWasNotStarted(t *testing.T) {
	b := newUDPBench(t, "127.0.0.1:0", patience, DefaultFlows)
	b.accept(b.l).Stop() // while another one runs
	d := NewDatagrams(slog.New(slog.DiscardHandler), nil, DefaultFlows)
	fd, _ := b.socket.Dup()
	a, err := d.Acceptor(fd, b.socket.Address(), b.l)
	if err != nil {
		t.Fatal(err)
	}
	a.Stop()
	if _, ok := d.Dup(b.socket.Address()); ok {
		t.Error("the socket is left")
	}
}

// 10,000 flows cost this process at most 8 KiB of memory each.
func TestUDPMemoryOfAFlow(t *testing.T) {
	const flows = 10000
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil || limit.Cur < flows+1000 || testing.Short() {
		t.Skipf("%d descriptors are allowed", limit.Cur)
	}
	if !looptest.Isolated(t, ":") { // The flows take a third of the ephemeral ports, which other tests need.
		return
	}
	sink, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sink.Close() }()
	b := newUDPBench(t, "127.0.0.1:0", time.Hour, DefaultFlows, sink.LocalAddr().(*net.UDPAddr).AddrPort())
	// These flows may take more than half of the descriptors.
	b.d.limit.Store(flows)
	b.d.limitUntil.Store(math.MaxInt64)
	var batch [16]int
	debug.FreeOSMemory() // otherwise freed memory could be used again unnoticed
	before := resident(t)
	for i := range flows {
		// The clients have different addresses of 127/8, so that ports do not run out. They use the listener's port.
		// The kernel may give any other one to a new flow, and binds it to all addresses for a moment.
		from := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 1, byte(i >> 8), byte(i)}), b.socket.Address().Port())
		c, err := net.DialUDP("udp", net.UDPAddrFromAddrPort(from), net.UDPAddrFromAddrPort(b.socket.Address()))
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write([]byte("x"))
		_ = c.Close()
		if batch[i%len(batch)] = i; i%len(batch) == 0 {
			proxytest.Eventually(t, "the flows", func() bool { return b.d.Open() >= i })
		}
	}
	proxytest.Eventually(t, "all flows", func() bool { return b.d.Open() == flows })
	runtime.GC()
	each := (resident(t) - before) / flows
	t.Logf("%d bytes for each flow", each)
	if each > 8<<10 {
		t.Errorf("%d bytes for each flow, want at most 8 KiB", each)
	}
}

// resident returns this process's resident memory in bytes.
func resident(t *testing.T) int {
	t.Helper()
	b, err := os.ReadFile("/proc/self/statm")
	if err != nil {
		t.Fatal(err)
	}
	var size, pages int
	if _, err := fmt.Sscan(string(b), &size, &pages); err != nil {
		t.Fatal(err)
	}
	return pages * os.Getpagesize()
}

func BenchmarkUDPExchange(b *testing.B) {
	server, err := net.ListenUDP("udp", net.UDPAddrFromAddrPort(netip.MustParseAddrPort("127.0.0.1:0")))
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = server.Close() }()
	var answered atomic.Int64
	go func() {
		buffer := make([]byte, 2048)
		for {
			n, from, err := server.ReadFromUDPAddrPort(buffer)
			if err != nil {
				return
			}
			answered.Add(1)
			_, _ = server.WriteToUDPAddrPort(buffer[:n], from)
		}
	}()
	d := NewDatagrams(slog.New(slog.DiscardHandler), nil, DefaultFlows)
	socket, err := listener.BindUDP(netip.MustParseAddrPort("127.0.0.1:0"))
	if err != nil {
		b.Fatal(err)
	}
	fd, err := socket.Dup()
	if err != nil {
		b.Fatal(err)
	}
	p := frontendtest.Pool("p", slog.New(slog.DiscardHandler))
	p.Update(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{{Name: "a", Address: server.LocalAddr().(*net.UDPAddr).AddrPort(), Weight: 1}}})
	a, err := d.Acceptor(fd, socket.Address(), listener.New("front", udpFrontend(p, patience)))
	if err != nil {
		b.Fatal(err)
	}
	a.Start()
	c, err := net.Dial("udp", socket.Address().String())
	if err != nil {
		b.Fatal(err)
	}
	question, answer := make([]byte, 100), make([]byte, 200)
	b.ReportAllocs()
	for b.Loop() {
		_, _ = c.Write(question)
		if _, err := c.Read(answer); err != nil {
			b.Fatal(err)
		}
	}
	_ = c.Close()
	a.Stop()
	_ = socket.Close()
	d.Drain(noTime(), time.Now())
}
