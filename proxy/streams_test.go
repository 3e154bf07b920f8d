package proxy

import (
	"bytes"
	"context"
	cryptotls "crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/lab/freeport"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/wire/proxyproto"
)

// eachEngine runs a test on each engine that works here.
func eachEngine(t *testing.T, test func(t *testing.T, options Options)) {
	proxytest.EachEngine(t, func(t *testing.T, kind choice.Kind) { test(t, Options{Engine: kind}) })
}

// datagramsOn answers each datagram with a name and the datagram.
func datagramsOn(t *testing.T, name string) netip.AddrPort {
	t.Helper()
	at, _ := proxytest.UDP(t, anyPort.String(), name)
	return at
}

// flowTo returns a UDP client that accepts answers only from the address that
// it sends to.
func flowTo(t *testing.T, address string) net.Conn {
	t.Helper()
	c, err := net.Dial("udp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	_ = c.SetDeadline(time.Now().Add(patience))
	return c
}

func askFlow(t *testing.T, c net.Conn, question string) string {
	t.Helper()
	if _, err := io.WriteString(c, question); err != nil {
		t.Fatal(err)
	}
	b := make([]byte, 64<<10)
	n, err := c.Read(b)
	if err != nil {
		t.Fatalf("waiting for the answer to %q: %v", question, err)
	}
	return string(b[:n])
}

func TestStreamsOnBothEngines(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		p := startWith(t, options, oneListener(TCP, backend.Server{Name: "a", Address: proxytest.TCP(t, func(c *net.TCPConn) {
			b, _ := io.ReadAll(c) // until the client's half-close
			_, _ = fmt.Fprintf(c, "got %d bytes", len(b))
		}), Weight: 1}))
		var clients sync.WaitGroup
		for range 20 {
			c := dial(t, listening(p))
			clients.Go(func() {
				if _, err := c.Write(make([]byte, 3<<20)); err != nil {
					t.Error(err)
				}
				_ = c.CloseWrite()
				if b, err := io.ReadAll(c); err != nil || string(b) != "got 3145728 bytes" {
					t.Errorf("answer after half-close = %q, %v", b, err)
				}
			})
		}
		clients.Wait()
		proxytest.Eventually(t, "all ended", func() bool {
			st := p.Status()
			return st.Connections == 0 && st.Listeners[0].Requests == 20 && st.Listeners[0].Failed == 0 && st.Pools[0].Servers[0].InFlight == 0
		})
	})
}

// tlsServer starts a server that speaks TLS itself and answers each connection
// with a name.
func tlsServer(t *testing.T, name string) (address netip.AddrPort, certificate []byte) {
	t.Helper()
	own := selfSigned(t, name, name+".example", time.Hour)
	pair, err := cryptotls.X509KeyPair(own.Chain, own.Key)
	if err != nil {
		t.Fatal(err)
	}
	return proxytest.TCP(t, func(c *net.TCPConn) {
		s := cryptotls.Server(c, &cryptotls.Config{Certificates: []cryptotls.Certificate{pair}})
		_, _ = io.WriteString(s, name)
		_ = s.CloseWrite()
		// Closing while the client's last alert is unread would reset the
		// connection.
		_, _ = io.Copy(io.Discard, s)
		_ = s.Close()
	}), own.Chain
}

func TestTLSPassthroughByServerName(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		config := Config{Listeners: []Listener{{
			Name: "front", Addresses: []netip.AddrPort{anyPort}, Protocol: TLS,
			ServerNames: []ServerName{{[]string{"A.example"}, "a"}, {[]string{"*.b.example", "b.example"}, "b"}},
		}}}
		for _, name := range []string{"a", "b", "c"} {
			address, _ := tlsServer(t, name)
			config.Pools = append(config.Pools, backend.Config{Name: name, Servers: []backend.Server{{Name: name, Address: address, Weight: 1}}})
		}
		p := startWith(t, options, config)
		askFor := func(name string) (string, error) {
			c, err := cryptotls.Dial("tcp", listening(p), &cryptotls.Config{ServerName: name, InsecureSkipVerify: true})
			if err != nil {
				return "", err
			}
			defer func() { _ = c.Close() }()
			_ = c.SetDeadline(time.Now().Add(patience))
			b, err := io.ReadAll(c)
			if cn := c.ConnectionState().PeerCertificates[0].DNSNames[0]; cn != string(b)+".example" {
				t.Errorf("the certificate is of %s, and %q answers", cn, b)
			}
			return string(b), err
		}
		for name, want := range map[string]string{"a.example": "a", "x.y.b.example": "b", "b.example": "b"} {
			if got, err := askFor(name); got != want || err != nil {
				t.Errorf("asked for %s: %q, %v; want %q", name, got, err, want)
			}
		}
		for _, name := range []string{"nobody.example", ""} {
			if _, err := askFor(name); err == nil || !strings.Contains(err.Error(), "unrecognized name") {
				t.Errorf("asked for %q: %v, want the alert unrecognized_name", name, err)
			}
		}
		// From now on, connections whose name matches nothing have a pool.
		config.Listeners[0].Pool = "c"
		if err := p.Apply(t.Context(), filled(config)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{"nobody.example", ""} {
			if got, err := askFor(name); got != "c" || err != nil {
				t.Errorf("asked for %q: %q, %v; want c", name, got, err)
			}
		}
	})
}

