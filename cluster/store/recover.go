package store

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Unused returns an error that wraps ErrInUse if a process has the store of the node in dir
// open.
func Unused(dir string) error {
	if !exists(raftDir(dir)) {
		return nil
	}
	lock, err := acquire(raftDir(dir))
	if err != nil {
		return err
	}
	return lock.Close()
}

// Peek returns the state that the whole log of a node results in. The error wraps ErrInUse if the node runs.
// It reads a temporary copy, since opening a store writes to it.
func Peek(cfg Config) (fsm.State, error) {
	if err := Unused(cfg.Dir); err != nil {
		return fsm.State{}, err
	}
	temporary, err := os.MkdirTemp("", "pharos-store-")
	if err != nil {
		return fsm.State{}, err
	}
	defer func() { _ = os.RemoveAll(temporary) }()
	if err := os.CopyFS(raftDir(temporary), os.DirFS(raftDir(cfg.Dir))); err != nil {
		return fsm.State{}, err
	}
	cfg.Dir = temporary
	return replay(cfg.withDefaults())
}

// Renew replaces the node's store by an empty one, and returns the directory where the old
// store is kept. Call it only after the node has lost its vote, since the node forgets its
// earlier votes and the log entries that it had confirmed.
func Renew(cfg Config) (aside string, err error) {
	return replace(cfg, func(*Store) error { return nil })
}

// Restored is the result of Restore.
type Restored struct {
	Version uint64 // The restored configuration has this version.
	Aside   string // directory where the old store is kept
	// Whole says that the state includes everything from this node's log. If it is false, the
	// state may lack data that is not part of a configuration: join tokens, and the list of
	// revoked operator certificates.
	Whole bool
}

// Restore replaces the node's store by one in which the node is the only voter. The new store
// gets the data that is left in cfg.Dir: the log if it is undamaged, otherwise the newest
// undamaged snapshot, and in any case the configuration that the node ran last. The old store
// is kept. Data that only other members had is lost.
func Restore(cfg Config) (Restored, error) {
	cfg = cfg.withDefaults()
	if err := Unused(cfg.Dir); err != nil {
		return Restored{}, err
	}
	state, whole, err := salvage(cfg)
	if err != nil {
		return Restored{}, err
	}
	term := firstTermAfter(lastTerm(cfg), cfg.Now().Unix())
	aside, err := replace(cfg, func(s *Store) error { return s.begin(alone(cfg, state), term) })
	return Restored{Version: state.Snapshot.Version, Aside: aside, Whole: whole}, err
}

// alone returns the state of a cluster of which this node is the only member that is left.
func alone(cfg Config, state fsm.State) fsm.State {
	joined := state.Members[cfg.Name].Joined
	if joined.IsZero() {
		joined = cfg.Now().Round(0).UTC()
	}
	state.Members = map[string]fsm.Member{cfg.Name: {Name: cfg.Name, Address: cfg.Address, Joined: joined}}
	state.Drill = nil
	return state
}

// Begin makes a store with a state from a backup, in which this node is the only member. It returns
// ErrExists if cfg.Dir has a store with state.
func Begin(cfg Config, state fsm.State) error {
	cfg = cfg.withDefaults()
	if has, err := HasState(cfg.Dir); err != nil {
		return err
	} else if has {
		return fmt.Errorf("make a cluster in %s: %w", cfg.Dir, ErrExists)
	}
	state.Tokens = map[string]fsm.Token{} // they were given to nodes that had other members to join
	aside, err := replace(cfg, func(s *Store) error { return s.begin(alone(cfg, state), firstTermAfter(0, cfg.Now().Unix())) })
	if err != nil {
		return err
	}
	return os.RemoveAll(aside) // it was empty
}

// BeginTogether makes a store in which all members of state are voters. Each of them must get the same state, since
// it is the first entry of their logs.
func BeginTogether(cfg Config, state fsm.State) error {
	aside, err := replace(cfg, func(s *Store) error { return s.begin(state, 1) })
	if err != nil {
		return err
	}
	return os.RemoveAll(aside)
}

// Move moves a store that is not in use to a data directory that has none, on the same file system.
func Move(from, to string) error {
	if err := unix.Rename(raftDir(from), raftDir(to)); err != nil { // unlike os.Rename, it replaces an empty directory
		return fmt.Errorf("move the store to %s: %w", raftDir(to), err)
	}
	return atomicfile.SyncDir(to)
}

