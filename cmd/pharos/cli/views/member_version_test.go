package views

import "testing"

func TestOnlyLivingMembersWithKnownVersionsMakeAClusterMixed(t *testing.T) {
	members := []Member{
		{Name: "n1", Alive: true, SoftwareVersion: "0.4.0"}, {Name: "n2", SoftwareVersion: "0.3.0"}, {Name: "n3", Alive: true},
	}
	if got := mixedVersions(members); got != "" {
		t.Errorf("got %q", got)
	}
	members[1].Alive = true
	if got, want := mixedVersions(members), "the cluster is mixed, with 0.3.0 on n2 and 0.4.0 on n1: finish the upgrade"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