func TestBalanceFirstFillsOneServerAfterTheOther(t *testing.T) {
	var servers []backend.Server
	for _, name := range []string{"a", "b", "c"} {
		address := webServer(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) })
		servers = append(servers, backend.Server{Name: name, Address: address, Weight: 1, MaxInFlight: 2})
	}
	config := oneListener(TCP, servers...)
	config.Pools[0].Balance.Algorithm = balance.First
	p := start(t, config)
	got := ""
	for range 5 { // Each client keeps its connection.
		_, body := get(t, clientOn(dial(t, listening(p))), "http://"+listening(p)+"/")
		got += body
	}
	if got != "aabbc" {
		t.Errorf("the servers are %s, want aabbc", got)
	}
}

func TestClientsWithoutTLSShareThePortOnlyIfTheListenerServesThem(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		for _, serves := range []bool{false, true} {
			config := oneListener(TLS, backend.Server{Name: "a", Address: webServer(t, func(http.ResponseWriter, *http.Request) {}), Weight: 1})
			config.Listeners[0].ServesWithoutTLS = serves
			res, err := client(t).Get("http://" + listening(startWith(t, options, config)) + "/")
			if err == nil {
				_ = res.Body.Close()
			}
			if (err == nil) != serves {
				t.Errorf("serves %v: %v", serves, err)
			}
		}
	})
}

// The client speaks in clear, and the proxy speaks TLS to the server. A server
// with a wrong certificate gets no data.
func TestTCPWithTLSToServers(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		address, ca := tlsServer(t, "a")
		config := oneListener(TCP, backend.Server{Name: "a", Address: address, Weight: 1})
		config.Pools[0].TLS = &tls.ClientConfig{ServerName: "a.example", CA: ca}
		p := startWith(t, options, config)
		for range 3 {
			if got := ask(t, listening(p)); got != "a" {
				t.Errorf("answer %q", got)
			}
		}
		other := oneListener(TCP, config.Pools[0].Servers...)
		other.Pools[0].TLS = &tls.ClientConfig{ServerName: "b.example", CA: ca}
		if err := p.Apply(t.Context(), filled(other)); err != nil {
			t.Fatal(err)
		}
		wantReset(t, "with a server of another name", listening(p), "")
	})
}

