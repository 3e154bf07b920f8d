package store

import (
	"errors"
	"fmt"
)

var (
	// ErrNoLeader means that no leader is known, so nothing can be written. A majority of the
	// members must be up and reach each other.
	ErrNoLeader = errors.New("no leader: a majority of the members must be up and reach each other")
	// ErrAmbiguous means that the command was accepted, but it is unknown whether it was or
	// will be carried out. Check the state before you try again.
	ErrAmbiguous = errors.New("outcome unknown: the command may or may not be carried out")
	// ErrExists means that the node already has a store, so no new one is created.
	ErrExists = errors.New("this node already has the state of a cluster")
	// ErrInUse means that another process has the store open.
	ErrInUse = errors.New("in use by another process")
	// ErrClosed means that the store is not running any more.
	ErrClosed = errors.New("the store is closed")
	// ErrStuck means that a part of the store did not stop in time and was left running.
	ErrStuck = errors.New("did not stop")
)

// NotLeaderError is the error for a call that only the leader can carry out. It names the
// leader.
type NotLeaderError struct {
	LeaderName    string
	LeaderAddress string // the control address, host:port
}

func (e *NotLeaderError) Error() string {
	return fmt.Sprintf("not the leader: the leader is %s at %s", e.LeaderName, e.LeaderAddress)
}

// CorruptError says that a file of the store is damaged, and how to repair the store.
type CorruptError struct {
	File   string // path
	Reason string
	Remedy string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%s is damaged: %s; %s", e.File, e.Reason, e.Remedy)
}

// StorageError says that this node could not write its log. The command that failed with it was
// not carried out. If the disk is full, errors.Is(err, syscall.ENOSPC) is true.
type StorageError struct {
	File string // path
	Err  error
}

func (e *StorageError) Error() string {
	if errors.Is(e.Err, ErrHung) {
		return fmt.Sprintf("cannot write %s: %v; traffic is still served: look for the cause in \"dmesg\", and make changes through another node (--address)", e.File, e.Err)
	}
	return fmt.Sprintf("cannot write %s: %v; nothing was changed, and traffic is still served: free some space or repair the disk, then try again", e.File, e.Err)
}

// Unwrap gives the cause.
func (e *StorageError) Unwrap() error { return e.Err }
