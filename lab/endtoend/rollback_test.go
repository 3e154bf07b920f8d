package endtoend

import (
	"bufio"
	"context"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/sync/errgroup"

	"github.com/pharos-lb/pharos/lab/testkit/kube"
	"github.com/pharos-lb/pharos/lab/wait"
)

// rollbackSite is a cluster that uses the features whose state must survive an upgrade and a rollback.
type rollbackSite struct {
	rolling
	kubernetes *kubeLab
	password   string       // of ann, for /staff
	ownerToken string       // the path of a token of the owner shop
	sessions   []flow       // with the active server of the pool db, from all processes that the nodes have had
	weight     int          // the weight that the last change has set
	lastRound  atomic.Int64 // when the last complete round of probes started, in Unix nanoseconds
}

const (
	databaseVIP = "198.51.100.1:5432"
	// activeServer is not the first of its pool, so a node that forgets the active server chooses another one.
	activeServer = "b2"
	// mandateTerm is mandate.Term: how long a process keeps its sessions with the active server without word from the leader.
	mandateTerm = 5 * time.Second
)

// TestARollingUpgradeAndItsRollback takes a cluster from the previous release to this build and back, under traffic.
// No request may get another answer on the way, and no session with the active server of a pool may be cut.
func TestARollingUpgradeAndItsRollback(t *testing.T) {
	programs := kubernetesPrograms(t)
	heavy(t)
	previous := buildPrevious(t)
	s := &rollbackSite{password: rand.Text(), weight: 1}
	s.testbed = bringUpOf(t, "rollback", withPatientBFD(t), previous)
	s.runs = map[string]string{"n1": previous, "n2": previous, "n3": previous}
	s.kubernetes = upKubernetes(s.testbed, programs)
	s.configure()
	s.holdSessions()
	stopProbes := s.startProbes()
	defer stopProbes()

	s.moveTo("upgrade", s.binary)
	s.moveTo("rollback", previous)

	stopProbes()
	s.failOver(activeServer, "b1")
	if open := len(s.sessions) - len(cut(s.sessions)); open > 0 {
		t.Errorf("the pool has two writers: the old processes have kept %d of %d sessions after a failover", open, len(s.sessions))
	}
}

// failOver makes another server of the pool db the active one.
func (s *rollbackSite) failOver(from, to string) {
	s.must("n1", "pharos", "server", "drain", "db/"+from)
	s.await("the failover to "+to, func() error { return s.databaseIs(to) })
	s.must("n1", "pharos", "server", "ready", "db/"+from)
}

// configure has the previous release store the configuration.
func (s *rollbackSite) configure() {
	k, ctx := s.kubernetes, s.t.Context()
	k.do(k.Connect(ctx, k.page, serviceRange4))
	k.do(k.Apply(ctx, kube.Deployment("web", 2, "")+kube.Service("web", "", ofWeb+direct)))

	hash, err := bcrypt.GenerateFromPassword([]byte(s.password), bcrypt.MinCost)
	k.do(err)
	chain, key := filepath.Join(s.t.TempDir(), "chain.pem"), filepath.Join(s.t.TempDir(), "key.pem")
	s.must("n1", "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
		"-subj", "/CN=www.example", "-addext", "subjectAltName=DNS:www.example", "-out", chain, "-keyout", key)
	platform := fmt.Sprintf(`
certificates: [{name: www, chain: %q, key: %q}]
listeners:
  - name: secure
    vip: web
    port: 8443
    protocol: https
    http3: true
    tls: {certificates: [www]}
    pool: web
    routes:
      - {name: staff, path: /staff, pool: web, auth: {basic: {users: ["ann:%s"]}}}
      - {name: help, path: /staff/help, pool: web}
  - {name: db, vip: web, port: 5432, protocol: tcp, pool: db}
pools:
  - name: db
    balance: active_passive
    health_check: {interval: 1s, fall: 10}
    servers: [{name: b1, address: "10.0.21.2:8081"}, {name: b2, address: "10.0.22.2:8081"}]
owners:
  - {name: shop, listeners: [web], hosts: [shop.example], networks: [10.0.21.0/24]}
`, s.must("n1", "cat", chain), s.must("n1", "cat", key), hash)
	s.must("n1", "pharos", "apply", "-f", s.lab.ClusterFile(), "-f", s.write("platform.yaml", platform), "--wait")

	s.ownerToken = s.write("token", s.must("n1", "pharos", "token", "create", "--role", "admin", "--owner", "shop", "--name", "shop"))
	s.must("n1", "pharos", "apply", "--token-file", s.ownerToken, "--wait", "-f", s.write("shop.yaml", `
listeners: [{name: web, routes: [{name: shop, host: shop.example, pool: shop}]}]
pools: [{name: shop, servers: [{name: b1, address: "10.0.21.2:8080"}]}]
`))

	s.failOver("b1", activeServer)
	k.awaitRollout("web")
	k.addresses("web")
	k.awaitRoutes()
	s.awaitNextHops(hop1, hop2, hop3)
}

