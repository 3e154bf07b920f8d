package endtoend

import (
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-lb/pharos/lab/peers"
	"github.com/pharos-lb/pharos/lab/testkit/browser"
)

// curlFrom returns the directory with a curl that has HTTP/3, which `make bin/curl` unpacks.
func curlFrom() string { return os.Getenv("PHAROS_CURL_FROM") }

// switchingPage asks for the protocol of its requests until the browser has switched.
const switchingPage = `<!doctype html><body><script>
for (let i = 0; i < 1000 && !document.body.id; i++) {
  const r = new XMLHttpRequest();
  r.open("GET", "/protocol?" + i, false);
  r.send();
  if (r.getResponseHeader("X-Protocol") === "HTTP/3.0") document.body.id = "switched";
}
</script>`

// TestTheManualsHTTP3 follows the page with three independent implementations of QUIC as clients.
func TestTheManualsHTTP3(t *testing.T) {
	if curlFrom() == "" && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
		t.Skip("PHAROS_CURL_FROM names no directory with a curl that has HTTP/3")
	}
	sandboxed(t, func() {
		r := newReader(bringUpManual(t, "http3", "frr", filesIn(section(t, page, "## The router's kernel", "## BIRD"))), openManual(t))
		curl, err := peers.Command(curlFrom(), "curl")
		if err != nil {
			t.Fatal(err)
		}
		r.put("/run/bin/curl", "#!/bin/sh\nexec '"+strings.Join(curl, "' '")+"' \"$@\"\n")
		r.put("/etc/hosts", r.read("/etc/hosts")+"198.51.100.1 www.example.com\n")
		r.makeCertificate()
		r.does("n1", "pharos init --name n1 --address "+hop1)
		r.starts("n1")
		r.does("tor1", "ip route add 198.51.100.0/24 via "+hop1)
		large := make([]byte, 16<<20)
		_, _ = rand.Read(large)
		r.put("large", string(large))
		release := make(chan struct{})
		for _, machine := range []string{"b1", "b2", "b3"} {
			r.stops(machine, syscall.SIGKILL)
			r.serve(machine, ":8080", func(w http.ResponseWriter, request *http.Request) {
				switch request.URL.Path {
				case "/large":
					_, _ = w.Write(large)
				case "/medium":
					_, _ = w.Write(large[:256<<10])
				case "/held":
					fmt.Fprintln(w, "begun")
					_ = http.NewResponseController(w).Flush()
					<-release
					_, _ = w.Write(large)
				case "/echo":
					body, _ := io.ReadAll(request.Body)
					_, _ = w.Write(body)
				default:
					fmt.Fprint(w, switchingPage)
				}
			})
		}

		var document string
		r.chapter("http3", "curl", func() {
			document = r.document("http3: true")
			r.applies(document)
			r.look("client", "curl --http3-only", "HTTP/3 200")
			r.enter("n1", "pharos get listeners", "https+h3")
			r.look("n1", "pharos logs", "HTTP/3.0")
			r.does("n1", "pharos status", "https+h3")
			r.does("n1", "pharos explain request https://www.example.com/", "HTTP/3 on UDP port 443")
			r.does("client", "curl -sS --http2 --head https://www.example.com/", "HTTP/2 200", `alt-svc: h3=":443"; ma=86400`)
			r.does("client", "curl -sS --http3-only --data-binary @large https://www.example.com/echo | cmp - large")
		})
		r.chapter("http3", "ngtcp2", func() {
			const get = "rm -rf got; mkdir got; gtlsclient --exit-on-all-streams-close --download got %s www.example.com 443 https://www.example.com/%s"
			r.does("client", fmt.Sprintf(get, "--quiet", "large; cmp got/large large"))
			r.does("client", fmt.Sprintf(get, "--quiet --change-local-addr 20ms", "large; cmp got/large large"))
			// This request waits until the client has another port. Its response takes several round trips, and so outlasts the path's validation.
			r.does("client", fmt.Sprintf(get, "--no-quic-dump --no-http-dump --change-local-addr 100ms --delay-stream 200ms", "medium"), "Local address is now", "PATH_RESPONSE", ":status: 200")
		})
		r.chapter("http3", "Chromium", func() {
			r.applies(strings.Replace(document, "http3: true", "http3: true\n    routes: [{name: p, path: /protocol, variables: true, respond: {status: 200, headers: {X-Protocol: '${http.version}'}}}]", 1))
			pair, err := tls.LoadX509KeyPair(certificateFile, keyFile)
			if err != nil {
				r.t.Fatal(err)
			}
			argv := browser.DumpCommand(r.t, pair.Leaf.RawSubjectPublicKeyInfo, "www.example.com", "198.51.100.1")
			r.does("client", "'"+strings.Join(argv, "' '")+"'", `<body id="switched">`)
		})
		r.chapter("http3", "off", func() {
			held := r.leave("client", "curl -sS --http3-only --no-buffer --output held --write-out %{size_download} https://www.example.com/held")
			r.sees("client", "cat held", "begun")
			r.applies(strings.Replace(document, "http3: true", "", 1))
			close(release)
			held.ends(0, fmt.Sprint(len("begun\n")+len(large)))
			r.sees("n1", "nft list set inet pharos_n1 ports4 >ports; grep tcp ports; test $(grep -c udp ports) = 0")
			if said := r.does("client", "curl -sS --http3 --head https://www.example.com/", "HTTP/2 200"); strings.Contains(said, "alt-svc") {
				r.t.Errorf("HTTP/3 is still advertised:\n%s", said)
			}
		})
	})
}
