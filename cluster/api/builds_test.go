package api

import (
	"maps"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

const upgradeFirst = "upgrade to " + compat.PreviousRelease + " first"

// olderBuild returns the vocabulary of a build that may share the cluster, but supports no record of certificates,
// no sealed credentials and no keys for "secrets seal".
func olderBuild() vocab.Vocabulary {
	v := maps.Clone(fsm.Previous())
	maps.DeleteFunc(v, func(path string, _ vocab.Term) bool {
		return path == "credentials" || strings.Contains(path, ".enroll") || strings.HasPrefix(path, "state.trust")
	})
	v["command.put_keys.kind"] = `text words:"ticket cookie acme"`
	return v
}

// runsOlder makes a member's heartbeats name olderBuild. If the member were asked about that fingerprint, it would
// answer for this build, so all members learn the vocabulary first, from the registration of a node that never joins.
func (h *testCluster) runsOlder(t *testing.T, name string) {
	t.Helper()
	for _, m := range h.members {
		if err := m.server.builds.Register("absent", olderBuild().Lines()); err != nil {
			t.Fatal(err)
		}
	}
	h.runs(name, olderBuild().Fingerprint())
}

// A joining node sends what it can read, and is refused if that is not enough.
func TestWhoCannotReadTheLogMayNotJoin(t *testing.T) {
	h := newTestCluster(t, "n2")
	lacks := func(v vocab.Vocabulary) ([]string, error) {
		return fsm.Lacks(v, fsm.New(), fsm.Command{Enroll: &fsm.Enroll{}})
	}
	n1 := h.members["n1"].server
	if err := n1.MayJoin(t.Context(), "n2", lacks); err != nil {
		t.Errorf("a node of this build is refused: %v", err)
	}
	older := &pharosv1.RegisterRequest{Name: "n2", ControlAddress: h.members["n2"].address, Reads: olderBuild().Lines()}
	if _, err := h.peer(t, "n2", "n1").Register(t.Context(), older); err != nil {
		t.Fatal(err) // it has its vote
	}
	n1.builds.ReadsTrust(t.Context()) // This reads the last heartbeat, which is still from the node's earlier process.
	err := n1.MayJoin(t.Context(), "n2", lacks)
	if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), "install the build of the other members") {
		t.Errorf("got %v", err)
	}
}

func TestPeersTellWhatTheyRead(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.runs("n2", 7)
	if !h.members["n1"].server.builds.ReadsTrust(t.Context()) {
		t.Error("n1 has not learned that n2 reads what this build reads")
	}
}

func TestANodeThatIsTooOldCannotJoin(t *testing.T) {
	h := newTestCluster(t, "n2")
	_ = fakeCluster{h.fakeRaft, "n1"}.RemoveVoter(t.Context(), "n2")
	h.runs("n2", 0)
	_, err := h.peer(t, "n2", "n1").Register(t.Context(), &pharosv1.RegisterRequest{Name: "n2", ControlAddress: h.members["n2"].address})
	if status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), upgradeFirst) || len(fakeCluster{h.fakeRaft, "n1"}.Voters()) != 1 {
		t.Errorf("got %v", err)
	}
	if err := h.members["n1"].server.CanRead(t.Context(), h.replicated(), fsm.Command{EndDrill: &fsm.EndDrill{}}); err != nil {
		t.Errorf("the refused node blocks changes: %v", err)
	}
}

func TestALeaderThatIsTooOldBlocksOnlyChanges(t *testing.T) {
	h := newTestCluster(t, "n2")
	client := h.client(t, "n2", "n2")
	mustApply(t, client, apply(document))
	h.gossip.set(peers.Member{Name: "n1", Alive: true}) // Unreadable metadata says nothing about the build.
	mustApply(t, client, apply(weighted(2)))
	h.runs("n1", 0)
	_, err := client.Apply(t.Context(), apply(weighted(3)))
	failed(t, err, codes.FailedPrecondition, "n1", upgradeFirst)
	answer, err := client.Status(t.Context(), &pharosv1.StatusRequest{})
	if err != nil || answer.GetVersion() != 2 || !strings.Contains(strings.Join(answer.GetNode().GetWarnings(), ""), upgradeFirst) {
		t.Errorf("the status is %v, %v", answer, err)
	}
	h.runs("n1", fsm.Previous().Fingerprint())
	mustApply(t, client, apply(weighted(3)))
}
