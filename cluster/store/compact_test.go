package store

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// Earlier, a node that started with a hundred large documents in its log ran out of memory.
func TestALogOfFewLargeEntriesIsKeptShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := testConfig(t, "n1")
		if err := Bootstrap(t.Context(), cfg, put(cfg.Name, cfg.Address)); err != nil {
			t.Fatal(err)
		}
		const most = 100 << 10
		n := runWith(t, cfg, func(s *Store) { s.machine.most = most })
		leaderOf(t, n)
		large := strings.Repeat("x", most/3)
		for i := range 20 {
			config := registry.Config{Certificates: []registry.Certificate{{Name: string(rune('a' + i)), Chain: large}}}
			submit(t, n, fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: config}})
			synctest.Wait() // otherwise, one late snapshot could answer all requests for one
		}
		deadline := time.Now().Add(patience)
		for {
			snaps, err := n.snaps.List()
			if err != nil {
				t.Fatal(err)
			}
			first, err := n.guard.FirstIndex()
			if err != nil {
				t.Fatal(err)
			}
			if len(snaps) == retainedSnapshots && first > 1 && first <= snaps[1].Index+1 {
				break
			}
			if time.Now().After(deadline) {
				t.Fatalf("%d snapshots, and the log begins with entry %d", len(snaps), first)
			}
			time.Sleep(5 * time.Millisecond) // polls, since raft does not report this
		}
		if got := n.restart(t).State().Snapshot; got.Version == 0 {
			t.Error("the node has forgotten all")
		}
	})
}

func TestLargeEntriesAreNotKeptInMemory(t *testing.T) {
	disk := raft.NewInmemStore()
	logs, err := newRecent(disk)
	if err != nil {
		t.Fatal(err)
	}
	for i, size := range []int{1, largeEntry + 1, 1} {
		if err := logs.StoreLog(&raft.Log{Index: uint64(i + 1), Data: make([]byte, size)}); err != nil {
			t.Fatal(err)
		}
	}
	var l raft.Log
	for i := range uint64(3) {
		if err := logs.GetLog(i+1, &l); err != nil || l.Index != i+1 {
			t.Errorf("entry %d: %v, %v", i+1, l.Index, err)
		}
	}
	if err := disk.DeleteRange(1, 3); err != nil {
		t.Fatal(err)
	}
	for i, want := range []bool{true, false, true} {
		if err := logs.GetLog(uint64(i+1), &l); (err == nil) != want {
			t.Errorf("entry %d is in memory: %v, want %v", i+1, err == nil, want)
		}
	}
}