func TestUDPBesideTCPThroughChanges(t *testing.T) {
	at := freeport.Local(t)
	config := Config{
		Listeners: []Listener{
			{Name: "dns", Addresses: []netip.AddrPort{at}, Protocol: UDP, Pool: "old"},
			{Name: "dns-tcp", Addresses: []netip.AddrPort{at}, Protocol: TCP, Pool: "tcp"},
		},
		Pools: []backend.Config{
			{Name: "old", Servers: []backend.Server{{Name: "1", Address: datagramsOn(t, "1"), Weight: 1}}},
			{Name: "tcp", Servers: []backend.Server{{Name: "t", Address: proxytest.TCP(t, naming("tcp")), Weight: 1}}},
		},
	}
	p := start(t, config)
	old := flowTo(t, at.String())
	if got := askFlow(t, old, "x"); got != "1x" {
		t.Fatalf("answer %q", got)
	}
	if got := ask(t, at.String()); got != "tcp" {
		t.Errorf("by TCP: %q", got)
	}
	proxytest.Eventually(t, "one flow is all that there is", func() bool {
		st := p.Status()
		return st.InFlight == 1 && st.Listeners[0].Connections == 1 && st.Listeners[0].Accepting && st.Listeners[1].Accepting
	})

	// The listener gets another name and another pool. The existing flow stays,
	// and new flows use the new pool.
	next := config
	next.Listeners = []Listener{{Name: "renamed", Addresses: []netip.AddrPort{at}, Protocol: UDP, Pool: "new"}, config.Listeners[1]}
	next.Pools = []backend.Config{{Name: "new", Servers: []backend.Server{{Name: "2", Address: datagramsOn(t, "2"), Weight: 1}}}, config.Pools[1]}
	if err := p.Apply(t.Context(), filled(next)); err != nil {
		t.Fatal(err)
	}
	if got := askFlow(t, old, "x"); got != "1x" {
		t.Errorf("the flow from before answers %q", got)
	}
	if got := askFlow(t, flowTo(t, at.String()), "x"); got != "2x" {
		t.Errorf("a new flow answers %q", got)
	}

	// When the listener is removed, its flows continue and no new ones are
	// accepted. Then the listener comes back.
	if err := p.Apply(t.Context(), Config{}); err != nil {
		t.Fatal(err)
	}
	if got := askFlow(t, old, "x"); got != "1x" {
		t.Errorf("with the listener gone, the flow answers %q", got)
	}
	before := p.Status().Datagrams.Dropped
	stranger := flowTo(t, at.String())
	_, _ = io.WriteString(stranger, "x")
	proxytest.Eventually(t, "the stranger's datagram is dropped", func() bool { return p.Status().Datagrams.Dropped > before })
	if err := p.Apply(t.Context(), filled(next)); err != nil {
		t.Fatal(err)
	}
	if got := askFlow(t, stranger, "y"); got != "2y" {
		t.Errorf("back, it answers %q", got)
	}
	if got := askFlow(t, old, "x"); got != "1x" {
		t.Errorf("the flow from the beginning answers %q", got)
	}
}

func TestUDPIdleFollowsTheConfiguration(t *testing.T) {
	config := oneListener(UDP, backend.Server{Name: "a", Address: datagramsOn(t, "a"), Weight: 1})
	p := start(t, config)
	askFlow(t, flowTo(t, listening(p)), "x")
	if n := p.Status().InFlight; n != 1 {
		t.Fatalf("%d flows, want 1", n)
	}
	config.Listeners[0].Idle = time.Millisecond
	if err := p.Apply(t.Context(), filled(config)); err != nil {
		t.Fatal(err)
	}
	_, _ = io.WriteString(flowTo(t, listening(p)), "x") // a new datagram makes the loop apply the new timeout
	proxytest.Eventually(t, "both flows ended", func() bool { return p.Status().InFlight == 0 && p.Status().Listeners[0].Requests == 2 })
	if n := p.Status().Listeners[0].Failed; n != 0 {
		t.Errorf("%d failed", n)
	}
}

func TestUDPDrainWaitsAndCuts(t *testing.T) {
	p := start(t, oneListener(UDP, backend.Server{Name: "a", Address: datagramsOn(t, "a"), Weight: 1}))
	c, late := flowTo(t, listening(p)), flowTo(t, listening(p))
	askFlow(t, c, "x")
	p.BeginDrain(t.Context())
	if n := p.Lingering(); n != 1 {
		t.Errorf("%d lingering, want 1", n)
	}
	ctx, cancel := context.WithCancel(t.Context())
	report := make(chan DrainReport, 1)
	go func() { report <- p.FinishDrain(ctx) }()
	proxytest.Eventually(t, "listener closed", func() bool { return !p.Status().Listeners[0].Accepting })
	if got := askFlow(t, c, "y"); got != "ay" {
		t.Errorf("while draining: %q", got)
	}
	askFlow(t, late, "z") // Steering may bring a client whose flow has ended.
	cancel()
	if got, want := <-report, (DrainReport{Cut: 2}); got != want {
		t.Errorf("report = %+v, want %+v", got, want)
	}
}

