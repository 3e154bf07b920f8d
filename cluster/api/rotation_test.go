package api

import (
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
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
