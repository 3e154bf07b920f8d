package history

import (
	"bytes"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// shared is a cluster with the owners blog and shop.
type shared struct {
	*testing.T
	state    fsm.State
	now      time.Time
	readable bool
}

func newShared(t *testing.T, versions int) *shared {
	s := &shared{T: t, state: fsm.New(), now: time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC), readable: true}
	s.grant(versions, "blog", "shop")
	return s
}

func (s *shared) grant(versions int, owners ...string) {
	part := config.Config{History: &config.History{Versions: &versions, Age: time.Hour}}
	for _, name := range owners {
		part.Owners = append(part.Owners, config.Owner{Name: name})
	}
	s.apply(config.Platform, part)
}

func (s *shared) commit(owner string, c fsm.Command) {
	s.now = s.now.Add(time.Millisecond)
	c.At, c.Note = s.now, &fsm.Note{Owner: owner}
	var result fsm.Result
	s.state, result = s.state.Apply(LimitMerging(s.state, c, s.now, func() bool { return s.readable }))
	if err := result.Err(); err != nil {
		s.Fatal(err)
	}
}

func (s *shared) apply(owner string, part config.Config) {
	s.commit(owner, fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: s.state.Snapshot.Config.With(owner, part)}})
}

// deploy gives an owner's server a zone, and returns the version.
func (s *shared) deploy(owner, zone string) uint64 {
	server := config.Server{Name: "a", Address: "192.0.2.1:80", Zone: zone}
	s.apply(owner, config.Config{Pools: []config.Pool{{Name: owner, Servers: []config.Server{server}}}})
	return s.state.Snapshot.Version
}

func (s *shared) operate(owner string, times int) {
	for i := range times {
		s.commit(owner, fsm.Command{OperateServers: &fsm.OperateServers{Servers: []string{owner + "/a"}, Weight: new(i % 2)}})
	}
}

// fill makes changes of an owner that take twice the room of the history.
func (s *shared) fill(owner string) {
	large := strings.Repeat("z", maxHistory/8)
	for i := range 16 {
		s.deploy(owner, large[i:])
	}
	s.deploy(owner, "small")
}

func (s *shared) zoneIn(owner string, version uint64) string {
	snapshot, err := ConfigOf(Of(s.state, owner), version)
	if err != nil {
		return err.Error()
	}
	return snapshot.Config.Part(owner).Pools[0].Servers[0].Zone
}

func TestABusyOwnerLeavesOthersTheirHistory(t *testing.T) {
	for name, row := range map[string]struct {
		work   func(*shared)
		merges bool
	}{
		"operations": {work: func(s *shared) { s.operate("shop", 2*inFlight) }},
		"versions": {work: func(s *shared) {
			for i := range inFlight + 20 {
				s.deploy("shop", fmt.Sprint(i))
			}
		}},
		"more operations than fit": {merges: true, work: func(s *shared) {
			s.operate("shop", 2)
			for r := s.state.History[len(s.state.History)-1]; len(s.state.History) < maxExtra; { // Commands would take long.
				s.state.Revision++
				r.Revision = s.state.Revision
				s.state.History = append(s.state.History, r)
			}
			s.operate("shop", 10)
		}},
		"more bytes than fit": {merges: true, work: func(s *shared) { s.fill("shop") }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newShared(t, 5)
			s.deploy("shop", "first")
			good, last := s.deploy("blog", "good"), s.deploy("blog", "bad")
			row.work(s)
			if got := s.zoneIn("blog", good); got != "good" {
				t.Errorf("the version before: %s", got)
			}
			for v := last; v <= s.state.Snapshot.Version; v++ {
				if got := s.zoneIn("blog", v); got != "bad" || ChangedSince(s.state, "blog", v) {
					t.Fatalf("version %d: %s", v, got)
				}
			}
			page := Page(Of(s.state, "blog").State, &pharosv1.HistoryRequest{Owner: "blog"})
			if len(page.Records) != 2 || len(page.Records[0].Changes) != 1 {
				t.Errorf("the history is %v", page)
			}
			if most := (room{5 + maxExtra, maxHistory}); len(most.fitting(s.state.History)) < len(s.state.History) {
				t.Errorf("the history with its %d records is too large", len(s.state.History))
			}
			if fsm.HasMergedHistory(s.state) != row.merges || MergedSince(s.state, "shop", last) != row.merges ||
				MergedSince(s.state, "blog", 0) {
				t.Errorf("merged: %v, want %v, and only for shop", fsm.HasMergedHistory(s.state), row.merges)
			}
		})
	}
}

