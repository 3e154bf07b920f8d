package node

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/proxy/proxytest"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

const platformOfOwners = `
vips: [{name: web, addresses: [198.51.100.1]}]
owners:
  - {name: shop, listeners: [web], hosts: [shop.example], ports: [{vip: web, port: 1000, to: 1999}], networks: [127.0.0.1/32]}
  - {name: blog, listeners: [web], hosts: [blog.example], networks: [127.0.0.1/32]}
listeners:
  - name: web
    vip: web
    port: 80
    protocol: http
    route_order: listed
    routes:
      - {name: sso, host: shop.example, path: /login, respond: {status: 200, body: sso}}
      - {name: admin, path: /admin, respond: {status: 403}}%s
      - {name: unknown, respond: {status: 404}}
`

// sharedNode is a node that the platform shares with the owners shop and blog.
type sharedNode struct {
	t    *testing.T
	dir  string
	node *Node
	api  *client.Client
	stop func()
}

func newSharedNode(t *testing.T) *sharedNode {
	netnstest.Need(t)
	s := &sharedNode{t: t}
	s.dir, _ = founded(t)
	s.start()
	s.apply("", fmt.Sprintf(platformOfOwners, ""))
	return s
}

func (s *sharedNode) start() {
	var err error
	if s.node, err = New(Options{Dir: s.dir}); err != nil {
		s.t.Fatal(err)
	}
	if s.api, err = client.DialDir(s.dir, s.node.config.Address, client.Patient); err != nil {
		s.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	node, api, ended := s.node, s.api, make(chan error)
	go func() { ended <- node.Run(ctx) }()
	s.stop = sync.OnceFunc(func() {
		_ = api.Close()
		cancel()
		if err := <-ended; err != nil {
			s.t.Error(err)
		}
	})
	s.t.Cleanup(s.stop)
	if _, _, err := node.store.WaitLeader(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
}

// try applies an owner's document, and returns why the node does not run it.
func (s *sharedNode) try(owner, document string) string {
	s.t.Helper()
	answer, err := s.api.Apply(s.t.Context(), &pharosv1.ApplyRequest{Owner: owner, File: "a.yaml", Document: []byte(document), Wait: true, WaitTimeout: durationpb.New(patience)})
	if err != nil {
		s.t.Fatal(err)
	}
	return answer.GetNodes()[0].GetReason()
}

func (s *sharedNode) apply(owner, document string) {
	s.t.Helper()
	if why := s.try(owner, document); why != "" {
		s.t.Fatalf("the node does not run the document of %q: %s", owner, why)
	}
}

// document returns one for an owner whose server responds with text. It has a listener of its own unless port is 0.
func (s *sharedNode) document(owner, text string, port int) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, text) }))
	s.t.Cleanup(server.Close)
	own := ""
	if port != 0 {
		own = fmt.Sprintf(", {name: %s-%d, vip: web, port: %[2]d, protocol: http, pool: %[1]s}", owner, port)
	}
	return fmt.Sprintf(`
listeners: [{name: web, routes: [
  {name: %[1]s-help, host: %[1]s.example, path: /admin/help, pool: %[1]s},
  {name: %[1]s-login, host: %[1]s.example, path: /login/x, pool: %[1]s},
  {name: %[1]s, host: %[1]s.example, pool: %[1]s}]}%[2]s]
pools: [{name: %[1]s, servers: [{name: a, address: %[3]q}]}]
`, owner, own, server.Listener.Addr())
}

// wants asks for URLs over one connection of HTTP/2 for each port, and compares the bodies, or the statuses of errors.
func (s *sharedNode) wants(answers map[string]string) {
	s.t.Helper()
	transport := &http.Transport{Protocols: new(http.Protocols)}
	transport.Protocols.SetUnencryptedHTTP2(true)
	defer transport.CloseIdleConnections()
	for url, want := range answers {
		request, err := http.NewRequest(http.MethodGet, "http://"+url, nil)
		if err != nil {
			s.t.Fatal(err)
		}
		request.URL.Host = strings.Replace(request.URL.Host, request.URL.Hostname(), "198.51.100.1", 1)
		res, err := (&http.Client{Transport: transport, Timeout: patience}).Do(request)
		if err != nil {
			s.t.Fatal(err)
		}
		body, _ := io.ReadAll(res.Body)
		if _ = res.Body.Close(); res.StatusCode != http.StatusOK {
			body = fmt.Append(nil, res.StatusCode)
		}
		if string(body) != want {
			s.t.Errorf("%s: got %q, want %q", url, body, want)
		}
	}
}

func TestOwnersShareAListenerUnderThePlatformsGuards(t *testing.T) {
	s := newSharedNode(t)
	s.apply("shop", s.document("shop", "shop", 0))
	s.apply("blog", s.document("blog", "blog", 0))
	s.wants(map[string]string{
		"shop.example/": "shop", "blog.example/": "blog", "other.example/": "404",
		"shop.example/admin/help": "403", "shop.example/login/x": "sso", "blog.example/login/x": "blog",
	})
	s.apply("", fmt.Sprintf(platformOfOwners, "\n      - {name: maintenance, host: shop.example, respond: {status: 503}}"))
	s.wants(map[string]string{"shop.example/": "503", "blog.example/": "blog"})
}

func TestAnOwnersPortInUseFailsOnlyItsOwnChange(t *testing.T) {
	s := newSharedNode(t)
	s.apply("shop", s.document("shop", "old shop", 1000))
	other, err := net.Listen("tcp4", "198.51.100.1:1001")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	if why := s.try("shop", s.document("shop", "new shop", 1001)); !strings.Contains(why, "owner shop") || !strings.Contains(why, "port taken") {
		t.Errorf("the shop is told %q", why)
	}
	warns := func(owner string) bool {
		status, err := s.api.Status(t.Context(), &pharosv1.StatusRequest{Owner: owner})
		if err != nil || status.GetNode().GetApplyError() != "" {
			t.Fatalf("the status has the error %q: %v", status.GetNode().GetApplyError(), err)
		}
		return slices.ContainsFunc(status.GetNode().GetWarnings(), func(w string) bool { return strings.Contains(w, "owner shop") })
	}
	for _, text := range []string{"before the restart", "after it"} {
		s.apply("blog", s.document("blog", text, 0))
		s.wants(map[string]string{"blog.example/": text, "shop.example/": "old shop", "shop.example:1000/": "old shop"})
		if !warns("") || !warns("shop") || warns("blog") {
			t.Errorf("%s, not just the platform and the shop are warned", text)
		}
		s.stop()
		s.start()
	}
	_ = other.Close()
	s.apply("blog", s.document("blog", "blog", 0))
	proxytest.Eventually(t, "the warning ends", func() bool { return !warns("") })
	s.wants(map[string]string{"shop.example/": "new shop", "shop.example:1001/": "new shop"})
}
