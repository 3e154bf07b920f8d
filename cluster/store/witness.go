package store

import (
	"errors"
	"slices"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Confirms reports whether this node votes, has the claim's voters, and has stored nothing that gives the cluster other active
// servers after the claim's revision. Entries count whether or not they are known to be committed. Confirms writes nothing and
// needs no leader, so it also works on a full disk.
//
// A quorum stores each committed entry. So if every possible quorum includes a node that confirms a claim, the claim was true
// when the nodes were asked.
func (s *Store) Confirms(claim fsm.ActiveClaim) bool {
	if !s.hasStarted() || s.Failure() != nil || s.Outdated() != nil || s.votes().inPast() {
		return false
	}
	// The voters are read last: a change of them between the two steps must not go unnoticed.
	o, err := s.log.outlook.find(s)
	voters := Voting(s.Voters())
	if err != nil || !slices.Contains(voters, s.cfg.Name) || !slices.Equal(voters, claim.Voters) {
		return false
	}
	return o.last <= claim.Revision || o.digest == claim.Digest && o.differed <= claim.Revision
}

// Voting returns the sorted names of the members that have a vote.
func Voting(members []Voter) (names []string) {
	for _, m := range members {
		if m.Voting {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// outlook summarizes the states from the applied one to the one that the whole log would give.
type outlook struct {
	last     uint64 // the revision of the last state
	digest   string // its fsm.Desired.ActiveDigest
	differed uint64 // the last revision with another digest, or 0
}

// position identifies the content of a store, since equal indexes and terms mean equal logs (Raft, section 5.3).
type position struct {
	applied        *view
	snapshot       uint64
	last, lastTerm uint64
}

// outlookCache keeps the last outlook. After a restart without a leader, finding it means applying the whole log.
type outlookCache struct {
	mu    sync.Mutex
	at    position
	found outlook
}

var errMoved = errors.New("the log has changed while it was read")

func (c *outlookCache) find(s *Store) (outlook, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, err := positionOf(s)
	if err != nil || at == c.at {
		return c.found, err
	}
	found, err := at.outlook(s.log)
	if err != nil {
		return outlook{}, err
	}
	if now, err := positionOf(s); err != nil || now != at {
		return outlook{}, errMoved
	}
	c.at, c.found = at, found
	return found, nil
}

func positionOf(s *Store) (p position, err error) {
	// Raft reports a snapshot after it has restored it, so the state that is read next includes the snapshot.
	p.snapshot, _ = strconv.ParseUint(s.raft.Stats()["last_snapshot_index"], 10, 64) // raft writes a number
	p.applied = s.machine.load()
	if p.last, err = s.log.LastIndex(); err != nil || p.last == 0 {
		return p, err
	}
	var entry raft.Log
	err = s.log.read(p.last, &entry)
	p.lastTerm = entry.Term
	return p, err
}

// outlook applies the entries that the state does not include yet to a copy of it.
func (p position) outlook(log *checkedLog) (outlook, error) {
	state := p.applied.state
	o := outlook{last: state.Revision, digest: state.ActiveDigest()}
	for i := max(p.applied.index, p.snapshot) + 1; i <= p.last; i++ {
		var entry raft.Log
		if err := log.read(i, &entry); err != nil {
			return o, err
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		command, err := fsm.DecodeCommand(entry.Data)
		if err != nil {
			return o, err
		}
		if state, _ = state.Apply(command); state.Revision == o.last {
			continue
		}
		if digest := state.ActiveDigest(); digest != o.digest {
			o.digest, o.differed = digest, o.last
		}
		o.last = state.Revision
	}
	return o, nil
}
