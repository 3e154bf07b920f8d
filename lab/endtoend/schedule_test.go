package endtoend

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
)

// carriesOutItsSchedule has the clients' machine run a drill of its schedule, which then refuses to break a cluster
// that is not well.
func (a ann) carriesOutItsSchedule(t *testing.T) {
	t.Helper()
	a.awaitReady()
	drill := a.drill("node-kill")
	at := len(a.command("drill", "run", "node-kill"))
	a.must("client", append(a.command("drill", "schedule", "add", "weekly", "--drill", "node-kill", "--weekly", "Tue 03:00", "--zone", "Europe/Berlin",
		"--history", filepath.Join(a.dir, "kept"), "--max-lost", "-1"), drill[at:]...)...)
	if out := a.passesAsScheduled(a.command("drill", "schedule", "run", "weekly")); !strings.Contains(out, "PASSED  node-kill of n") {
		t.Errorf("the drill of the schedule:\n%s", out)
	}
	a.awaitReady()
	a.must("client", a.command("drain", "n3", "--address", a.node)...)
	if r := a.on("client", a.command("drill", "schedule", "run", "weekly")...); r.code != 2 || !strings.Contains(r.stdout, "SKIPPED") || !strings.Contains(r.stdout, "2 nodes are healthy (n1, n2)") {
		t.Errorf("with a node that is drained: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	a.must("client", a.command("undrain", "n3", "--address", a.node)...)
}

// passesAsScheduled is passes for a drill of the schedule. That one has its refusal in its report, not in an error, and
// one more guard counts the healthy nodes.
func (a ann) passesAsScheduled(argv []string) string {
	a.t.Helper()
	var r result
	a.await("a cluster that is well", func() error {
		r = a.on("client", argv...)
		unwell := strings.Contains(r.stdout, "REFUSED (healthy)") || strings.Contains(r.stdout, "REFUSED (min_healthy)")
		if r.code == invalid || r.code != 0 && unwell {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	if r.code != 0 {
		a.t.Fatalf("%s: exit code %d\n%s%s", strings.Join(argv, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}
