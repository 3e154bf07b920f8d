package endtoend

import (
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/testkit/snippet"
)

// These chapters of TestTheManualsCluster apply the other documents of the manual, and try what they are about.

// shortPEM finds where a page has left a certificate or a key out.
var shortPEM = regexp.MustCompile(`( +)-----BEGIN (CERTIFICATE|PRIVATE KEY)-----\n +…\n +-----END [A-Z ]+-----\n`)

// withPEM fills in the certificates and keys of an example from files.
func withPEM(t *testing.T, example, certificate, key string) string {
	t.Helper()
	return shortPEM.ReplaceAllStringFunc(example, func(block string) string {
		part := shortPEM.FindStringSubmatch(block)
		pem, err := os.ReadFile(map[string]string{"CERTIFICATE": certificate, "PRIVATE KEY": key}[part[2]])
		if err != nil {
			t.Fatal(err)
		}
		return part[1] + strings.ReplaceAll(strings.TrimSpace(string(pem)), "\n", "\n"+part[1]) + "\n"
	})
}

// applies has all nodes run an example, merged into the VIPs and neighbors of install.md unless it is a whole document.
func (r *reader) applies(document string) {
	r.t.Helper()
	r.put("example.yaml", snippet.Merge(r.t, withPEM(r.t, document, certificateFile, keyFile)))
	r.does("n1", "pharos apply --wait --wait-timeout 1m -f example.yaml")
}

func (r *reader) appliesConfigurations() {
	// The reference begins with a whole document. Its other blocks are parts of one, which cluster/config tests.
	r.applies(yamlBlock.FindStringSubmatch(r.does("client", "pharos docs reference", "```yaml"))[1])
	r.does("n1", "pharos get neighbors", "10.0.1.1")

	r.page = "http"
	r.applies(r.document("redirect_https"))
	r.asks("--location http://www.example.com/", "https://www.example.com/", "HTTP/2 200", "max-age=31536000")
	r.does("n1", r.manual.command(r.t, "operations", "pharos explain request https"), "app1")

	r.applies(r.document("/user/"))
	r.asks("http://api.example.com/v1/x", `"backend":"b2"`)
	r.asks("http://www.example.com/old/x", " 301 ", "/new/x")
	r.asks("http://www.example.com/u/7", `"path":"/user/7"`)
	r.asks("http://www.example.com/internal", " 403 ")

	r.applies(r.manual.document(r.t, "pools", "servers_from"))
	r.sees("n1", "pharos server list | grep found", "10.0.22.2:8080")
	r.applies(r.manual.document(r.t, "pools", "zone: east"))
	r.sees("n1", "pharos server list | grep 'west1 *west'", "n1, n2")

	r.put("/srv/www/assets/site.css", strings.Repeat("p { color: teal }\n", 200))
	r.applies(r.document("compress:"))
	r.asks("--compressed http://www.example.com/assets/site.css", "Content-Encoding", "color: teal")
	r.does("n1", r.manual.command(r.t, "operations", "pharos cache purge --path"))

	// TestTheManualsExampleForPHPRunsTheRightScripts runs this document with PHP-FPM.
	r.applies(r.document("fastcgi"))
	r.asks("http://www.example.com/uploads/a.php", " 403 ")
	r.asks("http://www.example.com/uploads/a.php/b", " 403 ")

	r.put("/srv/www/photo", strings.Repeat("x", 1<<20+1))
	r.applies(r.document("failure_headers"))
	r.asks("--data-binary @/srv/www/photo http://www.example.com/", " 413 ", "Access-Control-Allow-Origin: https://www.example.com")
	r.asks("--data-binary @/srv/www/photo http://www.example.com/photos", " 200 ")

	r.applies(r.manual.document(r.t, "access", "client_limit"))
	r.asks("http://www.example.com/staff", " 401 ")
	r.asks("'http://www.example.com/login?[1-9]'", " 200 ", " 429 ")
}

// appliesCertificates shows that the nodes run these documents while no authority can be reached.
// TestCertificatesOutliveTheLeader has one.
func (r *reader) appliesCertificates() {
	r.applies(r.document("www.shop.example.com"))
	r.asks("--insecure https://shop.example.com/", `"backend":"b1"`)
	r.look("n1", "pharos certificate list", "shop.example.com")
	r.enter("n1", "pharos certificate renew")

	r.applies(r.document("dns-01"))
	r.look("n1", "pharos certificate list", "all", "example.com")

	for file, source := range map[string]string{
		"/etc/ssl/shop.pem": certificateFile, "/etc/letsencrypt/live/www/fullchain.pem": certificateFile,
		"/etc/ssl/shop.key": keyFile, "/etc/letsencrypt/live/www/privkey.pem": keyFile,
	} {
		r.put(file, r.read(source))
	}
	r.applies(r.document("/etc/letsencrypt/live"))
	r.look("n1", "pharos certificate list", "shop", "others", "*.example.com")
}

func (r *reader) appliesTheFirewall() {
	r.does("tor1", "ip address add 10.0.1.10/24 dev eth1")
	r.serve("tor1", "10.0.1.10:8080", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "the blog") })
	const search = "http://www.example.com/search?q=2%27+or+%272%27%3D%272"
	detects := r.document("mode: detect")
	r.applies(detects)
	r.asks(search, "the blog")
	r.look("n1", "pharos waf report", "942100", "/search")

	// blocks puts a part of the page into waf.
	blocks := func(part string) {
		r.t.Helper()
		r.applies(regexp.MustCompile(`waf: .*`).ReplaceAllLiteralString(detects, "waf:"+strings.ReplaceAll("\nmode: block\n"+strings.TrimSpace(part), "\n", "\n      ")))
	}
	blocks(r.document("exclude:"))
	r.asks(search, "the blog")
	r.manual.values["ID"] = regexp.MustCompile(`[0-9a-f]{32}`).FindString(r.asks(strings.Replace(search, "/search", "/other", 1), " 403 "))
	r.look("n1", "pharos waf report ID", "/other")
	blocks(r.document("SecRule"))
	r.asks("http://www.example.com/old", " 410 ")
}

func (r *reader) forwardsInTheKernel() {
	r.serve("b1", ":25", func(w http.ResponseWriter, request *http.Request) { fmt.Fprintln(w, "from", request.RemoteAddr) })
	nat := r.document("mode: nat")
	r.applies(nat)
	r.awaitDataplane("n1", "mail", "kernel (nat)")
	r.asks("http://mail.example.com:25/", "from "+hop1)

	r.enter("b1", "ip address add")
	decap := r.leave("b1", r.command("pharos decap --from"))
	// A tunnel needs no server for each family, and the lab's server has only IPv4.
	r.applies(strings.Replace(regexp.MustCompile(`.*mx1-v6.*\n`).ReplaceAllString(nat, ""), "mode: nat", "mode: tunnel", 1))
	r.asks("http://mail.example.com:25/", "from 10.0.31.2")
	decap.interrupt("")
	r.does("b1", "ip address del 198.51.100.1/32 dev lo")
}
