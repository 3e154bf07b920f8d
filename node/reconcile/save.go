package reconcile

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// stateFile is one of the reconciler's files. They are written in this order, since a configuration may need its interim servers and substitutes.
type stateFile int

const (
	fileOfDrain stateFile = iota
	fileOfInterim
	fileOfSubstitutes
	fileOfUplinks
	fileOfRollout
	fileOfApplied
	stateFileCount
)

// saveLimit is how long a drain or an upgrade waits for the reconciler's files.
const saveLimit = 10 * time.Second

var errUnsaved = fmt.Errorf("the node's files were not written within %s: check the disk", saveLimit)

// saver writes the reconciler's files in the background, so that a slow or hung disk delays no withdrawal.
type saver struct {
	writeApplied  func(fsm.Desired) error // see Options
	writeDraining func(bool) error
	changed       func() // called when failure has changed
	logger        *slog.Logger
	failure       atomic.Pointer[error] // This says why the running configuration could not be written to disk.

	mu      sync.Mutex
	waiting *[stateFileCount]func() // Only the newest write of each file matters.
	done    chan struct{}           // It is closed when all files are written. It is nil if none waits.
}

func (s *saver) put(file stateFile, write func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting == nil {
		s.waiting = new([stateFileCount]func())
	}
	s.waiting[file] = write
	if s.done == nil {
		s.done = make(chan struct{})
		go s.work()
	}
}

func (s *saver) work() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.waiting != nil {
		writes := s.waiting
		s.waiting = nil
		s.mu.Unlock()
		for _, write := range writes {
			if write != nil {
				write()
			}
		}
		s.mu.Lock()
	}
	close(s.done)
	s.done = nil
}

// wait returns when all writes have ended, or with errUnsaved after the saveLimit.
func (s *saver) wait() error {
	s.mu.Lock()
	done := s.done
	s.mu.Unlock()
	if done == nil {
		return nil
	}
	select {
	case <-done:
		return nil
	case <-time.After(saveLimit):
		return errUnsaved
	}
}

// saveApplied starts to write the running state. A crash before the end of the write loses nothing, since the state
// is in the cluster's log.
func (s *saver) saveApplied(state fsm.Desired) {
	s.put(fileOfApplied, func() {
		var failure *error
		if err := s.writeApplied(state); err != nil {
			s.logger.Error("the configuration is running, but could not be saved to disk", "version", state.Snapshot.Version, "error", err)
			failure = &err
		}
		if s.failure.Swap(failure) != failure {
			s.changed() // The next View has another warning.
		}
	})
}

// saveDraining starts to write whether the node is drained, so that a drained node stays drained after a restart.
func (s *saver) saveDraining(draining bool) {
	s.put(fileOfDrain, func() {
		if err := s.writeDraining(draining); err != nil {
			s.logger.Error("could not save the drain state to disk: it will be lost on restart", "draining", draining, "error", err)
		}
	})
}

// flush waits for the disk, and logs an error if that takes too long.
func (s *saver) flush() {
	if err := s.wait(); err != nil {
		s.logger.Error("a restart may bring back an older drain state or configuration", "error", err)
	}
}
