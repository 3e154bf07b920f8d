package api

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/calls"
	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/rest"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/security"
)

// browser is a client of the HTTP API that knows the cluster's CA, as curl --cacert does.
type browser struct {
	client *http.Client
	base   string
	header http.Header // of each request
	host   string      // in place of base's; empty: base's own
}

func (h *testCluster) browser(t *testing.T, to string, certificates ...tls.Certificate) *browser {
	t.Helper()
	authority, err := apiclient.Authority(h.members[to].dir)
	if err != nil {
		t.Fatal(err)
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(authority)
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: trusted, Certificates: certificates}}
	t.Cleanup(transport.CloseIdleConnections)
	return &browser{client: &http.Client{Transport: transport}, base: "https://" + h.members[to].address, header: http.Header{}}
}

// certified returns a browser with an operator's certificate.
func (h *testCluster) certified(t *testing.T, role, to string) *browser {
	t.Helper()
	contents, err := setup.NewOperator(h.members["n1"].dir, "ann", role, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := tls.X509KeyPair(contents, contents)
	if err != nil {
		t.Fatal(err)
	}
	return h.browser(t, to, certificate)
}

// do sends a request, and returns the answer with its body.
func (b *browser) do(t *testing.T, method, path, body string, header ...string) (*http.Response, string) {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), method, b.base+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	request.Header, request.Host = b.header.Clone(), b.host
	for i := 0; i < len(header); i += 2 {
		request.Header.Set(header[i], header[i+1])
	}
	response, err := b.client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return response, string(text)
}

// read decodes the answer to a request that must succeed.
func (b *browser) read(t *testing.T, method, path, body string, into any, header ...string) *http.Response {
	t.Helper()
	response, text := b.do(t, method, path, body, header...)
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s %s: %s: %s", method, path, response.Status, text)
	}
	if err := json.Unmarshal([]byte(text), into); err != nil {
		t.Fatalf("%s %s: %v: %s", method, path, err, text)
	}
	return response
}

// refused asserts that a request is refused with a status, and that the answer says these words.
func (b *browser) refused(t *testing.T, status int, words, method, path, body string, header ...string) rest.Problem {
	t.Helper()
	response, text := b.do(t, method, path, body, header...)
	var problem rest.Problem
	if err := json.Unmarshal([]byte(text), &problem); err != nil {
		t.Fatalf("%s %s: %s: %v: %s", method, path, response.Status, err, text)
	}
	if response.StatusCode != status || problem.Status != status || !strings.Contains(text, words) || problem.Detail == "" || problem.Remedy == "" {
		t.Errorf("%s %s: %s, want %d with %q: %s", method, path, response.Status, status, words, text)
	}
	return problem
}

func TestJSONThatIsSentBackUndoesNoChange(t *testing.T) {
	ann := newTestCluster(t).certified(t, "admin", "n1")
	var applied struct{ Version uint64 }
	ann.read(t, "PUT", "/v1/config", document+"owners: [{name: shop, networks: [10.9.0.0/16]}]\n", &applied)
	ann.read(t, "PUT", "/v1/config?owner=shop", `pools: [{name: shop, servers: [{name: a, address: "10.9.0.1:80", weight: 1}]}]`, &applied)
	for _, path := range []string{"/v1/config", "/v1/config?owner=shop"} {
		_, fetched := ann.do(t, "GET", path, "")
		ann.read(t, "PUT", path, strings.Replace(fetched, `"weight":1`, `"weight":5`, 1), &applied)
		ann.refused(t, http.StatusConflict, "would undo", "PUT", path, fetched)
		ann.refused(t, http.StatusConflict, "add the query parameter force=true", "PUT", path, fetched)
		_, withoutVersion, _ := strings.Cut(fetched, ",")
		ann.read(t, "PUT", path, "{"+withoutVersion, &applied)
	}
}

