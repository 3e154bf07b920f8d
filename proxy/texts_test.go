package proxy

import (
	cryptotls "crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/proxy/step/steptest"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// A server learns from header fields what the proxy knows of a client, whatever version of HTTP
// the client speaks, and the client which server has answered.
func TestVariablesInHeaderFields(t *testing.T) {
	config := oneHTTPS(t, func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Client", "TLS", "Subject", "PEM", "DER", "ID", "Pool", "Host", "VIP"} {
			w.Header().Set("Got-"+name, r.Header.Get("X-"+name))
		}
	})
	alice := selfSigned(t, "alice", "alice.example", year)
	config.Listeners[0].TLS.ClientAuth, config.Listeners[0].TLS.ClientCA = tls.ClientAuth("require"), alice.Chain
	config.Listeners[0].Steps = steptest.Steps(`rewrite: {
  request_headers: {set: {
    X-Client: "${client.address} ${client.port}", X-VIP: "${vip.address}", X-TLS: "${tls.version}", X-Subject: "${certificate.subject}",
    X-PEM: "${certificate.pem}", X-DER: "${certificate.der}", X-ID: "${request.id}", X-Pool: "${pool}", X-Host: "${header.Host}"}},
  response_headers: {set: {Served-By: "${server}", ID: "${request.id}"}}}`)
	p := start(t, config)
	shown, err := cryptotls.X509KeyPair(alice.Chain, alice.Key)
	if err != nil {
		t.Fatal(err)
	}
	eachProtocol(t, config, func(t *testing.T, c *http.Client) {
		options, _ := settingsOf(c)
		options.Certificates = []cryptotls.Certificate{shown}
		ids := map[string]bool{}
		for range 3 {
			request, _ := http.NewRequest(http.MethodGet, "https://"+listening(p)+"/", nil)
			request.Header.Set("X-Subject", "CN=forged")
			res, err := c.Do(request)
			if err != nil {
				t.Fatal(err)
			}
			_ = res.Body.Close()
			h := res.Header
			address, port := "", 0
			if _, err := fmt.Sscan(h.Get("Got-Client"), &address, &port); err != nil || !strings.HasPrefix(address, "127.") || port == 0 {
				t.Errorf("the client is %q", h.Get("Got-Client"))
			}
			pem, _ := url.PathUnescape(h.Get("Got-PEM"))
			if !strings.HasSuffix(t.Name(), res.Proto) || h.Get("Got-TLS") != "TLSv1.3" || pem != string(alice.Chain) || h.Get("Got-Pool") != config.Pools[0].Name || h.Get("Served-By") != "a" {
				t.Errorf("%s: %v", res.Proto, h)
			}
			if want := base64.StdEncoding.EncodeToString(shown.Certificate[0]); h.Get("Got-DER") != want {
				t.Errorf("the certificate is %q, want %q", h.Get("Got-DER"), want)
			}
			if h.Get("Got-Host") != listening(p) {
				t.Errorf("the host is %q, want %s", h.Get("Got-Host"), listening(p))
			}
			if vip, _, _ := strings.Cut(listening(p), ":"); h.Get("Got-VIP") != vip {
				t.Errorf("the VIP is %q, want %s", h.Get("Got-VIP"), vip)
			}
			if h.Get("Got-Subject") != "" {
				t.Errorf("the subject is %q, want that of the certificate, which has none", h.Get("Got-Subject"))
			}
			if id := h.Get("ID"); len(id) != 32 || id != h.Get("Got-ID") {
				t.Errorf("the client has the request's ID %q, the server %q", id, h.Get("Got-ID"))
			}
			ids[h.Get("ID")] = true
		}
		if len(ids) != 3 {
			t.Errorf("3 requests have the IDs %v", ids)
		}
	})
}
