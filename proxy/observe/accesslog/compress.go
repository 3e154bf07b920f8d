package accesslog

import (
	"compress/gzip"
	"context"
	"errors"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
)

const (
	// settled is the delay between moving a file away and compressing it. During this time,
	// another process may still write to the file for up to a second, and programs that
	// follow the log can read it to its end.
	settled = time.Minute
	// portion is the number of bytes to compress at a time.
	portion = 256 << 10
)

// tidyIfDue calls tidy for the old files once a minute, in a separate goroutine.
func (l *file) tidyIfDue(ctx context.Context, logger *slog.Logger) {
	if l.old.path == "" || time.Since(l.tidied) < settled || l.busy.Load() {
		return
	}
	l.tidied = time.Now()
	l.busy.Store(true)
	old := l.old
	l.tidying.Go(func() {
		defer l.busy.Store(false)
		old.tidy(ctx, logger)
	})
}

// tidy removes the oldest files beyond the size limit, and compresses the others.
func (a archive) tidy(ctx context.Context, logger *slog.Logger) {
	a.prune()
	all := a.files()
	for _, f := range all {
		if !f.plain() || time.Since(f.at) < settled || ctx.Err() != nil {
			continue
		}
		if err := f.compress(ctx, all); err != nil {
			logger.Error("cannot compress an old access log", "error", err)
			return
		}
	}
}

// compress replaces f by a gzip file, unless another process is already doing so, the disk
// has too little space, or ctx ends.
func (f oldFile) compress(ctx context.Context, all []oldFile) error {
	in, err := os.Open(f.path)
	if errors.Is(err, os.ErrNotExist) {
		return nil // another process has already compressed or removed the file
	}
	if err != nil {
		return err
	}
	defer func() { _ = in.Close() }()
	if errors.Is(unix.Flock(int(in.Fd()), unix.LOCK_EX|unix.LOCK_NB), unix.EWOULDBLOCK) {
		return nil
	}
	for _, left := range all { // by a process that was killed while it compressed f
		if strings.HasPrefix(left.path, f.path+packed+".") {
			left.remove()
		}
	}
	info, err := in.Stat()
	if err != nil {
		return err
	}
	err = atomicfile.WriteFunc(f.path+packed, info.Mode().Perm(), func(out io.Writer) error {
		inherit(out.(*os.File), info)
		return pack(ctx, out, in)
	})
	if errors.Is(err, errGaveUp) {
		return nil
	}
	if err != nil {
		return err
	}
	f.remove()
	return nil
}

var errGaveUp = errors.New("the compression was given up")

// pack compresses in and writes the result to out. It stops early, with errGaveUp, if
// the disk has too little space left or ctx ends.
func pack(ctx context.Context, out io.Writer, in *os.File) error {
	z, err := gzip.NewWriterLevel(out, gzip.BestSpeed)
	if err != nil {
		return err
	}
	for {
		began := time.Now()
		_, err := io.CopyN(z, in, portion)
		switch {
		case errors.Is(err, io.EOF):
			return z.Close()
		case err != nil:
			return err
		case spaceOf(in) < reservedShare:
			return errGaveUp
		}
		select {
		case <-time.After(pauseAfter(time.Since(began))):
		case <-ctx.Done():
			return errGaveUp
		}
	}
}

// pauseAfter returns the pause after a portion, which leaves the CPU to other work. A portion needs a few
// milliseconds of it. One that took much longer has mostly waited, as for a stalled disk, so the pause has a limit.
func pauseAfter(took time.Duration) time.Duration { return min(9*took, time.Second) }
