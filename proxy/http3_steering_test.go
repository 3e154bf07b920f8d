package proxy

import (
	"context"
	"crypto/rand"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
)

// anycast is two nodes at one address. Each has a socket in a group of SO_REUSEPORT, whose filter plays the router.
type anycast struct {
	*testing.T
	config  Config
	vip     netip.AddrPort
	tcp     *net.TCPListener
	udp     [2]*net.UDPConn
	nodes   [2]route.Peer
	secrets atomic.Pointer[[][]byte]
}

func newAnycast(t *testing.T) *anycast {
	a := &anycast{T: t, vip: freeport.Local(t), config: oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).EnableFullDuplex()
		for b := make([]byte, 4096); ; {
			n, err := r.Body.Read(b)
			if _, _ = w.Write(b[:n]); http.NewResponseController(w).Flush() != nil || err != nil {
				return
			}
		}
	})}
	a.config.Listeners[0].Addresses = []netip.AddrPort{a.vip}
	a.secrets.Store(&[][]byte{[]byte(rand.Text())})
	var err error
	a.tcp, err = net.ListenTCP("tcp", net.TCPAddrFromAddrPort(a.vip))
	a.must(err)
	t.Cleanup(func() { _ = a.tcp.Close() })
	shared := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) { a.must(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)) })
	}}
	for i := range a.nodes {
		a.nodes[i] = route.Peer{Name: fmt.Sprint("n", i), Tunnel: freeport.Local(t)}
		c, err := shared.ListenPacket(t.Context(), "udp", a.vip.String())
		a.must(err)
		t.Cleanup(func() { _ = c.Close() })
		a.udp[i] = c.(*net.UDPConn)
	}
	a.sendTo(0)
	return a
}

func (a *anycast) must(err error) {
	if a.Helper(); err != nil {
		a.Fatal(err)
	}
}

// sendTo makes all datagrams reach one node.
func (a *anycast) sendTo(node uint32) {
	fd, err := socket.Descriptor(a.udp[0])
	a.must(err)
	defer unix.Close(fd)
	a.must(unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_REUSEPORT_CBPF, &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET, K: node}}))
}

// start starts a process of a node.
func (a *anycast) start(node int) (p *Proxy, end func()) {
	p, end = unstartedWith(a.T, Options{Loops: 1, Node: a.nodes[node].Name, Cluster: func() route.Cluster {
		return route.Cluster{Secrets: *a.secrets.Load(), Tunnel: a.nodes[node].Tunnel, Peers: []route.Peer{a.nodes[1-node]}}
	}})
	tcp, err := socket.Descriptor(a.tcp)
	a.must(err)
	udp, err := socket.Descriptor(a.udp[node])
	a.must(err)
	a.must(p.Inherit(a.Context(), []ListeningSocket{{TransportTCP, a.vip, tcp}, {TransportUDP, a.vip, udp}}))
	a.must(p.Apply(a.Context(), filled(a.config)))
	return p, end
}

// lossy is a client's socket that can lose what it receives.
type lossy struct {
	net.PacketConn
	passes atomic.Pointer[func(datagram []byte) bool]
}

func (l *lossy) ReadFrom(b []byte) (int, net.Addr, error) {
	for {
		n, from, err := l.PacketConn.ReadFrom(b)
		if passes := l.passes.Load(); err != nil || passes == nil || (*passes)(b[:n]) {
			return n, from, err
		}
	}
}

func (*lossy) SetReadBuffer(int) error  { return nil }
func (*lossy) SetWriteBuffer(int) error { return nil }

// exchange is a request in flight, whose body comes back.
type exchange struct {
	conn   *quic.Conn
	socket *lossy
	stream *http3.RequestStream
}

func (a *anycast) open(sessions cryptotls.ClientSessionCache) exchange {
	a.Helper()
	c, err := net.ListenPacket("udp", "127.0.0.1:0")
	a.must(err)
	e := exchange{socket: &lossy{PacketConn: c}}
	transport, secure := &quic.Transport{Conn: e.socket}, trusting(a.config)
	a.Cleanup(func() { _, _ = transport.Close(), c.Close() })
	secure.NextProtos, secure.ClientSessionCache = []string{"h3"}, sessions
	e.conn, err = transport.Dial(a.Context(), net.UDPAddrFromAddrPort(a.vip), secure, nil)
	a.must(err)
	a.Cleanup(func() { _ = e.conn.CloseWithError(0x100, "") })
	e.stream, err = new(http3.Transport).NewClientConn(e.conn).OpenRequestStream(a.Context())
	a.must(err)
	request, _ := http.NewRequest("OPTIONS", "https://web.example/", nil)
	a.must(errors.Join(e.stream.SetDeadline(time.Now().Add(3*patience)), e.stream.SendRequestHeader(request)))
	_, err = e.stream.Write([]byte("?"))
	a.must(err)
	_, err = e.stream.ReadResponse()
	a.must(err)
	_, err = io.ReadFull(e.stream, make([]byte, 1))
	a.must(err)
	return e
}

// echo sends a few full packets, and waits for their return.
func (e exchange) echo() error {
	sent := strings.Repeat(rand.Text(), 200)
	if _, err := io.WriteString(e.stream, sent); err != nil {
		return err
	}
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(e.stream, got); err != nil || string(got) == sent {
		return err
	}
	return errors.New("other bytes came back")
}

