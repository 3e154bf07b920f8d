package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
)

// repository is a directory with an operator's files.
type repository struct {
	t   *testing.T
	dir string
}

func (r repository) put(name, text string) string {
	r.t.Helper()
	path := filepath.Join(r.dir, name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		r.t.Fatal(err)
	}
	return path
}

// command returns the arguments of the command in git.md that begins with these words, for the files of the repository.
func (r repository) command(words string) []string {
	r.t.Helper()
	page, err := fs.ReadFile(docs.Pages, "git.md")
	_, rest, found := strings.Cut(string(page), "\n"+words)
	if err != nil || !found {
		r.t.Fatalf("git.md has no %q: %v", words, err)
	}
	args := strings.Fields(words + rest[:strings.IndexAny(rest, "#\n")])[1:]
	for i := 1; i < len(args); i++ {
		if args[i-1] == "-f" {
			args[i] = filepath.Join(r.dir, args[i])
		}
	}
	return args
}

func (r repository) putCertificate(name string) {
	r.t.Helper()
	key, keyErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	template := &x509.Certificate{DNSNames: []string{"shop.example.com"}, NotAfter: time.Now().Add(1000 * time.Hour)}
	der, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(keyErr, certErr, err); err != nil {
		r.t.Fatal(err)
	}
	r.put(name+".crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	r.put(name+".key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
}

// The files of a repository are applied once, and then show no drift, whatever happens to the cluster's keys and members.
func TestTheFilesAndSecretsOfTheManualWork(t *testing.T) {
	nodes, r := runs(t, 3), repository{t, t.TempDir()}
	n1, password, token := nodes[0], rand.Text(), "Bearer "+rand.Text()
	seal := func(on *live, secret string) string {
		return strings.TrimSpace(on.must(t, secret+"\n", "secrets", "seal"))
	}
	passphrase, early, late := r.put("passphrase", rand.Text()), filepath.Join(r.dir, "early.age"), filepath.Join(r.dir, "late.age")
	n1.must(t, "", "backup", early, "--passphrase-file", passphrase) // before anything is sealed

	sent := make(chan string, 1)
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		select {
		case sent <- request.Header.Get("Authorization"):
		default:
		}
	}))
	defer server.Close()
	r.putCertificate("shop")
	r.putCertificate("platform/tls/api")
	certificate, err := os.ReadFile(filepath.Join(r.dir, "shop.crt"))
	if err != nil {
		t.Fatal(err)
	}
	r.put("platform/tls/shop.crt", string(certificate))
	r.put("platform/certificates.yaml", `certificates:
  - {name: shop, chain: "${file:tls/shop.crt}", key: "`+strings.TrimSpace(n1.must(t, "", r.command("pharos secrets seal")...))+`"}
  - {name: api, chain: "${file:tls/api.crt}", key: "${file:tls/api.key}"}
`)
	pools := `steering: {enabled: false}
pools:
  - name: app
    servers: [{name: b1, address: "` + server.Listener.Addr().String() + `"}]
    health_check: {http: /, headers: {Authorization: "` + seal(nodes[1], token) + `"}}
`
	r.put("platform/pools.yaml", pools)
	routers := func(password string) {
		r.put("routers.yaml", "neighbors:\n  - {name: tor, address: 127.0.0.1, port: 1, asn: 65000, local_asn: 65001, nodes: [n1], password: \""+password+"\"}\n")
	}
	sealed := seal(nodes[2], password)
	routers(sealed)
	if out := n1.must(t, "", r.command("pharos check --no-secrets")...); !strings.Contains(out, "2 certificate(s)") || !strings.Contains(out, "Not checked") {
		t.Errorf("check says: %s", out)
	}
	apply := r.command("pharos apply -f platform/")
	if out := n1.must(t, "", apply...) + n1.must(t, "", "get", "-o", "yaml") + n1.must(t, "", "audit"); strings.Contains(out, password) || strings.Contains(out, token) || strings.Contains(out, "GitValue") {
		t.Errorf("a secret is shown, or stored as it is in Git:\n%s", out)
	}
	select {
	case got := <-sent:
		if got != token {
			t.Errorf("the server got %q", got)
		}
	case <-time.After(time.Minute):
		t.Fatal("the server got no health check")
	}

	diff := append([]string{"diff"}, apply[1:len(apply)-1]...)
	same := func(when string, on *live, flags ...string) {
		t.Helper()
		if out := on.must(t, "", append(diff, flags...)...); !strings.HasPrefix(out, "No changes") {
			t.Fatalf("%s: %s", when, out)
		}
	}
	same("at once", nodes[1])
	r.put("password", password)
	for _, form := range []string{"${file:password}", seal(n1, password), sealed} {
		routers(form)
		same("with the same password in another form", n1)
	}
	view := []string{"--address", n1.address, "--token-file", r.put("token", n1.must(t, "", "token", "create", "--role", "view", "--name", "ci"))}
	same("for the role view", n1, view...)
	routers(seal(n1, rand.Text()))
	for _, flags := range [][]string{nil, view} {
		if out := n1.must(t, "", append(diff, flags...)...); !strings.Contains(out, "password: (changed)") {
			t.Errorf("another password is no change with %v: %s", flags, out)
		}
	}

	r.put("platform/pools.yaml", pools+"    balance: best\n")
	routers("${BGP_PASSWORD}")
	if _, stderr, code := pharos(t, "", append(apply, "--dir", n1.dir)...); code != cli.ExitFailed ||
		!strings.Contains(stderr, "pools.yaml:6:14: pools[0].balance: ") || !strings.Contains(stderr, "routers.yaml:2:99: neighbors[0].password: has a placeholder") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	routers(sealed)
	r.put("platform/pools.yaml", pools+`registry: {mode: source, postgres: "`+seal(n1, "postgres://[")+`"}`)
	if _, stderr, code := pharos(t, "", append(diff, "--dir", n1.dir)...); code != cli.ExitFailed || !strings.Contains(stderr, "pools.yaml:6:36: registry.postgres: ") {
		t.Errorf("a sealed value is not checked: exit code %d: %s", code, stderr)
	}
	r.put("platform/pools.yaml", pools)

	for range 2 {
		n1.must(t, "", "secrets", "rotate")
		same("after a rotation", nodes[2])
	}
	nodes[2].stop()
	n1.must(t, "", "member", "remove", "n3")
	n1.rekeyed(t, nodes[2].keys(t))
	n4 := &live{dir: filepath.Join(t.TempDir(), "data"), address: newAddress()}
	n4.must(t, "", "join", n1.address, "--token", n1.token(t), "--name", "n4", "--address", n4.address)
	n4.start(t)
	n4.await(t, "its vote", voters(3))
	same("on a new member", n4)
	n1.must(t, "", "backup", late, "--passphrase-file", passphrase)
	for _, l := range []*live{n1, nodes[1], n4} {
		l.stop()
	}
	for _, backup := range []string{early, late} {
		again := &live{dir: filepath.Join(t.TempDir(), "data"), address: newAddress()}
		again.must(t, "", "restore", backup, "--passphrase-file", passphrase, "--name", "n1", "--address", again.address)
		again.start(t)
		again.await(t, "the restored node to lead", voters(1))
		again.must(t, "", "secrets", "rotate") // as the manual advises
		again.must(t, "", apply...)
		same("after a restore", again)
		again.stop()
	}
}

