package store

import "time"

// Progress says how far this node is with the log. Before Run, it is the zero value.
type Progress struct {
	Leads   bool   // this node is the leader
	Term    uint64 // counts elections
	Last    uint64 // index of the last entry that this node has
	Applied uint64 // index of the last entry that has taken effect here
	// Silence is the time since the leader was last heard of; 0: this node leads, or has never
	// heard of one.
	Silence time.Duration
}

// Progress returns the present progress.
func (s *Store) Progress() Progress {
	select {
	case <-s.started:
	default:
		return Progress{}
	}
	p := Progress{Leads: s.IsLeader(), Term: s.raft.CurrentTerm(), Last: s.raft.LastIndex(), Applied: s.raft.AppliedIndex()}
	if heard := s.raft.LastContact(); !p.Leads && !heard.IsZero() {
		p.Silence = time.Since(heard)
	}
	return p
}
