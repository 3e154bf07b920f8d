package l7

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/loop/inmem"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
)

const (
	authTimeout = 5 * time.Second
	allowed     = "HTTP/1.1 200 OK\r\nX-User: ann\r\nContent-Length: 2\r\n\r\nok"
)

// authRig is a rig whose listener asks an authentication server on port 9091.
type authRig struct {
	*rig
	t       *testing.T
	judges  []*inmem.Peer    // connections to that server, in order of dialing
	dialed  []string         // their addresses, including those that failed
	failing map[string]error // by address
}

func newAuthRig(t *testing.T, host string) *authRig {
	r := &authRig{rig: newRig(), t: t, failing: map[string]error{}}
	r.configure(host)
	accept := r.loop.Accept
	r.loop.Accept = func(a netip.AddrPort, p *inmem.Peer) error {
		if a.Port() != 9091 {
			return accept(a, p)
		}
		r.dialed = append(r.dialed, a.Addr().String())
		if err := r.failing[a.Addr().String()]; err != nil {
			return err
		}
		r.judges = append(r.judges, p)
		return nil
	}
	return r
}

func (r *authRig) configure(host string) {
	forward := auth.NewForward(config.ForwardAuth{URL: "http://" + host + ":9091/verify?a", Timeout: authTimeout}, "X-User")
	r.serve(func(f *frontend.Frontend) { f.Steps = []step.Step{forward} })
}

func (r *authRig) write(p *inmem.Peer, text string) {
	p.Write(text)
	r.loop.Run()
}

func (r *authRig) request() *inmem.Peer {
	c := r.client()
	r.write(c, get)
	return c
}

// judge returns the latest connection to the authentication server.
func (r *authRig) judge() *inmem.Peer {
	r.t.Helper()
	if len(r.judges) == 0 {
		r.t.Fatal("there is no connection to the authentication server")
	}
	return r.judges[len(r.judges)-1]
}

// allow answers the waiting subrequest, and then the client's request.
func (r *authRig) allow(c *inmem.Peer) {
	r.t.Helper()
	if got := r.judge().Read(); !strings.HasPrefix(got, "GET /verify?a HTTP/1.1\r\n") {
		r.t.Fatalf("the authentication server got %q", got)
	}
	r.write(r.judge(), allowed)
	server := r.server(r.t, max(len(r.servers)-1, 0))
	if got := server.Read(); strings.Count(got, "X-User") != 1 || !strings.Contains(got, "X-User: ann\r\n") {
		r.t.Fatalf("the server got %q", got)
	}
	r.write(server, okResponse)
	if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 200") {
		r.t.Fatalf("the client got %q", got)
	}
}

func (r *authRig) wantDialed(want ...string) {
	r.t.Helper()
	if !slices.Equal(r.dialed, want) {
		r.t.Fatalf("dialed %q, want %q", r.dialed, want)
	}
}

func TestSubrequestsShareAConnectionAcrossReloadsAndAreNotCounted(t *testing.T) {
	r := newAuthRig(t, "10.9.9.9")
	for range 3 {
		r.allow(r.request())
		r.configure("10.9.9.9")
	}
	r.wantDialed("10.9.9.9")
	if n := r.l.Requests.Load(); n != 3 {
		t.Errorf("%d requests are counted, want 3", n)
	}
	r.settled(t)
}