// moveTo replaces the nodes' processes by those of a binary. The mixed cluster takes changes under a leader of each build.
func (s *rollbackSite) moveTo(step, binary string) {
	other := s.runs["n1"]
	endDownloads := s.startDownloads()
	s.replace(binary, "n1")
	for _, leader := range []string{other, binary} {
		s.lead(leader)
		s.awaitHeartbeats()
		s.change()
	}
	s.holdSessions()
	s.replace(binary, "n2", "n3")
	s.change()
	s.holdSessions()

	// If no new process renews the mandate of the old ones, they close their sessions only when it has expired.
	expired := time.Now().Add(mandateTerm + time.Second)
	s.await("probes after the "+step+" and a mandate's term", func() error {
		if started := time.Unix(0, s.lastRound.Load()); started.Before(expired) {
			return fmt.Errorf("the last round started at %v", started)
		}
		return nil
	})
	endDownloads()
	s.whole("the sessions with the active server after the "+step, s.sessions)
	if s.t.Failed() {
		s.t.Fatalf("the %s has failed", step)
	}
}

// change makes changes of the platform and of an owner, through a node of each build, and adds a Service.
func (s *rollbackSite) change() {
	for _, node := range []string{"n1", "n2"} {
		s.weight++
		weight := fmt.Sprint(s.weight)
		s.must(node, s.runs[node], "set", "pools.web.servers.b1.weight", weight, "--wait")
		s.must(node, s.runs[node], "set", "pools.shop.servers.b1.weight", weight, "--token-file", s.ownerToken, "--wait")
	}
	s.shown(fmt.Sprint("weight: ", s.weight), "get", "-o", "yaml")
	s.shown(fmt.Sprint("weight: ", s.weight), "get", "-o", "yaml", "--owner", "shop")
	service := fmt.Sprint("added-", s.weight)
	s.kubernetes.do(s.kubernetes.create(s.t.Context(), service))
	s.kubernetes.url(service)
}

// holdSessions opens sessions with the active server until the present process of each node has one.
func (s *rollbackSite) holdSessions() {
	s.t.Helper()
	without := map[string]bool{hop1: true, hop2: true, hop3: true}
	s.await("a session on each node", func() error {
		for _, session := range s.flows("tcp", databaseVIP, 6) {
			s.sessions = append(s.sessions, session)
			delete(without, session.peer.String())
		}
		if len(without) > 0 {
			return fmt.Errorf("%v have none", slices.Collect(maps.Keys(without)))
		}
		return nil
	})
}

// databaseIs opens a session with the pool db, and checks which server greets.
func (s *rollbackSite) databaseIs(server string) error {
	conn, err := s.dialFromClient(s.t.Context(), "tcp", databaseVIP)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(patience))
	greeting, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil || !strings.HasPrefix(greeting, server+" ") {
		return errors.Join(fmt.Errorf("a session with the pool db starts with %q", greeting), err)
	}
	return nil
}