func TestTheConfigurationOverHTTP(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann := h.certified(t, "admin", "n2")
	var applied struct {
		Version uint64
		Changes []struct{ Kind, Name, Action string }
	}
	response := ann.read(t, "PUT", "/v1/config?comment=first&wait=true", document, &applied)
	if applied.Version != 1 || response.Header.Get("ETag") != `"1"` || len(applied.Changes) != 4 {
		t.Fatalf("%s: %+v", response.Header.Get("ETag"), applied)
	}
	// What was read as JSON can be written as JSON.
	response, text := ann.do(t, "GET", "/v1/config", "")
	changed := strings.Replace(text, `"weight":1`, `"weight":5`, 1)
	if changed == text || response.Header.Get("ETag") != `"1"` {
		t.Fatalf("%s: %s", response.Header.Get("ETag"), text)
	}
	ann.read(t, "PUT", "/v1/config", changed, &applied, "If-Match", `"1"`, "Content-Type", "application/json")
	if applied.Version != 2 || len(applied.Changes) != 1 || applied.Changes[0].Kind != "server" {
		t.Fatalf("%+v", applied)
	}
	ann.refused(t, http.StatusPreconditionFailed, "current version is 2", "PUT", "/v1/config", document, "If-Match", `"1"`)
	ann.refused(t, http.StatusBadRequest, "If-Match is empty", "PUT", "/v1/config", document, "If-Match", "")
	ann.refused(t, http.StatusBadRequest, "If-Match works only", "POST", "/v1/config:rollback", `{"of_version": 1}`, "If-Match", `"1"`)
	response, text = ann.do(t, "GET", "/v1/config", "", "Accept", "application/yaml")
	if !strings.Contains(text, "weight: 5") || response.Header.Get("Content-Type") != "application/yaml" {
		t.Errorf("as YAML: %s", text)
	}
	if response, _ := ann.do(t, "GET", "/v1/config", "", "If-None-Match", `"2"`); response.StatusCode != http.StatusNotModified {
		t.Errorf("a version that the client has: %s", response.Status)
	}
	ann.read(t, "POST", "/v1/config:rollback", `{"of_version": 1, "comment": "back"}`, &applied)
	if applied.Version != 3 {
		t.Errorf("%+v", applied)
	}
	var history struct {
		Records []struct {
			Version           uint64
			By, From, Comment string
		}
	}
	ann.read(t, "GET", "/v1/history?limit=1", "", &history)
	if len(history.Records) != 1 || history.Records[0].By != "operator ann" || history.Records[0].Comment != "rollback to version 1: back" || history.Records[0].From != "127.0.0.1" {
		t.Errorf("%+v", history)
	}
}

func TestServersOverHTTP(t *testing.T) {
	h := newTestCluster(t, "n2")
	if _, err := h.client(t, "n1", "n1").Apply(t.Context(), apply(document)); err != nil {
		t.Fatal(err)
	}
	ann := h.certified(t, "operate", "n2")
	var list struct {
		Servers []struct {
			Name          string
			Weight        int
			OperatorState string `json:"operator_state"`
		}
	}
	for _, c := range []struct{ action, body, state string }{
		{"drain", "", view.StateDraining}, {"maintenance", `{"wait": true, "wait_timeout": "5s"}`, view.StateMaintenance}, {"ready", "{}", view.StateReady}, {"weight", `{"weight": 7}`, view.StateReady},
	} {
		ann.read(t, "POST", "/v1/servers/web/b1:"+c.action, c.body, &list)
		if len(list.Servers) != 1 || list.Servers[0].OperatorState != c.state {
			t.Errorf("%s: %+v", c.action, list)
		}
	}
	ann.read(t, "GET", "/v1/servers?pool=web", "", &list)
	if len(list.Servers) != 1 || list.Servers[0].Weight != 7 {
		t.Errorf("%+v", list)
	}
}

