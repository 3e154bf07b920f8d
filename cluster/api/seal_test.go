package api

import (
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/credential"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func mustSeal(t *testing.T, c *apiclient.Client, owner, value string) string {
	t.Helper()
	answer, err := c.Seal(t.Context(), &pharosv1.SealRequest{Value: value, Owner: owner})
	if err != nil {
		t.Fatal(err)
	}
	return answer.GetSealed()
}

// checkedWith returns a document whose pool has a Secret and a credential.
func checkedWith(pool, password, header string) string {
	return `pools:
  - {name: ` + pool + `-cache, health_check: {redis: {password: "` + password + `"}}, servers: [{name: a, address: "10.0.21.2:6379"}]}
  - {name: ` + pool + `, health_check: {http: /, headers: {X-Key: "` + header + `"}}, servers: [{name: a, address: "10.0.21.2:80"}]}
`
}

func TestASealedValueShowsNoDriftInAnyStepOfARotation(t *testing.T) {
	h := newTestCluster(t, "n2")
	admin, secret := h.client(t, "n1", "n1"), newCredential()
	sealed := mustSeal(t, admin, "", secret)
	mustApply(t, admin, apply(checkedWith("app", sealed, sealed)))
	before := h.members["n1"].identity.GitOpener(h.replicated(), "") // It reads its keys once, as a thief would.
	if text, err := before(sealed); text != secret || stores(t, h.replicated(), secret) || stores(t, h.replicated(), sealed) {
		t.Fatalf("the value does not open, or the state has it: %v", err)
	}
	if _, err := admin.Rotate(t.Context(), &pharosv1.RotateRequest{Secret: string(fsm.ClusterKey)}); err != nil {
		t.Fatal(err)
	}
	for h.replicated().Rotation != nil {
		_, err := admin.Seal(t.Context(), &pharosv1.SealRequest{Value: secret})
		failed(t, err, codes.FailedPrecondition, "replacing its key")
		h.takePart(t)
		changesNothing(t, admin, checkedWith("app", sealed, sealed), checkedWith("app", secret, secret))
	}
	later := mustSeal(t, admin, "", secret)
	changesNothing(t, admin, checkedWith("app", sealed, later))
	if _, err := before(later); err == nil {
		t.Error("the keys from before the rotation open a value from after it")
	}
}

func TestASealedValueIsOnlyForItsOwner(t *testing.T) {
	h := newTestCluster(t)
	admin := h.client(t, "n1", "n1")
	const grants = "owners: [{name: shop, networks: [10.0.21.0/24]}, {name: blog, networks: [10.0.21.0/24]}]\n"
	mustApply(t, admin, apply(grants+checkedWith("app", "a", "b")))
	owners, values := []string{"", "shop", "blog"}, map[string]string{}
	for _, owner := range owners {
		values[owner] = mustSeal(t, admin, owner, newCredential())
	}
	for _, owner := range owners {
		of := func(password, header string) *pharosv1.ApplyRequest {
			request := apply(checkedWith("app"+owner, password, header))
			if request.Owner = owner; owner == "" {
				request.Document = append(request.Document, grants...)
			}
			return request
		}
		mustApply(t, admin, of(values[owner], values[owner]))
		for _, other := range owners {
			for _, request := range []*pharosv1.ApplyRequest{of(values[other], values[owner]), of(values[owner], values[other])} {
				if _, err := admin.Apply(t.Context(), request); (err == nil) != (other == owner) {
					t.Errorf("%q with a value of %q: %v", owner, other, err)
				}
			}
		}
	}
	if _, err := admin.Set(t.Context(), &pharosv1.SetRequest{Owner: "shop", Path: "pools.appshop.health_check.headers.X-Key", Value: new(mustSeal(t, admin, "shop", newCredential()))}); err != nil {
		t.Errorf("set: %v", err)
	}
	_, err := admin.Seal(t.Context(), &pharosv1.SealRequest{Owner: "nobody", Value: "a"})
	failed(t, err, codes.NotFound, "has no grant")
}

