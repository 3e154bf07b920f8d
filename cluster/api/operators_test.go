package api

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// operator returns a client with an operator's certificate.
func (h *testCluster) operator(t *testing.T, to string) *apiclient.Client {
	t.Helper()
	return h.operatorAs(t, "admin", to)
}

func (h *testCluster) operatorAs(t *testing.T, role, to string) *apiclient.Client {
	t.Helper()
	client, err := apiclient.DialDir(h.operatorDir(t, role), h.members[to].address, apiclient.Patient)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// client returns a client that connects to one member with the certificate of another.
func (h *testCluster) client(t *testing.T, as, to string) *apiclient.Client {
	t.Helper()
	client, err := apiclient.Dial(h.members[as].identity, h.members[to].address, apiclient.Patient)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// operatorDir returns a directory with a new certificate of the operator ann.
func (h *testCluster) operatorDir(t *testing.T, role string) string {
	t.Helper()
	contents, err := setup.NewOperator(h.members["n1"].dir, "ann", role, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, setup.OperatorFile), contents, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

// operatorConn returns a bare gRPC connection to n1, with an operator's certificate.
func (h *testCluster) operatorConn(t *testing.T, role string) *grpc.ClientConn {
	t.Helper()
	operator, err := security.LoadOperator(h.operatorDir(t, role))
	if err != nil {
		t.Fatal(err)
	}
	return h.conn(t, operator, "n1")
}

// Every call that is not listed here needs the role admin, also each new one.
func TestARoleAllowsSoMuch(t *testing.T) {
	view := []string{"Get", "Status", "Explain", "ExplainPath", "ExplainRemoval", "CompareRequests", "Routing", "Members", "ListServers", "ListFaults", "ListOperators", "ListCaches", "TopClients", "Connections", "Logs", "Activity", "WAFReport", "History", "ListAPITokens", "AuditLog", "GetTrial", "ListCertificates", "GetRegistry", "ListDenied"}
	operate := append([]string{"Drain", "Undrain", "OperateServers", "PurgeCache", "RenewCertificate", "AcceptRemoval", "Deny", "Allow"}, view...)
	h := newTestCluster(t, "n2")
	for role, allowed := range map[string][]string{"view": view, "operate": operate} {
		ann := h.operatorConn(t, role)
		for _, m := range pharosv1.Control_ServiceDesc.Methods {
			err := ann.Invoke(t.Context(), "/"+pharosv1.Control_ServiceDesc.ServiceName+"/"+m.MethodName, &emptypb.Empty{}, &emptypb.Empty{})
			refused := status.Code(err) == codes.PermissionDenied && strings.Contains(err.Error(), "pharos operator create --role")
			if refused == slices.Contains(allowed, m.MethodName) {
				t.Errorf("role %s, %s: %v", role, m.MethodName, err)
			}
		}
	}
	if _, err := setup.NewOperator(h.members["n1"].dir, "ann", "king", time.Hour); err == nil || !strings.Contains(err.Error(), "view, operate or admin") {
		t.Errorf("an unknown role: %v", err)
	}
}

// A comparison changes nothing, and must not help to find out a password.
func TestWhoMaySeeMayCompare(t *testing.T) {
	h := newTestCluster(t, "n2")
	const neighbor = "neighbors: [{name: tor, address: 10.0.0.1, asn: 1, local_asn: 2, nodes: [n1], med: 1, password: right}]\n"
	if _, err := h.client(t, "n1", "n1").Apply(t.Context(), apply(document+neighbor)); err != nil {
		t.Fatal(err)
	}
	ann := h.operatorAs(t, "view", "n1")
	for _, password := range []string{"right", "wrong"} {
		request := apply(document + strings.NewReplacer("right", password, "med: 1", "med: 2").Replace(neighbor))
		request.DryRun = true
		answer, err := ann.Apply(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		if c := answer.GetChanges(); len(c) != 1 || !slices.Equal(c[0].GetFields(), []string{"med: 1 -> 2"}) {
			t.Errorf("with the %s password: %v", password, c)
		}
		request.DryRun = false
		if _, err := ann.Apply(t.Context(), request); err == nil {
			t.Error("who may only see has changed the configuration")
		}
	}
}

func TestARevokedOperatorIsRefused(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann := h.operator(t, "n1")
	if _, err := ann.Members(t.Context(), &pharosv1.MembersRequest{}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.client(t, "n2", "n2").RevokeOperator(t.Context(), &pharosv1.RevokeOperatorRequest{Name: "ann"}); err != nil {
		t.Fatal(err)
	}
	var failure *apiclient.Error
	if _, err := ann.Members(t.Context(), &pharosv1.MembersRequest{}); !errors.As(err, &failure) || failure.Code != codes.PermissionDenied || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("on a connection that stands: %v", err)
	}
	if _, err := h.operator(t, "n1").Members(t.Context(), &pharosv1.MembersRequest{}); err != nil {
		t.Errorf("with a certificate that was made afterwards: %v", err)
	}
	if got := h.operators(t, "n2"); !slices.Equal(got, []string{"ann admin revoked", "ann admin"}) {
		t.Errorf("listed are %q", got)
	}
}

// A node whose clock is ahead of the leader's signs certificates that seem to be newer than the revocation.
func TestACertificateFromAClockThatIsAheadIsRevoked(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.fakeRaft.mu.Lock()
	h.fakeRaft.behind = time.Hour
	h.fakeRaft.mu.Unlock()
	ann := h.operator(t, "n2")
	if _, err := h.client(t, "n2", "n2").RevokeOperator(t.Context(), &pharosv1.RevokeOperatorRequest{Name: "ann"}); err != nil {
		t.Fatal(err)
	}
	if _, err := ann.Members(t.Context(), &pharosv1.MembersRequest{}); err == nil || !strings.Contains(err.Error(), "revoked") {
		t.Errorf("with the revoked certificate: %v", err)
	}
	if _, err := h.operator(t, "n1").Members(t.Context(), &pharosv1.MembersRequest{}); err != nil {
		t.Errorf("with a certificate that was made afterwards: %v", err)
	}
	if got := h.operators(t, "n2"); !slices.Equal(got, []string{"ann admin revoked", "ann admin"}) {
		t.Errorf("listed are %q", got)
	}
	state, _ := h.watch()
	if lacks, err := fsm.LacksState(fsm.Previous(), state); err != nil || len(lacks) > 0 {
		t.Errorf("the previous release cannot read %v, %v", lacks, err)
	}
}

// An administrator who mistypes a name must not believe that its owner is locked out.
func TestAnUnknownOperatorIsNotRevoked(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.operator(t, "n1")
	n2 := h.client(t, "n2", "n2")
	for name, want := range map[string]codes.Code{"anne": codes.NotFound, "Ann!": codes.InvalidArgument} {
		var failure *apiclient.Error
		_, err := n2.RevokeOperator(t.Context(), &pharosv1.RevokeOperatorRequest{Name: name})
		if !errors.As(err, &failure) || failure.Code != want {
			t.Errorf("%s: %v", name, err)
		}
		if want == codes.NotFound && !(strings.Contains(err.Error(), `did you mean "ann"?`) && strings.Contains(err.Error(), "--force")) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := n2.RevokeOperator(t.Context(), &pharosv1.RevokeOperatorRequest{Name: "anne", Force: true}); err != nil {
		t.Errorf("by force: %v", err)
	}
}

// A certificate that is missing in its node's list is known after its first use.
func TestAnOperatorIsKnownByUse(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann := h.operator(t, "n2")
	if err := os.RemoveAll(filepath.Join(security.Path(h.members["n1"].dir), "operators")); err != nil {
		t.Fatal(err)
	}
	if got := h.operators(t, "n1"); len(got) > 0 {
		t.Fatalf("listed are %q", got)
	}
	if _, err := ann.Members(t.Context(), &pharosv1.MembersRequest{}); err != nil {
		t.Fatal(err)
	}
	if got := h.operators(t, "n1"); !slices.Equal(got, []string{"ann admin"}) {
		t.Errorf("listed are %q", got)
	}
}

// operators lists the certificates that a node returns.
func (h *testCluster) operators(t *testing.T, node string) (all []string) {
	t.Helper()
	answer, err := h.client(t, node, node).ListOperators(t.Context(), &pharosv1.ListOperatorsRequest{})
	if err != nil || len(answer.GetUnasked()) > 0 {
		t.Fatal(answer, err)
	}
	for _, c := range answer.GetCertificates() {
		line := c.GetName() + " " + c.GetRole()
		if c.GetRevoked() {
			line += " revoked"
		}
		all = append(all, line)
	}
	return all
}
