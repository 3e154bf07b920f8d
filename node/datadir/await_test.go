package datadir

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
)

func TestAWholeNodeIsAwaited(t *testing.T) {
	var told []string
	tell := func(missing string) { told = append(told, missing) }
	misses := func(dir, want string) {
		t.Helper()
		if got, err := missingOf(dir); !strings.Contains(got, want) || want == "" && got != "" || err != nil {
			t.Errorf("missing: %q, %v; want %q", got, err, want)
		}
	}
	dir := t.TempDir()
	misses(dir, "pharos init")
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Await(ended, dir, formation.Input{}, tell); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	if err := nodefile.Write(dir, nodefile.Config{Name: "n1", Address: "127.0.0.1:7443"}.WithDefaults()); err != nil {
		t.Fatal(err)
	}
	misses(dir, "pharos init") // the first of a cluster, which has no state yet
	founded, err := setup.Found(dir, "n1", time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := Bootstrap(t.Context(), dir, founded.Token); err != nil {
		t.Fatal(err)
	}
	misses(dir, "")
	joined := t.TempDir()
	if err := nodefile.Write(joined, nodefile.Config{Name: "n2", Address: "127.0.0.2:7443", Peers: []string{"127.0.0.1:7443"}}.WithDefaults()); err != nil {
		t.Fatal(err)
	}
	misses(joined, "pharos init") // a node file alone makes no member
	misses(withIdentity(t, joined), "")
	if err := Await(t.Context(), joined, formation.Input{}, tell); err != nil {
		t.Error(err)
	}
	if len(told) != 1 || !strings.Contains(told[0], "pharos init") {
		t.Errorf("told %q, want what the first one waited for", told)
	}
	elsewhere := withIdentity(t, t.TempDir())
	if err := nodefile.Write(elsewhere, nodefile.Config{Name: "n3", Address: "192.0.2.1:7443", Peers: []string{"127.0.0.1:7443"}}.WithDefaults()); err != nil {
		t.Fatal(err)
	}
	misses(elsewhere, "address 192.0.2.1")
	heard := withIdentity(t, t.TempDir())
	if err := nodefile.Write(heard, nodefile.Config{Name: "n4", Address: "127.0.0.1:7443", Gossip: "192.0.2.2:7946", Peers: []string{"127.0.0.1:7443"}}.WithDefaults()); err != nil {
		t.Fatal(err)
	}
	misses(heard, "address 192.0.2.2")
}

func withIdentity(t *testing.T, dir string) string {
	t.Helper()
	if _, err := setup.Found(dir, "n2", time.Hour); err != nil {
		t.Fatal(err)
	}
	return dir
}
