package api

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/redact"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// withCredential returns a document that has a secret of 22 characters as a hash and in headers.
func withCredential(secret string) string {
	return strings.ReplaceAll(`vips: [{name: web, addresses: [198.51.100.1]}]
listeners:
  - name: http
    vip: web
    port: 80
    protocol: http
    routes:
      - {name: staff, path: /staff, pool: web, auth: {basic: {users: ["ann:$apr1$12345678$SECRET"]}}}
      - {name: api, pool: web, headers: [{name: X-Key, value: SECRET}], rewrite: {request_headers: {set: {Authorization: Bearer SECRET, X-Env: test}}}}
pools:
  - {name: web, health_check: {http: /, headers: {X-Key: SECRET}}, servers: [{name: b1, address: "10.0.21.2:8080"}]}
`, "SECRET", secret)
}

func newCredential() string { return rand.Text()[:22] }

func stores(t *testing.T, state any, secret string) bool {
	t.Helper()
	data, err := json.Marshal(state)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Contains(string(data), secret)
}

// viewed returns all that the role view is told about the versions of a configuration.
func viewed(t *testing.T, view *apiclient.Client, versions ...uint64) string {
	t.Helper()
	history, err := view.History(t.Context(), &pharosv1.HistoryRequest{})
	all := fmt.Sprint(history)
	for _, v := range versions {
		document, getErr := view.DocumentOf(t.Context(), &v)
		snapshot, configErr := view.ConfigOf(t.Context(), &v)
		plan, applyErr := view.Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: &v, DryRun: true})
		if err != nil || getErr != nil || configErr != nil || applyErr != nil {
			t.Fatal(err, getErr, configErr, applyErr)
		}
		all += fmt.Sprint(string(document), string(snapshot.Config.Excerpt()), plan)
	}
	return all
}

