package proxy

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/tls"
)

func TestLongHeldBodiesArriveWhole(t *testing.T) {
	body := make([]byte, 17<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(body)
	tell := func(w http.ResponseWriter, r *http.Request) {
		sum := crc32.NewIEEE()
		_, _ = io.Copy(sum, r.Body)
		w.Header().Set("X-Got", fmt.Sprint(r.ContentLength, sum.Sum32()))
	}
	startOnEngines(t, func(t *testing.T, run func(*testing.T, Config) *Proxy) {
		for _, http2 := range []bool{false, true} {
			address, _ := secureServer(t, tell, func(s *httptest.Server) { s.EnableHTTP2 = http2 })
			config := pooled(func(p *backend.Config) { p.TLS, p.HTTP2 = &tls.ClientConfig{InsecureSkipVerify: true}, http2 }, one(address))
			config.Listeners[0].HTTP.AddLength = true
			p, c := run(t, config), client(t)
			c.Timeout = bulkPatience
			for length, announced := range map[int]int{3<<20 + 1: 3<<20 + 1, len(body): -1} {
				res, err := c.Post("http://"+listening(p), "text/plain", io.NopCloser(bytes.NewReader(body[:length])))
				if err != nil {
					t.Fatal(err)
				}
				_ = res.Body.Close()
				if got, want := res.Header.Get("X-Got"), fmt.Sprint(announced, crc32.ChecksumIEEE(body[:length])); got != want {
					t.Errorf("HTTP/2 %v, %d bytes: the length and the sum are %q, want %q", http2, length, got, want)
				}
			}
		}
	})
}
