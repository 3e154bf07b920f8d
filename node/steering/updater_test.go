package steering

import (
	"testing"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/cluster/member"
)

// A node with a damaged log knows the members by their heartbeats.
func TestWithoutALogHeartbeatsTellWhoSteers(t *testing.T) {
	live := []member.Member{{Meta: member.Meta{Name: "n1", Control: "10.0.1.2:7443"}}, {Meta: member.Meta{Name: "n2", Control: "10.0.2.2:7443"}}}
	if got := heard(live); len(got) != 2 || got[1].Name != "n2" || got[1].Address != "10.0.2.2:7443" {
		t.Errorf("got %v", got)
	}
	if got := heard(live[:1]); got != nil {
		t.Errorf("got %v where no other node was heard", got)
	}
}

func TestUnrest(t *testing.T) {
	live := []member.Member{{Meta: member.Meta{Name: "n1", Ready: true}, Alive: true}}
	sessions := []bgp.SessionStatus{{Neighbor: "tor1", Established: true}}
	calm := unrest(live, sessions)
	if unrest(live, sessions) != calm {
		t.Error("it changes without a cause")
	}
	for name, m := range map[string]member.Member{
		"dead":     {Meta: member.Meta{Name: "n1", Ready: true}},
		"draining": {Meta: member.Meta{Name: "n1", Ready: true, Draining: true}, Alive: true},
		"unwell":   {Meta: member.Meta{Name: "n1", Ready: true, Unwell: []uint32{1}}, Alive: true},
		"shifting": {Meta: member.Meta{Name: "n1", Ready: true, Shifts: 1}, Alive: true},
		"lost":     {Meta: member.Meta{Name: "n1"}, Alive: true},
	} {
		if unrest([]member.Member{m}, sessions) == calm {
			t.Errorf("nothing moves when a member is %s", name)
		}
	}
	if unrest(live, []bgp.SessionStatus{{Neighbor: "tor1", Established: true, Flaps: 1}}) == calm {
		t.Error("nothing moves when a session was lost and is back")
	}
}
