package endtoend

import (
	"encoding/json"
	"os/exec"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/bench/million"
)

func TestANodeKeepsIdleConnectionsOfAllKindsUntilAnUpgrade(t *testing.T) {
	patient(t)
	var progress strings.Builder
	cmd := exec.CommandContext(t.Context(), buildBench(t), "million", "--pharos", build(t, false), "--count", "400", "--rest", "100ms", "-o", "json")
	cmd.Stderr = &progress
	out, err := cmd.Output()
	var report million.Report
	if err != nil || json.Unmarshal(out, &report) != nil {
		t.Fatalf("the benchmark ended with %v:\n%s%s", err, &progress, out)
	}
	closed := 0
	for _, n := range report.Closes {
		closed += n
	}
	if !report.Complete() || report.Held[1].Connections != 400 || closed != 200 {
		t.Errorf("want 400 connections, of which the upgrade closes 200: %s", out)
	}
}
