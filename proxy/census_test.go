package proxy

import (
	"context"
	cryptotls "crypto/tls"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/proxytest"
)

func connectionsOf(t *testing.T, p *Proxy, q census.Query) census.Result {
	t.Helper()
	q.Limit = max(q.Limit, 1)
	r, err := p.Connections(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func TestStreamsAndFlowsAreListed(t *testing.T) {
	for protocol, clients := range map[Protocol]int{TCP: 3, UDP: 1100} { // The flows take more than one slice of a walk.
		t.Run(string(protocol), func(t *testing.T) {
			server := datagramsOn(t, "")
			if protocol == TCP {
				server = proxytest.TCP(t, proxytest.Echo)
			}
			config := oneListener(protocol, backend.Server{Name: "a", Address: server, Weight: 1})
			config.Listeners[0].Owner = "shop"
			p := startWith(t, Options{Loops: 1}, config)
			var first string
			for i := range clients {
				c := flowTo(t, listening(p))
				if protocol == TCP {
					c = dial(t, listening(p))
				}
				if askFlow(t, c, "x"); i == 0 {
					first = c.LocalAddr().String()
				}
			}
			r := connectionsOf(t, p, census.Query{Owner: "shop", Listener: "front", Pool: "web", Server: "a", Limit: 2})
			if r.Total != clients || len(r.Connections) != 2 {
				t.Fatalf("%d in total, and %d listed", r.Total, len(r.Connections))
			}
			if c := r.Connections[0]; c.Client.String() != first || c.Protocol != string(protocol) || c.State != census.Open || c.BytesIn != 1 || c.BytesOut != 1 || c.Age <= 0 {
				t.Errorf("the oldest is %+v, want that of %s", c, first)
			}
			if r := connectionsOf(t, p, census.Query{Owner: "blog"}); r.Total != 0 {
				t.Errorf("another owner sees %d", r.Total)
			}
		})
	}
}

func TestAnOwnerSeesOnlyItsRequestsOnASharedConnection(t *testing.T) {
	config := oneListener(HTTP, backend.Server{Name: "a", Weight: 1, Address: webServer(t, func(w http.ResponseWriter, r *http.Request) {
		if _, _ = io.WriteString(w, r.URL.Path); r.URL.Path != "/" {
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		}
	})})
	for _, owner := range []string{"shop", "journal"} {
		r := Route{Name: owner + "-all", Owner: owner, Targets: []Target{{Pool: "web"}}}
		r.Match.Path = "/" + owner
		config.Listeners[0].Routes = append(config.Listeners[0].Routes, r)
	}
	p, client := start(t, config), client2(t)
	get(t, client, "http://"+listening(p)+"/")
	if all, own := connectionsOf(t, p, census.Query{}), connectionsOf(t, p, census.Query{Owner: "shop"}); all.Total != 1 || own.Total != 0 {
		t.Fatalf("an idle connection is listed %d times, and %d times for an owner", all.Total, own.Total)
	}
	for _, path := range []string{"/journal", "/shop", "/shop"} {
		res, err := client.Get("http://" + listening(p) + path)
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		if _, err := io.ReadFull(res.Body, make([]byte, len(path))); err != nil {
			t.Fatal(err)
		}
	}
	check := func(owner, route string, requests int, bodies string) {
		t.Helper()
		r := connectionsOf(t, p, census.Query{Owner: owner})
		if r.Total != 1 {
			t.Fatalf("owner %q sees %d connections", owner, r.Total)
		}
		if c := r.Connections[0]; c.Protocol != "HTTP/2.0" || c.Route != route || !strings.HasPrefix(route, c.Owner+"-") || c.Requests != requests || c.BytesOut != int64(len(bodies)) {
			t.Errorf("owner %q sees %+v", owner, c)
		}
	}
	check("", "journal-all", 3, "/journal/shop/shop")
	check("shop", "shop-all", 2, "/shop/shop")

	// Requests in flight do not go to the next owner of their route's name.
	config.Listeners[0].Routes = append([]Route(nil), config.Listeners[0].Routes...)
	config.Listeners[0].Routes[0].Owner = "next"
	if err := p.Apply(t.Context(), filled(config)); err != nil {
		t.Fatal(err)
	}
	if r := connectionsOf(t, p, census.Query{Owner: "next"}); r.Total != 0 {
		t.Errorf("the next owner sees %+v", r.Connections[0])
	}
}

func TestAHandshakeIsCountedUntilItCanBeListed(t *testing.T) {
	config := oneHTTPS(t, named("a"))
	p := start(t, config)
	c := dial(t, listening(p))
	proxytest.Eventually(t, "the handshake", func() bool { r := connectionsOf(t, p, census.Query{}); return r.Opening == 1 && r.Total == 0 })
	if !asks(cryptotls.Client(c, trusting(config))) {
		t.Fatal("no answer")
	}
	if r := connectionsOf(t, p, census.Query{}); r.Opening != 0 || r.Total != 1 || !r.Connections[0].TLS {
		t.Errorf("after the handshake: %+v", r)
	}
}

func TestACensusDoesNotHangWithALoop(t *testing.T) {
	p := start(t, oneHTTPS(t, named("a")))
	proceed := make(chan struct{})
	p.forwarders.http.Loops()[0].Post(func() { <-proceed })
	ctx, cancel := context.WithCancel(t.Context())
	failed := make(chan error)
	go func() { _, err := p.Connections(ctx, census.Query{Limit: 1}); failed <- err }()
	proxytest.Eventually(t, "the census", func() bool { return len(p.censusMark) == 0 })
	cancel()
	if err := <-failed; !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
	close(proceed)
	connectionsOf(t, p, census.Query{})
}
