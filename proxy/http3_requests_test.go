package proxy

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

func TestHTTP3Semantics(t *testing.T) {
	mirrored := make(chan string, 1)
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/hints":
			w.WriteHeader(103)
		case "/slow":
			<-r.Context().Done()
		case "/early":
			_ = http.NewResponseController(w).EnableFullDuplex()
			w.WriteHeader(403)
			return
		}
		b, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprint(w, r.Header.Get("Via"), " ", r.Header.Get("X-Version"), " ", string(b))
	})
	config.Pools[0].Servers = append(config.Pools[0].Servers, backend.Server{Name: "dead", Address: deadAddress(t), Weight: 9})
	config.Pools = append(config.Pools,
		backend.Config{Name: "slow", Servers: config.Pools[0].Servers[:1], Timeouts: backend.Timeouts{Response: 50 * time.Millisecond}},
		backend.Config{Name: "copy", Servers: []backend.Server{one(webServer(t, func(_ http.ResponseWriter, r *http.Request) {
			b, _ := io.ReadAll(r.Body)
			mirrored <- string(b)
		}))}})
	l := &config.Listeners[0]
	l.HTTP.Via, l.HTTP.MaxBody = "pharos", 1000
	l.Steps = steptest.Steps(`rewrite: {request_headers: {set: {X-Version: "${http.version}"}}}`)
	l.Routes = []Route{
		{Name: "slow", Match: route.Rule{Path: "/slow"}, Targets: []Target{{Pool: "slow", Weight: 1}}},
		{Name: "copied", Match: route.Rule{Path: "/copied"}, Targets: []Target{{Pool: "web", Weight: 1}}, Mirror: &Mirror{Pool: "copy", Percent: 100}},
	}
	p := start(t, config)
	c := dialRaw3(t, p, "127.0.0.1", nil)
	const served = "[200]3.0 pharos HTTP/3.0 "
	for _, tt := range [][2]string{
		{head3("POST", "/") + data3("past a dead server"), served + "past a dead server"},
		{head3("HEAD", "/"), "[200]"},
		{head3("GET", "/hints"), "[103]" + served},
		{head3("GET", "/slow"), "[504]504 Gateway Timeout\n"},
		{head3("POST", "/") + data3(strings.Repeat("x", 1001)), "[413]413 Content Too Large\n"},
		{head3("POST", "/copied") + data3("twice"), served + "twice"},
	} {
		if got := c.ask(tt[0]); got != tt[1] {
			t.Errorf("%q, want %q", got, tt[1])
		}
	}
	if got := <-mirrored; got != "twice" {
		t.Errorf("the mirror got %q", got)
	}
	if got := outcome3(c.open(head3("POST", "/early") + data3("endless"))); got != "[403]" {
		t.Errorf("an answer before the end of the request: %q", got)
	}
	s := c.open(head3("POST", "/", "content-length", "3", "expect", "100-continue"))
	_, _ = s.Peek(make([]byte, 1))
	_, _ = io.WriteString(s, data3("abc"))
	if _ = s.Close(); outcome3(s) != "[100]"+served+"abc" {
		t.Error("the client was not invited to send its body")
	}
	if r, err := p.Connections(t.Context(), census.Query{Limit: 10}); err != nil || len(r.Connections) != 1 || r.Connections[0].Protocol != "HTTP/3.0" {
		t.Errorf("the connections are %+v (%v)", r, err)
	}
}

func TestGRPCOverHTTP3(t *testing.T) {
	address, _, _ := grpcServer(t, false)
	c := dialRaw3(t, start(t, overHTTP3(t, pooled(func(p *backend.Config) { p.HTTP2 = true }, one(address)))), "127.0.0.1", nil)
	const zero, one = "\x00\x00\x00\x00\x00", "\x00\x00\x00\x00\x02\x08\x01"
	s := c.open(head3("POST", "/Calls/Stream", "content-type", "application/grpc", "te", "trailers") + data3(one))
	if _, err := s.Peek(make([]byte, 1)); err != nil { // The answer begins while the request is open.
		t.Fatal(err)
	}
	_ = s.Close()
	if got := outcome3(s); got != "[200]"+zero+one+"[0]" {
		t.Errorf("the call got %q", got)
	}
}

