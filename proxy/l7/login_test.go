package l7

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/frontend/frontendtest"
	"github.com/pharos-lb/pharos/proxy/l7/login"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/steptest"
)

// The legs of NTLM. The user's name follows the last one.
const (
	ntlmHello     = "NTLM TlRMTVNTUAAB"
	ntlmChallenge = "NTLM TlRMTVNTUAAC"
	ntlmProof     = "NTLM TlRMTVNTUAAD"
)

// intranet is a rig whose servers log in connections, as IIS does.
type intranet struct {
	*rig
	t     *testing.T
	conns []*intranetConn
	open  string // Servers with this address ask for no login.
}

type intranetConn struct {
	*inmem.Peer
	server     string
	user       string
	challenged string // the request line that has started the handshake
}

func newIntranet(t *testing.T) *intranet {
	r := &intranet{rig: newRig(), t: t}
	r.pool.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(0), specOf(1), specOf(2)}}))
	r.loop.Accept = func(a netip.AddrPort, p *inmem.Peer) error {
		r.conns = append(r.conns, &intranetConn{Peer: p, server: a.Addr().String()})
		return nil
	}
	return r
}

func (r *intranet) otherPool() *pool.Pool {
	p := frontendtest.Pool("other", r.w.log)
	p.Update(filled(pool.Spec{FailOpen: true, Servers: []pool.ServerSpec{specOf(3), specOf(4)}}))
	return p
}

