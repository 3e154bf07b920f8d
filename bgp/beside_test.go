package bgp

import (
	"bytes"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// envBeside tells the test binary that it runs one test for another process.
const envBeside = "PHAROS_BGP_TEST_BESIDE"

// ranBesideOthers runs a test that mostly waits in a process of its own, while the following tests continue. It returns false
// in that process, which must then do the test.
//
// Such tests cannot run side by side in one process, since all GoBGP servers of a process share variables, and all routers
// have the same addresses.
func ranBesideOthers(t *testing.T) bool {
	t.Helper()
	if os.Getenv(envBeside) != "" || os.Getenv(envInside) == "" {
		return false
	}
	var out bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "/proc/self/exe", "-test.v", "-test.timeout=10m", "-test.run=^"+t.Name()+"$")
	// Without envInside, TestMain makes another network namespace.
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), envBeside+"=1", envInside+"="), &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel()
	err := cmd.Wait()
	switch said := out.String(); {
	case err == nil && strings.Contains(said, "--- PASS: "+t.Name()+" "):
	case err == nil && strings.Contains(said, "--- SKIP: "+t.Name()+" "):
		t.Skip(said)
	default:
		t.Errorf("the process of this test has not passed (%v):\n%s", err, said)
	}
	return true
}
