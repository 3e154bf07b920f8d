package store

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// slowDisk holds back each write of a term, while held is set. Each such write sends a value to writes first, and
// continues when it receives one from release.
type slowDisk struct {
	raft.StableStore
	held            atomic.Bool
	writes, release chan struct{}
}

func (d *slowDisk) Set(key, value []byte) error {
	if string(key) == string(currentTerm) && d.held.CompareAndSwap(true, false) {
		d.writes <- struct{}{}
		<-d.release
	}
	return d.StableStore.Set(key, value)
}

// n2 leads, hands its lead over to n3, and ends, as n1 has before. Its last heartbeat comes while n3 begins to ask
// for votes. n3 must not name it as the leader for ever.
func TestALeaderThatHandedOverAndEndedIsForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := cluster(t, 3, nil)
		disk := &slowDisk{writes: make(chan struct{}), release: make(chan struct{})}
		for _, n := range nodes {
			if err := n.stop(); err != nil {
				t.Fatal(err)
			}
		}
		// The test speaks for n2. n3 begins no election by itself, however slow the machine is.
		cfg := nodes[2].cfg
		cfg.Transport, cfg.HeartbeatTimeout = relisten(t, cfg.Address), time.Hour
		n3 := runWith(t, cfg, func(s *Store) { disk.StableStore, s.log.stable = s.log.stable, disk })
		<-n3.started
		n2 := testConfig(t, "n2")
		n2.RPCTimeout = patience
		trans := n2.withDefaults().raftTransport(newStream(listen(t), nodes[1].cfg.Address), nil)
		defer trans.Close()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n2"), Addr: []byte(nodes[1].cfg.Address)}
		heartbeat := func() error {
			return trans.AppendEntries("n3", raft.ServerAddress(cfg.Address), &raft.AppendEntriesRequest{RPCHeader: header, Term: n3.raft.CurrentTerm()}, &raft.AppendEntriesResponse{})
		}
		if err := heartbeat(); err != nil {
			t.Fatal(err)
		}
		disk.held.Store(true)
		if err := trans.TimeoutNow("n3", raft.ServerAddress(cfg.Address), &raft.TimeoutNowRequest{RPCHeader: header}, &raft.TimeoutNowResponse{}); err != nil {
			t.Fatal(err)
		}
		select {
		case <-disk.writes:
		case <-testContext(t).Done():
			t.Fatal("n3 was never made a candidate by n2")
		}
		err := heartbeat()
		if _, id := n3.raft.LeaderWithID(); err != nil || id != "n2" {
			t.Errorf("raft names the leader %q, %v: this test shows nothing any more", id, err)
		}
		disk.release <- struct{}{}
		if name, _ := n3.Leader(); name != "" {
			t.Errorf("%s is named as the leader, and has ended", name)
		}
	})
}