func TestTheHeadOfASubrequest(t *testing.T) {
	r := newAuthRig(t, "[2001:db8::9]")
	r.write(r.client(), "POST /a?b HTTP/1.1\r\nHost: x:81\r\ncookie: a=1\r\nx-user: root\r\nX-Original-Anything: 1\r\nRange: bytes=1-\r\n"+
		"X-Forwarded-Uri: /open\r\nX-Scheme: https\r\nTrailer: a\r\nContent-Length: 2\r\nAuthorization: b\r\n\r\nhi")
	want := "GET /verify?a HTTP/1.1\r\nHost: [2001:db8::9]:9091\r\nCookie: a=1\r\nAuthorization: b\r\n" +
		"X-Forwarded-Method: POST\r\nX-Forwarded-Proto: http\r\nX-Forwarded-Host: x:81\r\nX-Forwarded-Uri: /a?b\r\nX-Forwarded-For: 192.0.2.1\r\n" +
		"X-Original-Method: POST\r\nX-Original-Uri: /a?b\r\nX-Original-Url: http://x:81/a?b\r\n\r\n"
	if got := r.judge().Read(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	r.write(r.judge(), allowed)
	if got := r.server(t, 0).Read(); !strings.HasSuffix(got, "\r\n\r\nhi") {
		t.Errorf("the server got %q", got)
	}
}

// Each case follows a request that was allowed, and whose memory is used again.
func TestOnlyA2xxStatusLetsARequestPass(t *testing.T) {
	for _, tt := range []struct {
		name, answer string
		closes       bool
		want         string
	}{
		{"silence", "", false, "503"},
		{"half a head", "HTTP/1.1 200 OK\r\n", true, "503"},
		{"half a head and silence", "HTTP/1.1 200 OK\r\n", false, "503"},
		{"not HTTP", "200 OK\r\n\r\n", false, "503"},
		{"only an interim response", "HTTP/1.1 100 Continue\r\n\r\n", true, "503"},
		{"another protocol", "HTTP/1.1 101 Switching\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n", false, "503"},
		{"a page that stalls", "HTTP/1.1 401 No\r\nContent-Length: 9\r\n\r\nlog", false, "503"},
		{"a malformed page", "HTTP/1.1 401 No\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n", false, "503"},
		{"an endless page", "HTTP/1.1 401 No\r\n\r\n" + strings.Repeat("x", step.MaxReply+1), false, "503"},
		{"a page that ends with the connection", "HTTP/1.1 401 No\r\n\r\nlog in", true, "401"},
		{"a refusal after an interim response", "HTTP/1.1 103 Hints\r\n\r\nHTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n", false, "403"},
		{"a redirect", "HTTP/1.1 302 Found\r\nLocation: /\r\nContent-Length: 0\r\n\r\n", false, "302"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newAuthRig(t, "10.9.9.9")
			r.allow(r.request())
			c := r.request()
			if r.write(r.judge(), tt.answer); tt.closes {
				r.judge().CloseWrite()
			}
			r.tick(authTimeout + engineTick)
			if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 "+tt.want) || strings.Count(got, "HTTP/1.1") != 1 {
				t.Errorf("the client got %.300q, want %s", got, tt.want)
			}
			if got := r.server(t, 0).Read(); got != "" || len(r.servers) > 1 {
				t.Errorf("the server got %q on %d connections", got, len(r.servers))
			}
			r.settled(t)
			r.allow(r.request())
		})
	}
}

func TestASubrequestIsSentAgainAfterAStaleConnection(t *testing.T) {
	r := newAuthRig(t, "10.9.9.9")
	r.allow(r.request())
	c := r.request()
	r.judge().CloseWrite()
	r.loop.Run()
	r.allow(c)
	r.wantDialed("10.9.9.9", "10.9.9.9")
}

func TestASubrequestWaitsForADescriptor(t *testing.T) {
	r := newAuthRig(t, "10.9.9.9")
	r.failing["10.9.9.9"] = budget.ErrNoDescriptor
	c := r.request()
	clear(r.failing)
	r.tick(budget.Poll + engineTick)
	r.allow(c)
}

func TestASubrequestEndsWithItsClient(t *testing.T) {
	for name, end := range map[string]func(*authRig, *inmem.Peer){
		"the client leaves": func(_ *authRig, c *inmem.Peer) { c.Abort() },
		"a drain ends":      func(r *authRig, _ *inmem.Peer) { r.w.abortAll() },
	} {
		t.Run(name, func(t *testing.T) {
			r := newAuthRig(t, "10.9.9.9")
			end(r, r.request())
			if r.loop.Run(); !r.judge().Reset {
				t.Error("the connection to the authentication server is still open")
			}
			r.tick(authTimeout + engineTick)
			r.settled(t)
			r.allow(r.request())
		})
	}
}

