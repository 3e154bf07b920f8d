package status

import (
	"testing"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
)

func TestTheNormalWaitOfBFDIsNoError(t *testing.T) {
	for waits, want := range map[bool]string{true: "", false: "why"} {
		s := describeSession(bgp.SessionStatus{Established: true, BFD: &bfd.Status{State: bfd.Down, Reason: "why", Waits: waits}})
		if got := s.GetBfd().GetReason(); got != want {
			t.Errorf("waits is %v, and the reason %q", waits, got)
		}
	}
}