func TestAnOlderMemberRefusesSealingButNoRotation(t *testing.T) {
	h := newTestCluster(t, "n2")
	admin := h.client(t, "n1", "n1")
	// That build has this opener, and must not take the value for a password in clear text.
	sealed := h.members["n1"].identity.SealForGit(fsm.State{}, "", newCredential())
	if _, err := h.members["n1"].identity.OpenSecret(credential.Purpose, sealed); err == nil || !(credential.Credential{Text: sealed}).Sealed() {
		t.Errorf("%s does not look like a secret of another cluster", sealed)
	}
	h.runsOlder(t, "n2")
	_, err := h.client(t, "n2", "n1").Rotate(t.Context(), &pharosv1.RotateRequest{Secret: string(fsm.ClusterKey)})
	for err == nil && h.replicated().Rotation != nil {
		err = h.members["n1"].server.RunStep(t.Context(), h.members["n1"].identity.Rotate)
		if runs := h.replicated().Rotation; err == nil && runs != nil {
			_, err = fakeCluster{h.fakeRaft, "n1"}.Submit(t.Context(), fsm.Command{StepRotation: &fsm.StepRotation{ID: runs.ID, Node: "n2", Step: runs.Done["n1"]}})
		}
	}
	if err != nil || len(h.replicated().Keys) > 0 {
		t.Fatalf("the rotation has left the keys %v: %v", h.replicated().Keys, err)
	}
	h.lead("n2") // The simulated store does not ask what the members can read.
	_, err = admin.Seal(t.Context(), &pharosv1.SealRequest{Value: newCredential()})
	failed(t, err, codes.FailedPrecondition, "n2 runs an older build", "upgrade n2")
}

func TestAPlaceholderIsRefusedOnEveryPath(t *testing.T) {
	h := newTestCluster(t)
	admin := h.client(t, "n1", "n1")
	mustApply(t, admin, apply(checkedWith("app", "a", "b")))
	rest := h.with(t, h.issue(t, "deploy", "admin"), "n1")
	for _, text := range []string{"${BGP_PASSWORD}", "${env:PHAROS_VAR_A}", "${file:a}"} {
		rest.refused(t, http.StatusBadRequest, "error", "PUT", "/v1/config", checkedWith("app", text, "b"))
		rest.refused(t, http.StatusBadRequest, "error", "PUT", "/v1/config", checkedWith("app", "a", text))
		for _, path := range []string{"pools.app-cache.health_check.redis.password", "pools.app.health_check.headers.X-Key"} {
			_, err := admin.Set(t.Context(), &pharosv1.SetRequest{Path: path, Value: &text})
			if answer, ok := err.(*apiclient.Error); !ok || !strings.Contains(answer.FieldErrors.Error(), "has a placeholder") {
				t.Errorf("%s %s: %v", path, text, err)
			}
		}
	}
}

// With its clear text in a condition, a comparison of requests would tell whether a guess is right.
func TestViewGetsNoSecretIntoAConfiguration(t *testing.T) {
	h := newTestCluster(t)
	admin, secret := h.client(t, "n1", "n1"), newCredential()
	sealed := mustSeal(t, admin, "", secret)
	if _, err := h.operatorAs(t, "view", "n1").Seal(t.Context(), &pharosv1.SealRequest{Value: secret}); codeOf(err) != codes.PermissionDenied {
		t.Errorf("view seals a guess: %v", err)
	}
	// A context without a caller has no role.
	cfg, err := h.members["n1"].server.configureService.Preparer.Requested(t.Context(), apply(checkedWith("app", "a", sealed)))
	if err == nil {
		cfg, err = h.members["n1"].identity.OpenConfig(cfg)
	}
	if err != nil || stores(t, cfg, secret) {
		t.Errorf("the configuration has the secret: %v", err)
	}
}