func (a *anycast) await(what string, done func() bool) {
	a.Helper()
	ctx, cancel := context.WithTimeout(a.Context(), patience)
	defer cancel()
	for !done() {
		select {
		case <-time.After(time.Millisecond):
		case <-ctx.Done():
			a.Fatalf("timed out waiting for %s", what)
		}
	}
}

// retire makes a process leave its sockets to another, and returns when it has.
func (a *anycast) retire(p *Proxy) {
	var retiring sync.WaitGroup
	retiring.Go(func() { p.Retire(a.Context()) })
	a.Cleanup(retiring.Wait)
	a.await("the process to retire", func() bool {
		p.mu.RLock()
		defer p.mu.RUnlock()
		return p.state.drain.finished
	})
}

func TestHTTP3FollowsAConnectionThroughUpgradesAndADrain(t *testing.T) {
	a := newAnycast(t)
	other, _ := a.start(1)
	var held []exchange
	var last *Proxy
	for range 3 {
		a.sendTo(0)
		next, _ := a.start(0)
		if last != nil {
			a.retire(last)
		}
		last, held = next, append(held, a.open(nil))
		for node := range uint32(2) {
			a.sendTo(node)
			for _, e := range held {
				a.must(e.echo())
			}
		}
	}
	go last.FinishDrain(t.Context())
	a.await("the drain", func() bool {
		last.mu.RLock()
		defer last.mu.RUnlock()
		return len(last.state.bindings) == 0
	})
	for _, e := range held {
		a.must(e.echo())
	}
	if n := other.QUICSteering().Packets; n[route.Forwarded] == 0 || n[route.Reset] > 0 {
		t.Errorf("the other node has counted %v", n)
	}
}

// This also proves that our reset tokens are those of quic-go.
func TestHTTP3ClientsOfADeadProcessAreReset(t *testing.T) {
	for name, then := range map[string]func(*anycast){
		"by another node":                func(a *anycast) { a.sendTo(1) },
		"by the restarted node":          func(a *anycast) { a.start(0) },
		"on the restarted node's advice": func(a *anycast) { a.start(0); a.sendTo(1) },
	} {
		t.Run(name, func(t *testing.T) {
			a := newAnycast(t)
			_, kill := a.start(0)
			a.start(1)
			e := a.open(nil)
			e.socket.passes.Store(new(func(b []byte) bool { return false }))
			kill()
			// The marker comes after all that the process has sent as it ended.
			var ended atomic.Bool
			e.socket.passes.Store(new(func(b []byte) bool { return ended.Swap(ended.Load() || len(b) == 1) }))
			_, err := a.udp[0].WriteTo([]byte{0}, e.socket.LocalAddr())
			a.must(err)
			then(a)
			if err := e.echo(); !errors.As(err, new(*quic.StatelessResetError)) {
				t.Errorf("the request ended with %v", err)
			}
		})
	}
}

func TestHTTP3ConnectionsOutliveTheirKey(t *testing.T) {
	a := newAnycast(t)
	first, _ := a.start(0)
	held := []exchange{a.open(nil)}
	a.secrets.Store(&[][]byte{[]byte(rand.Text())})
	// Neither of these has ever had the old secret.
	other, _ := a.start(1)
	a.sendTo(1)
	a.must(held[0].echo())
	a.sendTo(0)
	held = append(held, a.open(nil))
	successor, _ := a.start(0)
	a.retire(first)
	// The old secret travels by the VIP. Unlike a real router, this one would take it to the other node.
	a.await("the successor to know the old secret", func() bool {
		a.must(held[0].echo())
		return successor.QUICSteering().Packets[route.Forwarded] > 0
	})
	for node := range uint32(2) {
		a.sendTo(node)
		for _, e := range held {
			a.must(e.echo())
		}
	}
	if n := other.QUICSteering().Packets[route.Reset]; n > 0 {
		t.Errorf("%d resets", n)
	}
}

func TestHTTP3RequestsSurviveChangesOfTheirListener(t *testing.T) {
	a := newAnycast(t)
	p, _ := a.start(0)
	held := []exchange{a.open(nil)}
	with := func(change func(*Listener)) {
		config := a.config
		config.Listeners = slices.Clone(config.Listeners)
		change(&config.Listeners[0])
		a.must(p.Apply(t.Context(), filled(config)))
		if config.Listeners[0].HTTP3 {
			held = append(held, a.open(nil))
		}
		for _, e := range held {
			a.must(e.echo())
		}
	}
	with(func(l *Listener) { l.HTTP3 = false })
	ctx, cancel := context.WithCancel(t.Context())
	dialed := make(chan error)
	go func() {
		_, err := quic.DialAddr(ctx, a.vip.String(), &cryptotls.Config{NextProtos: []string{"h3"}, ServerName: "web.example"}, nil)
		dialed <- err
	}()
	a.await("a new client to be ignored", func() bool { return p.QUICSteering().Packets[route.Closed] > 0 })
	if cancel(); !errors.Is(<-dialed, context.Canceled) {
		t.Error("a new client got an answer")
	}
	with(func(*Listener) {})
	with(func(l *Listener) { l.Name = "renamed" })
}

func TestHTTP3SessionsResumeOnEveryNode(t *testing.T) {
	a := newAnycast(t)
	a.start(0)
	a.start(1)
	sessions := cryptotls.NewLRUClientSessionCache(1)
	a.open(sessions)
	a.await("a ticket", func() bool { _, ok := sessions.Get("web.example"); return ok })
	a.sendTo(1)
	if !a.open(sessions).conn.ConnectionState().TLS.DidResume {
		t.Error("the session was not resumed")
	}
}
