package main

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
)

func TestRotateCommands(t *testing.T) {
	nodes := runs(t, 2)
	for _, secret := range []string{"gossip-key", "ca", "secrets"} {
		stdout, stderr, code := pharos(t, "", secret, "rotate", "-o", "json", "--dir", nodes[1].dir)
		var view struct {
			Rotated string
			Members []string
		}
		if err := json.Unmarshal([]byte(stdout), &view); err != nil || code != 0 || view.Rotated != secret || !slices.Equal(view.Members, []string{"n1", "n2"}) {
			t.Errorf("%s: exit code %d, %s%s", secret, code, stdout, stderr)
		}
		for _, line := range []string{"n1 has received the new key\n", "n2 uses the new key\n", "n1 has deleted the old key\n"} {
			if strings.Count(stderr, line) != 1 {
				t.Errorf("%s does not say once %q: %s", secret, line, stderr)
			}
		}
		if _, stderr, code := pharos(t, "", secret, "rotate", "--wait-timeout", "0s", "--dir", nodes[1].dir); code != cli.ExitUsage || !strings.Contains(stderr, "--wait-timeout 0s") {
			t.Errorf("%s with no time: exit code %d, %s", secret, code, stderr)
		}
	}
	testGrace(t, nodes[0])
	nodes[1].stop()
	nodes[0].await(t, "the death of n2", func(v views.Status) bool { return len(v.Members) == 2 && !v.Members[1].Alive })
	for _, secret := range []string{"gossip-key", "ca", "secrets"} {
		if _, stderr, code := pharos(t, "", secret, "rotate", "--dir", nodes[0].dir); code != cli.ExitFailed || !strings.Contains(stderr, "from n2; nothing was changed: start n2") {
			t.Errorf("%s without n2: exit code %d, %s", secret, code, stderr)
		}
	}
}

// Rotate begins a rotation, and then refuses the caller as a node does after the last step has revoked its token.
func (c *control) Rotate(_ context.Context, r *pharosv1.RotateRequest) (*pharosv1.RotateResponse, error) {
	if r.GetId() != "" {
		return nil, status.Error(codes.Unauthenticated, "the token was revoked")
	}
	return &pharosv1.RotateResponse{Id: "r1", Members: []*pharosv1.RotationMember{{Name: "n1"}}}, nil
}

func TestARotationThatEndsTheCallersTokenIsNoFailure(t *testing.T) {
	dir, _ := founded(t)
	if _, stderr, code := pharos(t, "", "ca", "rotate", "--grace", "0s", "--dir", dir); code != cli.ExitUncertain || !strings.Contains(stderr, "the rotation goes on") {
		t.Errorf("exit code %d: %s", code, stderr)
	}
}

