package proxy

import (
	"bufio"
	"context"
	cryptotls "crypto/tls"
	"io"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"

	"github.com/pharos-lb/pharos/proxy/tls"
)

func client(t *testing.T) *http.Client {
	t.Helper()
	tr := &http.Transport{MaxIdleConnsPerHost: 100}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: patience}
}

// client2 returns a client that speaks HTTP/2 with prior knowledge.
func client2(t *testing.T) *http.Client {
	t.Helper()
	var p http.Protocols
	p.SetUnencryptedHTTP2(true)
	tr := &http.Transport{Protocols: &p}
	t.Cleanup(tr.CloseIdleConnections)
	return &http.Client{Transport: tr, Timeout: patience}
}

// bulkPatience limits a request that may carry megabytes. With the race detector on a busy machine, QUIC carries
// only 1 MB a second, and HTTP/2 only 4.
const bulkPatience = 6 * patience

// overHTTP3 turns the only listener of a configuration into one for HTTP/3.
func overHTTP3(t *testing.T, c Config) Config {
	c.Listeners, c.Certificates = slices.Clone(c.Listeners), []tls.Certificate{selfSigned(t, "web", "web.example", year)}
	l := &c.Listeners[0]
	l.Protocol, l.HTTP3, l.TLS = HTTPS, true, &tls.ServerConfig{Certificates: []string{"web"}}
	return c
}

// withHTTP3 adds a copy of the only listener for HTTP/3.
func withHTTP3(t *testing.T, c Config) Config {
	both := overHTTP3(t, c)
	both.Listeners[0].Name = "quic"
	both.Listeners = slices.Concat(c.Listeners, both.Listeners)
	return both
}

// client3 returns a client that sends all requests to the last listener of p by HTTP/3, whatever their URLs say.
func client3(t *testing.T, p *Proxy) *http.Client {
	all := p.Status().Listeners
	tr := &http3.Transport{
		TLSClientConfig: &cryptotls.Config{InsecureSkipVerify: true},
		Dial: func(ctx context.Context, _ string, options *cryptotls.Config, c *quic.Config) (*quic.Conn, error) {
			return quic.DialAddr(ctx, all[len(all)-1].Addresses[0].String(), options, c)
		},
	}
	t.Cleanup(func() { _ = tr.Close() })
	return &http.Client{Transport: alwaysSecure{tr}, Timeout: bulkPatience}
}

type alwaysSecure struct{ http.RoundTripper }

func (s alwaysSecure) RoundTrip(r *http.Request) (*http.Response, error) {
	r = new(*r)
	r.URL = new(*r.URL)
	r.URL.Scheme = "https"
	return s.RoundTripper.RoundTrip(r)
}

// clients returns a client for each version of HTTP. The configuration of p must come from withHTTP3.
func clients(t *testing.T, p *Proxy) map[string]*http.Client {
	return map[string]*http.Client{"HTTP/1.1": client(t), "HTTP/2.0": client2(t), "HTTP/3.0": client3(t, p)}
}

// eachMultiplexed runs f with HTTP/2 and with HTTP/3. serve starts a proxy with one HTTP listener, and returns its client.
func eachMultiplexed(t *testing.T, f func(t *testing.T, serve func(Config) (*Proxy, *http.Client))) {
	t.Run("HTTP/2.0", func(t *testing.T) {
		f(t, func(c Config) (*Proxy, *http.Client) { return start(t, c), client2(t) })
	})
	t.Run("HTTP/3.0", func(t *testing.T) {
		f(t, func(c Config) (*Proxy, *http.Client) {
			p := start(t, overHTTP3(t, c))
			return p, client3(t, p)
		})
	})
}

// eachProtocol runs f with a client for each version of HTTP. config must come from oneHTTPS.
func eachProtocol(t *testing.T, config Config, f func(t *testing.T, c *http.Client)) {
	for _, protocol := range []string{"HTTP/1.1", "HTTP/2.0"} {
		t.Run(protocol, func(t *testing.T) {
			tr := &http.Transport{TLSClientConfig: trusting(config), ForceAttemptHTTP2: protocol == "HTTP/2.0"}
			defer tr.CloseIdleConnections()
			f(t, &http.Client{Transport: tr, Timeout: patience})
		})
	}
	t.Run("HTTP/3.0", func(t *testing.T) {
		tr := &http3.Transport{TLSClientConfig: trusting(config)}
		defer tr.Close()
		f(t, &http.Client{Transport: tr, Timeout: bulkPatience})
	})
}

// settingsOf returns settings of a client from eachProtocol, for changes.
func settingsOf(c *http.Client) (options *cryptotls.Config, disableCompression *bool) {
	if tr, ok := c.Transport.(*http3.Transport); ok {
		return tr.TLSClientConfig, &tr.DisableCompression
	}
	tr := c.Transport.(*http.Transport)
	return tr.TLSClientConfig, &tr.DisableCompression
}

// clientOn returns a client that sends all its requests on c, in HTTP/1.1. Tests that count connections need it: an
// http.Transport gives up a connection if its own goroutine that writes is 50 ms late.
func clientOn(c net.Conn) *http.Client {
	return &http.Client{Transport: oneConnection{c, bufio.NewReader(c)}}
}

type oneConnection struct {
	conn    net.Conn
	answers *bufio.Reader
}

func (c oneConnection) RoundTrip(r *http.Request) (*http.Response, error) {
	_ = c.conn.SetDeadline(time.Now().Add(patience))
	if err := r.Write(c.conn); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.answers, r)
}

func get(t *testing.T, c *http.Client, url string) (int, string) {
	t.Helper()
	res, err := c.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatalf("body of %s: %v", url, err)
	}
	return res.StatusCode, string(b)
}
