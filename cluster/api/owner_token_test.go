package api

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

// Package node tries each call with an owner's token. These are the ways around the calls.
func TestAnOwnersTokenOverHTTPAndForMetrics(t *testing.T) {
	h := newTestCluster(t, "n2")
	admin := h.client(t, "n1", "n2")
	create := &pharosv1.CreateAPITokenRequest{Name: "deploy", Role: "operate", Owner: "shop"}
	_, err := admin.CreateAPIToken(t.Context(), create)
	failed(t, err, codes.NotFound, `owner "shop" has no grant`)
	if _, err := admin.Apply(t.Context(), apply(document+"\nowners: [{name: shop}, {name: blog}]\n")); err != nil {
		t.Fatal(err)
	}
	_, err = admin.Status(t.Context(), &pharosv1.StatusRequest{Owner: "shpo"})
	failed(t, err, codes.NotFound, `did you mean "shop"`)
	made, err := admin.CreateAPIToken(t.Context(), create)
	if err != nil || made.GetDetails().GetOwner() != "shop" {
		t.Fatal(made, err)
	}

	script := h.with(t, made.GetToken(), "n2")
	for _, path := range []string{"/ui/session", "/v1/status", "/v1/status?owner=shop"} {
		var answer struct{ Owner string }
		if script.read(t, "GET", path, "", &answer); answer.Owner != "shop" {
			t.Errorf("%s is for owner %q", path, answer.Owner)
		}
	}
	script.refused(t, http.StatusForbidden, "acts only for owner shop", "GET", "/v1/watch?owner=blog", "")
	script.refused(t, http.StatusForbidden, "concerns the whole cluster", "POST", "/v1/node:drain", "")
	script.refused(t, http.StatusForbidden, "--owner shop --role admin", "PUT", "/v1/config", document)
	if err := h.members["n2"].server.CheckToken("Bearer " + made.GetToken()); err == nil || !strings.Contains(err.Error(), "the metrics cover the whole cluster") {
		t.Errorf("the metrics: %v", err)
	}

	// A caller without the right to act for the blog leaves no record in the blog's log.
	for owner, want := range map[string]bool{"shop": true, "blog": false} {
		log, err := admin.AuditLog(t.Context(), &pharosv1.AuditLogRequest{Owner: owner, Outcome: "refused"})
		if err != nil || len(log.GetRecords()) > 0 != want {
			t.Errorf("the refusals of %s: %v, %v", owner, log, err)
		}
	}
}
