package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// LeftBehindError says that the cluster has gone on without this node. The node takes no part
// in Raft until it joins again, which replaces its store.
type LeftBehindError struct {
	Dir     string    `json:"dir"`     // data directory of this node
	Member  string    `json:"member"`  // the member that said so
	Address string    `json:"address"` // its control address
	At      time.Time `json:"at"`
	// Shared is the last version of the configuration that both have, 0 if unknown. Only names the later
	// changes that this node has and the cluster does not.
	Shared uint64 `json:"shared,omitempty"`
	Only   string `json:"only,omitempty"`
	// Strange says that the cluster has replaced its CA since, so that this node cannot find out what
	// both have.
	Strange bool `json:"strange,omitempty"`
	// Removed says that an operator has removed the node.
	Removed bool `json:"removed,omitempty"`
}

// SharedVersion implements apierr.Parted.
func (e *LeftBehindError) SharedVersion() uint64 { return e.Shared }

func (e *LeftBehindError) Error() string {
	text := fmt.Sprintf("this node no longer belongs to the cluster, according to %s: the node was removed, or the cluster was rebuilt while the node was away. ", e.Member)
	if e.Removed {
		text = fmt.Sprintf("this node was removed from the cluster, according to %s. ", e.Member)
	}
	if e.Strange {
		text += fmt.Sprintf("The cluster has also replaced its CA, so it is unknown whether it has the last changes that were made here. To compare them later, save the output of \"pharos get -o yaml --dir %s\" now. ", e.Dir)
	}
	if e.Only != "" {
		text += fmt.Sprintf("The cluster lacks these changes that were made on this node: %s. To keep them, save the output of \"pharos get -o yaml --dir %s\" now, and apply it later. ", e.Only, e.Dir)
	}
	return text + fmt.Sprintf("To join again, run \"pharos token create\" on %s, and here \"pharos recover %s --token TOKEN --dir %s\"", e.Member, e.Address, e.Dir)
}

// leftFile exists in a store whose node was left behind, so that the node remembers it after a restart.
func leftFile(dir string) string { return filepath.Join(dir, "left-behind.json") }

// LeftBehind says whether the node in dir has noted that the cluster has gone on without it.
func LeftBehind(dir string) bool { return exists(leftFile(raftDir(dir))) }

// leftBehind returns a *LeftBehindError if the file in a store's directory says so.
func leftBehind(dir string) error {
	data, err := os.ReadFile(leftFile(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	left := &LeftBehindError{}
	if err == nil {
		err = json.Unmarshal(data, left)
	}
	if err != nil {
		return corrupt(leftFile(dir), err.Error())
	}
	return left
}

// LeaveBehind ends this node's part in Raft, at once and after each restart, until it has another store.
// compare returns the fields Shared and Only for a state of this node. The store must have started.
func (s *Store) LeaveBehind(left LeftBehindError, compare func(fsm.State) (shared uint64, only string)) error {
	left.Dir = s.cfg.Dir
	early := left
	early.Shared, early.Only = compare(s.State())
	s.fail(&early) // first, so that nothing more is confirmed here
	if err := s.recordLeft(&early); err != nil {
		return err
	}
	// The node can take changes until raft has ended, and the operator must hear of each one. Run reports a stop that fails.
	_ = within(s.cfg.StopTimeout, "raft", s.stop)
	if left.Shared, left.Only = compare(s.State()); left == early {
		return nil
	}
	s.mu.Lock()
	if s.failure == error(&early) {
		s.failure = &left
	}
	s.mu.Unlock()
	s.cfg.Logger.Error("this node no longer belongs to the cluster, and applied another change before raft stopped", "error", &left)
	return s.recordLeft(&left)
}

func (s *Store) recordLeft(left *LeftBehindError) error {
	data, err := json.Marshal(left)
	if err == nil {
		err = atomicfile.Write(leftFile(raftDir(s.cfg.Dir)), data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("record that this node no longer belongs to the cluster: %w", err)
	}
	return nil
}

// LastTerm returns the term of the newest entry that this node has, or 0 if it has none. While the node has
// only entries from before it joined, they say nothing about its place in the cluster, and the term is 0.
func (s *Store) LastTerm() uint64 {
	if !s.hasStarted() {
		return 0
	}
	if s.Failure() != nil || s.votes().inPast() {
		return 0
	}
	var newest uint64
	stats := s.raft.Stats()
	for _, key := range []string{"last_log_term", "last_snapshot_term"} {
		term, _ := strconv.ParseUint(stats[key], 10, 64) // raft writes a number
		newest = max(newest, term)
	}
	return newest
}

// Ahead says whether this node has an entry that is newer than those of a node whose newest entry has the given
// term. certain means that the cluster has rebootstrapped in between: then this node knows better, even if it
// knows no leader.
func (s *Store) Ahead(term uint64) (ahead, certain bool) {
	own := s.LastTerm()
	return own > term, own >= term+leap
}

// lastTerm returns the term that the store of a node has reached, or 0 if it cannot be read.
func lastTerm(cfg Config) uint64 {
	s, err := open(cfg, raftDir(cfg.Dir))
	if err != nil {
		return 0
	}
	defer func() { _ = s.Close() }() // nothing was written
	term, _ := s.log.GetUint64(currentTerm)
	return term
}

var _ raft.WithPreVote = (*ballot)(nil) // raft would leave pre-votes out without an error