func TestPipelinedRequestsEachGetTheirOwnDecision(t *testing.T) {
	r := newAuthRig(t, "10.9.9.9")
	c := r.client()
	r.write(c, get+get+get)
	for range 2 {
		r.judge().Read()
		r.write(r.judge(), "HTTP/1.1 403 No\r\nContent-Length: 0\r\n\r\n")
		if got := c.Read(); !strings.HasPrefix(got, "HTTP/1.1 403") || len(r.servers) > 0 {
			t.Fatalf("the client got %q, and the server has %d connections", got, len(r.servers))
		}
	}
	r.allow(c)
}

func TestTheNameOfASubrequestsServerIsFollowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAuthRig(t, "auth.example")
		addresses := "10.9.9.1 10.9.9.2"
		r.w.remotes.Every = time.Nanosecond
		r.w.remotes.Lookup = func(context.Context, string, string) (all []netip.Addr, err error) {
			for a := range strings.FieldsSeq(addresses) {
				all = append(all, netip.MustParseAddr(a))
			}
			if all == nil {
				return nil, errors.New("DNS is down")
			}
			return all, nil
		}
		request := func() *inmem.Peer {
			c := r.request()
			for range 2 {
				synctest.Wait()
				r.loop.Run()
			}
			return c
		}
		keepBusy := func(seconds int) {
			for range seconds {
				r.tick(time.Second)
				<-time.After(time.Second) // The watch has the bubble's clock, and not the loop's.
				r.allow(request())
			}
		}

		r.failing["10.9.9.1"] = syscall.ECONNREFUSED
		keepBusy(3)
		r.wantDialed("10.9.9.1", "10.9.9.2") // The address that works is remembered.

		addresses, r.dialed = "", nil
		keepBusy(30)
		r.wantDialed() // An outage of DNS changes nothing.

		addresses = "10.9.9.3"
		keepBusy(3)
		r.wantDialed("10.9.9.3") // A busy connection is replaced.

		addresses, r.dialed, r.failing["10.9.9.3"] = "10.9.9.4", nil, syscall.ECONNREFUSED
		r.judge().CloseWrite()
		r.loop.Run()
		r.allow(request())
		r.wantDialed("10.9.9.3", "10.9.9.4") // A server that restarts elsewhere fails no request.

		addresses, r.dialed = "", nil
		r.tick(time.Minute)
		if got := request().Read(); !strings.HasPrefix(got, "HTTP/1.1 503") {
			t.Errorf("without an address, the client got %q", got)
		}
		r.wantDialed() // The address of an unused name expires.
	})
}

// keptAuth returns a function that makes one request with forward authentication, on kept connections.
func keptAuth(request []byte) (once func(), served func() int) {
	var nothing discard
	r := newAuthRig(nil, "10.9.9.9")
	r.useLoop(nothing)
	r.w.watch = nil
	s := r.w.gate.Accept(r.l, nil, &nothing).(*session)
	sub := r.w.takeSubrequest()
	r.w.subrequests = append(r.w.subrequests, sub)
	answer := func(x *exchange, response []byte) {
		u := x.attempt.up.(*serverConn)
		if !u.opened {
			u.Opened()
		}
		u.Data(response)
	}
	decision, response := []byte(allowed), []byte(okResponse)
	return func() {
		s.Data(request)
		answer(&sub.x, decision)
		answer(&s.x.exchange, response)
	}, func() int { return s.served }
}

func TestForwardAuthenticationAllocatesOnlyTheUsersName(t *testing.T) {
	once, served := keptAuth([]byte(browser))
	once()
	if n := testing.AllocsPerRun(1000, once); n > 1 || served() < 1000 {
		t.Errorf("each of %d requests allocates %v times, want at most once", served(), n)
	}
}

func BenchmarkForwardAuthentication(b *testing.B) {
	for name, request := range map[string]string{"bare": get, "browser": browser} {
		b.Run(name, func(b *testing.B) {
			once, _ := keptAuth([]byte(request))
			b.ReportAllocs()
			for b.Loop() {
				once()
			}
		})
	}
}
