package node

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/vip/netnstest"
)

// team is an owner or the platform. Its names and hosts have name in them, and its servers and clients are in network.
type team struct{ owner, name, network, port string }

var (
	shop     = team{"shop", "shop", "10.65.", "8065"}
	blog     = team{"zzblog", "zzblog", "10.66.", "8066"}
	platform = team{config.Platform, "zzplat", "10.67.", "8067"}
	ghost    = team{"zzgone", "zzgone", "10.68.", "8068"} // It does not exist.

	// foreignMarks must appear in nothing that the shop gets.
	foreignMarks = []string{blog.name, blog.network, ":" + blog.port, platform.name, platform.network, ":" + platform.port, "198.51.100.67"}
)

// fill replaces NAME, NET. and PORT in a text.
func (o team) fill(text string) string {
	return strings.NewReplacer("NAME", o.name, "NET.", o.network, "PORT", o.port).Replace(text)
}

// teamDocument has a route on the shared listener, and a listener of the team's own. One server and the CA do not work.
const teamDocument = `
certificates:
  - {name: NAME-cert, acme: {domains: [NAME.example.com], terms_agreed: true, directory: "https://10.64.0.1:9/"}}
pools:
  - {name: NAME-pool, servers: [{name: a, address: "NET.0.1:8080"}, {name: b, address: "NET.0.2:8080"}]}
  - {name: NAME-dead, health_check: {interval: 100ms, fall: 1}, servers: [{name: a, address: "NET.0.3:9"}]}
listeners:
  - {name: NAME-own, vip: web, port: PORT, protocol: http, pool: NAME-pool}
  - name: web
    routes: [{name: NAME-route, hosts: [NAME.example.com], pool: NAME-pool, cache: {}}]
`

const platformRest = `    vip: web
    port: 80
    protocol: http
    pool: zzplat-pool
    waf: {mode: detect}
  - {name: zzplat-db, vip: zzplat-vip, port: 5432, protocol: tcp, pool: zzplat-dead}
vips: [{name: web, addresses: [198.51.100.1]}, {name: zzplat-vip, addresses: [198.51.100.67]}]
owners:
`

const grant = "  - {name: NAME, listeners: [web], hosts: [NAME.example.com], ports: [{vip: web, port: PORT}], networks: [NET.0.0/16]}\n"

// company is a real node that serves the shop, the blog and the platform, each of which has had traffic and changes.
type company struct {
	*running
	admin *client.Client
}

func newCompany(t *testing.T) *company {
	t.Helper()
	c := &company{running: runOne(t)}
	netnstest.IP(t, "route", "add", "local", "10.64.0.0/14", "dev", "lo")
	t.Cleanup(func() { netnstest.IP(t, "route", "del", "local", "10.64.0.0/14", "dev", "lo") })
	var err error
	if c.admin, err = client.DialDir(c.dir, c.node.config.Address, client.Patient); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.admin.Close() })
	for _, o := range []team{platform, blog, shop} {
		o.runServers(t)
		document := o.fill(teamDocument)
		if o == platform {
			document += platformRest + shop.fill(grant) + blog.fill(grant)
		}
		c.applies(t, o, document)
		c.weighs(t, o, 2)
		if o != shop {
			c.tries(t, o, strings.Replace(document, "fall: 1", "fall: 2", 1))
		}
	}
	for _, o := range []team{platform, blog, shop} {
		o.visit(t)
	}
	return c
}

func (o team) runServers(t *testing.T) {
	for _, address := range []string{"NET.0.1:8080", "NET.0.2:8080"} {
		l, err := net.Listen("tcp", o.fill(address))
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", "max-age=3600")
			_, _ = io.WriteString(w, o.name)
		})}
		go func() { _ = server.Serve(l) }()
		t.Cleanup(func() { _ = server.Close() })
	}
}

// visit sends a team's requests from a client of its own. The WAF finds one of them. The connection to the shared listener stays open.
func (o team) visit(t *testing.T) {
	t.Helper()
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(o.fill("NET.9.9"))}}
	browser := &http.Transport{DialContext: dialer.DialContext}
	t.Cleanup(browser.CloseIdleConnections)
	for _, target := range []string{":80/NAME-page", ":80/NAME-form?q=%3Cscript%3Ealert(1)%3C/script%3E", ":PORT/NAME-page"} {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://198.51.100.1"+o.fill(target), nil)
		request.Host = o.fill("NAME.example.com")
		answer, err := browser.RoundTrip(request)
		if err != nil {
			t.Fatal(err)
		}
		body, _ := io.ReadAll(answer.Body)
		if _ = answer.Body.Close(); string(body) != o.name {
			t.Fatalf("%s of %s: %s %q", target, o.name, answer.Status, body)
		}
	}
}

