package proxy

import (
	"io"
	"net/http"
	"net/netip"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/step"
)

// sitesOnOnePort has the sites www, admin and shop on the port of www. Their servers respond with these names.
func sitesOnOnePort(t *testing.T) Config {
	config := oneHTTPS(t, named("www"))
	www := &config.Listeners[0]
	www.Name = "0"
	www.HTTP.HSTS, www.HTTP.AltSvc = []byte("max-age=300"), []byte(`h3=":443"`)
	www.HTTP.Pages = map[int]step.Page{421: {Type: "text/html", Body: []byte("a page of www")}}
	www.Others.ServerNames = []OtherName{
		{Names: []string{"admin.example", "admin.shop.example"}, Listener: "admin"},
		{Names: []string{"*.shop.example"}, Listener: "shop"},
		{Names: []string{"vpn.example"}, Listener: "vpn"},
	}
	add := func(l Listener) {
		l.Addresses, l.Pool = []netip.AddrPort{anyPort}, l.Name
		config.Listeners = append(config.Listeners, l)
		config.Pools = append(config.Pools, backend.Config{Name: l.Name, Servers: []backend.Server{one(webServer(t, named(l.Name)))}})
	}
	add(Listener{Name: "admin", Protocol: HTTPS, TLS: www.TLS})
	add(Listener{Name: "shop", Protocol: HTTPS, TLS: www.TLS})
	add(Listener{Name: "vpn", Protocol: TLS})
	return config
}

// sendingName makes a client of eachProtocol send a TLS server name, whatever the hosts of its requests are.
func sendingName(c *http.Client, name string) {
	options, _ := settingsOf(c)
	options.ServerName, options.InsecureSkipVerify = name, true
}

// siteOf returns the site that responds to a request for host, or "421".
func siteOf(t *testing.T, p *Proxy, c *http.Client, host string) string {
	t.Helper()
	r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+listening(p), nil)
	r.Host = host
	res, err := c.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	if res.StatusCode != http.StatusMisdirectedRequest {
		return string(body)
	}
	if res.Header.Get("Alt-Svc")+res.Header.Get("Strict-Transport-Security") != "" || string(body) != "421 Misdirected Request\n" {
		t.Errorf("the refusal for %s has settings of another site: %v, %q", host, res.Header, body)
	}
	return "421"
}

func TestAConnectionServesNoHostOfAnotherListener(t *testing.T) {
	config := sitesOnOnePort(t)
	p := start(t, config)
	refused := uint64(0)
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		for host, want := range map[string]string{
			"web.example": "www", "shop.example": "www", "192.0.2.1": "www",
			"admin.example": "421", "ADMIN.Example": "421", "admin.example.:443": "421", "a.b.shop.example": "421", "vpn.example": "421",
		} {
			if got := siteOf(t, p, c, host); got != want {
				t.Errorf("%s: got %s, want %s", host, got, want)
			}
			if want == "421" {
				refused++
			}
		}
	})
	if got := p.state.listeners["0"].Ended.Counts()["misdirected"]; got != refused {
		t.Errorf("%d requests have the reason, want %d", got, refused)
	}
}

// eachTCPProtocol is like eachProtocol without HTTP/3, whose clients no port hands over.
func eachTCPProtocol(t *testing.T, config Config, f func(t *testing.T, c *http.Client, http2 bool)) {
	for name, http2 := range map[string]bool{"HTTP/1.1": false, "HTTP/2.0": true} {
		t.Run(name, func(t *testing.T) {
			tr := &http.Transport{TLSClientConfig: trusting(config), ForceAttemptHTTP2: http2}
			defer tr.CloseIdleConnections()
			f(t, &http.Client{Transport: tr, Timeout: patience}, http2)
		})
	}
}

func TestAHandedConnectionServesOnlyItsListenersHosts(t *testing.T) {
	config := sitesOnOnePort(t)
	// These names matter only at the shop's own port. A new connection to the shared one would come here again.
	config.Listeners[2].Others.ServerNames = []OtherName{{Names: []string{"b.shop.example"}, Listener: "admin"}}
	p := start(t, config)
	eachTCPProtocol(t, config, func(t *testing.T, c *http.Client, http2 bool) {
		sendingName(c, "a.shop.example")
		want := map[string]string{"a.shop.example": "shop", "b.shop.example": "shop", "admin.shop.example": "421", "web.example": "shop"}
		if http2 {
			want["web.example"] = "421"
		}
		for host, want := range want {
			if got := siteOf(t, p, c, host); got != want {
				t.Errorf("%s: got %s, want %s", host, got, want)
			}
		}
	})
}

func TestAListenerThatALPNHasChosenServesAllHosts(t *testing.T) {
	config := sitesOnOnePort(t)
	config.Listeners[0].Others.ALPN = []OtherProtocol{{Protocols: []string{"h2"}, Listener: "shop"}}
	p := start(t, config)
	eachTCPProtocol(t, config, func(t *testing.T, c *http.Client, http2 bool) {
		sendingName(c, "admin.example")
		want := map[bool]string{true: "shop", false: "admin"}[http2]
		if got := siteOf(t, p, c, "admin.example"); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// A client repeats a request on a connection that it made for this very host, so the 421 alone would never end.
func TestAClientLeavesAConnectionWhoseNameHasMoved(t *testing.T) {
	config := sitesOnOnePort(t)
	eachTCPProtocol(t, config, func(t *testing.T, c *http.Client, _ bool) {
		config.Listeners[0].Others.ServerNames = []OtherName{{Names: []string{"web.example"}, Listener: "shop"}}
		p := start(t, config)
		got := siteOf(t, p, c, "web.example")
		config.Listeners[0].Others.ServerNames = []OtherName{{Names: []string{"web.example"}, Listener: "admin"}}
		apply(t, p, config)
		for range 2 {
			got += " " + siteOf(t, p, c, "web.example")
		}
		// The transport may have replaced its first connection by itself.
		if got != "shop 421 admin" && got != "shop admin admin" {
			t.Errorf("got %s", got)
		}
	})
}
