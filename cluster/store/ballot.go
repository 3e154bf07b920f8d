package store

import (
	"errors"
	"io"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// ballot is the transport that raft uses. It requests no votes while the log or the newest
// snapshot has something that this node's build cannot read. As a leader, such a node would not
// know the current state, and the cluster could change nothing.
//
// Such a node still votes for other nodes and stores the log, since it need not understand the
// entries for that. So the cluster keeps its quorum: if most nodes are too old to read the
// log, the newer node can still lead.
type ballot struct {
	raft.Transport
	log     *checkedLog
	snaps   raft.SnapshotStore
	machine *machine
	doubt   *doubt
	idle    *idlePacer
	// answered is called with the time that each answer to a request for a vote has taken.
	answered func(time.Duration)

	mu   sync.Mutex
	read raft.Log // index and term of the last entry that canLead could read
}

// RequestVote implements raft.Transport.
func (b *ballot) RequestVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if !b.canLead() {
		resp.Term, resp.Granted = args.Term, false
		return nil
	}
	asked := time.Now()
	err := b.Transport.RequestVote(id, address, args, resp)
	if err == nil {
		b.answered(time.Since(asked))
	}
	b.doubt.heard(args.Term, resp.Term)
	return err
}

// RequestPreVote implements raft.WithPreVote, as all transports do that the store uses.
func (b *ballot) RequestPreVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if !b.canLead() {
		resp.Term, resp.Granted = args.Term, false
		return nil
	}
	err := b.Transport.(raft.WithPreVote).RequestPreVote(id, address, args, resp)
	b.doubt.heard(args.Term, resp.Term)
	return err
}

// AppendEntries implements raft.Transport.
func (b *ballot) AppendEntries(id raft.ServerID, address raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	b.idle.wait(id, args)
	err := b.Transport.AppendEntries(id, address, args, resp)
	b.idle.answered(id, args, err == nil && resp.Success)
	b.doubt.heard(args.Term, resp.Term)
	return err
}

// InstallSnapshot implements raft.Transport.
func (b *ballot) InstallSnapshot(id raft.ServerID, address raft.ServerAddress, args *raft.InstallSnapshotRequest, resp *raft.InstallSnapshotResponse, data io.Reader) error {
	err := b.Transport.InstallSnapshot(id, address, args, resp, data)
	b.doubt.heard(args.Term, resp.Term)
	return err
}

// Close implements raft.WithClose.
func (b *ballot) Close() error {
	if c, ok := b.Transport.(raft.WithClose); ok {
		return c.Close()
	}
	return nil
}

// canLead says whether this build can read all entries that it would have to apply as leader.
// The check is made when votes are requested and not when entries arrive, so that it does not
// slow down any change.
func (b *ballot) canLead() bool {
	if b.machine.outdated.Load() != nil || b.doubt.any() {
		return false
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	last, err := b.log.LastIndex()
	if err != nil {
		return true // canLead does not judge errors of the log
	}
	from := b.machine.load().index
	if snaps, err := b.snaps.List(); err == nil && len(snaps) > 0 {
		from = max(from, snaps[0].Index) // entries that a snapshot includes are not applied again
	}
	var l raft.Log
	// A later leader may have replaced entries that were already read. If the last of them
	// still has the same term, it and all entries before it are unchanged (Raft, section 5.3).
	if b.read.Index > from && b.log.read(b.read.Index, &l) == nil && l.Term == b.read.Term {
		from = b.read.Index
	}
	for i := from + 1; i <= last; i++ {
		l = raft.Log{}
		if err := b.log.read(i, &l); errors.Is(err, raft.ErrLogNotFound) {
			continue // a snapshot includes it
		} else if err != nil {
			return true
		}
		if l.Type == raft.LogCommand {
			if _, err := fsm.DecodeCommand(l.Data); err != nil {
				return false
			}
		}
		b.read = raft.Log{Index: l.Index, Term: l.Term}
	}
	return true
}