// startDownloads starts so many endless downloads over HTTP/3 that each node is likely to have one. end checks that
// each still gets data.
func (s *rollbackSite) startDownloads() (end func()) {
	s.t.Helper()
	var ending atomic.Bool
	var downloads errgroup.Group
	for range 12 {
		transport := s.http3Transport()
		s.t.Cleanup(func() { _ = transport.Close() })
		response, err := (&http.Client{Transport: transport}).Get("https://" + quicVIP + "/slow?ms=600000&stream=1")
		if err != nil {
			s.t.Fatal(err)
		}
		downloads.Go(func() error {
			defer transport.Close()
			for last := false; !last; {
				last = ending.Load()
				if _, err := response.Body.Read(make([]byte, 1024)); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return func() {
		s.t.Helper()
		ending.Store(true)
		if err := downloads.Wait(); err != nil {
			s.t.Errorf("a download over HTTP/3 was cut: %v", err)
		}
	}
}

// pageProbe is a request, with the answer that it must get from each node at any time.
type pageProbe struct {
	url, host string
	login     bool
	http3     bool
	status    int
	says      string
}

// startProbes sends rounds of requests, each on a new connection, until stop is called. One request follows
// the other, so that a busy machine slows the traffic down instead of being overloaded by it.
func (s *rollbackSite) startProbes() (stop func()) {
	const secure = "https://" + quicVIP
	probes := []pageProbe{
		{url: vip4, host: "shop.example", status: http.StatusOK, says: `"backend":"b1"`},
		{url: s.kubernetes.url("web"), status: http.StatusOK, says: `"backend":"web-`},
	}
	for _, h3 := range []bool{false, true} {
		probes = append(probes,
			pageProbe{url: secure + "/staff", http3: h3, status: http.StatusUnauthorized},
			pageProbe{url: secure + "/staff", http3: h3, login: true, status: http.StatusOK, says: `"path":"/staff"`},
			pageProbe{url: secure + "/staff/help", http3: h3, status: http.StatusOK, says: `"path":"/staff/help"`})
	}
	return wait.Go(s.t.Context(), func(ctx context.Context) {
		for failures := 0; wait.Pause(ctx, 50*time.Millisecond) == nil; {
			started := time.Now()
			err := s.databaseIs(activeServer)
			for _, p := range probes {
				if failure := s.probe(p); failure != nil {
					err = errors.Join(err, fmt.Errorf("%+v: %w", p, failure))
				}
			}
			s.lastRound.Store(started.UnixNano())
			if err == nil {
				continue
			}
			failures++
			if failures <= 5 {
				s.t.Errorf("the round of %s: %v", started.Format(time.TimeOnly+".000"), err)
			}
		}
	})
}

func (s *rollbackSite) probe(p pageProbe) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.url, nil)
	if err != nil {
		return err
	}
	request.Host = p.host
	if p.login {
		request.SetBasicAuth("ann", s.password)
	}
	unverified := &tls.Config{InsecureSkipVerify: true}
	var transport http.RoundTripper = &http.Transport{DisableKeepAlives: true, DialContext: s.dialFromClient, TLSClientConfig: unverified}
	if p.http3 {
		h3 := s.http3Transport()
		defer h3.Close()
		transport = h3
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != p.status || !strings.Contains(string(body), p.says) {
		return errors.Join(fmt.Errorf("the answer is %s, %q", response.Status, body), err)
	}
	return nil
}

// http3Transport connects from a new port of the lab's client, so that the router may choose any node.
func (s *testbed) http3Transport() *http3.Transport {
	dial := func(ctx context.Context, address string, secure *tls.Config, c *quic.Config) (conn *quic.Conn, err error) {
		if lost := s.inNetworkOf("client", func() { conn, err = quic.DialAddr(ctx, address, secure, c) }); lost != nil {
			return nil, lost
		}
		return conn, err
	}
	return &http3.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, Dial: dial}
}
