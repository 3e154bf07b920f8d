package million

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/bench"
)

const (
	vip        = "198.51.100.1"
	control    = "127.0.0.2"
	serverName = "bench.example"
)

// document takes the certificate, its key and a weight. The timeouts outlast an emulated run, which takes hours. The clients
// connect as fast as they can, so the node would otherwise pace them.
const document = `vips: [{name: web, addresses: [` + vip + `]}]
certificates: [{name: bench, chain: %q, key: %q}]
listeners:
  - {name: http, vip: web, port: 80, protocol: http, pool: web, greedy_clients: serve, timeouts: {header: 5m, idle: 168h, tunnel: 168h}}
  - {name: https, vip: web, port: 443, protocol: https, pool: web, greedy_clients: serve, timeouts: {header: 5m, idle: 168h}, tls: {certificates: [bench]}}
  - {name: tcp, vip: web, port: 7, protocol: tcp, dataplane: user, pool: echo, timeouts: {idle: 168h}}
pools:
  - {name: web, timeouts: {connect: 1m}, servers: [{name: a, address: "` + webServer + `", weight: %d}]}
  - {name: echo, timeouts: {connect: 1m}, servers: [{name: a, address: "` + echoServer + `"}]}
`

// node is the node under test.
type node struct {
	binary, dir string
	process     *bench.Process
	chain, key  []byte // PEM
	roots       *x509.CertPool
	applied     int
}

func startNode(ctx context.Context, o Options, dir string) (n *node, err error) {
	n = &node{binary: o.Pharos, dir: filepath.Join(dir, "node"), roots: x509.NewCertPool()}
	if err := n.makeCertificate(); err != nil {
		return nil, fmt.Errorf("make a certificate: %w", err)
	}
	if err := n.command(ctx, "init", "--name", "n1", "--address", control, "--node-address", "192.0.2.1"); err != nil {
		return nil, err
	}
	// Each of the two servers gets a quarter of the connections.
	var sources []string
	for a := netip.MustParseAddr("127.2.0.1"); len(sources) < o.Count/len(kinds)/portsPerAddress; a = a.Next() {
		sources = append(sources, a.String())
	}
	file := filepath.Join(n.dir, "pharos.yaml")
	keys, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	// In a virtual machine, the log would take memory.
	keys = regexp.MustCompile(`(?m)^access_log:.*`).ReplaceAll(keys, []byte("access_log: off"))
	if len(sources) > 0 {
		keys = fmt.Appendf(keys, "extra_source_addresses: [%s]\n", strings.Join(sources, ", "))
	}
	if err := os.WriteFile(file, keys, 0o600); err != nil {
		return nil, err
	}
	if n.process, err = bench.StartNode(dir, "pharos", n.binary, n.dir); err != nil {
		return nil, err
	}
	for range 3 { // An emulated node may need longer to start than these calls wait.
		if err = n.process.Listening(ctx, control+":7443"); err == nil {
			err = n.apply(ctx)
		}
		if err == nil {
			break
		}
	}
	if err != nil {
		n.process.End()
		return nil, err
	}
	return n, nil
}

func (n *node) makeCertificate() error {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	template := &x509.Certificate{DNSNames: []string{serverName}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(0, 3, 0)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	n.chain = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	n.key = pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})
	n.roots.AppendCertsFromPEM(n.chain)
	return err
}

func (n *node) command(ctx context.Context, args ...string) error {
	if out, err := exec.CommandContext(ctx, n.binary, append(args, "--dir", n.dir)...).CombinedOutput(); err != nil {
		return fmt.Errorf("pharos %s: %w: %s", args[0], err, out)
	}
	return nil
}

// apply applies the document, each time with another weight.
func (n *node) apply(ctx context.Context) error {
	n.applied++
	file := filepath.Join(filepath.Dir(n.dir), "cluster.yaml")
	if err := os.WriteFile(file, fmt.Appendf(nil, document, n.chain, n.key, n.applied), 0o600); err != nil {
		return err
	}
	return n.command(ctx, "apply", "-f", file, "--wait")
}

func (n *node) scrape(ctx context.Context) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+control+":9090/metrics", nil)
	if err != nil {
		return err
	}
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return fmt.Errorf("scrape: %w", err)
	}
	defer func() { _ = response.Body.Close() }()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("scrape: the status is %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}

// cost measures some work. It must be called before the upgrade.
func (n *node) cost(work func() error) (Cost, error) {
	before, err := bench.CPUOf(n.process.Pid())
	start := time.Now()
	if err = errors.Join(err, work()); err != nil {
		return Cost{}, err
	}
	after, err := bench.CPUOf(n.process.Pid())
	return Cost{Took: time.Since(start), CPU: after - before}, err
}

// memory returns the bytes that the process has in RAM, without its executable.
func (n *node) memory() (int64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.process.Pid()))
	if err != nil {
		return 0, err
	}
	_, line, _ := strings.Cut(string(status), "RssAnon:")
	var kiB int64
	if _, err := fmt.Sscan(line, &kiB); err != nil {
		return 0, fmt.Errorf("read the node's memory: %w", err)
	}
	return kiB << 10, nil
}