func (c *company) applies(t *testing.T, o team, document string) {
	t.Helper()
	answer, err := c.admin.Apply(t.Context(), &pharosv1.ApplyRequest{
		Owner: o.owner, Document: []byte(document), Comment: o.name + "-change", Wait: true, WaitTimeout: durationpb.New(patience),
	})
	if err != nil || !answer.GetNodes()[0].GetApplied() {
		t.Fatalf("the document of %s: %v, %#v", o.name, answer, err)
	}
}

// tries starts a trial that lasts longer than the test.
func (c *company) tries(t *testing.T, o team, document string) {
	t.Helper()
	if _, err := c.admin.BeginTrial(t.Context(), &pharosv1.BeginTrialRequest{
		Owner: o.owner, Document: []byte(document), Comment: o.name + "-trial", For: durationpb.New(time.Hour), WaitTimeout: durationpb.New(patience),
	}); err != nil {
		t.Fatal(err)
	}
}

// trials returns a function that replaces NAME-TRIAL by the ID of each team's running trial, and one that undoes that.
func (c *company) trials() (toIDs, toNames func(string) string) {
	var pairs []string
	for _, o := range []team{shop, blog, platform} {
		if trial := c.node.store.State().TrialOf(o.owner); trial != nil {
			pairs = append(pairs, o.fill("NAME-TRIAL"), trial.ID)
		}
	}
	back := slices.Clone(pairs)
	slices.Reverse(back)
	return strings.NewReplacer(pairs...).Replace, strings.NewReplacer(back...).Replace
}

// weighs sets the weight of a team's server, as the platform's admin.
func (c *company) weighs(t *testing.T, o team, weight int32) {
	t.Helper()
	c.operates(t, &pharosv1.OperateServersRequest{Servers: []string{o.fill("NAME-pool/a")}, Weight: &weight, Comment: o.name + "-weight"})
}

func (c *company) operates(t *testing.T, request *pharosv1.OperateServersRequest) {
	t.Helper()
	request.Wait, request.WaitTimeout = true, durationpb.New(patience)
	if _, err := c.admin.OperateServers(t.Context(), request); err != nil {
		t.Fatal(err)
	}
}

// caller makes calls of either service with a token.
type caller struct {
	*grpc.ClientConn
	company     *company
	name, token string
}

func (c *company) caller(t *testing.T, owner string, role security.Role) caller {
	t.Helper()
	answer, err := c.admin.CreateAPIToken(t.Context(), &pharosv1.CreateAPITokenRequest{Role: role.String(), Owner: owner})
	if err != nil {
		t.Fatal(err)
	}
	token, _ := security.ParseAPIToken(answer.GetToken())
	conn, err := transport.Dial(token, "", c.node.config.Address, patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return caller{conn, c, fmt.Sprintf("%s of %q", role, owner), answer.GetToken()}
}

// belongings describes all that the shop must not change. With everything, it also has the shop's own objects.
func (c *company) belongings(everything bool) string {
	state := c.node.store.State()
	has := func(name string) bool { return everything || !strings.HasPrefix(name, shop.name) }
	all := map[string]any{
		"blog": state.Snapshot.Config.Part(blog.owner), "platform": state.Snapshot.Config.Part(config.Platform),
		"rest":     []any{state.Members, state.Tokens, state.Denied, state.Drill, state.Rotation, state.Revoked},
		"draining": c.node.reporter.Status(context.Background()).GetDraining(),
	}
	if everything {
		all["version"] = state.Snapshot.Version
	}
	for _, trial := range state.Trials() {
		if has(trial.Owner) {
			all[trial.ID] = trial.Owner
		}
	}
	for name, token := range state.APITokens {
		all[name] = token.Revoked
	}
	for name, server := range state.Servers {
		if has(name) {
			all[name] = server
		}
	}
	for name, certificate := range state.ACME {
		if has(name) && !certificate.Asked.IsZero() {
			all[name] = certificate.Asked
		}
	}
	for _, cache := range c.node.reporter.Caches() {
		if has(cache.GetRoute()) {
			all[cache.GetRoute()] = cache.GetEntries()
		}
	}
	text, _ := json.Marshal(all)
	return string(text)
}
