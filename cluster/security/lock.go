package security

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

// lock waits until no other goroutine or process changes the security files in dir, and keeps them
// out until unlock is called. A caller must not take the lock twice.
//
// A change holds the lock from its first read to its last write. Otherwise, a renewal could write a
// certificate of the old CA after a rotation has replaced that CA.
func lock(dir string) (unlock func(), err error) {
	for {
		// The lock is on the directory itself, so that it needs no space on a full disk.
		folder, err := os.Open(Path(dir))
		if errors.Is(err, fs.ErrNotExist) {
			return nil, noIdentity(dir)
		}
		if err != nil {
			return nil, fmt.Errorf("lock the security files: %w", err)
		}
		unlock = func() {
			// A child process that is just starting has a copy of the descriptor, so Close is not enough.
			_ = syscall.Flock(int(folder.Fd()), syscall.LOCK_UN)
			_ = folder.Close()
		}
		err = syscall.Flock(int(folder.Fd()), syscall.LOCK_EX)
		if err == nil && !moved(folder) {
			return unlock, nil
		}
		unlock()
		if err != nil && !errors.Is(err, syscall.EINTR) {
			return nil, fmt.Errorf("lock %s: %w", Path(dir), err)
		}
	}
}

// moved says whether an open directory has lost its name, as it does in TakeOver.
func moved(folder *os.File) bool {
	named, err := os.Stat(folder.Name())
	if err != nil {
		return errors.Is(err, fs.ErrNotExist)
	}
	open, err := folder.Stat()
	return err == nil && !os.SameFile(open, named)
}

// readSettled calls read for a caller that does not hold the lock. The first try does not wait, so
// that a writer on a slow disk holds up no handshake or command. If it fails, it may have seen half
// of a change, and is repeated with the lock.
func readSettled[T any](dir string, read func(dir string) (T, error)) (T, error) {
	value, err := read(dir)
	if err == nil {
		return value, nil
	}
	unlock, lockErr := lock(dir)
	if lockErr != nil {
		return value, err
	}
	defer unlock()
	return read(dir)
}
