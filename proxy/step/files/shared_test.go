package files

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
