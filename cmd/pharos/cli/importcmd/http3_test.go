package importcmd

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
)

//test:newest
func TestHTTP3DoesTheSame(t *testing.T) {
	if os.Getenv("PHAROS_PEERS") == "" {
		t.Skip("the HAProxy and nginx of Debian 12 have no QUIC: set PHAROS_PEERS")
	}
	t.Parallel()
	for program, site := range map[string]string{
		"haproxy": "frontend f\n bind :443 ssl crt DIR/ca.pem\n bind quic4@:443 ssl crt DIR/ca.pem alpn h3\n http-request deny if { path /closed }\n" +
			" http-request deny if { path /version } HTTP_3.0 { fc_http_major gt 2 } { capture.req.ver -m str HTTP/1.1 }\n" +
			" http-after-response set-header alt-svc 'h3=\":443\"; ma=86400'\n default_backend b\n",
		"nginx": "server { listen 443 ssl; listen 443 quic reuseport; http3 on; quic_retry on; ssl_certificate DIR/ca.pem; ssl_certificate_key DIR/ca.pem;\n" +
			"add_header Alt-Svc 'h3=\":$server_port\"; ma=86400' always; location = /closed { return 403; } \n" +
			"location = /version { if ($server_protocol = HTTP/3.0) { return 403; } return 200; } location / { proxy_pass http://b; } }\n",
	} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			s := enterSandbox(t)
			if s == nil {
				return
			}
			dir := t.TempDir()
			issue(t, dir, "ca.pem", "/CN=a.example")
			imported := startBothForTLS(t, s, program, dir, site)
			socket, err := net.ListenPacket("udp", "192.0.2.10:0") // The proxy expects a PROXY header from 127.0.0.1.
			s.must(err)
			from := &quic.Transport{Conn: socket}
			defer socket.Close()
			transport := &http3.Transport{
				TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
				Dial: func(ctx context.Context, address string, c *tls.Config, q *quic.Config) (*quic.Conn, error) {
					return from.Dial(ctx, net.UDPAddrFromAddrPort(netip.MustParseAddrPort(address)), c, q)
				},
			}
			defer transport.Close()
			client := http.Client{Transport: transport, Timeout: time.Minute}
			for path, want := range map[string]int{"/": http.StatusOK, "/closed": http.StatusForbidden, "/version": http.StatusForbidden} {
				for _, address := range []string{"192.0.2.10:443", imported} {
					res, err := client.Get("https://" + address + path)
					if err != nil {
						t.Fatal(err)
					}
					_ = res.Body.Close()
					if offers := res.Header.Values("Alt-Svc"); res.StatusCode != want || !slices.Equal(offers, []string{`h3=":443"; ma=86400`}) {
						t.Errorf("%s%s: status %d and Alt-Svc %q, want %d and one offer", address, path, res.StatusCode, offers, want)
					}
				}
			}
		})
	}
}
