package endtoend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// trial is what "apply --canary -o json" says of a trial.
type trial struct {
	State, Canary, Reason string
	Figures               []struct {
		Name           string
		Canary, Others struct{ Requests, Errors int }
	}
}

// TestTrials: what breaks a route or makes it slow is taken back from one node, and clients of the others
// notice nothing. What nobody confirms is taken back although the leader dies.
func TestTrials(t *testing.T) {
	tight(t)
	s := bringUp(t, "trials", "--topology", withPatientBFD(t))
	s.awaitNextHops(hop1, hop2, hop3)
	shop := s.startShopping("")

	route := "listeners:\n  - {name: web, vip: web, port: 80, protocol: http, pool: web}"
	for _, bad := range []struct{ name, route, pool, want string }{
		{"breaks a route", `{name: shop, path: /shop, pool: shop}`, `  - {name: shop, servers: [{name: gone, address: "10.0.21.2:9"}]}`, "more errors"},
		{"is slow", `{name: shop, path: /shop, pool: web, variables: true, rewrite: {path: "/slow?ms=100"}}`, "", "take longer"},
	} {
		shop.take()
		canary := s.takenBack(bad.name, s.withRoute(route, bad.route, bad.pool), bad.want)
		failed := shop.take()
		if delete(failed, canary); len(failed) > 0 {
			t.Errorf("%s was the canary, and clients had errors from %v", canary, failed)
		}
	}
	before := s.version("n1")

	good := s.withRoute(route, `{name: shop, path: /shop, pool: web}`, "")
	if r := s.on("n2", "pharos", "apply", "-f", good, "--canary", "3s"); r.code != 0 || !strings.Contains(r.stdout, "was kept after its trial") {
		t.Fatalf("a good canary: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	for _, n := range []string{"n1", "n2", "n3"} {
		s.await(n+" to run what was tried", func() error { return s.runsVersion(n, before+1) })
	}
	shop.stop()
	if failed := shop.take(); len(failed) > 0 {
		t.Errorf("after the canary, clients had errors from %v", failed)
	}

	s.must("n3", "pharos", "apply", "-f", s.lab.ClusterFile(), "--confirm", "6s")
	if err := s.runsVersion("n3", before+2); err != nil {
		t.Error(err)
	}
	leader := s.leader("n3")
	s.end(leader, syscall.SIGKILL)
	for _, n := range []string{"n1", "n2", "n3"} {
		if n != leader {
			s.await(n+" to go back", func() error { return s.runsVersion(n, before+1) })
		}
	}
}

// TestTrialsOfOwners: two owners have their canaries on the same node and listener, while a third one and the platform
// make changes. The errors of the one that is rolled back do not count against the other.
func TestTrialsOfOwners(t *testing.T) {
	patient(t)
	s := bringUp(t, "teams", "--topology", withPatientBFD(t))
	s.awaitNextHops(hop1, hop2, hop3)
	grants := "owners:\n"
	for _, owner := range []string{"blog", "mail", "shop"} {
		grants += fmt.Sprintf("  - {name: %s, listeners: [web], hosts: [%[1]s.example.com], networks: [10.0.16.0/20]}\n", owner)
	}
	// apply returns the command that sends an owner's requests to a new pool.
	apply := func(owner, pool, server string, flags ...string) []string {
		document := fmt.Sprintf("listeners: [{name: web, routes: [{name: %s, host: %[1]s.example.com, pool: %s}]}]\npools: [{name: %[2]s, servers: [{name: s, address: %q}]}]\n", owner, pool, server)
		return append([]string{"pharos", "apply", "--owner", owner, "-f", s.write(owner+".yaml", document)}, flags...)
	}
	web := "listeners:\n  - {name: web, vip: web, port: 80, protocol: http, "
	s.must("n1", "pharos", "apply", "-f", s.clusterYAML(web+"pool: web}", grants+web+"routes: [{name: vip, host: 198.51.100.1, pool: web}]}"))
	s.must("n1", apply("blog", "blog1", "10.0.21.2:8080")...)
	s.must("n1", apply("shop", "shop1", "10.0.21.2:8080", "--wait")...)
	before, shop := s.version("n1"), s.startShopping("shop.example.com")

	var canaries sync.WaitGroup
	defer canaries.Wait()
	var bad, good result
	canaries.Go(func() {
		bad = s.on("n1", apply("blog", "blog2", "10.0.21.2:9", "--canary", "1m", "--canary-node", "n2", "-o", "json")...)
	})
	canaries.Go(func() {
		good = s.on("n3", apply("shop", "shop2", "10.0.22.2:8080", "--canary", "20s", "--canary-node", "n2", "-o", "json")...)
	})
	s.await("both canaries to run", func() error {
		if out := s.must("n2", "pharos", "trial"); !strings.Contains(out, "owner blog is on trial on n2") || !strings.Contains(out, "owner shop is on trial on n2") {
			return errors.New(out)
		}
		return nil
	})
	s.must("n2", apply("mail", "mail1", "10.0.23.2:8080", "--wait")...)
	s.must("n2", "pharos", "set", "pools.web.balance", "least_conn", "--wait")
	s.refused("n2", apply("blog", "blog3", "10.0.23.2:8080"), "pharos trial abort --owner blog")
	s.refused("n2", apply("mail", "blog2", "10.0.23.2:8080"), "owner mail", "trial of owner blog")
	blog := s.startShopping("blog.example.com")
	canaries.Wait()

	for owner, want := range map[string]struct {
		result
		exit  int
		state string
	}{"blog": {bad, 1, "taken_back"}, "shop": {good, 0, "kept"}} {
		var got struct{ Trial trial }
		if err := json.Unmarshal([]byte(want.stdout), &got); err != nil || want.code != want.exit || got.Trial.State != want.state || len(got.Trial.Figures) == 0 {
			t.Fatalf("the canary of %s: exit code %d, %v\n%s%s", owner, want.code, err, want.stdout, want.stderr)
		}
		for _, f := range got.Trial.Figures {
			if !strings.Contains(f.Name, owner) || (f.Canary.Errors > 0) != (owner == "blog") || f.Others.Errors > 0 {
				t.Errorf("the canary of %s has the figure %+v", owner, f)
			}
		}
	}
	for _, n := range []string{"n1", "n2", "n3"} {
		s.await(n+" to run the three changes", func() error { return s.runsVersion(n, before+3) })
	}
	if out := s.must("n3", "pharos", "get", "pools"); !strings.Contains(out, "shop2") || !strings.Contains(out, "blog1") || !strings.Contains(out, "mail1") || !strings.Contains(out, "least_conn") {
		t.Errorf("the pools are\n%s", out)
	}
	failed := blog.take()
	if delete(failed, "n2"); len(failed)+len(shop.take()) > 0 {
		t.Errorf("other clients than those of blog on n2 had errors: blog's from %v", failed)
	}

	// Requests that lose their route count for the owner of their host.
	lost := s.write("lost.yaml", "pools: [{name: blog1, servers: [{name: s, address: \"10.0.21.2:8080\"}]}]\n")
	s.refused("n1", []string{"pharos", "apply", "--owner", "blog", "-f", lost, "--canary", "1m"}, "rolled back")
	if out := s.must("n1", "pharos", "trial", "--owner", "blog"); !strings.Contains(out, "more errors") {
		t.Errorf("the canary without its route ended so:\n%s", out)
	}

	s.must("n1", apply("blog", "blog3", "10.0.23.2:8080", "--confirm", "1h")...)
	s.refused("n1", []string{"pharos", "confirm"}, "--owner blog")
	if out := s.must("n1", "pharos", "confirm", "--owner", "blog"); !strings.Contains(out, "for owner blog was kept") {
		t.Errorf("confirm says %s", out)
	}
}

// takenBack applies a document as a canary that must be taken back, and returns the node that tried it.
func (s *testbed) takenBack(name, document, want string) string {
	s.t.Helper()
	begin := time.Now()
	r := s.on("n1", "pharos", "apply", "-f", document, "--canary", "1m", "-o", "json")
	var got struct {
		Version uint64
		Trial   trial
	}
	if err := json.Unmarshal([]byte(r.stdout), &got); err != nil || r.code != 1 || got.Trial.State != "taken_back" || !strings.Contains(got.Trial.Reason, want) {
		s.t.Fatalf("a canary that %s: exit code %d, %v\n%s%s", name, r.code, err, r.stdout, r.stderr)
	}
	s.t.Logf("a canary that %s was taken back after %s: %s", name, time.Since(begin).Round(time.Millisecond), got.Trial.Reason)
	for _, f := range got.Trial.Figures {
		if f.Others.Errors > 0 {
			s.t.Errorf("the other nodes had errors: %+v", f)
		}
	}
	s.await("the canary to serve as before", func() error { return s.runsVersion(got.Trial.Canary, got.Version) })
	return got.Trial.Canary
}

func (s *testbed) withRoute(listener, route, pool string) string {
	s.t.Helper()
	doc := s.clusterYAML(listener, strings.TrimSuffix(listener, "}")+", routes: ["+route+"]}")
	text, err := os.ReadFile(doc)
	if err != nil {
		s.t.Fatal(err)
	}
	return s.write("route.yaml", strings.TrimRight(string(text), "\n")+"\n"+pool+"\n")
}

// runsVersion returns an error unless a node runs a version.
func (s *testbed) runsVersion(node string, want uint64) error {
	var status struct {
		AppliedVersion uint64 `json:"applied_version"`
	}
	r := s.on(node, "pharos", "status", "-o", "json")
	if err := json.Unmarshal([]byte(r.stdout), &status); err != nil || status.AppliedVersion != want {
		return fmt.Errorf("it runs version %d, want %d: %v %s", status.AppliedVersion, want, err, r.stderr)
	}
	return nil
}

// shopping is clients that ask for a route. Each knows which node it is connected to.
type shopping struct {
	host   string // of the requests for the route; empty: the VIP
	mu     sync.Mutex
	errors map[string]int // by node
	stop   func()
}

// take returns the errors since the last call.
func (l *shopping) take() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	failed := l.errors
	l.errors = map[string]int{}
	return failed
}

