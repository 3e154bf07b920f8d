package accesslog

import (
	"context"
	"io/fs"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// replaced is a sink that takes all lines, but may not open the file that has replaced its own.
type replaced struct{ denied atomic.Bool }

func (*replaced) write(context.Context, *block) (uint64, error) { return 0, nil }
func (*replaced) close()                                        {}

func (r *replaced) look(context.Context, *slog.Logger) error {
	if r.denied.Load() {
		return fs.ErrPermission
	}
	return nil
}

func TestAFileThatLogrotateGaveToRootIsATrouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		to := new(replaced)
		to.denied.Store(true)
		f := &feed{name: "file", to: to, full: make(chan *block)}
		go f.run(t.Context(), slog.New(slog.DiscardHandler))
		time.Sleep(2 * time.Second)
		f.full <- new(block)
		synctest.Wait()
		if got := f.trouble(); !strings.Contains(got, "permission denied") {
			t.Errorf("while lines go to the old file, the trouble is %q", got)
		}
		to.denied.Store(false)
		time.Sleep(2 * time.Second)
		if got := f.trouble(); got != "" {
			t.Errorf("afterwards, the trouble is %q", got)
		}
	})
}