// The entries for a shared listener are joined, so the paths of errors count differently from those of the files.
func TestTheFilesOfAnOwner(t *testing.T) {
	n1, r := runs(t, 1)[0], repository{t, t.TempDir()}
	n1.must(t, document(1)+"\nowners: [{name: shop, networks: [192.0.2.0/24]}]\n", "apply", "-f", "-")
	sealed := strings.TrimSpace(n1.must(t, rand.Text(), "secrets", "seal", "--owner", "shop"))
	r.put("pools.yaml", `pools: [{name: shop, servers: [{name: a, address: "192.0.2.1:80"}], health_check: {redis: {password: "`+sealed+`"}}}]`)
	if _, stderr, code := pharos(t, "", "diff", "-f", r.dir, "--dir", n1.dir); code != cli.ExitFailed || !strings.Contains(stderr, "not sealed by this cluster for the platform") {
		t.Errorf("the platform uses the owner's value: exit code %d: %s", code, stderr)
	}
	n1.must(t, "", "diff", "--owner", "shop", "-f", r.dir)
	adds := func(name, host string) {
		r.put(name+".yaml", "listeners:\n  - name: http\n    routes:\n      - {name: "+name+", hosts: ["+host+"], pool: shop}\n")
	}
	adds("a", "a.shop.example.com")
	adds("b", "b.shop.example.com")
	n1.must(t, "", "check", "--owner", "shop", "-f", r.dir)
	adds("b", "not_a_host!")
	for _, command := range [][]string{{"check"}, {"diff"}, {"diff", "--requests"}, {"apply"}, {"apply", "--confirm", "1m"}} {
		_, stderr, code := pharos(t, "", append(command, "--owner", "shop", "-f", r.dir, "--dir", n1.dir)...)
		if code != cli.ExitFailed || !strings.Contains(stderr, "b.yaml:4:27: listeners[0].routes[0].hosts[0]: ") {
			t.Errorf("%s: exit code %d: %s", command, code, stderr)
		}
	}
}
