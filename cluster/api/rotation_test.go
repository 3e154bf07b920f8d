package api

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// A node that was restarted during a rotation said that it had ended, before it had read its log.
func TestOnlyANodeThatIsUpToDateSaysThatARotationHasEnded(t *testing.T) {
	h := newHouse(t)
	client := h.client(t, "n1", "n1")
	for _, leader := range []string{"", "n1"} {
		h.lead(leader)
		answer, err := client.Rotate(t.Context(), &pharosv1.RotateRequest{Id: "unknown"})
		if err != nil || answer.GetDone() != (leader != "") {
			t.Errorf("with the leader %q, the answer is %v, %v", leader, answer, err)
		}
	}
}

// The member n2 prepares a change with the old key. Before it arrives, the leader has finished its part and deleted
// that key.
func TestAChangeThatARotationOvertakesIsTaken(t *testing.T) {
	h := newHouse(t, "n2")
	client := h.client(t, "n1", "n1")
	if _, err := client.Apply(t.Context(), apply(documentOf(certificate(t, "api")))); err != nil {
		t.Fatal(err)
	}
	leader := h.members["n1"].server.cluster
	prepared := leader.State().Snapshot.Config
	if _, err := client.Rotate(t.Context(), &pharosv1.RotateRequest{Secret: string(fsm.ClusterKey)}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"n1", "n2", "n1", "n2", "n1"} {
		if m := h.members[name]; m.server.TakePart(t.Context(), m.identity.Rotate) != nil {
			t.Fatalf("%s cannot take part in %+v", name, leader.State().Rotation)
		}
	}
	if _, err := h.members["n1"].identity.OpenConfig(prepared); err == nil {
		t.Fatal("the leader still has the old key")
	}
	result, err := h.members["n2"].server.submit(t.Context(), fsm.Command{By: "ann", ApplyConfig: &fsm.ApplyConfig{Config: prepared}})
	if err != nil || result.Err() != nil || result.Version != 1 {
		t.Fatalf("the same configuration made version %d: %v, %v", result.Version, err, result.Err())
	}
	if _, err := h.members["n1"].identity.OpenConfig(leader.State().Snapshot.Config); err != nil {
		t.Errorf("the old form has come back: %v", err)
	}
}
