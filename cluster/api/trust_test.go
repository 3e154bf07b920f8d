package api

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
)

// remove has the leader remove a member. Nothing here carries out the rotations, so it does not wait for them.
func (h *testCluster) remove(t *testing.T, name string) {
	t.Helper()
	if _, err := h.members["n1"].server.Expel(t.Context(), &pharosv1.ExpelRequest{Name: name}); err != nil {
		t.Fatal(err)
	}
}

// raftPair returns both ends of a connection for Raft.
func raftPair(t *testing.T, from, to *security.Identity) (dialed, accepted net.Conn) {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", to.ServerTLS())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	shaken := make(chan error, 1)
	go func() {
		var err error
		if accepted, err = listener.Accept(); err == nil {
			err = accepted.(*tls.Conn).Handshake()
		}
		shaken <- err
	}()
	if dialed, err = from.DialRaft(t.Context(), to.Name(), listener.Addr().String(), patience); err != nil {
		t.Fatal(err)
	}
	if err := <-shaken; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = dialed.Close(), accepted.Close() })
	return dialed, accepted
}

func passes(from, to net.Conn) error {
	if _, err := from.Write([]byte{1}); err != nil {
		return err
	}
	_, err := to.Read(make([]byte, 1))
	return err
}

func TestOpenConnectionsEndWithARemoval(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	n1, n3 := h.members["n1"], h.members["n3"]
	fromN3, in := raftPair(t, n3.identity, n1.identity)
	out, atN3 := raftPair(t, n1.identity, n3.identity)
	in, out = n1.server.Vet(in, false), n1.server.Vet(out, true)

	// Half of a removal: the cluster may need the node's vote for the other half.
	h.mu.Lock()
	h.late = func(fsm.Command) error { h.leader, h.late = "n2", nil; return nil }
	h.mu.Unlock()
	if _, err := n1.server.Expel(t.Context(), &pharosv1.ExpelRequest{Name: "n3"}); err == nil {
		t.Fatal("n1 has finished the removal, although it no longer leads")
	}
	if err := errors.Join(passes(fromN3, in), passes(out, atN3)); err != nil {
		t.Fatalf("while n3 has its vote: %v", err)
	}

	// The next leader does the rest.
	if err := h.members["n2"].server.FinishRemoval(t.Context()); err != nil {
		t.Fatal(err)
	}
	if state, _ := h.watch(); state.Rotation == nil || state.Rotation.Secret != fsm.GossipKey {
		t.Errorf("the rotation is %+v", state.Rotation)
	}
	if passes(fromN3, in) == nil || passes(out, atN3) == nil {
		t.Error("a connection with the removed node still works")
	}
}

func TestANodeThatWasAwayAsksWhoHasJoined(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	removed := h.members["n3"]
	h.remove(t, "n3")
	h.fallBehind("n2", 1<<30)
	h.join(t, "n4")
	away := h.members["n2"]
	for _, c := range []struct {
		from *security.Identity
		want bool
	}{{h.members["n4"].identity, true}, {removed.identity, false}, {renamed(t, removed, "n4"), false}, {renamed(t, removed, "n1"), false}} {
		dialed, accepted := raftPair(t, c.from, away.identity)
		if err := passes(dialed, away.server.Vet(accepted, false)); (err == nil) != c.want {
			t.Errorf("%s with the key %s: %v", c.from.Name(), c.from.Key(), err)
		}
	}
}

// renamed returns an identity with another name from a member's files, as "pharos restore" makes one.
func renamed(t *testing.T, m *member, name string) *security.Identity {
	t.Helper()
	files, err := security.ClusterFiles(m.dir)
	if err != nil {
		t.Fatal(err)
	}
	identity, err := security.Adopt(t.TempDir(), name, files)
	if err != nil {
		t.Fatal(err)
	}
	return identity
}

func TestTheRecordHoldsBeforeTheLogIsRead(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	h.remove(t, "n3")
	state, _ := h.watch()
	if err := h.members["n2"].identity.KeepTrust(state.Trust); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	h.lags["n2"] = &lag{fsm.New(), 1 << 30}
	h.mu.Unlock()
	for _, c := range []struct {
		as   *security.Identity
		want codes.Code
	}{
		{h.members["n1"].identity, codes.OK},
		{h.members["n2"].identity, codes.OK},
		{h.members["n3"].identity, codes.PermissionDenied},
		{renamed(t, h.members["n3"], "n1"), codes.PermissionDenied},
		{renamed(t, h.members["n3"], "n2"), codes.PermissionDenied},
	} {
		if _, err := pharosv1.NewPeerClient(h.conn(t, c.as, "n2")).NodeStatus(t.Context(), &pharosv1.NodeStatusRequest{}); status.Code(err) != c.want {
			t.Errorf("%s with the key %s: %v, want %v", c.as.Name(), c.as.Key(), err, c.want)
		}
	}
}

func TestARemovalDuringAnUpgradeIsFinishedAfterIt(t *testing.T) {
	h := newTestCluster(t, "n2", "n3", "n4")
	n1 := h.members["n1"]
	finish := func(ctx context.Context) fsm.State {
		if err := n1.server.FinishRemoval(ctx); err != nil {
			t.Fatal(err)
		}
		return h.replicated()
	}
	h.runsOlder(t, "n2")
	answer, err := h.client(t, "n1", "n1").RemoveMember(t.Context(), &pharosv1.RemoveMemberRequest{Name: "n3"})
	if err != nil || !strings.Contains(answer.GetPending(), "upgrade all members") {
		t.Fatalf("%v, %v", answer, err)
	}
	if lacks, err := fsm.LacksState(olderBuild(), finish(t.Context())); err != nil || len(lacks) > 0 {
		t.Fatalf("the older build cannot read %v: %v", lacks, err)
	}
	h.reach("n3", 2)
	if parting, err := h.members["n3"].server.LeftBehind(t.Context(), "n1", n1.address); parting == nil || !parting.Removed {
		t.Errorf("n3 is not told: %+v, %v", parting, err)
	}
	h.runs("n2", compat.OwnBuild())
	if state := finish(t.Context()); state.Trust == nil || len(state.Trust.Nodes) != 3 || !state.Rekeying() {
		t.Errorf("after the upgrade: %+v, %+v", state.Trust, state.Rekey)
	}
}

func TestTheLastOlderMemberCanBeRemovedWhole(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	h.runsOlder(t, "n3")
	h.remove(t, "n3")
	if state, _ := h.watch(); state.Trust == nil {
		t.Error("there is no record")
	}
}

func TestTheLeaderRestoresARecordThatARecoveryHasLost(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	n1 := h.members["n1"]
	h.remove(t, "n3")
	before, _ := h.watch()
	if err := n1.identity.KeepTrust(before.Trust); err != nil {
		t.Fatal(err)
	}
	h.mu.Lock()
	h.state.Trust, h.state.Rekey, h.state.Members = nil, fsm.Rekey{}, map[string]fsm.Member{"n1": before.Members["n1"]}
	h.mu.Unlock()
	if _, err := n1.server.ShareCertificates(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	after, _ := h.watch()
	if after.Trust == nil || after.Trust.Version <= before.Trust.Version || len(after.Trust.Nodes) != 1 || !after.Rekeying() {
		t.Errorf("the record is %+v, and was %+v", after.Trust, before.Trust)
	}
}
