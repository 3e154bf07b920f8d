package fsm

import (
	"bytes"
	"errors"
	"os"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
)

func TestAnActiveServerChangesOnlyFromThePresentOne(t *testing.T) {
	s := fixture(t, 9)
	for name, row := range map[string]struct {
		command Activate
		want    string
		err     error
	}{
		"a failover":         {Activate{Pool: "p", From: "s2", To: "s3"}, "s3", nil},
		"the same again":     {Activate{Pool: "p", To: "s2"}, "s2", nil},
		"an outdated choice": {Activate{Pool: "p", From: "s9", To: "s3"}, "s2", ErrConflict},
		"an unknown pool":    {Activate{Pool: "q", To: "s3"}, "s2", ErrConflict},
		"no server":          {Activate{Pool: "p", From: "s2"}, "s2", ErrInvalid},
	} {
		next, r := s.Apply(Command{At: noon, Activate: &row.command})
		if !errors.Is(r.Err(), row.err) || next.Active["p"] != row.want || len(next.Active) != 1 || (next.Revision > s.Revision) != (row.want != "s2") {
			t.Errorf("%s: got %v at revision %d after %d: %v", name, next.Active, next.Revision, s.Revision, r.Err())
		}
	}
}

func TestAPoolOnTrialGetsAnActiveServer(t *testing.T) {
	s := fixture(t, 9)
	tried := s.Snapshot.Config.Clone()
	tried.Pools = append(tried.Pools, tried.Pools[0])
	added := &tried.Pools[len(tried.Pools)-1]
	added.Name, added.Balance = "q", config.BalanceActivePassive
	s.Trial = &Trial{ID: "t", Began: noon, Expires: noon.Add(MaxTrial), Seed: make([]byte, 32), Patch: diff.NewPatch(s.Snapshot.Config, tried)}
	if _, r := s.Apply(Command{At: noon, Activate: &Activate{Pool: "q", To: "s3"}}); !errors.Is(r.Err(), ErrConflict) {
		t.Errorf("an entry of the previous release has another result than there: %v", r.Err())
	}
	if s = applied(t, s, Command{At: noon, Activate: &Activate{Pool: "q", To: "s3", Trial: true}}); s.Active["q"] != "s3" {
		t.Errorf("the active servers are %v", s.Active)
	}
}

func TestAStateOfFormat8GetsAnActiveServerAndLosesIt(t *testing.T) {
	data, err := os.ReadFile("testdata/snapshot-8")
	old, errOld := DecodeSnapshot(bytes.NewReader(data))
	if err := errors.Join(err, errOld); err != nil {
		t.Fatal(err)
	}
	s, err := DecodeSnapshot(bytes.NewReader(snapshotOf(t, fixture9(t, old))))
	if err != nil || formatOf(s) != previousFormat {
		t.Fatalf("the format is %d: %v", formatOf(s), err)
	}
	cfg := s.Snapshot.Config.Clone()
	cfg.Pools[0].MaxRequests = 7
	if s = applied(t, s, Command{At: noon, ApplyConfig: &ApplyConfig{Config: cfg}}); s.Active["p"] != "s2" {
		t.Errorf("another change has left %v", s.Active)
	}
	cfg = cfg.Clone()
	cfg.Pools[0].Balance = config.BalanceFirst
	if s = applied(t, s, Command{At: noon, ApplyConfig: &ApplyConfig{Config: cfg}}); len(s.Active) > 0 {
		t.Errorf("the active servers are %v", s.Active)
	}
}
