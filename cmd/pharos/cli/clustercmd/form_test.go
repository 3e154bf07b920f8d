package clustercmd

import (
	"crypto/rand"
	"errors"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-lb/pharos/node/formation"
	"github.com/pharos-lb/pharos/node/nodefile"
)

func TestInitWithPeers(t *testing.T) {
	home := t.TempDir()
	dir, secret := filepath.Join(home, "data"), filepath.Join(home, "secret")
	if err := os.WriteFile(secret, []byte(rand.Text()), 0o600); err != nil {
		t.Fatal(err)
	}
	run := func(stdin string, code int, says string, flags ...string) {
		t.Helper()
		stdout, stderr, got := pharos(t, nodeFiles(), stdin, append([]string{"init", "--dir", dir, "--name", "n1", "--address", "127.0.77.1"}, flags...)...)
		if got != code || !strings.Contains(stdout+stderr, says) {
			t.Fatalf("%v: exit code %d: %s%s\nwant %d and %q", flags, got, stdout, stderr, code, says)
		}
	}
	two := []string{"--peers", "127.0.77.1,127.0.77.2", "--secret-file", secret}
	run("", 1, "not among the peers", "--peers", "127.0.77.2", "--secret-file", secret)
	run("", 1, "need a shared secret", two[:2]...)
	run("vips: [{name: web}]", 1, "stdin:1:", append(two, "-f", "-")...)
	if exists(dir) {
		t.Fatal("bad input has changed something")
	}

	run("", 0, "There is no cluster yet", append(two, "--timeout", "1ms")...)
	if _, err := nodefile.Load(dir); err == nil || !strings.Contains(err.Error(), "waits for its peers") {
		t.Errorf("other commands say %v", err)
	}
	run("", 1, "this node waits for its peers")

	alone := []string{"--peers", "127.0.77.1", "-f", "-"}
	const document = "vips: [{name: web, addresses: [198.51.100.1]}]"
	run(document, 0, "is a member of the new cluster", alone...)
	before := snapshot(t, dir)
	run(document, 0, "Nothing was changed", alone...)
	run("", 1, "already a member of cluster", append(two, "--timeout", "1ms")...)
	if snapshot(t, dir) != before {
		t.Error("a repeated init has changed the directory")
	}
}

func TestOnlyThePeerWithTheMistakeGivesUp(t *testing.T) {
	conflict := formation.Obstacle{Err: errors.New("has another secret")}
	one, two := []formation.Obstacle{conflict}, []formation.Obstacle{conflict, conflict}
	for name, c := range map[string]struct {
		age     time.Duration
		settled bool
		p       formation.Progress
		givesUp bool
	}{
		"others may still agree": {0, false, formation.Progress{Conflicts: one}, false},
		"nobody agrees":          {time.Hour, false, formation.Progress{Conflicts: one}, true},
		"one agrees":             {time.Hour, false, formation.Progress{Conflicts: one, Ready: make([]netip.AddrPort, 1)}, false},
		"it was there first":     {time.Hour, true, formation.Progress{Conflicts: one}, false},
		"most disagree":          {time.Hour, true, formation.Progress{Conflicts: two}, true},
		"the cluster exists":     {0, false, formation.Progress{Conflicts: one, Exists: true}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := formWatch{peers: 3, started: time.Now().Add(-c.age), settled: c.settled, log: io.Discard}
			if err := w.report(c.p); (err != nil) != c.givesUp {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestTheCorrectedCommandReplacesOnlyAnUnusedCluster(t *testing.T) {
	dir := t.TempDir()
	run := func(stdin string, code int, says string, flags ...string) string {
		t.Helper()
		stdout, stderr, got := pharos(t, nodeFiles(), stdin, append([]string{"init", "--dir", dir}, flags...)...)
		if got != code || !strings.Contains(stdout+stderr, says) {
			t.Fatalf("%v: exit code %d: %s%s\nwant %d and %q", flags, got, stdout, stderr, code, says)
		}
		return stderr
	}
	const document = `{vips: [{name: web, addresses: [198.51.100.1]}],
neighbors: [{name: tor, gateway: ipv4, asn: 65000, local_asn: 65010, nodes: [n1]}]}`
	run("", 0, "Created cluster", "--name", "typo", "--address", "127.0.78.1")
	run("", 1, "already has the files of a node", "--name", "typo", "--address", "127.0.78.1")
	run("", 0, "The earlier node was replaced", "--name", "lb1", "--address", "127.0.78.1")
	configured := []string{"--name", "lb1", "--address", "127.0.78.2", "--peers", "127.0.78.2", "-f", "-"}
	run("vips: [{name: web}]", 1, "stdin:1:", configured...)
	if file, err := nodefile.Load(dir); err != nil || file.Name != "lb1" {
		t.Fatalf("after a bad document: %+v, %v", file, err)
	}
	run(document, 0, "will not be announced, because no member of the cluster (lb1)", configured...)

	configured[1] = "n1"
	_, command, _ := strings.Cut(run(document, 1, "nothing was changed", configured...), "discard it with: pharos init ")
	run(document, 0, "is a member of the new cluster", strings.Fields(command)...)
	run(document, 0, "Nothing was changed", strings.Fields(command)...)
	if logs, _ := filepath.Glob(filepath.Join(dir, "replaced-*", "raft")); len(logs) != 3 {
		t.Errorf("the logs of the three earlier clusters: %q", logs)
	}

	// A command is interrupted, and repeated.
	if _, err := formation.BeginReplace(dir, "old"); err != nil {
		t.Fatal(err)
	}
	if missing, err := formation.Continue(t.Context(), dir, formation.Input{}, nil); missing == "" || err != nil {
		t.Errorf("the service would start the node: %v", err)
	}
	run(document, 0, "is a member of the new cluster", configured...)
}
