package endtoend

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// torByFRR has the lab's router run FRR as a real one does, by FRR's own script, and gives
// a directory with a systemctl that does what systemd would. Without BFD, which is not what
// is tried, sessions stay on a busy machine.
func (s *testbed) torByFRR() (shims string) {
	s.t.Helper()
	const frrinit = "/usr/lib/frr/frrinit.sh"
	s.must("tor1", "sh", "-c", `cat >/etc/frr/daemons <<'END'
bgpd=yes
zebra_options="-u root -g root"
bgpd_options="-u root -g root"
staticd_options="-u root -g root"
mgmtd_options="-u root -g root"
END
for daemon in bfdd bgpd zebra mgmtd; do
	pid=$(cat /run/frr/$daemon.pid) || continue # FRR 8 has no mgmtd
	kill "$pid"
	while kill -0 "$pid" 2>/dev/null; do sleep 0.05; done
done
# The daemons of FRR 10 keep their output open, so a pipe would never end.
`+frrinit+` start >/run/frr/start.log 2>&1 || { cat /run/frr/start.log; exit 1; }`)
	systemctl := s.write("systemctl", `#!/bin/sh
case "$*" in
"is-active --quiet frr") exec `+frrinit+` status >/dev/null ;;
"stop frr" | "start frr") exec `+frrinit+` "$1" >/dev/null 2>&1 ;;
esac
`)
	if err := os.Chmod(systemctl, 0o755); err != nil {
		s.t.Fatal(err)
	}
	return filepath.Dir(systemctl)
}

// remote is a way to the router that treats commands as ssh does: their words are joined,
// and a shell there splits them again.
type remote struct {
	script string
	cut    string // a file that ends the way
	log    string // what was run by it
}

func (a ann) remote() remote {
	a.t.Helper()
	dir := a.t.TempDir()
	r := remote{filepath.Join(dir, "ssh"), filepath.Join(dir, "cut"), filepath.Join(dir, "log")}
	script := fmt.Sprintf(`#!/bin/sh
[ ! -e %s ] || exit 255
echo "$*" >>%s
export SSH_CONNECTION="${FROM:-10.0.31.2} 40000 10.0.31.1 22" PATH="$SHIMS:$PATH"
exec '%s' "$*"
`, r.cut, r.log, strings.Join(a.lab.Command(context.Background(), "tor1", "sh", "-c").Args, "' '"))
	if err := os.WriteFile(r.script, []byte(script), 0o755); err != nil {
		a.t.Fatal(err)
	}
	a.t.Cleanup(func() { // of a test that failed: the lab's router has this machine's /run
		for _, dir := range r.dirs() {
			_ = os.RemoveAll(dir)
		}
	})
	return r
}

// dirs returns the directories that drills have created on the router through this connection.
func (r remote) dirs() []string {
	log, _ := os.ReadFile(r.log)
	return regexp.MustCompile(`/run/pharos-drill\.\w+`).FindAllString(string(log), -1)
}

// awaitClean waits until nothing is left on the router of the drills that came by r.
func (a ann) awaitClean(r remote) {
	a.t.Helper()
	dirs := r.dirs()
	if len(dirs) == 0 {
		a.t.Error("no drill was at the router")
	}
	a.await("the router to be as it was", func() error {
		for _, dir := range dirs {
			if left, _ := filepath.Glob(dir + "*"); len(left) > 0 {
				return fmt.Errorf("it has %v", left)
			}
		}
		pids, err := a.lab.Pids("tor1")
		for _, pid := range pids {
			if line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid)); strings.Contains(string(line), "pharos-drill") {
				return fmt.Errorf("it runs %q", line)
			}
		}
		return err
	})
}

// killedAtRouter kills a drill with SIGKILL once the router has only these next hops, and
// after what else is done then.
func (a ann) killedAtRouter(argv []string, then func(), hops ...string) {
	a.t.Helper()
	d := a.begin(a.t, argv, "the router to be broken", func() error {
		if got := a.nextHops(); !slices.Equal(got, hops) {
			return fmt.Errorf("it has %v", got)
		}
		return nil
	})
	then()
	d.kill(a.t)
}

// TestDrillsOfAClustersRouter has the router break itself. No node takes part.
func TestDrillsOfAClustersRouter(t *testing.T) {
	tight(t)
	s := bringUp(t, "breakstor")
	shims := s.torByFRR()
	a := newAnn(t, s, "10.0.1.2")
	way := a.remote()
	drill := func(name string, args ...string) []string {
		return a.drill(name, append([]string{"--router", way.script}, args...)...)
	}
	restart := func(args ...string) []string {
		return drill("router-restart", append([]string{"--after", "2s", "--max-gap", "-1s", "--keep", "0"}, args...)...)
	}
	a.awaitReady()

	s.refused("client", drill("link-down-router", "--router", "env FROM=10.0.2.2 "+way.script), "connection itself uses", "eth2")
	s.refused("client", drill("router-restart"), "keep", "0 of web", "--keep")
	out := a.passes(drill("link-down-router", "--node", "n2", "--dry-run"))
	if !strings.Contains(out, "shut down router interface eth2, which leads only to n2") || len(s.nextHops()) != 3 {
		t.Errorf("a dry run says:\n%s", out)
	}

	t.Run("a link goes down and up", func(t *testing.T) {
		s.t = t
		a.passes(drill("link-down-router", "--node", "n2"))
		a.awaitClean(way)
	})
	t.Run("the daemons are restarted", func(t *testing.T) {
		s.t = t
		a.awaitReady()
		a.passes(restart())
		a.awaitClean(way)
	})
	t.Run("the drill is killed", func(t *testing.T) {
		s.t = t
		a.awaitReady()
		a.killedAtRouter(restart("--router", "env SHIMS="+shims+" "+way.script, "--settle", "1m"), func() {})
		a.awaitClean(way)
		if log, _ := os.ReadFile(way.log); !regexp.MustCompile(`run mend\n$`).Match(log) {
			t.Errorf("no guard has mended it:\n%s", log)
		}
		a.awaitReady()
	})
	t.Run("the drill is killed, and nobody reaches the router", func(t *testing.T) {
		s.t = t
		s.must("client", a.command("--address", "10.0.1.2", "drill", "abort")...)
		a.killedAtRouter(drill("link-down-router", "--node", "n2", "--settle", "1m"), func() {
			if err := os.WriteFile(way.cut, nil, 0o600); err != nil {
				t.Error(err)
			}
		}, hop1, hop3)
		a.awaitClean(way)
		a.awaitReady()
	})
}