func TestMergedVersionsAreRefusedAndNeverWrong(t *testing.T) {
	s := newShared(t, 1000)
	s.deploy("blog", "good")
	lost := s.deploy("shop", "first") + 1
	s.fill("shop")
	if got := s.zoneIn("shop", lost); !strings.Contains(got, "no longer in the history") {
		t.Errorf("a merged version: %.100s", got)
	}
	if !ChangedSince(s.state, "shop", lost) ||
		CheckUndo(s.state, "shop", lost, s.state.Snapshot.Config.With("shop", config.Config{})) == nil {
		t.Error("a document of a merged version is accepted")
	}
}

func TestAMergedRecordSurvivesASnapshot(t *testing.T) {
	s := newShared(t, 1000)
	good := s.deploy("blog", "good")
	s.deploy("shop", "first")
	s.grant(999, "blog", "shop")
	s.deploy("shop", "second")
	one, _ := fsm.MergeRecords(s.state.History[good:])
	s.state.History = append(s.state.History[:good], one)
	var stored bytes.Buffer
	if err := fsm.EncodeSnapshot(&stored, s.state); err != nil {
		t.Fatal(err)
	}
	var err error
	if s.state, err = fsm.DecodeSnapshot(&stored); err != nil || s.zoneIn("blog", good) != "good" || !ChangedSince(s.state, "shop", good) {
		t.Errorf("a snapshot loses the merged record: %v", err)
	}
}

func TestNothingIsMergedWhileAMemberCannotReadIt(t *testing.T) {
	s := newShared(t, 1000)
	s.readable = false
	s.deploy("blog", "good")
	s.fill("shop")
	if fsm.HasMergedHistory(s.state) || len(s.state.History) > 9 {
		t.Errorf("merged: %v, with %d records", fsm.HasMergedHistory(s.state), len(s.state.History))
	}
}

func TestALaterOwnerOfANameCannotReadPastAMergedGrant(t *testing.T) {
	s := newShared(t, 1)
	secret := s.deploy("blog", "secret")
	s.apply("blog", config.Config{})
	s.grant(1, "shop")
	s.grant(1, "blog", "shop")
	s.grant(2, "blog", "shop")
	s.grant(1, "blog", "shop")
	s.fill("shop")
	if !fsm.HasMergedHistory(s.state) {
		t.Fatal("nothing was merged")
	}
	page := Page(Of(s.state, "blog").State, &pharosv1.HistoryRequest{Owner: "blog"})
	if len(page.Records) > 0 || s.zoneIn("blog", secret) == "secret" {
		t.Errorf("the new owner reads %v", page)
	}
}

func TestAnOwnersHistoryTakesOneStepPastThoseOfOthers(t *testing.T) {
	allocated := func(owners int) uint64 {
		s := newShared(t, 1000)
		for i := range owners {
			s.deploy(fmt.Sprint("o", i), "z")
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		page := Page(Of(s.state, "o1").State, &pharosv1.HistoryRequest{Owner: "o1"})
		runtime.ReadMemStats(&after)
		if len(page.Records) != 1 {
			t.Fatalf("the history is %v", page)
		}
		return after.TotalAlloc - before.TotalAlloc
	}
	if few, many := allocated(30), allocated(300); many > 20*few {
		t.Errorf("it allocates %d bytes with 30 owners, and %d with 300", few, many)
	}
}
