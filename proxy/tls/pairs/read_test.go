package pairs

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestADirectoryThatCannotBeEnteredIsReported(t *testing.T) {
	live := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(live), 0o755), os.Chmod(live, 0o755), os.Mkdir(filepath.Join(live, "b"), 0)); err != nil {
		t.Fatal(err)
	}
	read := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread ends with this goroutine, and so does its user.
		_ = unix.Setfsuid(65534)
		_, _, err := New(Source{Directory: live}, nil, nil).read(nil)
		read <- err
	}()
	if err := <-read; err == nil || !strings.Contains(err.Error(), "b/fullchain.pem: permission denied (let the node's group") {
		t.Errorf("got %v", err)
	}
}