func TestRefusalsOverHTTPHaveCauseAndRemedy(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann, guest := h.certified(t, "operate", "n1"), h.browser(t, "n1")
	before := h.submitted()
	for _, c := range []struct {
		who                       *browser
		status                    int
		words, method, path, body string
	}{
		{guest, 401, "Authorization: Bearer", "GET", "/v1/status", ""},
		{guest, 404, "there is no path", "GET", "/v2/status", ""},
		{ann, 404, "there is no path", "POST", "/pharos.v1.Peer/Submit", "{}"},
		{ann, 405, "does not support the method DELETE", "DELETE", "/v1/config", ""},
		{ann, 403, `needs the role \"admin\"`, "PUT", "/v1/config", document},
		{ann, 400, "no field colour: the fields are pool, node", "GET", "/v1/servers?colour=red", ""},
		{ann, 400, "wait must be true or false", "POST", "/v1/servers/web/b1:drain", `{"wait": "yes"}`},
		{ann, 400, "there is no field state", "POST", "/v1/servers/web/b1:drain", `{"state": "READY"}`},
		{ann, 400, "weight must be a whole number", "POST", "/v1/servers/web/b1:weight", `{"weight": 1.5}`},
		{ann, 400, "must be a duration", "POST", "/v1/node:drain", `{"deadline": 5}`},
		{ann, 400, "is not JSON", "POST", "/v1/node:drain", `deadline=5`},
		{ann, 400, "more than one", "POST", "/v1/node:drain", `{} {}`},
		{ann, 400, "takes no query", "POST", "/v1/node:drain?deadline=5s", ``},
		{ann, 400, "it must be the ETag", "PUT", "/v1/config", document},
		{ann, 404, "no server of that name", "POST", "/v1/servers/web/b9:drain", ""},
	} {
		header := []string{}
		if strings.Contains(c.words, "ETag") {
			header = []string{"If-Match", "latest"}
		}
		c.who.refused(t, c.status, c.words, c.method, c.path, c.body, header...)
	}
	if after := h.submitted(); after > before+1 { // the state machine itself refused the last one
		t.Errorf("%d refused requests reached the log", after-before)
	}
	admin := h.certified(t, "admin", "n1")
	problem := admin.refused(t, 400, "correct the faults", "PUT", "/v1/config", document+"colour: red\n")
	if len(problem.Faults) != 1 || problem.Faults[0].Line != 9 {
		t.Errorf("%+v", problem)
	}
	h.lead("")
	admin.refused(t, 503, "no leader", "PUT", "/v1/config", document)
	response, _ := admin.do(t, "GET", "/v1/config", "")
	if response.Header.Get("Pharos-Stale") == "" {
		t.Error("an answer that may be out of date does not say so")
	}
}

// What is not in the table cannot be reached, and so the whole service Peer cannot.
func TestTheOpenAPIDocumentHasEachPath(t *testing.T) {
	h := newTestCluster(t)
	_, text := h.browser(t, "n1").do(t, "GET", "/v1/openapi.json", "")
	var document struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	if err := json.Unmarshal([]byte(text), &document); err != nil {
		t.Fatal(err)
	}
	operations := 0
	for _, methods := range document.Paths {
		operations += len(methods)
	}
	total := 0
	for _, c := range calls.All {
		total += len(c.Routes)
	}
	if operations != total {
		t.Errorf("the OpenAPI document has %d operations, and there are %d: run \"make generate\"", operations, total)
	}
}

func TestATrialOverHTTP(t *testing.T) {
	h := newTestCluster(t, "n2")
	b := h.certified(t, "admin", "n2")
	var ignored any
	b.read(t, "PUT", "/v1/config", document, &ignored)
	var answer struct {
		Trial   struct{ State, Comment string }
		Changes []struct{ Fields []string }
	}
	b.refused(t, 412, "version", "PUT", "/v1/trial?for=1h", weighted(5), "If-Match", `"0"`)
	b.read(t, "PUT", "/v1/trial?for=1h&comment=power", weighted(5), &answer)
	if answer.Trial.State != view.TrialRunning {
		t.Errorf("it began with %+v", answer)
	}
	b.read(t, "GET", "/v1/trial", "", &answer)
	if answer.Trial.Comment != "power" || len(answer.Changes) != 1 || answer.Changes[0].Fields[0] != "weight: 1 -> 5" {
		t.Errorf("it is %+v", answer)
	}
	b.read(t, "POST", "/v1/trial:end", `{"keep": true}`, &answer)
	if answer.Trial.State != view.TrialKept {
		t.Errorf("it ended with %+v", answer)
	}
	b.refused(t, 409, "no configuration is on trial", "POST", "/v1/trial:end", "")
}

// A client that sends its request slowly, or not at all, does not keep others out.
func TestASlowClientHoldsNobodyUp(t *testing.T) {
	h := newTestCluster(t)
	slow, err := tls.Dial("tcp", h.members["n1"].address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{security.ProtoHTTP}})
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	if _, err := io.Copy(slow, bytes.NewReader([]byte("PUT /v1/config HTTP/1.1\r\nHost: n1\r\nContent-Length: 1000000\r\n\r\n"))); err != nil {
		t.Fatal(err)
	}
	// It has no certificate, so the node answers without waiting for the body.
	answer := make([]byte, 12)
	_ = slow.SetReadDeadline(time.Now().Add(patience))
	if _, err := io.ReadFull(slow, answer); err != nil || string(answer) != "HTTP/1.1 401" {
		t.Errorf("%s (%v)", answer, err)
	}
	if err := failed(t, func() error {
		_, err := h.client(t, "n1", "n1").Get(t.Context(), &pharosv1.GetRequest{Version: new(uint64(9))})
		return err
	}(), codes.NotFound); err.Code != codes.NotFound {
		t.Error(err)
	}
}
