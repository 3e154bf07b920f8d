package endtoend

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/pharos-lb/pharos/lab/bench/failover"
	"github.com/pharos-lb/pharos/lab/netns"
)

// runInOwnSession runs a benchmark that raises its priority. The kernel shares the processors by session (autogroup,
// sched(7)), so in the session of the tests it would change how much time other labs get.
func runInOwnSession(cmd *exec.Cmd) error {
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd.Run()
}

// keepsPriority is a script that runs its arguments, and fails if they have changed the priority of its session for good.
// A kernel may lack the file.
const keepsPriority = `priority() { cat /proc/self/autogroup 2>/dev/null; }
before=$(priority)
"$@" || exit
[ "$(priority)" = "$before" ] || { echo "the priority of the session has changed from $before to $(priority)" >&2; exit 1; }`

// TestFailoversBesideOthers gives Pharos and those beside it a turn each: they serve,
// a killed node's VIP goes on without it, and comes back. How fast they are is for a
// quiet machine to say.
func TestFailoversBesideOthers(t *testing.T) {
	heavy(t) // The benchmark gives its lab the highest priority.
	program, binary, name := buildBench(t), build(t, false), fmt.Sprintf("failover-%d", os.Getpid())
	t.Cleanup(func() { _ = exec.Command(binary, "lab", "down", "--lab", name).Run() })
	bench := func(args ...string) []byte {
		var out, progress bytes.Buffer
		shared := []string{"-c", keepsPriority, "sh", program, "failover", "--pharos", binary, "--lab", name, "--max-late", "900ms"}
		cmd := exec.Command("sh", append(shared, args...)...)
		cmd.Stdout, cmd.Stderr = &out, &progress
		if err := runInOwnSession(cmd); err != nil {
			t.Fatalf("%v\n%s%s", err, &out, &progress)
		}
		t.Logf("%s", &progress)
		return out.Bytes()
	}
	contenders := []string{"frr-bgp", "pharos-arp", "keepalived-100ms"}
	document := bench("--contender", strings.Join(contenders, ","), "--fault", "kill", "--rounds", "1", "-o", "json")
	report, err := failover.Read(bytes.NewReader(document))
	if err != nil {
		t.Fatal(err)
	}
	if len(report.Turns) != len(contenders) || len(report.Ratios) == 0 {
		t.Fatalf("%d turns, %d ratios; want a turn of each of %v, and what they compare to\n%s", len(report.Turns), len(report.Ratios), contenders, document)
	}
	for i, turn := range report.Turns {
		if turn.Contender != contenders[i] || len(turn.Invalid) > 0 || !turn.Returned {
			t.Errorf("want %s, back after its fault: %+v", contenders[i], turn)
		}
		// The death of one process of Pharos may cost nothing.
		if !strings.HasPrefix(turn.Contender, "pharos") && turn.During.Failed == 0 {
			t.Errorf("nobody noticed the death of all that serves: %+v", turn)
		}
	}
	if _, err := netns.Open(name); err == nil {
		t.Error("a lab stays up")
	}

	file := filepath.Join(t.TempDir(), "earlier.json")
	if err := os.WriteFile(file, document, 0o600); err != nil {
		t.Fatal(err)
	}
	if table := string(bench("--rounds", "0", "--add", file)); !strings.Contains(table, "pharos-arp / keepalived-100ms") {
		t.Errorf("the earlier run is not in the table:\n%s", table)
	}
}