// replace puts a new store, with the data from fill, in the place of the one in cfg.Dir. It
// returns the directory where it keeps the old store.
func replace(cfg Config, fill func(*Store) error) (aside string, err error) {
	if err := cfg.Validate(); err != nil {
		return "", err
	}
	cfg = cfg.withDefaults()
	old, fresh := raftDir(cfg.Dir), filepath.Join(cfg.Dir, "raft.new")
	if err := os.MkdirAll(old, 0o700); err != nil {
		return "", fmt.Errorf("make the store's directory: %w", err)
	}
	lock, err := acquire(old) // held to the end, so that no node opens the old store
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := os.RemoveAll(fresh); err != nil {
		return "", fmt.Errorf("remove an unfinished store: %w", err)
	}
	s, err := open(cfg, fresh)
	if err == nil {
		err = errors.Join(fill(s), s.Close())
	}
	if err != nil {
		return "", errors.Join(fmt.Errorf("make a new store in %s: %w", cfg.Dir, err), os.RemoveAll(fresh))
	}
	aside = filepath.Join(cfg.Dir, "raft.old-"+cfg.Now().UTC().Format("20060102T150405.000"))
	// Both directories change places at one moment, so that a crash never leaves the node without a
	// store.
	if err := unix.Renameat2(unix.AT_FDCWD, old, unix.AT_FDCWD, fresh, unix.RENAME_EXCHANGE); err == nil {
		if err := errors.Join(os.Rename(fresh, aside), atomicfile.SyncDir(cfg.Dir)); err != nil {
			return "", fmt.Errorf("move the old store away from %s: %w", fresh, err)
		}
		return aside, nil
	}
	if err := os.Rename(old, aside); err != nil { // the file system cannot exchange them
		return "", fmt.Errorf("move the old store away: %w", err)
	}
	// After a crash at this moment, the node has no store, and Lost reports this at the next
	// start.
	if err := errors.Join(os.Rename(fresh, old), atomicfile.SyncDir(cfg.Dir)); err != nil {
		return "", fmt.Errorf("move the new store into place (the old one is in %s): %w", aside, err)
	}
	return aside, nil
}

// begin writes the first snapshot of an empty store, with the given state and with its members as
// the voters.
func (s *Store) begin(state fsm.State, term uint64) error {
	_, trans := raft.NewInmemTransport(raft.ServerAddress(s.cfg.Address))
	var voters raft.Configuration
	for _, name := range slices.Sorted(maps.Keys(state.Members)) {
		voters.Servers = append(voters.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(name), Address: raft.ServerAddress(state.Members[name].Address)})
	}
	if err := s.votes().SetUint64(currentTerm, term); err != nil {
		return err
	}
	sink, err := s.snaps.Create(1, 1, term, voters, 1, trans)
	if err != nil {
		return err
	}
	return frozen{state}.Persist(sink)
}

// salvage returns the newest state that the files in a data directory contain. whole says that
// it includes everything from the log.
func salvage(cfg Config) (state fsm.State, whole bool, err error) {
	applied, found, appliedErr := LoadApplied(cfg.Dir)
	if found && appliedErr != nil {
		cfg.Logger.Warn("the last applied configuration cannot be read, but the previous one is intact", "error", appliedErr)
	}
	if newer := new(newerError); errors.As(appliedErr, &newer) {
		return state, false, appliedErr
	}
	state, err = replay(cfg)
	if outdated := new(OutdatedError); errors.As(err, &outdated) {
		return state, false, err
	}
	if err != nil && !found && state.Revision == 0 {
		return state, false, fmt.Errorf("there is no configuration to start from: empty %s, and create a new cluster with \"pharos init\": %w", cfg.Dir, errors.Join(err, appliedErr))
	}
	if found && applied.Revision > state.Revision {
		state.Desired = applied
	}
	return state, err == nil, nil
}

// replay returns the state that results from the log. If the log is damaged, it returns an
// error and the state of the newest undamaged snapshot. It treats every entry of the log as
// committed, since no other member is left that could know better.
func replay(cfg Config) (fsm.State, error) {
	dir := raftDir(cfg.Dir)
	s, err := open(cfg, dir)
	if err != nil {
		c := checked{state: fsm.New()}
		_, _ = c.readSnapshots(dir) // only the first error matters
		if c.newer != nil {
			err = &OutdatedError{Err: c.newer}
		}
		return c.state, err
	}
	defer func() { _ = s.Close() }() // nothing was written
	from := uint64(1)
	if snaps, err := s.snaps.List(); err != nil {
		return s.State(), err
	} else if len(snaps) > 0 {
		from = snaps[0].Index + 1
		_, r, err := s.snaps.Open(snaps[0].ID)
		if err != nil {
			return s.State(), err
		}
		defer r.Close()
		if err := s.machine.Restore(r); err != nil {
			return s.State(), err
		}
	}
	last, err := s.log.LastIndex()
	if err != nil {
		return s.State(), err
	}
	for i := from; i <= last; i++ {
		var entry raft.Log
		if err := s.log.read(i, &entry); err != nil {
			return s.State(), err
		}
		if entry.Type == raft.LogCommand {
			s.machine.Apply(&entry)
		}
	}
	if err := s.Outdated(); err != nil {
		return s.State(), err
	}
	if from == 1 && last == 0 {
		return s.State(), errors.New("the log is empty")
	}
	return s.State(), nil
}
