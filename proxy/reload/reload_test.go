package reload

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// resource reads one file, unless there is a problem with it.
type resource struct {
	State
	path    string
	problem atomic.Bool
	text    string
}

func (p *resource) Files() []string    { return []string{p.path} }
func (p *resource) Warnings() []string { return nil }

func (p *resource) Make(read Read) (int, error) {
	return 1, read(p.path, func(r io.Reader) error {
		if p.problem.Load() {
			return errors.New("too many open files")
		}
		b, err := io.ReadAll(r)
		p.text = string(b)
		return err
	})
}

// A file may be fine, and the node lack something for a moment. Then nobody changes the file again.
func TestAFileIsReadAgainAfterAPassingProblem(t *testing.T) {
	path := filepath.Join(t.TempDir(), "revoked")
	save := func(text string) {
		t.Helper()
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	save("old")
	synctest.Test(t, func(t *testing.T) {
		k, p := NewReloader(slog.New(slog.DiscardHandler), ""), &resource{path: path}
		if err := k.Load(p); err != nil {
			t.Fatal(err)
		}
		k.Use([]Resource{p})
		go k.Run(t.Context())
		synctest.Wait()
		p.problem.Store(true)
		save("the new list")
		time.Sleep(3 * lookEvery)
		synctest.Wait()
		if len(k.Warnings()) != 1 || p.text != "old" {
			t.Fatalf("warned %q, and has %q", k.Warnings(), p.text)
		}
		p.problem.Store(false)
		time.Sleep(retryEvery + lookEvery)
		synctest.Wait()
		if len(k.Warnings()) != 0 || p.text != "the new list" {
			t.Errorf("warned %q, and has %q", k.Warnings(), p.text)
		}
	})
}

func TestAFileIsReadThoughItsCopyCannotBeWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "blocked")
	if err := os.WriteFile(path, []byte("all"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Nobody can make a directory below a file.
	k, p := NewReloader(slog.New(slog.DiscardHandler), filepath.Join(path, "copies")), &resource{path: path}
	if err := k.Load(p); err != nil || p.text != "all" {
		t.Errorf("has %q: %v", p.text, err)
	}
}

func TestListenersShareAFile(t *testing.T) {
	k, path := NewReloader(slog.New(slog.DiscardHandler), ""), filepath.Join(t.TempDir(), "list")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	share := func() *resource {
		p, err := Share(k, &resource{path: path}, func(*resource) bool { return true })
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	write("for a change that fails")
	share()
	k.Discard()
	write("whole")
	a, b := share(), share()
	if a != b {
		t.Error("the file was read twice")
	}
	k.Use([]Resource{a, b})
	write("half")
	if k.look(); a.text != "whole" {
		t.Errorf("while the file is being written, the part has %q", a.text)
	}
}

// picky judges its file only after it has read all of it.
type picky struct{ resource }

func (p *picky) Make(read Read) (int, error) {
	var text []byte
	err := read(p.path, func(r io.Reader) (err error) {
		text, err = io.ReadAll(r)
		return err
	})
	switch {
	case err != nil:
		return 0, err
	case string(text) == "a mistake":
		return 0, errors.New("line 1 is wrong")
	case string(text) == "a trap":
		panic("a library has failed")
	}
	p.text = string(text)
	return 1, nil
}

func TestTheLastGoodVersionOutlastsARestart(t *testing.T) {
	for bad, warning := range map[string]string{"a mistake": "line 1 is wrong", "a trap": "because of a bug"} {
		dir, path := t.TempDir(), filepath.Join(t.TempDir(), "rules")
		save := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		start := func() (*Reloader, *picky, error) {
			k, p := NewReloader(slog.New(slog.DiscardHandler), dir), &picky{resource{path: path}}
			err := k.Load(p)
			k.Use([]Resource{p})
			return k, p, err
		}
		save(bad)
		if _, _, err := start(); err == nil || !strings.Contains(err.Error(), warning) {
			t.Errorf("%s without a good version: %v", bad, err)
		}
		save("good")
		k, p, err := start()
		if err != nil {
			t.Fatal(err)
		}
		save(bad)
		if err := k.Load(p); err == nil || p.text != "good" {
			t.Errorf("%s while the node runs: it has %q, and the error is %v", bad, p.text, err)
		}
		k, p, err = start()
		if got := k.Warnings(); err != nil || p.text != "good" || len(got) != 1 || !strings.Contains(got[0], warning) {
			t.Errorf("%s after a restart: it has %q, warns %q, and the error is %v", bad, p.text, got, err)
		}
		if left, _ := os.ReadDir(dir); len(left) != 1 {
			t.Errorf("%s: the directory of the copies has %v", bad, left)
		}
	}
}