func TestAltSvc(t *testing.T) {
	const ours, theirs = `h3=":443"`, `h3=":8443"`
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Alt-Svc", theirs)
		w.Header().Set("Cache-Control", "max-age=600")
	})
	l := &config.Listeners[0]
	l.HTTP.AltSvc, l.HTTP.Trusted = []byte(ours), loopback
	config.Pools = append(config.Pools, backend.Config{Name: "dead", Servers: []backend.Server{one(deadAddress(t))}})
	add := func(name, pool string, steps ...step.Step) {
		l.Routes = append(l.Routes, Route{Name: name, Match: route.Rule{Path: "/" + name}, Targets: []Target{{Pool: pool, Weight: 1}}, Steps: steps})
	}
	add("dead", "dead")
	add("cached", "web", steptest.Step("cache: {}"))
	add("own", "web", steptest.Step("respond: {status: 200}"))
	add("set", "web", steptest.Step("rewrite: {response_headers: {set: {Alt-Svc: clear}}}"))
	add("removed", "web", steptest.Step("rewrite: {response_headers: {remove: [Alt-Svc]}}"))
	p := start(t, config)
	expect := func(t *testing.T, c *http.Client, path, client, want string) {
		t.Helper()
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p)+path, nil)
		if client != "" {
			r.Header.Set("X-Forwarded-For", client)
		}
		res, err := c.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if got := strings.Join(res.Header.Values("Alt-Svc"), " and "); got != want {
			t.Errorf("%s for the client %q: %q, want %q", path, client, got, want)
		}
	}
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for path, want := range map[string]string{"/": ours, "/dead": ours, "/cached": ours, "/own": ours, "/set": "clear", "/removed": ""} {
			expect(t, c, path, "", want)
		}
		expect(t, c, "/", "192.0.2.1", "")
	})
	c := &http.Client{Transport: &http.Transport{TLSClientConfig: trusting(config), DisableKeepAlives: true}}
	c.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil && len(l.AcceptProxy) > 0 {
			_, err = io.WriteString(conn, "PROXY TCP4 192.0.2.1 198.51.100.1 40000 8443\r\n")
		}
		return conn, err
	}
	l.AcceptProxy = loopback
	apply(t, p, config)
	expect(t, c, "/", "", "")
	l.AcceptProxy, l.HTTP3, l.HTTP.AltSvc = nil, false, nil
	apply(t, p, config)
	expect(t, c, "/cached", "", theirs)
}

// moveTo migrates the connection, and waits until the proxy has followed or ended it.
func (c raw3) moveTo(address string) (told string) {
	c.t.Helper()
	path, err := c.AddPath(socket3(c.t, address))
	if err == nil {
		err = path.Probe(c.t.Context())
	}
	if err == nil {
		err = path.Switch()
	}
	if err != nil {
		c.t.Fatal(err)
	}
	proxytest.Eventually(c.t, "the proxy sees the new address", func() bool {
		s, err := c.OpenStream()
		if err != nil {
			told = error3(err)
			return true
		}
		_, _ = io.WriteString(s, head3("GET", "/"))
		_ = s.Close()
		told = outcome3(s)
		return strings.Contains(told, address) || !strings.HasPrefix(told, "[200]")
	})
	return told
}

func TestAClientThatMigratesIsCheckedAtItsNewAddress(t *testing.T) {
	config := overHTTP3(t, pooled(func(p *backend.Config) { p.SendProxy = backend.ProxyV2 }, one(behindHeader(t, nil))))
	config.Listeners[0].Clients = &shed.ClientConfig{Connections: 1}
	p := start(t, config)
	p.Deny([]netip.Prefix{netip.MustParsePrefix("127.0.0.9/32")}, nil)
	connect := func(from string) raw3 {
		c := dialRaw3(t, p, from, nil)
		if got := c.ask(head3("GET", "/")); !strings.Contains(got, from) {
			t.Fatalf("the server told the client at %s %q", from, got)
		}
		return c
	}
	if got := connect("127.0.0.2").moveTo("127.0.0.3"); !strings.HasPrefix(got, "[200]") {
		t.Errorf("at a free address: %s", got)
	}
	if got := connect("127.0.0.2").moveTo("127.0.0.3"); !strings.HasPrefix(got, "connection: ") {
		t.Errorf("at an address that has used up its limit: %s", got)
	}
	if got := connect("127.0.0.2").moveTo("127.0.0.9"); !strings.HasPrefix(got, "connection: ") {
		t.Errorf("at a denied address: %s", got)
	}
}

// control returns a function that awaits the next GOAWAY, and checks its ID.
func (c raw3) control() (awaitGoAway func(id uint64)) {
	s, err := c.AcceptUniStream(c.t.Context())
	if err != nil {
		c.t.Fatal(err)
	}
	before := http3.AppendPreface(nil)
	return func(id uint64) {
		c.t.Helper()
		want := http3.AppendGoAway(before, id)
		got := make([]byte, len(want))
		if _, err := io.ReadFull(s, got); err != nil || !slices.Equal(got, want) {
			c.t.Fatalf("the control stream has %q (%v), want %q", got, err, want)
		}
		before = nil
	}
}

