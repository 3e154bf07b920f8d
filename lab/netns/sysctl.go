package netns

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// sysctlScript sets sysctls. Its arguments are pairs of a file and a value.
const sysctlScript = `while [ $# -gt 0 ]; do echo "$2" >"$1" || { echo "$1: cannot be set to $2" >&2; exit 1; }; shift 2; done`

// setSysctls sets sysctls in a network namespace. It refuses those that do not begin with
// net: they are not part of the namespace, and would change the whole machine.
//
// Another process enters the namespace, not a thread of this one. That thread could be the
// main thread. Then this process would look like one of the lab's, and Down would end it.
func setSysctls(ctx context.Context, netnsPath string, sysctls map[string]string) error {
	args := []string{"--net=" + netnsPath, "--", "sh", "-c", sysctlScript, "sh"}
	// The keys are sorted, so that "all" and "default" come before names such as eth1.
	for _, key := range slices.Sorted(maps.Keys(sysctls)) {
		if !strings.HasPrefix(key, "net.") {
			return fmt.Errorf("sysctl %s: only net.* settings can be set in a network namespace", key)
		}
		file := filepath.Join("/proc/sys", filepath.FromSlash(strings.ReplaceAll(key, ".", "/")))
		args = append(args, file, sysctls[key])
	}
	out, err := exec.CommandContext(ctx, "nsenter", args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("set sysctls: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