func (c *intranetConn) respond(request string, open bool) {
	if strings.HasPrefix(request, "PROXY ") {
		_, request, _ = strings.Cut(request, "\r\n")
	}
	line, _, _ := strings.Cut(request, "\r\n")
	_, proof, proves := strings.Cut(request, ntlmProof)
	status, body := "200 OK\r\nCache-Control: public, max-age=60", ""
	if proves && c.challenged == line {
		c.user, _, _ = strings.Cut(proof, "\r\n")
	}
	c.challenged = ""
	switch {
	case open:
		body = "open"
	case strings.Contains(request, ntlmHello):
		c.user, c.challenged = "", line
		status, body = "401 U\r\nWWW-Authenticate: "+ntlmChallenge, "challenge"
	case c.user == "":
		status, body = "401 U\r\nWWW-Authenticate: NTLM", "who"
	default:
		body = c.user
	}
	c.Write(fmt.Sprintf("HTTP/1.1 %s\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body))
}

// work lets the servers respond until no request is left.
func (r *intranet) work() {
	for again := true; again; {
		again = false
		r.loop.Run()
		for _, c := range r.conns {
			if request := c.Read(); request != "" {
				c.respond(request, c.server == r.open)
				again = true
			}
		}
	}
}

// want sends a request with some header lines, and checks the body of the response.
func (r *intranet) want(c *inmem.Peer, want, path string, lines ...string) {
	r.t.Helper()
	c.Write(strings.Join(append([]string{"GET " + path + " HTTP/1.1", "Host: x"}, lines...), "\r\n") + "\r\n\r\n")
	r.work()
	if _, got, _ := strings.Cut(c.Read(), "\r\n\r\n"); got != want {
		r.t.Fatalf("%s with %q: got %q, want %q", path, lines, got, want)
	}
}

func (r *intranet) logIn(c *inmem.Peer, user, path string, lines ...string) *inmem.Peer {
	r.t.Helper()
	r.want(c, "challenge", path, append(lines, "Authorization: "+ntlmHello)...)
	r.want(c, user, path, append(lines, "Authorization: "+ntlmProof+user)...)
	return c
}

// strangers checks that clients without credentials get nobody's page, at any server.
func (r *intranet) strangers(path string) {
	r.t.Helper()
	for range 6 {
		c := r.client()
		r.want(c, "who", path)
		c.CloseWrite()
	}
	r.loop.Run()
}

func (r *intranet) wantOpen(want int) {
	r.t.Helper()
	r.loop.Run()
	open := 0
	for _, c := range r.conns {
		if !c.EOF {
			open++
		}
	}
	if open != want || want == 0 && !r.w.idle.logins.Empty() {
		r.t.Fatalf("%d server connections are open, want %d; no login is listed: %v", open, want, r.w.idle.logins.Empty())
	}
}

func TestALoginStaysWithItsClientAndEndsWithIt(t *testing.T) {
	for _, sendProxy := range []int{0, 1} {
		r := newIntranet(t)
		r.options(func(o *pool.ConnOptions) { o.SendProxy, o.Idle = sendProxy, 4*time.Second })
		ann, bob := r.client(), r.client()
		r.want(ann, "who", "/")
		r.logIn(ann, "ann", "/")
		r.logIn(bob, "bob", "/")
		r.strangers("/")
		r.loop.Advance(30 * time.Second)
		r.w.idle.closeAll()
		for range 3 {
			r.want(ann, "ann", "/")
			r.want(bob, "bob", "/")
		}
		ann.Write("POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n")
		r.work()
		if got := ann.Read(); !strings.HasSuffix(got, "ann") {
			t.Errorf("a request that cannot be repeated got %q", got)
		}
		r.wantOpen(2)
		ann.CloseWrite()
		bob.Abort()
		r.wantOpen(0)
	}
}

func TestAClientHasALoginAtEachPool(t *testing.T) {
	r := newIntranet(t)
	other := r.otherPool()
	r.routes(t, frontend.Rule{Match: route.Rule{Path: "/other"}, Targets: []*pool.Pool{other}})
	c := r.logIn(r.client(), "ann", "/")
	r.want(c, "who", "/other")
	r.logIn(c, "admin", "/other")
	for range 2 {
		r.loop.Advance(frontendtest.HTTP().Idle / 3)
		r.want(c, "ann", "/")
		r.want(c, "admin", "/other")
	}
	for range 4 {
		r.loop.Advance(frontendtest.HTTP().Idle / 3)
		r.want(c, "ann", "/")
	}
	r.wantOpen(1) // The unused login has expired.
}

func TestALoginStaysOnItsSideOfASplitWhileThatHasWeight(t *testing.T) {
	r := newIntranet(t)
	targets := []*pool.Pool{r.pool, r.otherPool()}
	split := func(weights ...int) { r.routes(t, frontend.Rule{Targets: targets, Split: route.NewSplit(weights)}) }
	split(1, 0)
	c := r.logIn(r.client(), "ann", "/")
	split(1, 1000)
	for range 5 {
		r.want(c, "ann", "/")
	}
	split(0, 1)
	r.want(c, "who", "/")
	r.logIn(c, "ann", "/")
}

func TestALoginLeavesAServerThatGetsNoNewRequests(t *testing.T) {
	unweighted := specOf(0)
	unweighted.Weight = 0
	for name, tt := range map[string]struct {
		change   func(*intranet)
		midLogin string
	}{
		"no weight": {func(r *intranet) { r.pool.Update(filled(pool.Spec{Servers: []pool.ServerSpec{unweighted, specOf(1)}})) }, "ann"},
		"removed":   {func(r *intranet) { r.pool.Update(filled(pool.Spec{Servers: []pool.ServerSpec{specOf(1)}})) }, "who"},
		"options":   {func(r *intranet) { r.options(func(o *pool.ConnOptions) { o.Idle++ }) }, "who"},
		"cut":       {func(r *intranet) { r.w.cut(r.pool.Members()[0].Server) }, "who"},
		"passive": {func(r *intranet) {
			servers := []pool.ServerSpec{specOf(0), specOf(1)}
			r.pool.Update(filled(pool.Spec{Servers: servers, Balance: balance.Config{Algorithm: balance.ActivePassive}}))
			r.pool.SetMandate(pool.Mandate{Server: "b", Right: pool.Granted})
		}, "who"},
	} {
		t.Run(name, func(t *testing.T) {
			r := newIntranet(t)
			r.pool.Update(filled(pool.Spec{Servers: []pool.ServerSpec{specOf(0)}}))
			done, midway := r.logIn(r.client(), "bob", "/"), r.client()
			r.want(midway, "challenge", "/", "Authorization: "+ntlmHello)
			tt.change(r)
			r.want(midway, tt.midLogin, "/", "Authorization: "+ntlmProof+"ann")
			r.want(done, "who", "/")
			r.logIn(done, "bob", "/")
			if !r.conns[0].EOF {
				t.Error("the old connection is still open")
			}
			r.strangers("/")
		})
	}
}

func TestACookieMovesALoginButNoHandshake(t *testing.T) {
	r := newIntranet(t)
	r.pool.Sessions.SetCookieCodec(codec(t, sticky.Config{Format: sticky.Plain}))
	c := r.client()
	r.want(c, "challenge", "/", "Cookie: SRV=a", "Authorization: "+ntlmHello)
	r.want(c, "ann", "/", "Cookie: SRV=b", "Authorization: "+ntlmProof+"ann")
	r.want(c, "ann", "/")
	r.want(c, "who", "/", "Cookie: SRV=b")
	if moved := r.pool.Sessions.Moved.Load(); moved != 0 {
		t.Errorf("%d sessions have moved", moved)
	}
}

func TestALoginEndsIfTheServerClosesItsConnection(t *testing.T) {
	r := newIntranet(t)
	c := r.logIn(r.client(), "ann", "/")
	r.conns[0].CloseWrite()
	r.wantOpen(0)
	r.want(c, "who", "/")
	r.logIn(c, "ann", "/")
}

func TestTheCacheStaysOutOfLogins(t *testing.T) {
	r := newIntranet(t)
	r.routes(t, frontend.Rule{Targets: r.targets(), Steps: []step.Step{steptest.Step("cache: {}")}})
	c := r.logIn(r.client(), "ann", "/login/a")
	r.want(c, "ann", "/login/b")
	r.strangers("/login/a")
	r.strangers("/login/b")
	r.want(r.logIn(r.client(), "bob", "/login/a"), "bob", "/login/b")
}

func TestAMirroredLoginServesNobody(t *testing.T) {
	r := newIntranet(t)
	shadow := r.otherPool()
	r.routes(t, frontend.Rule{Targets: r.targets(), Mirror: &frontend.Mirror{Pool: shadow, Percent: 100}})
	r.logIn(r.client(), "ann", "/")
	r.wantOpen(1)
}

func TestCredentialsCountAsTheServerGetsThem(t *testing.T) {
	for edits, want := range map[string]int{"remove: [Authorization]": 1, "set: {Authorization: Negotiate a}": 0} {
		r := newIntranet(t)
		r.pool.Update(filled(pool.Spec{Servers: []pool.ServerSpec{specOf(0)}}))
		r.open = "10.0.0.0"
		r.routes(t, frontend.Rule{Targets: r.targets(), Steps: []step.Step{steptest.Step("rewrite: {request_headers: {" + edits + "}}")}})
		c := r.client()
		r.want(c, "open", "/", "Authorization: "+[]string{"Basic eDp5", ntlmHello}[want])
		c.CloseWrite()
		r.wantOpen(want)
	}
}

func TestALoginAtTheAuthenticationServerAdmitsOnlyItsClient(t *testing.T) {
	r := newIntranet(t)
	r.pool.Update(filled(pool.Spec{Servers: []pool.ServerSpec{specOf(0)}}))
	r.open = "10.0.0.0"
	forward := auth.NewForward(config.ForwardAuth{URL: "http://10.9.9.9/verify", Timeout: authTimeout}, "X-User")
	r.serve(func(f *frontend.Frontend) { f.Steps = []step.Step{forward} })
	c := r.client()
	r.want(c, "challenge", "/", "Authorization: "+ntlmHello)
	r.strangers("/")
	r.want(c, "open", "/", "Authorization: "+ntlmProof+"ann")
	r.strangers("/")
	r.want(c, "open", "/")
	c.CloseWrite()
	r.wantOpen(0)
}

func TestTheUsersOfAProxyInFrontShareNoLogin(t *testing.T) {
	for _, trusted := range [][]netip.Prefix{nil, {netip.MustParsePrefix("192.0.2.0/24")}} {
		r := newIntranet(t)
		r.serve(func(f *frontend.Frontend) { f.HTTP.Trusted = trusted })
		from := func(i int) string { return fmt.Sprint("X-Forwarded-For: 203.0.113.", i) }
		c := r.logIn(r.client(), "ann", "/", from(0))
		r.want(c, "who", "/", from(1))
		r.want(c, "who", "/")
		r.logIn(c, "bob", "/", from(1))
		r.want(c, "ann", "/", from(0))
		for i := range 2 * login.MaxPerClient {
			r.logIn(c, "other", "/", from(2+i))
			r.want(c, "bob", "/", from(1))
		}
		r.wantOpen(login.MaxPerClient)
		r.w.idle.closeAll()
		r.wantOpen(1)
	}
}

func TestParallelStreamsDoNotBreakEachOthersHandshakes(t *testing.T) {
	r := newIntranet(t)
	c, id := newPeer2(r.client()), uint32(1)
	c.Write(c.start())
	send := func(path, credentials string) {
		c.head.Reset()
		fields := [][2]string{{":method", "GET"}, {":scheme", "http"}, {":authority", "x"}, {":path", path}, {"authorization", credentials}}
		for _, f := range fields {
			_ = c.enc.WriteField(hpack.HeaderField{Name: f[0], Value: f[1]})
		}
		_ = c.fr.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: c.head.Bytes(), EndHeaders: true, EndStream: true})
		c.Write(c.take())
		id += 2
	}
	want := func(body string, times int) {
		t.Helper()
		r.work()
		if got := c.Read(); strings.Count(got, body) != times {
			t.Fatalf("got %q, want %q %d times", got, body, times)
		}
	}
	for _, path := range []string{"/a", "/b"} {
		send(path, ntlmHello)
		want("challenge", 1)
	}
	send("/c", "")
	want("who", 1)
	send("/a", ntlmProof+"annie")
	send("/b", ntlmProof+"annie")
	want("annie", 2)
	r.strangers("/")
	send("/c", "")
	send("/d", "")
	want("annie", 2)
	c.Abort()
	r.wantOpen(0)
}

