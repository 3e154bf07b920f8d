package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"syscall"

	"github.com/pharos-lb/pharos/lab/fault"
)

// RevertLeftover reverts what a fault has left in a node's directory if its holder did not end in order, as after a power
// loss. Call it before the node starts. found says whether there was such a holder. After an error, the next call tries again.
func RevertLeftover(ctx context.Context, dir string) (found bool, err error) {
	path, open, err := socketIn(dir)
	if err != nil {
		return false, nil // There is no node yet, or its start reports the error.
	}
	defer func() { _ = open.Close() }()
	conn, err := net.Dial("unix", path)
	if err == nil {
		_ = conn.Close()
	}
	// A holder removes its socket when it ends, so only that of a killed one refuses a connection.
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, fault.RevertTimeout)
	defer cancel()
	for _, script := range []string{fault.FullDisk(dir).Mend, fault.AllowRenewal(dir)} {
		if out, err := shell(ctx, script).CombinedOutput(); err != nil {
			return true, fmt.Errorf("remove the drill's files: %w: %s", err, bytes.TrimSpace(out))
		}
	}
	// If there is a node file, an operator may have made a new node here. The old files must not replace it.
	if _, err := os.Stat(filepath.Join(dir, nodeFile)); errors.Is(err, fs.ErrNotExist) {
		if err := Rejoin(ctx, dir); err != nil {
			return true, err
		}
	}
	return true, os.Remove(path)
}
