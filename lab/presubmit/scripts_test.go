package presubmit

import (
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// runScript runs a script of this directory in an empty directory, and returns its output and its exit code.
func runScript(t *testing.T, name string, args ...string) (string, int) {
	t.Helper()
	script, err := filepath.Abs(name)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), script, args...)
	cmd.Dir = t.TempDir()
	out, err := cmd.CombinedOutput()
	if exit := new(exec.ExitError); err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return string(out), cmd.ProcessState.ExitCode()
}

// If one of these scripts lost an exit code, CI would pass with failed tests.
func TestTheScriptsOfMakeTestReportEachFailure(t *testing.T) {
	priority, err := unix.Getpriority(unix.PRIO_PROCESS, 0) // The system call returns 20 minus the nice value.
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		name, script string
		args         []string
		code         int
		says         string
	}{
		{"both pass", "meanwhile.sh", []string{"true", "echo done"}, 0, "meanwhile: done"},
		{"the first fails", "meanwhile.sh", []string{"exit 3", "echo done"}, 3, "meanwhile: done"},
		{"the second fails", "meanwhile.sh", []string{"true", "echo why; exit 3"}, 1, "The background command failed: echo why; exit 3\nwhy"},
		{"the second has a low priority", "meanwhile.sh", []string{"true", "nice"}, 0, fmt.Sprint("meanwhile: ", min(20-priority+10, 19))},
		{
			"both run at the same time", "meanwhile.sh",
			[]string{"mkfifo pipe 2>/dev/null; timeout 60 cat pipe", "mkfifo pipe 2>/dev/null; timeout 60 sh -c 'echo met >pipe'"},
			0, "met",
		},
		{"all runs pass", "underload.sh", []string{"2", "1", "true"}, 0, "0 of 2 runs under load failed"},
		{"only the first run fails", "underload.sh", []string{"3", "1", "! mkdir once 2>/dev/null"}, 1, "1 of 3 runs under load failed"},
		{"a paused command fails", "paused.sh", []string{"5", "bash", "-c", "trap 'echo resumed; exit 3' CONT; while ((SECONDS < 60)); do :; done"}, 3, "resumed"},
		{"no pause", "paused.sh", []string{"0", "true"}, 2, "MS is the longest pause"},
		{"no runs", "underload.sh", []string{"0", "1", "true"}, 2, "RUNS is a number from 1"},
		{"no load", "underload.sh", []string{"1", "0", "true"}, 2, "BUSY is a percentage from 1 to 100"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if out, code := runScript(t, tt.script, tt.args...); code != tt.code || !strings.Contains(out, tt.says) {
				t.Errorf("%s exited with %d and said:\n%s\nwant %d and %q", tt.script, code, out, tt.code, tt.says)
			}
		})
	}
}