func changesNothing(t *testing.T, admin *apiclient.Client, documents ...string) {
	t.Helper()
	exported, err := admin.Document(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	base, _ := configdoc.BaseOf(exported)
	for _, text := range append(documents, string(exported)) {
		if answer := mustApply(t, admin, apply(text)); len(answer.GetChanges()) > 0 || answer.GetVersion() != base.Version {
			t.Errorf("%s\nchanges %v", text, answer)
		}
	}
}

func TestCredentialsNeverReachTheLog(t *testing.T) {
	h := newTestCluster(t, "n2")
	admin, view := h.operator(t, "n2"), h.operatorAs(t, "view", "n2")
	first, second := newCredential(), newCredential()
	mustApply(t, admin, apply(withCredential(first)))
	changesNothing(t, admin, withCredential(first))
	if _, err := admin.Set(t.Context(), &pharosv1.SetRequest{Path: "pools.web.health_check.headers.X-Key", Value: &second}); err != nil {
		t.Fatal(err)
	}
	shown := viewed(t, view, 1, 2)
	h.mu.Lock()
	commands := h.commands
	h.mu.Unlock()
	for _, secret := range []string{first, second} {
		if stores(t, commands, secret) || strings.Contains(shown, secret) {
			t.Errorf("a credential is in the log, or shown in\n%s", shown)
		}
	}
	if !strings.Contains(shown, "X-Env: test") || !strings.Contains(shown, "ann:") {
		t.Errorf("what is harmless is hidden:\n%s", shown)
	}

	// Nobody needs the hashes to rename their route.
	exported, _ := admin.Document(t.Context())
	mustApply(t, admin, apply(strings.Replace(string(exported), "name: staff", "name: crew", 1)))
	opened, err := h.members["n1"].identity.OpenConfig(h.replicated().Snapshot.Config)
	if err != nil || !strings.HasSuffix(opened.Listeners[0].Routes[0].Auth.Basic.Users[0], "$"+first) {
		t.Errorf("the users are lost: %v", err)
	}
}

func TestViewCannotGuessACredential(t *testing.T) {
	h := newTestCluster(t)
	secret, view := newCredential(), h.operatorAs(t, "view", "n1")
	mustApply(t, h.operator(t, "n1"), apply(withCredential(secret)))
	for _, guess := range []string{secret, newCredential()} {
		request := apply(withCredential(guess))
		request.DryRun = true
		if answer := mustApply(t, view, request); len(answer.GetChanges()) > 0 {
			t.Errorf("a guess has the changes %v", answer.GetChanges())
		}
	}
}

func TestCredentialsAreSealedOnceTheLastMemberIsUpgraded(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.runsOlder(t, "n2")

	admin, view := h.operator(t, "n1"), h.operatorAs(t, "view", "n1")
	secrets := []string{newCredential(), newCredential()}
	for _, secret := range secrets {
		mustApply(t, admin, apply(withCredential(secret)))
	}
	if lacks, err := fsm.LacksState(olderBuild(), h.replicated()); err != nil || len(lacks) > 0 {
		t.Fatalf("the older member cannot read %v, %v", lacks, err)
	}
	seen, _ := view.Document(t.Context())
	check := func() {
		t.Helper()
		changesNothing(t, admin, withCredential(secrets[1]), string(seen))
		if shown := viewed(t, view, 1, 2); strings.Contains(shown, secrets[0]) || strings.Contains(shown, secrets[1]) {
			t.Errorf("view sees\n%s", shown)
		}
	}
	check()

	h.runs("n2", compat.OwnBuild())
	deadline := time.After(patience)
	for state, changed := h.watch(); stores(t, state, secrets[0]) || stores(t, state, secrets[1]); state, changed = h.watch() {
		select {
		case <-changed:
		case <-deadline:
			t.Fatal("the credentials were not sealed")
		}
	}
	check()
	mustApply(t, admin, &pharosv1.ApplyRequest{OfVersion: new(uint64(1))})
	changesNothing(t, admin, withCredential(secrets[0]))
}

func TestExplanationsHaveNoCredentialsForView(t *testing.T) {
	h := newTestCluster(t)
	secret := newCredential()
	mustApply(t, h.operator(t, "n1"), apply(strings.Replace(withCredential(secret), "rewrite: {", `rewrite: {path: "/v1?key=`+secret+`&q=${query.q}", `, 1)))
	target := "/v1?key=" + secret + "&q=1"
	told := &pharosv1.PathExplanation{
		Target: target, Steps: []*pharosv1.StepLook{{Does: "path " + target + ", sets Authorization"}},
		Routes: []*pharosv1.RouteLook{{Reason: fmt.Sprintf("the header X-Key is not %q", secret)}},
	}
	redactor := redact.Redactor{Identity: h.members["n1"].identity, Cluster: fakeCluster{h.fakeRaft, "n1"}}
	redactor.Explanations([]*pharosv1.PathExplanation{told})
	if text := fmt.Sprint(told); strings.Contains(text, secret) || !strings.Contains(text, ", sets Authorization") {
		t.Error(text)
	}
}

func TestViewLearnsNothingOfClientsQueries(t *testing.T) {
	token := rand.Text()
	route := func(keys string) string {
		return strings.Replace(document, "pool: web}", "routes: [{name: r, "+keys+"}]}", 1)
	}
	for keys, after := range map[string]*pharosv1.RequestDestination{
		`pool: web`: {Pools: "web", Target: "/reset?token=" + token},
		`pool: web, rewrite: {path: "/${query}"}`:  {Pools: "web", Target: "/token=" + token},
		`redirect: {host: "${query.token}.local"}`: {Answer: "302 http://" + token + ".local"},
	} {
		config, err := config.Parse("", []byte(route(keys)))
		if err != nil {
			t.Fatal(err)
		}
		after.Listener, after.Route = "http", "r"
		if redact.Moves([]*pharosv1.RequestMove{{After: after}}, config); strings.Contains(fmt.Sprint(after), token) {
			t.Errorf("%s: %v", keys, after)
		}
	}

	h := newTestCluster(t)
	admin, view := h.operator(t, "n1"), h.operatorAs(t, "view", "n1")
	known := route(`pool: web, query: [{name: beta}]`)
	mustApply(t, admin, apply(known))
	if _, err := view.CompareRequests(t.Context(), &pharosv1.CompareRequestsRequest{Document: []byte(known)}); err != nil {
		t.Error(err)
	}
	for _, keys := range []string{`query_regex: "token=a.*"`, `query: [{name: token, regex: "a.*"}]`, `raw: [{target_regex: ".*=a.*"}]`, `rewrite: {host: "${query.token}"}`} {
		request := &pharosv1.CompareRequestsRequest{Document: []byte(route("pool: web, " + keys))}
		_, err := view.CompareRequests(t.Context(), request)
		failed(t, err, codes.PermissionDenied, "http/r", "admin")
		if _, err := admin.CompareRequests(t.Context(), request); err != nil {
			t.Error(err)
		}
	}
	for client, want := range map[*apiclient.Client]string{view: redact.Hidden, admin: "1 or 1=1"} {
		report, err := client.WAFReport(t.Context(), &pharosv1.WAFReportRequest{})
		if err != nil || report.GetNodes()[0].GetFindings()[0].GetValue() != want {
			t.Errorf("the report is %v, %v", report, err)
		}
	}
}
