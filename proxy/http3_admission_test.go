package proxy

import (
	"context"
	cryptotls "crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/tls"
)

func admittingQUIC(t *testing.T, h http.HandlerFunc) Config {
	config := oneHTTPS(t, h)
	config.Listeners[0].HTTP3 = true
	return config
}

// visitByQUIC makes a connection that stays open, and returns the status of a request or the error.
func visitByQUIC(t *testing.T, p *Proxy, client *cryptotls.Config) (*quic.Conn, string) {
	return uploadByQUIC(t, p, client, nil)
}

func uploadByQUIC(t *testing.T, p *Proxy, client *cryptotls.Config, body io.Reader) (*quic.Conn, string) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if client = client.Clone(); client.NextProtos == nil {
		client.NextProtos = []string{"h3"}
	}
	c, err := quic.DialAddr(ctx, listening(p), client, nil)
	if err != nil {
		return nil, err.Error()
	}
	t.Cleanup(func() { _ = c.CloseWithError(0, "") })
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "https://web.example/", body)
	res, err := new(http3.Transport).NewClientConn(c).RoundTrip(req)
	if err != nil {
		return c, err.Error()
	}
	_, _ = io.Copy(io.Discard, res.Body)
	return c, res.Status
}

func TestQUICClientsMeetTheListenersLimitsBeforeAHandshake(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*Listener)
		served uint64
		reason string
	}{
		"deny":           {func(l *Listener) { l.Sources = sources.Lists{Deny: loopback} }, 0, "not-allowed"},
		"a PROXY header": {func(l *Listener) { l.AcceptProxy = loopback }, 0, "not-allowed"},
		"only by a proxy": {func(l *Listener) {
			l.HTTP.Trusted, l.RefusesDirect = []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, true
		}, 0, "not-allowed"},
		"connections": {func(l *Listener) { l.Clients = &shed.ClientConfig{Key: shed.ByAddress, Connections: 1, PrefixV6: 64} }, 1, "client-connections"},
		"connection rate": {func(l *Listener) {
			l.Openings = &shed.ClientConfig{Key: shed.ByAddress, Rate: 0.001, Burst: 1, PrefixV6: 64}
		}, 1, "client-rate"},
	} {
		t.Run(name, func(t *testing.T) {
			config := admittingQUIC(t, named("a"))
			tt.change(&config.Listeners[0])
			p := start(t, config)
			for i := range tt.served + 1 {
				if _, got := visitByQUIC(t, p, trusting(config)); i < tt.served && got != "200 OK" || i == tt.served && !strings.Contains(got, "CONNECTION_REFUSED") {
					t.Errorf("connection %d: %s", i, got)
				}
			}
			l := p.state.listeners[config.Listeners[0].Name]
			proxytest.Eventually(t, "the reason "+tt.reason, func() bool { return l.Ended.Counts()[tt.reason] == 1 })
			if n := l.Full.Load() + l.Handshakes.Load(); n != tt.served {
				t.Errorf("there were %d handshakes", n)
			}
		})
	}
}

func TestADelayedQUICConnectionIsServed(t *testing.T) {
	config := admittingQUIC(t, named("a"))
	config.Listeners[0].AcceptRates = []shed.AcceptConfig{{Rate: 50, Timeout: time.Minute}} // Without a burst, each connection waits.
	p := start(t, config)
	if _, got := visitByQUIC(t, p, trusting(config)); got != "200 OK" || p.Status().Listeners[0].Delayed != 1 {
		t.Errorf("got %s, after %d delays", got, p.Status().Listeners[0].Delayed)
	}
}

func TestQUICServesOnlyTheListenersOwnNames(t *testing.T) {
	config := admittingQUIC(t, named("a"))
	config.Certificates = append(config.Certificates, selfSigned(t, "shops", "*.shop.example", year))
	config.Challenges.TLS = []tls.Challenge{{Domain: "web.example", Answer: "x"}}
	l := &config.Listeners[0]
	l.TLS.StrictSNI, l.TLS.Certificates = true, []string{"web", "shops"}
	l.Others.ServerNames = []OtherName{{Names: []string{"admin.shop.example"}, Listener: "admin"}}
	config.Listeners = append(config.Listeners, Listener{Name: "admin", Protocol: HTTPS, Addresses: []netip.AddrPort{anyPort}, Pool: l.Pool, TLS: l.TLS})
	config.Listeners[0].Name = "0"
	p := start(t, config)
	for _, tt := range []struct{ name, protocol, want string }{
		{"WEB.example", "h3", "200 OK for [web.example]"},
		{"a.shop.example", "h3", "200 OK for [*.shop.example]"},
		{"ADMIN.shop.example", "h3", "unrecognized name"},
		{"other.example", "h3", "unrecognized name"},
		{"web.example", "acme-tls/1", "no application protocol"},
		{"web.example", "h2", "no application protocol"},
	} {
		c, got := visitByQUIC(t, p, &cryptotls.Config{InsecureSkipVerify: true, ServerName: tt.name, NextProtos: []string{tt.protocol}})
		if c != nil {
			got += fmt.Sprint(" for ", c.ConnectionState().TLS.PeerCertificates[0].DNSNames)
		}
		if !strings.Contains(got, tt.want) {
			t.Errorf("%s by %s: got %q, want %q", tt.name, tt.protocol, got, tt.want)
		}
	}
}