// Operators are told of, and get time for new certificates. The time can be ended.
func testGrace(t *testing.T, n1 *live) {
	t.Helper()
	rotate := func(args ...string) (string, string, int) {
		return pharos(t, "", append([]string{"ca", "rotate", "--dir", n1.dir}, args...)...)
	}
	ann := t.TempDir()
	n1.must(t, "", "operator", "create", "ann", "--role", "admin", "--out", filepath.Join(ann, "operator.pem"))
	if _, stderr, code := rotate(); code != cli.ExitFailed || !strings.Contains(stderr, "these operators become invalid when the old CA is retired: ann;") || !strings.Contains(stderr, "--grace 168h") {
		t.Fatalf("without --grace: exit code %d, %s", code, stderr)
	}
	if stdout, stderr, code := rotate("--grace", "10h"); code != 0 || !strings.Contains(stdout, "All members trust the new CA") {
		t.Fatalf("with a grace: exit code %d, %s%s", code, stdout, stderr)
	}
	if both := n1.must(t, "", "ca"); strings.Count(both, "BEGIN CERTIFICATE") != 2 {
		t.Errorf("pharos ca gives\n%s", both)
	}
	bob := t.TempDir()
	n1.must(t, "", "operator", "create", "bob", "--role", "admin", "--out", filepath.Join(bob, "operator.pem"))
	as := func(dir string) (string, int) {
		_, stderr, code := pharos(t, "", "member", "list", "--dir", dir, "--address", n1.address)
		return stderr, code
	}
	for _, dir := range []string{ann, bob} {
		if stderr, code := as(dir); code != 0 {
			t.Errorf("an operator is refused during the grace: %s", stderr)
		}
	}
	var list struct{ Certificates []struct{ Until *time.Time } }
	if err := json.Unmarshal([]byte(n1.must(t, "", "operator", "list", "-o", "json")), &list); err != nil || len(list.Certificates) != 2 {
		t.Fatalf("%+v, %v", list, err)
	}
	if left := time.Until(*list.Certificates[0].Until); left > 10*time.Hour || time.Until(*list.Certificates[1].Until) < 24*time.Hour {
		t.Errorf("the certificate of ann ends in %v, and the list is %+v", left, list)
	}
	if stdout, stderr, code := rotate("--grace", "0s"); code != 0 || !strings.Contains(stdout, "trust only that CA") {
		t.Fatalf("the grace ended: exit code %d, %s%s", code, stdout, stderr)
	}
	if stderr, code := as(ann); code != cli.ExitFailed || !strings.Contains(stderr, "create another one on a node with pharos operator create") {
		t.Errorf("ann's certificate after the end: exit code %d, %s", code, stderr)
	}
	if stderr, code := as(bob); code != 0 {
		t.Errorf("bob's certificate after the end: %s", stderr)
	}
}

// A backup from before a rotation can be restored, and so can one from after it. Both open the secrets
// that they have.
func TestBackupsAroundARotation(t *testing.T) {
	n1 := runs(t, 1)[0]
	secret := `neighbors: [{name: tor, address: 127.0.0.1, port: 1, asn: 65000, local_asn: 65001, nodes: [n1], password: hidden}]`
	n1.must(t, secret, "apply", "-f", "-", "--wait")
	dir := t.TempDir()
	passphrase := filepath.Join(dir, "passphrase")
	if err := os.WriteFile(passphrase, []byte("correct horse"), 0o600); err != nil {
		t.Fatal(err)
	}
	files := []string{filepath.Join(dir, "before"), filepath.Join(dir, "after")}
	n1.must(t, "", "backup", files[0], "--passphrase-file", passphrase)
	for _, kind := range []string{"gossip-key", "ca", "secrets"} {
		n1.must(t, "", kind, "rotate")
	}
	n1.must(t, "", "backup", files[1], "--passphrase-file", passphrase)
	n1.stop()
	for _, file := range files {
		again := &live{dir: filepath.Join(t.TempDir(), "data"), address: newAddress()}
		again.must(t, "", "restore", file, "--passphrase-file", passphrase, "--name", "new", "--address", again.address)
		again.start(t)
		again.await(t, "the restored node to lead", voters(1))
		if out := again.must(t, secret, "apply", "-f", "-", "--wait", "-o", "json"); !strings.Contains(out, `"changes": []`) {
			t.Errorf("%s: the same password is a change: %s", filepath.Base(file), out)
		}
		again.must(t, document(1), "apply", "-f", "-", "--wait")
		again.stop()
	}
}

// A node was away so long that it was removed, and the cluster has replaced all that the node knows of it.
// One command brings the node back.
func TestANodeComesBackAfterRotations(t *testing.T) {
	nodes := runs(t, 3)
	nodes[2].stop()
	nodes[0].must(t, "", "member", "remove", "n3")
	nodes[0].rekeyed(t, nodes[2].keys(t))
	nodes[0].must(t, "", "ca", "rotate")
	nodes[2].must(t, "", "recover", nodes[0].address, "--token", nodes[0].token(t))
	nodes[2].start(t)
	nodes[2].await(t, "its part in the cluster", voters(3))
	nodes[2].must(t, document(7), "apply", "-f", "-", "--wait")
}