func TestALoginGetsItsOwnHTTP2Connection(t *testing.T) {
	r := h2rig()
	r.options(func(o *pool.ConnOptions) { o.HTTP2, o.Idle = true, 4*time.Second })
	send := func(c *inmem.Peer, path, fields string) {
		c.Write("GET " + path + " HTTP/1.1\r\nHost: x\r\n" + fields + "\r\n")
		r.loop.Run()
	}
	ann, stranger := r.client(), r.client()
	send(ann, "/login", "Authorization: Negotiate YIIG\r\n")
	own := r.server2(t, 0)
	own.want("GET/login:1")
	own.reply(1)
	send(stranger, "/stranger", "")
	shared := r.server2(t, 1)
	shared.want("GET/stranger:1")
	shared.reply(1)
	bob := r.client()
	send(bob, "/bob", "Authorization: Negotiate YIIG\r\n")
	r.server2(t, 2).want("GET/bob:1")
	r.loop.Advance(10 * time.Second)
	send(ann, "/mail", "")
	own.want("GET/mail:3")
	own.reply(3)
	ann.CloseWrite()
	r.loop.Advance(time.Second)
	if !own.peer.EOF {
		t.Error("the connection has outlived its client")
	}
}

// IIS accepts HTTP/2, but not for a login.
func TestALoginFallsBackToHTTP1IfTheServerRequiresThat(t *testing.T) {
	r := h2rig()
	c := r.client()
	c.Write("GET / HTTP/1.1\r\nHost: x\r\nAuthorization: " + ntlmHello + "\r\n\r\n")
	r.loop.Run()
	refusing := r.server2(t, 0)
	_ = refusing.write.WriteRSTStream(1, http2.ErrCodeHTTP11Required)
	refusing.flush()
	server := &intranetConn{Peer: r.server(t, 1)}
	for _, next := range []string{"GET / HTTP/1.1\r\nHost: x\r\nAuthorization: " + ntlmProof + "ann\r\n\r\n", get, ""} {
		server.respond(server.Read(), false)
		r.loop.Run()
		c.Write(next)
		r.loop.Run()
	}
	if got := c.Read(); strings.Count(got, "\r\n\r\nann") != 2 {
		t.Errorf("got %q", got)
	}
}

// Browsers send the body with each leg, and servers send their challenge before they have read it.
func TestAChallengeWaitsForTheEndOfAnUpload(t *testing.T) {
	r := newIntranet(t)
	c := r.client()
	half := strings.Repeat("x", 20000)
	c.Write("POST / HTTP/1.1\r\nHost: x\r\nAuthorization: " + ntlmHello + "\r\nContent-Length: 40000\r\n\r\n" + half)
	r.work()
	c.Write(half)
	r.loop.Run()
	if got := r.conns[0].Read(); got != half {
		t.Fatalf("the server got %d more bytes", len(got))
	}
	r.loop.Run()
	if got := c.Read(); !strings.HasSuffix(got, "challenge") || strings.Contains(got, "close") {
		t.Fatalf("got %q", got)
	}
	c.Write("POST / HTTP/1.1\r\nHost: x\r\nAuthorization: " + ntlmProof + "ann\r\nContent-Length: 1\r\n\r\nx")
	r.work()
	if got := c.Read(); !strings.HasSuffix(got, "ann") {
		t.Errorf("got %q", got)
	}
}
