package endtoend

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// All cases take more than an hour, which Ctrl-C must not throw away.
func TestAnInterruptedBenchmarkShowsItsResults(t *testing.T) {
	patient(t)
	var results, progress strings.Builder
	cmd := exec.CommandContext(t.Context(), build(t, false), "lab", "bench", "--case", "^(apply|rest)-100-servers$", "--rounds", "1")
	cmd.Stdout = &results
	pipe, err := cmd.StderrPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	for lines := bufio.NewScanner(pipe); lines.Scan(); {
		progress.WriteString(lines.Text() + "\n")
		if strings.HasPrefix(lines.Text(), "rest-100-servers") {
			_ = cmd.Process.Signal(os.Interrupt) // If this fails, the check below does.
		}
	}
	err = cmd.Wait()
	if err == nil || !strings.Contains(progress.String(), "was interrupted") ||
		!strings.Contains(results.String(), "apply-100-servers") || strings.Contains(results.String(), "rest-100-servers") {
		t.Errorf("the benchmark ended with %v:\n%s%s", err, &progress, &results)
	}
}
