package endtoend

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// TestDrills is about what is around the drills: their exit codes, what is kept of
// them, and that one which is killed leaves nothing broken. TestDrillMatrix runs them.
func TestDrills(t *testing.T) {
	tight(t)
	s := bringUp(t, "drills")
	drill := func(t *testing.T, args ...string) result {
		return s.conclusiveAfter(t, s.awaitWhole, append([]string{s.binary, "drill"}, append(args, "--lab", s.name)...)...)
	}
	if r := drill(t, "run", "drain", "--max-late", "900ms", "--probe-timeout", "5s"); r.code != 0 || !strings.Contains(r.stdout, "PASSED") {
		t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	t.Run("a limit that is broken is told", func(t *testing.T) {
		// By a fault that costs something for certain: one process's death may not.
		if r := drill(t, "run", "silent-loss", "--node", "n2", "--max-gap", "1us", "--max-late", "900ms", "--before", "500ms", "--settle", "500ms", "--after", "500ms"); r.code != 1 {
			t.Errorf("exit code %d, want 1\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
	t.Run("what was run is kept", func(t *testing.T) { keptDrills(t, s) })
	t.Run("a drill that is killed leaves nothing broken", func(t *testing.T) { killedDrill(t, s) })
	t.Run("spread", func(t *testing.T) {
		if r := drill(t, "spread", "--connections", "10000", "--max-late", "900ms", lateIsAnswered); r.code != 0 {
			t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
	t.Run("apply latency", func(t *testing.T) {
		r := drill(t, "apply-latency", "--changes", "20", "--max-p99", "0", "-o", "json")
		if r.code != 0 || !strings.Contains(r.stdout, "p99") {
			t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
	t.Run("unknown drill", func(t *testing.T) {
		if r := drill(t, "run", "no-such-drill"); r.code != 2 || !strings.Contains(r.stderr, "node-kill") {
			t.Errorf("exit code %d, want 2 and a list\n%s", r.code, r.stderr)
		}
	})
}

// killedDrill kills drills, session and all, in the middle of their faults: what
// they broke must be repaired without them.
func killedDrill(t *testing.T, s *testbed) {
	whole := func() { s.awaitNextHops(hop1, hop2, hop3) }
	unserved := func() {
		s.await("a request that fails", func() error {
			if _, err := s.fetch(vip4); err == nil {
				return errors.New("it is answered")
			}
			return nil
		})
	}
	// The servers do not all start at once, and nothing may fail in the drill that comes next.
	servedByAll := func() {
		answered := map[string]bool{}
		s.await("an answer of each server", func() error {
			for range 10 { // a server in its slow start gets few requests
				backend, _, err := s.fetchFrom(vip4)
				if err != nil {
					return err
				}
				answered[backend] = true
			}
			if len(answered) != 3 {
				return fmt.Errorf("these have answered: %v", answered)
			}
			return nil
		})
	}
	for _, tt := range []struct {
		name, node     string
		broken, mended func()
	}{
		{"node-kill", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"node-freeze", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"link-down", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"link-down-router", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"silent-loss", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"leave", "n2", func() { s.awaitNextHops(hop1, hop3) }, whole},
		{"router-restart", "n2", func() { s.awaitNextHops() }, whole},
		{"all-down", "b2", unserved, servedByAll},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s.t = t
			whole()
			cmd := exec.Command(s.binary, "drill", "run", tt.name, "--node", tt.node, "--before", "100ms", "--settle", "1m", "--hold", "1m", "--lab", s.name)
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			cmd.Stdout, cmd.Stderr = t.Output(), t.Output()
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			tt.broken()
			if err := syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL); err != nil {
				t.Error(err)
			}
			_ = cmd.Wait()
			tt.mended()
		})
	}
	s.t = t
}

// keptDrills looks at the last drills in the history: the last broke its limit.
func keptDrills(t *testing.T, s *testbed) {
	r := s.run(s.binary, "drill", "history", "-o", "json")
	type entry struct {
		ID            string
		Valid, Passed bool
	}
	var list struct {
		Drills  []entry
		Skipped []any
	}
	err := json.Unmarshal([]byte(r.stdout), &list)
	list.Drills = slices.DeleteFunc(list.Drills, func(e entry) bool { return !e.Valid }) // these were run again
	if err != nil || r.code != 0 || len(list.Drills) != 2 || len(list.Skipped) > 0 || list.Drills[0].Passed || !list.Drills[1].Passed {
		t.Fatalf("exit code %d, %v\n%s%s", r.code, err, r.stdout, r.stderr)
	}
	last, before := list.Drills[0].ID, list.Drills[1].ID
	page := filepath.Join(t.TempDir(), "drill.html")
	for _, tt := range []struct {
		args []string
		says string
	}{
		{[]string{last}, "failed: the longest gap is"},
		{[]string{before, last}, "B  " + last + "  FAILED"},
		{[]string{"last", "-o", "html", "--out", page}, "The report is in " + page},
	} {
		if r := s.run(append([]string{s.binary, "drill", "show"}, tt.args...)...); r.code != 0 || !strings.Contains(r.stdout, tt.says) {
			t.Errorf("show %q: exit code %d, want %q\n%s%s", tt.args, r.code, tt.says, r.stdout, r.stderr)
		}
	}
	text, err := os.ReadFile(page)
	if err != nil || !strings.Contains(string(text), "next hops n1 n3") || !strings.HasSuffix(string(text), "</html>\n") {
		t.Errorf("the page is not whole: %v\n%.400s", err, text)
	}
}

// TestDownRemovesEveryTrace looks for what a lab could leave.
func TestDownRemovesEveryTrace(t *testing.T) {
	patient(t)
	s := bringUp(t, "traces")
	if out, err := exec.Command("ip", "netns", "list").Output(); err != nil || !strings.Contains(string(out), s.name) {
		t.Fatalf("the lab's namespaces are not listed while it is up: %v\n%s", err, out)
	}
	if r := s.run(s.binary, "lab", "list"); !regexp.MustCompile(`(?m)^` + s.name + ` +up +netns +3$`).MatchString(r.stdout) {
		t.Errorf("lab list: %s%s", r.stdout, r.stderr)
	}
	if r := s.run(s.binary, "lab", "down", "--lab", s.name); r.code != 0 {
		t.Fatalf("lab down: %s", r.stderr)
	}
	for _, argv := range [][]string{{"ip", "netns", "list"}, {"ls", "/run/pharos-lab"}, {"ps", "-eo", "args"}} {
		if out, _ := exec.Command(argv[0], argv[1:]...).Output(); strings.Contains(string(out), s.name) {
			t.Errorf("%s still shows %s:\n%s", strings.Join(argv, " "), s.name, out)
		}
	}
	s.lab = nil
}