func TestQUICVerifiesClientCertificates(t *testing.T) {
	ca := newIssuer(t)
	good, gone := ca.person("alice"), ca.person("bob")
	ca.ago = 48 * time.Hour
	expired := ca.person("carol")
	for _, ignored := range [][]tls.ClientError{nil, {tls.Expired}} {
		config := admittingQUIC(t, named("a"))
		config.TicketKeys = nil
		options := config.Listeners[0].TLS
		options.ClientAuth, options.ClientCA, options.IgnoreErrors = tls.RequireClientCert, ca.pem(), ignored
		p := start(t, config)
		ca.apply(p, config, gone)
		for name, tt := range map[string]struct {
			shown  cryptotls.Certificate
			served bool
		}{"good": {good, true}, "no": {}, "a revoked": {shown: gone}, "an invented": {shown: newIssuer(t).person("alice")}, "an expired": {expired, ignored != nil}} {
			client := trusting(config)
			client.GetClientCertificate = func(*cryptotls.CertificateRequestInfo) (*cryptotls.Certificate, error) { return &tt.shown, nil }
			if _, got := visitByQUIC(t, p, client); tt.served && got != "200 OK" || !tt.served && !strings.Contains(got, "CRYPTO_ERROR") {
				t.Errorf("ignoring %v, %s certificate: %s", ignored, name, got)
			}
		}
	}
}

// The node's PINGs would keep the connection open for ever.
func TestTheIdleTimeoutEndsAQUICConnection(t *testing.T) {
	t.Parallel()
	config := admittingQUIC(t, named("a"))
	config.Listeners[0].HTTP.Idle = 50 * time.Millisecond
	c, got := visitByQUIC(t, start(t, config), trusting(config))
	if got != "200 OK" {
		t.Fatal(got)
	}
	proxytest.Eventually(t, "the end of the connection", func() bool { return c.Context().Err() != nil })
}

func TestADrainWaitsForAQUICHandshake(t *testing.T) {
	config := admittingQUIC(t, named("a"))
	p := start(t, config)
	halfway, proceed, result := make(chan struct{}), make(chan struct{}), make(chan *quic.Conn)
	client := trusting(config)
	client.VerifyConnection = func(cryptotls.ConnectionState) error {
		close(halfway)
		<-proceed
		return nil
	}
	go func() {
		c, _ := visitByQUIC(t, p, client)
		result <- c
	}()
	<-halfway
	l := p.state.listeners[config.Listeners[0].Name]
	p.stopListening()
	if n, clients := p.forwarders.http.Handshaking(), p.forwarders.clientConnections(); n != 1 || clients != 0 {
		t.Errorf("%d handshakes are counted, and %d clients that need a descriptor", n, clients)
	}
	close(proceed)
	if c := <-result; c == nil || l.Full.Load() != 1 {
		t.Error("the port has closed during the handshake")
	}
}

// quic-go does not tell whether it still holds the bytes of an upload.
func TestTheMemoryBudgetCountsWhatQUICMayHold(t *testing.T) {
	config := admittingQUIC(t, func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) })
	config.Listeners[0].HTTP.Idle = time.Hour
	p := start(t, config)
	modest, _ := visitByQUIC(t, p, trusting(config))
	greedy, got := uploadByQUIC(t, p, trusting(config), strings.NewReader(strings.Repeat("x", 900<<10)))
	const windows = 8 * 64 << 10 // The request has ended, but the received bytes could have filled the unidirectional streams.
	if n := p.forwarders.clientBytes(); got != "200 OK" || n < windows {
		t.Fatalf("got %s, and an estimate of %d bytes", got, n)
	}
	(&budgetEnforcer{forwarders: &p.forwarders}).resetLargest(1, 0)
	proxytest.Eventually(t, "the reset", func() bool { return greedy.Context().Err() != nil })
	if err := context.Cause(modest.Context()); err != nil {
		t.Errorf("the other connection has ended: %v", err)
	}

	budget.Memory.SetLevel(budget.Full)
	defer budget.Memory.SetLevel(budget.Normal)
	if _, got := visitByQUIC(t, p, trusting(config)); !strings.Contains(got, "CONNECTION_REFUSED") {
		t.Errorf("without memory: %s", got)
	}
}

// quic-go closes a transport permanently after an error of its socket, and the self-check probes only TCP.
func TestAQUICPortSurvivesAnErrorOfItsSocket(t *testing.T) {
	config := admittingQUIC(t, named("a"))
	p := start(t, config)
	gone, closing := proxytest.UDP(t, "127.0.0.1:0", "gone")
	_ = closing.Close()
	for key, b := range p.state.bindings {
		if !key.udp {
			continue
		}
		fd, err := b.socket.Dup()
		if err != nil {
			t.Fatal(err)
		}
		to := &unix.SockaddrInet4{Addr: gone.Addr().As4(), Port: int(gone.Port())} // The ICMP error fails the next read.
		if err := errors.Join(unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_RECVERR, 1), unix.Sendto(fd, nil, 0, to), unix.Close(fd)); err != nil {
			t.Fatal(err)
		}
	}
	if _, got := visitByQUIC(t, p, trusting(config)); got != "200 OK" {
		t.Error(got)
	}
}
