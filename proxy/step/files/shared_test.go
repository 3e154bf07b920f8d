package files

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
)

func TestALargeFileStaysOpenOnlyWhileItIsUnchanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat("x", inMemory+1)
		dir := site(t, map[string]string{"large": text, "next": "y" + text[1:]})
		path := filepath.Join(dir, "large")
		open := func() *File {
			t.Helper()
			f, err := Directory(dir).Open("large")
			if err != nil {
				t.Fatal(err)
			}
			return f
		}
		firstByte := func(f *File) string {
			b := make([]byte, 1)
			n, _ := f.Data.ReadAt(b, 0)
			return string(b[:n])
		}
		first, second := open(), open()
		if first.Data != second.Data {
			t.Error("the file was opened twice")
		}
		first.close()
		first.close()
		if err := os.Rename(filepath.Join(dir, "next"), path); err != nil {
			t.Fatal(err)
		}
		replaced := open()
		if got := firstByte(second) + firstByte(replaced); got != "xy" {
			t.Errorf("the running request and the new one read %q, want xy", got)
		}
		second.close()
		replaced.close()
		if err := os.Truncate(path, 2*inMemory); err != nil {
			t.Fatal(err)
		}
		grown := open()
		if grown.close(); grown.Size != 2*inMemory {
			t.Errorf("the size is %d after the file has grown", grown.Size)
		}
		time.Sleep(cacheTTL)
		synctest.Wait()
		if got := firstByte(second) + firstByte(replaced) + firstByte(grown); got != "" {
			t.Errorf("files are still open, and start with %q", got)
		}
		open().close()
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		if _, err := Directory(dir).Open("large"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a removed file: %v", err)
		}
	})
}

// openSite returns a step whose file "large" is open already. Its file system is one that the loops can read.
func openSite(t *testing.T, text string) (s *Step, path string) {
	t.Setenv("TMPDIR", "/dev/shm")
	dir := site(t, map[string]string{"large": text})
	s = &Step{from: Directory(dir)}
	ask(t, s, request{target: "/large"})
	return s, filepath.Join(dir, "large")
}

func TestAnOpenFileIsServedOnTheLoopUntilItChanges(t *testing.T) {
	for name, change := range map[string]func(path string) error{
		"truncated": func(path string) error { return os.Truncate(path, inMemory+1) },
		"removed":   os.Remove,
		"its directory is replaced": func(path string) error {
			dir := filepath.Dir(path)
			return errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o755), os.WriteFile(path, nil, 0o644))
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, path := openSite(t, strings.Repeat("x", 2*inMemory))
				r := request{method: "GET", target: "/large"}
				c := s.Request(r).Content
				if c == nil {
					t.Fatal("the request waits for the disk")
				}
				c.Close()
				if err := change(path); err != nil {
					t.Fatal(err)
				}
				time.Sleep(checkEvery)
				if s.Request(r).Wait == nil {
					t.Error("the old file is served")
				}
				time.Sleep(cacheTTL)
				synctest.Wait()
				if _, err := c.File.ReadAt(make([]byte, 1), 0); !errors.Is(err, fs.ErrClosed) {
					t.Errorf("the file is still open: %v", err)
				}
			})
		})
	}
}

func TestPlainRangesGetTheHeadThatNetHTTPWouldWrite(t *testing.T) {
	f := &File{Size: 100, Modified: time.Unix(1700000000, 0), Tag: `"a"`}
	known := *f
	known.whole = headOf(f, typeOf("a.txt", ""), 0, nil).fields()
	for _, value := range []string{
		"bytes=0-0", "bytes=5-9", "bytes=5-", "bytes=0-", "bytes=99-200", "bytes=-1", "bytes=-200", "bytes= 1-2", "bytes=1 - 2",
		"bytes=100-", "bytes=-0", "bytes=9-5", "bytes=", "bytes=-", "bytes=+1-2", "Bytes=1-2", "items=1-2",
	} {
		head := func(f *File) string {
			status, fields, part := new(Step).head(&fileRequest{fields: http.Header{"Range": {value}}}, f, "a.txt", 0)
			return fmt.Sprint(status, fields, part)
		}
		if got, want := head(&known), head(f); got != want {
			t.Errorf("%s: got %s, want %s", value, got, want)
		}
	}
}

func TestAFileIsClosedIfItsRequestEndsWhileItIsOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, before := &Step{from: Directory(site(t, map[string]string{"a": strings.Repeat("x", 2*inMemory)}))}, budget.Descriptors.Files()
		ctx, cancel := context.WithCancel(t.Context())
		s.Request(request{method: http.MethodGet, target: "/a"}).Wait(ctx)
		cancel()
		time.Sleep(2 * cacheTTL)
		if open := budget.Descriptors.Files() - before; open > 0 {
			t.Errorf("%d files stay open", open)
		}
	})
}