func (s *testbed) startShopping(host string) *shopping {
	l := &shopping{host: host, errors: map[string]int{}}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	// Each node gets four clients. Left to the router's hash, the canary would have none in one of 130 runs, and a
	// canary without requests is undecided.
	for i := range 12 {
		running.Go(func() { s.shop(ctx, l, []string{"n1", "n2", "n3"}[i%3]) })
	}
	l.stop = func() { cancel(); running.Wait() }
	s.t.Cleanup(l.stop)
	return l
}

// shop is one client. It connects again until the router has brought it to the wanted node.
func (s *testbed) shop(ctx context.Context, l *shopping, wanted string) {
	nodes := map[string]string{hop1: "n1", hop2: "n2", hop3: "n3"}
	node := ""
	transport := &http.Transport{DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
		node = "" // the router may have chosen another one
		return s.dialFromClient(ctx, network, address)
	}}
	defer transport.CloseIdleConnections()
	client := &http.Client{Transport: transport, Timeout: patience}
	pace := time.NewTicker(10 * time.Millisecond)
	defer pace.Stop()
	for ctx.Err() == nil {
		path, host := "shop", l.host
		if node == "" {
			path, host = "", "" // any server tells which node has asked it
		}
		err := func() error {
			request, err := http.NewRequest(http.MethodGet, vip4+path, nil)
			if err != nil {
				return err
			}
			request.Host = host
			response, err := client.Do(request)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			var answer struct{ Backend, Peer string }
			err = json.NewDecoder(response.Body).Decode(&answer)
			if _, copyErr := io.Copy(io.Discard, response.Body); err != nil || copyErr != nil || answer.Backend == "" {
				return fmt.Errorf("%s: %w", response.Status, errors.Join(err, copyErr))
			}
			host, _, err := net.SplitHostPort(answer.Peer)
			node = nodes[host]
			return err
		}()
		if err != nil {
			l.mu.Lock()
			l.errors[node]++
			l.mu.Unlock()
		}
		if node != wanted {
			transport.CloseIdleConnections()
			node = ""
		}
		select {
		case <-pace.C:
		case <-ctx.Done():
		}
	}
}