// The listener expects a PROXY header, and the pool sends one. So the server
// learns the client's address, and the proxy distinguishes clients by the
// address in the header.
func TestProxyProtocolThroughTCP(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		for _, version := range []string{"v1", "v2"} {
			told := make(chan proxyproto.Header, 3)
			config := oneListener(TCP, backend.Server{Name: "a", Address: proxytest.TCP(t, func(c *net.TCPConn) {
				b := make([]byte, 0, 512)
				for {
					n, err := c.Read(b[len(b):cap(b)])
					b = b[:len(b)+n]
					h, size, parsed := proxyproto.Parse(b)
					switch {
					case parsed != nil || err != nil:
						return
					case size > 0:
						h.TLVs = nil
						told <- h
						_, _ = c.Write(b[size:])
						_, _ = io.Copy(c, c)
						return
					}
				}
			}), Weight: 1})
			config.Listeners[0].AcceptProxy = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			config.Listeners[0].Clients = &shed.ClientConfig{Connections: 1}
			config.Pools[0].SendProxy = version
			config.Pools[0].Balance = balance.Config{Algorithm: balance.SourceHash}
			p := startWith(t, options, config)
			for _, source := range []string{"198.51.100.1:1000", "[2001:db8::1]:1000"} {
				h := proxyproto.Header{Source: netip.MustParseAddrPort(source), Destination: netip.MustParseAddrPort("198.51.100.2:443")}
				if h.Source.Addr().Is6() {
					h.Destination = netip.MustParseAddrPort("[2001:db8::2]:443")
				}
				c := dial(t, listening(p))
				_, _ = c.Write(proxyproto.AppendV1(nil, h.Source, h.Destination))
				roundTrip(t, c)
				if got := <-told; got.Source != h.Source || got.Destination != h.Destination || fmt.Sprint("v", got.Version) != version {
					t.Errorf("%s: the server is told %+v, want %+v", version, got, h)
				}
				wantReset(t, "a second connection of one client", listening(p), string(proxyproto.AppendV1(nil, h.Source, h.Destination)))
			}
			wantReset(t, "without a header", listening(p), "GET / HTTP/1.1\r\n\r\n")
			proxytest.Eventually(t, "it is counted", func() bool { return p.Status().Listeners[0].Unintroduced == 1 })
		}
	})
}

// wantReset connects, sends a text, and checks that the connection is reset.
func wantReset(t *testing.T, who, address, says string) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	if err == nil { // otherwise the reset has already arrived
		_ = c.SetDeadline(time.Now().Add(patience))
		if says != "" {
			_, err = io.WriteString(c, says)
		}
		if err == nil { // a socket reports its reset only once
			_, err = io.ReadAll(c)
		}
		_ = c.Close()
	}
	if !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		t.Errorf("%s: %v, want a reset", who, err)
	}
}

func TestPoolLimitsHoldForTCPAndUDP(t *testing.T) {
	t.Run("tcp queues", func(t *testing.T) {
		config := oneListener(TCP, backend.Server{Name: "a", Address: proxytest.TCP(t, proxytest.Echo), Weight: 1})
		config.Pools[0].Limits = shed.Config{MaxInFlight: 1, Queue: 1, QueueTimeout: patience}
		p := start(t, config)
		one := dial(t, listening(p))
		roundTrip(t, one)
		two := dial(t, listening(p))
		_, _ = io.WriteString(two, "ping")
		proxytest.Eventually(t, "the second one waits", func() bool { return p.state.pools["web"].Limits.Gate().Waiting() == 1 })
		wantReset(t, "the third", listening(p), "")
		_ = one.Close()
		b := make([]byte, 4)
		if _, err := io.ReadFull(two, b); err != nil || string(b) != "ping" {
			t.Errorf("in its turn, the second one reads %q, %v", b, err)
		}
	})
	t.Run("udp drops", func(t *testing.T) {
		config := oneListener(UDP, backend.Server{Name: "a", Address: datagramsOn(t, "a"), Weight: 1})
		config.Pools[0].Limits = shed.Config{MaxInFlight: 1}
		config.Listeners[0].Idle = 2 * time.Second // the first flow must outlast a pause of the machine
		p := start(t, config)
		one := flowTo(t, listening(p))
		askFlow(t, one, "x")
		two := flowTo(t, listening(p))
		_, _ = io.WriteString(two, "x")
		proxytest.Eventually(t, "the second flow is refused", func() bool { return p.Status().Listeners[0].Failed == 1 })
		proxytest.Eventually(t, "the first one ended", func() bool { return p.Status().InFlight == 0 })
		if got := askFlow(t, two, "y"); got != "ay" {
			t.Errorf("with room, the second one gets %q", got)
		}
	})
	t.Run("udp clients", func(t *testing.T) {
		config := oneListener(UDP, backend.Server{Name: "a", Address: datagramsOn(t, "a"), Weight: 1})
		config.Listeners[0].Clients = &shed.ClientConfig{Connections: 2}
		p := start(t, config)
		askFlow(t, flowTo(t, listening(p)), "x")
		askFlow(t, flowTo(t, listening(p)), "x")
		_, _ = io.WriteString(flowTo(t, listening(p)), "x")
		proxytest.Eventually(t, "the third flow is refused", func() bool { return p.Status().Listeners[0].Failed == 1 })
	})
}

