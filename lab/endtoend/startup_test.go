package endtoend

import (
	"os/exec"
	"strings"
	"testing"
)

// This depends on the order in which Go initializes packages, and on how much the libraries allocate meanwhile.
func TestAShortCommandCollectsNoGarbage(t *testing.T) {
	if testing.Short() {
		t.Skip("long: it builds the binary")
	}
	binary := build(t, false)
	collects := func(setting string) bool {
		cmd := exec.CommandContext(t.Context(), binary, "version")
		// With gcstoptheworld, a collection is reported before the command goes on.
		cmd.Env = []string{"GODEBUG=gctrace=1,gcstoptheworld=1", "GOMAXPROCS=2", "GOGC=" + setting}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return strings.Contains(string(out), "gc 1 @")
	}
	if collects("") {
		t.Error("the command has collected garbage: see package node/memory/startup")
	}
	if !collects("25") {
		t.Error("the command has collected no garbage with GOGC=25: it ignores that setting, or Go reports collections in another way")
	}
}
