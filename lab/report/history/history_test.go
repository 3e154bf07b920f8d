//test:external
package history

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-lb/pharos/lab/report"
)

var start = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

// store is one in a directory of the test's own, with a clock that stands.
func store(t testing.TB) *Store {
	t.Helper()
	s := Open(filepath.Join(t.TempDir(), "state", "pharos", "drills"))
	s.now = func() time.Time { return start }
	return s
}

// drill is a report with a name of its own.
func drill(name string) report.Document {
	return report.New([]report.Run{{Drill: name, Node: "n2", Started: start, Valid: true, Passed: true, Verdict: name + " is well."}}, report.Meta{Version: "v1"})
}

func add(t testing.TB, s *Store, names ...string) (ids []string) {
	t.Helper()
	for _, name := range names {
		d, err := s.Add(drill(name))
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, d.ID)
	}
	return ids
}

func list(t testing.TB, s *Store) (names []string, skipped []report.Skipped) {
	t.Helper()
	h, err := s.List()
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range h.Drills {
		names = append(names, e.Drill)
	}
	return names, h.Skipped
}

func TestWhatIsKeptIsFoundAgain(t *testing.T) {
	s := store(t)
	if names, _ := list(t, s); names != nil {
		t.Errorf("an empty history has %q", names)
	}
	if _, err := s.Get("last"); !errors.Is(err, ErrNoDrill) {
		t.Errorf("the last of none: %v", err)
	}
	ids := add(t, s, "first", "second", "third")
	if names, skipped := list(t, s); !slices.Equal(names, []string{"third", "second", "first"}) || skipped != nil {
		t.Errorf("%q, skipped %v", names, skipped)
	}
	want := drill("second")
	want.ID = ids[1]
	for _, name := range []string{ids[1], strings.ToUpper(ids[1]), "last~1"} {
		got, err := s.Get(name)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
	if d, err := s.Get("last"); err != nil || d.ID != ids[2] {
		t.Errorf("the last is %q: %v", d.ID, err)
	}
	info, err := os.Stat(s.dir)
	if err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("the directory is open to others: %v, %v", info.Mode(), err)
	}
	file, err := os.Stat(s.file(ids[0]))
	if err != nil || file.Mode().Perm() != 0o600 {
		t.Errorf("a report is open to others: %v, %v", file.Mode(), err)
	}
}

