package pagecache

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
)

func TestAFileInMemoryIsReadAndSentUntilItIsClosed(t *testing.T) {
	f, err := InMemory([][]byte{[]byte("one "), []byte("two")})
	if err != nil {
		t.Fatal(err)
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(pair[0]); _ = unix.Close(pair[1]) }()
	b := make([]byte, 10)
	if got := string(b[:f.ReadCached(b, 2)]); got != "e two" || !f.Cached(0, 7) {
		t.Errorf("read %q, cached %v", got, f.Cached(0, 7))
	}
	if n, err := f.SendCached(pair[0], 1, 4); n != 4 || err != nil {
		t.Fatalf("sent %d bytes: %v", n, err)
	}
	if n, _ := unix.Read(pair[1], b); string(b[:max(n, 0)]) != "ne t" {
		t.Errorf("the peer got %q", b)
	}
	if _, err := f.SendCached(pair[0], 7, 1); !errors.Is(err, io.EOF) {
		t.Errorf("beyond the end: %v", err)
	}
	_ = f.Close()
	if _, err := f.SendCached(pair[0], 0, 1); !errors.Is(err, os.ErrClosed) || f.ReadCached(b, 0) != 0 {
		t.Errorf("after Close: %v", err)
	}
}

func TestAPartWithAPageThatWasNeverReadIsNotCached(t *testing.T) {
	const size = 16 << 20
	sparse, err := os.Create(filepath.Join(t.TempDir(), "sparse"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = sparse.Close() }()
	for _, at := range []int64{0, size - 1} {
		if _, err := sparse.WriteAt([]byte("x"), at); err != nil {
			t.Fatal(err)
		}
	}
	f := New(sparse)
	for _, f.storage = range []storage{disk, other} {
		if f.Cached(0, size) {
			t.Errorf("storage %d: the file counts as cached", f.storage)
		}
	}
}

func TestWhatWasReadIsRememberedBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f File
		f.WasRead(10, 10)
		time.Sleep(recentFor / 2)
		f.WasRead(20, 10)
		if !f.isRecent(10, 20) || f.isRecent(9, 2) || f.isRecent(29, 2) {
			t.Errorf("after adjoining reads: %+v", f.recent.Load())
		}
		time.Sleep(recentFor / 2)
		if f.isRecent(10, 1) {
			t.Error("a later read has renewed an earlier one")
		}
		f.WasRead(0, 10)
		if f.WasRead(20, 10); f.isRecent(10, 10) {
			t.Error("the gap between two reads counts as read")
		}
	})
}

func TestARewrittenFileGivesNoMoreBytes(t *testing.T) {
	for name, c := range map[string]struct {
		change    func(path string) error
		rewritten bool
	}{
		"truncated":   {func(path string) error { return os.Truncate(path, 4) }, true},
		"overwritten": {func(path string) error { return os.WriteFile(path, []byte("the next"), 0) }, true},
		"appended to": {func(path string) error { return os.WriteFile(path, []byte("original, and more"), 0) }, false},
		"longer":      {func(path string) error { return os.WriteFile(path, []byte("a longer one"), 0) }, true},
		"renamed":     {func(path string) error { return os.Rename(path, path+".old") }, false},
	} {
		t.Run(name, func(t *testing.T) {
			path := t.TempDir() + "/file"
			err := errors.Join(os.WriteFile(path, []byte("original"), 0o600), os.Chtimes(path, time.Time{}, time.Unix(1e9, 0)))
			opened, failed := os.Open(path)
			pair, unpaired := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
			if err := errors.Join(err, failed, unpaired); err != nil {
				t.Fatal(err)
			}
			f, b := New(opened), make([]byte, 2)
			defer func() { _, _, _ = f.Close(), unix.Close(pair[0]), unix.Close(pair[1]) }()
			if err := c.change(path); err != nil {
				t.Fatal(err)
			}
			_, read := f.ReadAt(b, 0)
			_, sent := f.SendCached(pair[0], 0, 2)
			if errors.Is(read, ErrRewritten) != c.rewritten || c.rewritten && (sent == nil || f.ReadCached(b, 0) > 0) {
				t.Errorf("reading: %v; sending: %v; want ErrRewritten: %v", read, sent, c.rewritten)
			}
		})
	}
}