func TestADrainOfHTTP3FailsNoRequest(t *testing.T) {
	body := strings.Repeat("x", 20_000)
	config := oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) })
	p := start(t, config)
	c := dialRaw3(t, p, "127.0.0.1", &quic.Config{InitialStreamReceiveWindow: 19_500, MaxStreamReceiveWindow: 19_500})
	awaitGoAway := c.control()
	get := head3("GET", "/")
	incomplete, unread := c.open(get[:5]), c.open(get)
	_ = unread.Close()
	proxytest.Eventually(t, "the exchange has ended", func() bool { s := p.Status(); return s.Listeners[0].Requests == 1 && s.InFlight == 0 })
	report := make(chan DrainReport, 1)
	go func() { report <- p.FinishDrain(t.Context()) }()

	awaitGoAway(http3.MaxStreamID)
	last := uint64(12)
	switch got := c.ask(get); got {
	case "[200]" + body:
	case reset3(http3.RequestRejected): // This machine has stalled for a second.
		last = 8
	default:
		t.Errorf("a request on its way got %.50q", got)
	}
	awaitGoAway(last)
	if got := c.ask(get); got != reset3(http3.RequestRejected) {
		t.Errorf("a request after the last GOAWAY got %.50q", got)
	}
	_, _ = io.WriteString(incomplete, get[5:])
	_ = incomplete.Close()
	for _, s := range []*quic.Stream{incomplete, unread} {
		select {
		case <-report:
			t.Fatal("the drain has ended before the responses")
		default:
		}
		if got := outcome3(s); got != "[200]"+body {
			t.Errorf("stream %d got %.50q", s.StreamID(), got)
		}
	}
	if got, r := c.end(), <-report; got != closed3(http3.NoError) || r.Cut != 0 {
		t.Errorf("the connection ended with %s, and the drain with %+v", got, r)
	}
	awaitNoHTTP3(t, p)
}

func TestHTTP3ClientsAreSentAway(t *testing.T) {
	config := oneHTTPS(t, named("a"))
	p := start(t, config)
	t.Run("to make room", func(t *testing.T) {
		c := dialRaw3(t, p, "127.0.0.1", nil)
		awaitGoAway := c.control()
		p.forwarders.http.CloseIdleIf(func(time.Duration) bool { return true })
		awaitGoAway(0)
	})
	t.Run("when the key is turned off", func(t *testing.T) {
		c := dialRaw3(t, p, "127.0.0.1", nil)
		awaitGoAway := c.control()
		config.Listeners[0].HTTP3 = false
		apply(t, p, config)
		if got := c.ask(head3("GET", "/")); got != "[200]a" {
			t.Errorf("the last request got %q", got)
		}
		awaitGoAway(http3.MaxStreamID)
	})
}

func TestAnIdleHTTP3ClientCannotKeepItsConnection(t *testing.T) {
	config := oneHTTPS(t, named("a"))
	h := &config.Listeners[0].HTTP
	h.Header, h.Idle, h.Exchange = 500*time.Millisecond, 100*time.Millisecond, 500*time.Millisecond
	p := start(t, config)
	c := dialRaw3(t, p, "127.0.0.1", &quic.Config{KeepAlivePeriod: 20 * time.Millisecond})
	c.ask(head3("GET", "/"))
	for s, err := c.OpenStream(); err == nil; s, err = c.OpenStream() {
		_, _ = io.WriteString(s, "\x01")
		if outcome3(s) != "[408]" {
			break
		}
	}
	if got := c.end(); got != closed3(http3.NoError) {
		t.Errorf("the connection ended with %s", got)
	}
	awaitNoHTTP3(t, p)
}

func TestWhatADrainCutsIsNotBlamedOnTheClient(t *testing.T) {
	p := start(t, oneHTTPS(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	_ = dialRaw3(t, p, "127.0.0.1", nil).open(head3("GET", "/")).Close()
	proxytest.Eventually(t, "the request", func() bool { return p.Status().InFlight == 1 })
	over, cancel := context.WithCancel(t.Context())
	cancel()
	p.FinishDrain(over)
	if ended := p.Traffic().Listeners[0].Ended; ended["cut-off"] != 1 || len(ended) != 1 {
		t.Errorf("the request ended as %v", ended)
	}
}

// Larger packets would be lost permanently if the path's MTU fell.
func TestHTTP3PacketsFitEveryPath(t *testing.T) {
	body := strings.Repeat("x", 2<<20)
	p := start(t, oneHTTPS(t, func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, body) }))
	c := dialRaw3(t, p, "127.0.0.1", nil)
	if got := c.ask(head3("GET", "/")); got != "[200]"+body {
		t.Fatalf("got %.50q", got)
	}
	if s := c.ConnectionStats(); s.BytesReceived > 1200*s.PacketsReceived {
		t.Errorf("%d packets had %d bytes", s.PacketsReceived, s.BytesReceived)
	}
}