func TestNamesOfNoDrill(t *testing.T) {
	s := store(t)
	add(t, s, "one")
	for _, name := range []string{"", "zzzzzzz", "1nq8k2", "1nq8k2f0", "1nq8k2l", "../../x", "last~", "last~x", "last~-1", "last~1", "lasting", "LAST"} {
		if _, err := s.Get(name); !errors.Is(err, ErrNoDrill) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

// Ids sort by the order in which drills were kept, whatever the clock does.
func TestIDsSortThoughTheClockJumps(t *testing.T) {
	s := store(t)
	var ids []string
	for _, offset := range []time.Duration{0, 0, time.Hour, -time.Hour, 24 * time.Hour, 0} {
		s.now = func() time.Time { return start.Add(offset) }
		ids = append(ids, add(t, s, fmt.Sprint(offset))...)
	}
	if !slices.IsSorted(ids) || len(slices.Compact(slices.Clone(ids))) != len(ids) {
		t.Errorf("%q", ids)
	}
	if ids[0] != "1ng5pa0" {
		t.Errorf("the first is %s", ids[0])
	}
	s.now = func() time.Time { return time.Unix(1<<35, 0) }
	if _, err := s.Add(drill("far")); err == nil || !strings.Contains(err.Error(), "check the system clock") {
		t.Errorf("in a thousand years: %v", err)
	}
}

func TestOnlyTheNewestAreKept(t *testing.T) {
	s := store(t)
	s.keep = 3
	add(t, s, "a", "b", "c", "d", "e")
	if names, _ := list(t, s); !slices.Equal(names, []string{"e", "d", "c"}) {
		t.Errorf("%q", names)
	}
	s.keepBytes = 1
	add(t, s, "f")
	if names, _ := list(t, s); !slices.Equal(names, []string{"f"}) {
		t.Errorf("beyond the size: %q", names)
	}
}

func TestOtherFilesAreLeftAlone(t *testing.T) {
	s := store(t)
	s.keep = 1
	add(t, s, "a")
	others := []string{"notes.txt", "1ng5pa0.json", "x.json.gz", ".new-of-now", "1ng5pa-.json.gz"}
	for _, name := range others {
		if err := os.WriteFile(filepath.Join(s.dir, name), []byte("mine"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	now := start
	for _, name := range others {
		if err := os.Chtimes(filepath.Join(s.dir, name), now, now); err != nil {
			t.Fatal(err)
		}
	}
	add(t, s, "b")
	if names, skipped := list(t, s); !slices.Equal(names, []string{"b"}) || skipped != nil {
		t.Errorf("%q, skipped %v", names, skipped)
	}
	for _, name := range others {
		if _, err := os.Stat(filepath.Join(s.dir, name)); err != nil {
			t.Error(err)
		}
	}
	// An unfinished file of an earlier program can be deleted after a day.
	s.now = func() time.Time { return start.Add(25 * time.Hour) }
	add(t, s, "c")
	if _, err := os.Stat(filepath.Join(s.dir, ".new-of-now")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("it is still there: %v", err)
	}
}

func TestDamagedFilesAreToldAndSkipped(t *testing.T) {
	packed := func(text string) []byte {
		var out bytes.Buffer
		w := gzip.NewWriter(&out)
		_, _ = w.Write([]byte(text))
		_ = w.Close()
		return out.Bytes()
	}
	for _, tc := range []struct {
		name   string
		damage func(whole []byte) []byte
		listed bool // its first line is well
	}{
		{"empty", func([]byte) []byte { return nil }, false},
		{"cut off", func(whole []byte) []byte { return whole[:len(whole)-9] }, false},
		{"cut off in its sum", func(whole []byte) []byte { return whole[:len(whole)-1] }, false},
		{"one bit is wrong", func(whole []byte) []byte { whole[len(whole)/2] ^= 4; return whole }, false},
		{"text", func([]byte) []byte { return []byte("{}\n{}\n") }, false},
		{"no JSON", func([]byte) []byte { return packed("hello\nworld\n") }, false},
		{"one line", func([]byte) []byte { return packed(`{"id":"1ng5pa1"}`) }, false},
		{"of another id", func([]byte) []byte { return packed(`{"id":"1ng5pa0"}` + "\n{}\n") }, false},
		{"of a later program", func([]byte) []byte { return packed(`{"id":"1ng5pa1","drill":"later"}` + "\n" + `{"schema":2}` + "\n") }, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := store(t)
			ids := add(t, s, "a", "b", "c")
			whole, err := os.ReadFile(s.file(ids[1]))
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(s.file(ids[1]), tc.damage(whole), 0o600); err != nil {
				t.Fatal(err)
			}
			names, skipped := list(t, s)
			if tc.listed {
				if !slices.Equal(names, []string{"c", "later", "a"}) {
					t.Errorf("%q, skipped %v", names, skipped)
				}
			} else if !slices.Equal(names, []string{"c", "a"}) || len(skipped) != 1 || skipped[0].File != s.file(ids[1]) || skipped[0].Why == "" {
				t.Errorf("%q, skipped %v", names, skipped)
			}
			if _, err := s.Get(ids[1]); !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), s.file(ids[1])) {
				t.Errorf("get: %v", err)
			}
			add(t, s, "d")
			if d, err := s.Get("last"); err != nil || d.Runs[0].Drill != "d" {
				t.Errorf("the next is %+v: %v", d, err)
			}
		})
	}
}

// Several programs keep drills at once, while others look.
func TestManyAtOnce(t *testing.T) {
	s := store(t)
	add(t, s, "0")
	var wait sync.WaitGroup
	done := make(chan struct{})
	looked := make(chan error, 1)
	go func() {
		var err error
		defer func() { looked <- err }()
		for {
			h, e := s.List()
			if e != nil || len(h.Skipped) > 0 || len(h.Drills) == 0 {
				err = fmt.Errorf("%w: skipped %v of %d", e, h.Skipped, len(h.Drills))
				return
			}
			select {
			case <-done:
				return
			default:
			}
		}
	}()
	for n := range 8 {
		wait.Go(func() {
			for range 5 {
				if _, err := s.Add(drill(fmt.Sprint(n))); err != nil {
					t.Error(err)
				}
			}
		})
	}
	wait.Wait()
	close(done)
	if err := <-looked; err != nil {
		t.Error(err)
	}
	if names, _ := list(t, s); len(names) != 41 {
		t.Errorf("%d are kept, want 41", len(names))
	}
	if left, _ := filepath.Glob(filepath.Join(s.dir, ".new-*")); len(left) > 0 {
		t.Errorf("left: %q", left)
	}
}

func TestAFolderThatCannotBe(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	s := Open(filepath.Join(file, "drills"))
	if err := s.Prepare(); err == nil {
		t.Error("it can be prepared")
	}
	if d, err := s.Add(drill("a")); err == nil || d.ID != "" {
		t.Errorf("kept as %q: %v", d.ID, err)
	}
	if _, err := s.List(); err == nil {
		t.Error("it can be listed")
	}
}

func TestDefaultDir(t *testing.T) {
	for _, tc := range []struct {
		name string
		env  map[string]string
		want string
	}{
		{"XDG", map[string]string{"XDG_STATE_HOME": "/s", "HOME": "/home/ada"}, "/s/pharos/drills"},
		{"home", map[string]string{"HOME": "/home/ada"}, "/home/ada/.local/state/pharos/drills"},
		{"XDG that is relative", map[string]string{"XDG_STATE_HOME": "s", "HOME": "/home/ada"}, "/home/ada/.local/state/pharos/drills"},
		{"nothing", nil, ""},
		{"home that is relative", map[string]string{"HOME": "ada"}, ""},
	} {
		got, err := DefaultDir(func(key string) string { return tc.env[key] })
		if got != tc.want || (err == nil) != (tc.want != "") {
			t.Errorf("%s: %q, %v; want %q", tc.name, got, err, tc.want)
		}
	}
}

func FuzzFile(f *testing.F) {
	s := store(f)
	ids := add(f, s, "a")
	whole, err := os.ReadFile(s.file(ids[0]))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(whole)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, in []byte) {
		if err := os.WriteFile(s.file(ids[0]), in, 0o600); err != nil {
			t.Fatal(err)
		}
		h, err := s.List()
		if err != nil || len(h.Drills)+len(h.Skipped) != 1 {
			t.Errorf("%+v, %v", h, err)
		}
		if _, err := s.Get(ids[0]); err != nil && !errors.Is(err, ErrDamaged) {
			t.Errorf("get: %v", err)
		}
	})
}