// A server that leaves the configuration keeps its connections.
func TestRemovedServerKeepsItsConnections(t *testing.T) {
	eachEngine(t, func(t *testing.T, options Options) {
		old := backend.Server{Name: "old", Address: proxytest.TCP(t, proxytest.Echo), Weight: 1}
		p := startWith(t, options, oneListener(TCP, old))
		c := dial(t, listening(p))
		roundTrip(t, c)
		next := oneListener(TCP, backend.Server{Name: "new", Address: proxytest.TCP(t, naming("new")), Weight: 1})
		for range 3 {
			if err := p.Apply(t.Context(), filled(next)); err != nil {
				t.Fatal(err)
			}
			roundTrip(t, c)
			if got := ask(t, listening(p)); got != "new" {
				t.Errorf("a new connection is answered by %q", got)
			}
		}
		_ = c.CloseWrite()
		if b, err := io.ReadAll(c); err != nil || len(b) != 0 {
			t.Errorf("its end: %q, %v", b, err)
		}
	})
}

// lockedBuffer is a buffer that a log's goroutine can write to while the test
// reads it.
type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(b)
}

func (l *lockedBuffer) lines(t *testing.T) (lines []map[string]any) {
	t.Helper()
	l.mu.Lock()
	defer l.mu.Unlock()
	for text := range strings.SplitSeq(strings.TrimSpace(l.b.String()), "\n") {
		if text == "" {
			continue
		}
		line := make(map[string]any)
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Fatalf("%v: %s", err, text)
		}
		lines = append(lines, line)
	}
	return lines
}

func TestStreamsAreLogged(t *testing.T) {
	for _, protocol := range []Protocol{TCP, UDP, TLS} {
		t.Run(string(protocol), func(t *testing.T) {
			var server netip.AddrPort
			switch protocol {
			case TCP:
				server = proxytest.TCP(t, naming("tcp"))
			case UDP:
				server = datagramsOn(t, "udp")
			case TLS:
				server, _ = tlsServer(t, "a")
			}
			out := new(lockedBuffer)
			config := oneListener(protocol, backend.Server{Name: "a", Address: server, Weight: 1})
			config.Listeners[0].Log = true
			if protocol == UDP { // a UDP flow ends only when it is idle
				config.Listeners[0].Idle = 500 * time.Millisecond
			}
			p := startWith(t, Options{AccessLog: accesslog.New(out)}, config)
			var client string
			want := map[string]any{"listener": "front", "protocol": string(protocol), "pool": "web", "server": "a", "why": nil, "host": nil}
			switch protocol {
			case TCP:
				c := dial(t, listening(p))
				client = c.LocalAddr().String()
				_, _ = io.ReadAll(c)
				_ = c.Close()
				want["bytes_in"], want["bytes_out"] = 0.0, 3.0
			case UDP:
				c := flowTo(t, listening(p))
				client = c.LocalAddr().String()
				askFlow(t, c, "12345")
				want["bytes_in"], want["bytes_out"] = 5.0, 8.0
			case TLS:
				c, err := cryptotls.Dial("tcp", listening(p), &cryptotls.Config{ServerName: "A.example", InsecureSkipVerify: true})
				if err != nil {
					t.Fatal(err)
				}
				client = c.LocalAddr().String()
				_, _ = io.ReadAll(c)
				_ = c.Close()
				want["host"] = "a.example"
			}
			want["client"] = client
			var lines []map[string]any
			proxytest.Eventually(t, "a line", func() bool { lines = out.lines(t); return len(lines) > 0 })
			for field, value := range want {
				if lines[0][field] != value {
					t.Errorf("%s is %v, want %v", field, lines[0][field], value)
				}
			}
			if _, ok := lines[0]["total_ms"]; !ok || len(lines) != 1 {
				t.Errorf("lines %v, want one with a duration", lines)
			}
		})
	}
}
