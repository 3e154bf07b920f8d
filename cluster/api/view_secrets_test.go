package api

import (
	"fmt"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/config/diag"
)

func withRules(rules string) string {
	return fmt.Sprintf(`vips: [{name: web, addresses: [198.51.100.1]}]
listeners:
  - name: http
    vip: web
    port: 80
    protocol: http
    waf: {rules: %q}
    routes: [{name: a, path: /a, split: [{pool: web, weight: 1}, {pool: next, weight: 1}], waf: {rules: %[1]q}}]
pools:
  - {name: web, servers: [{name: b1, address: "10.0.21.2:8080"}]}
  - {name: next, servers: [{name: b2, address: "10.0.21.3:8080"}]}
`, rules)
}

func scannerRule(token string) string {
	return `SecRule REQUEST_HEADERS:X-Scanner "@streq ` + token + `" "id:1,phase:1,allow"`
}

func dryRun(document string) *pharosv1.ApplyRequest {
	request := apply(document)
	request.DryRun = true
	return request
}

func TestOnlyAdminsReadATokenInTheRulesOfTheWAF(t *testing.T) {
	h := newTestCluster(t)
	admin, view := h.operator(t, "n1"), h.operatorAs(t, "view", "n1")
	first, second := newCredential(), newCredential()
	mustApply(t, admin, apply(withRules(`SecAction "id:7,pass"`)))
	mustApply(t, admin, apply(withRules(scannerRule(first))))
	mustApply(t, admin, apply(withRules(scannerRule(second))))
	exported, err := view.Document(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	changesNothing(t, admin, withRules(scannerRule(second)), string(exported))

	// The sealed rules stay hidden in a field where their clear text would be shown.
	_, rest, _ := strings.Cut(string(exported), credential.SealedPrefix)
	sealed := credential.SealedPrefix + strings.TrimRight(strings.Fields(rest)[0], `"',}`)
	moved := strings.Replace(withRules(sealed), "path: /a,", `path: /a, headers: [{name: Accept, value: "`+sealed+`"}],`, 1)
	shown := viewed(t, view, 1, 2, 3) + fmt.Sprint(mustApply(t, view, dryRun(moved)))
	if strings.Contains(shown, first) || strings.Contains(shown, second) || !strings.Contains(shown, "id:7") {
		t.Errorf("view gets\n%s", shown)
	}

	weight := &pharosv1.SetRequest{Path: "listeners.http.routes.a.split.next.weight", Value: new("2")}
	if _, err := h.operatorAs(t, "operate", "n1").Set(t.Context(), weight); err != nil {
		t.Fatal(err)
	}
	if stored := h.replicated().Snapshot.Config; stored.HasSealedCredentials() || !stores(t, stored, second) {
		t.Errorf("the previous release cannot run\n%s", stored.Excerpt())
	}
}

func TestViewCannotOpenACredentialAsRules(t *testing.T) {
	h := newTestCluster(t)
	mustApply(t, h.operator(t, "n1"), apply(withRules("")))
	sealed := h.members["n1"].identity.SealSecret(credential.Purpose, "# harmless")
	_, err := h.operatorAs(t, "view", "n1").Apply(t.Context(), dryRun(withRules(sealed)))
	if err == nil || strings.Contains(fmt.Sprintf("%v %+v", err, err), "harmless") {
		t.Errorf("got %v", err)
	}
}

// The WAF quotes parts of a rule, and a document of the role view can have any sealed credential as its rules.
func TestErrorsDoNotQuoteSealedRules(t *testing.T) {
	identity, secret := newTestCluster(t).members["n1"].identity, newCredential()
	quoting := func(c config.Config) diag.FieldErrors {
		return diag.FieldErrors{{Path: "listeners[0].waf.rules", Message: "unknown operator " +
			strings.Fields(c.Listeners[0].WAF.Rules)[3]}}
	}
	document := withRules(identity.SealSecret(credential.Purpose, scannerRule(secret)))
	_, err := config.ParseWith(identity.OpenSecret, "f", []byte(document), quoting)
	if err == nil || strings.Contains(err.Error(), secret) || !strings.Contains(err.Error(), "its content is not valid here") {
		t.Errorf("got %v", err)
	}
}

func TestTheDiffOfViewNeverOverlooksAChangedSecretSilently(t *testing.T) {
	h := newTestCluster(t)
	admin, view := h.client(t, "n1", "n1"), h.operatorAs(t, "view", "n1")
	password, key := newCredential(), newCredential()
	mustApply(t, admin, apply(checkedWith("app", password, key)))
	exported, err := view.Document(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seal := func(text string) string { return mustSeal(t, admin, "", text) }
	for name, tt := range map[string]struct {
		document string
		changes  int
		warns    bool
	}{
		"exported":           {document: string(exported)},
		"sealed again":       {document: checkedWith("app", seal(password), seal(key))},
		"another password":   {document: checkedWith("app", seal(newCredential()), seal(key)), changes: 1},
		"another credential": {document: checkedWith("app", seal(password), seal(newCredential())), changes: 1},
		"a right guess":      {document: checkedWith("app", password, key), warns: true},
		"a wrong guess":      {document: checkedWith("app", newCredential(), newCredential()), warns: true},
	} {
		answer := mustApply(t, view, dryRun(tt.document))
		if len(answer.GetChanges()) != tt.changes || strings.Contains(fmt.Sprint(answer.GetWarnings()), "not compared") != tt.warns {
			t.Errorf("%s: %v", name, answer)
		}
	}
}
