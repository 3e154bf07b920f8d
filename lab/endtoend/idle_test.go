package endtoend

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"

	"github.com/pharos-lb/pharos/lab/bench/failover"
	"github.com/pharos-lb/pharos/lab/netns"
)

// Pharos and the programs beside it announce their VIPs, and the time of both is counted. How much it is, is for a quiet
// machine to say.
func TestIdleNodesBesideOthers(t *testing.T) {
	patient(t)
	name := fmt.Sprintf("idle-%d", os.Getpid())
	var progress bytes.Buffer
	cmd := exec.Command(buildBench(t), "idle", "--pharos", build(t, false), "--lab", name, "--rounds", "1", "-o", "json")
	cmd.Stderr = &progress
	document, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v\n%s", err, &progress)
	}
	var report failover.IdleReport
	if err := json.Unmarshal(document, &report); err != nil || len(report.Rows) != 2 {
		t.Fatalf("%v, want two rows:\n%s", err, document)
	}
	missed := 0
	for _, row := range report.Rows {
		if row.Ratio == nil {
			t.Fatalf("somebody took no time at all: %+v", row)
		}
		if row.Ratio.Value > row.Goal {
			missed++
		}
	}
	if missed != len(report.Missed) {
		t.Errorf("%d rows miss their goal, and the report says %q", missed, report.Missed)
	}
	for _, lab := range []string{name + "-pharos", name + "-peers"} {
		if _, err := netns.Open(lab); err == nil {
			t.Errorf("the lab %s stays up", lab)
		}
	}
}
