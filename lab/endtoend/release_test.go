package endtoend

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/deploy"
	"github.com/pharos-lb/pharos/lab/netns"
	"github.com/pharos-lb/pharos/lab/topo"
)

// previousRelease is the commit whose nodes those of this build must work with, during
// a rolling upgrade. With each release it becomes that of the release. lab/deps.sh reads this line.
const previousRelease = "01cd5b9a"

// buildPrevious builds the previous release from the repository's own history, unless PHAROS_PREVIOUS_BIN names its binary.
func buildPrevious(t *testing.T) (binary string) {
	t.Helper()
	if given := os.Getenv("PHAROS_PREVIOUS_BIN"); given != "" {
		return given
	}
	archive := exec.Command("git", "archive", "--format=tar", previousRelease)
	archive.Dir = repository(t)
	var source, said bytes.Buffer
	archive.Stdout, archive.Stderr = &source, &said
	if err := archive.Run(); err != nil {
		shallow := exec.Command("git", "rev-parse", "--is-shallow-repository")
		shallow.Dir = archive.Dir
		if out, _ := shallow.Output(); strings.TrimSpace(string(out)) == "true" {
			t.Skipf("this clone has no history, and the previous release, commit %s, is built from it: use git fetch --unshallow", previousRelease)
		}
		t.Fatalf("take the previous release, commit %s, from the git history: %v: %s", previousRelease, err, bytes.TrimSpace(said.Bytes()))
	}
	dir := t.TempDir()
	unpack := exec.Command("tar", "-x", "-C", dir)
	unpack.Stdin = &source
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("unpack the previous release: %v\n%s", err, out)
	}
	return buildIn(t, dir)
}

// buildLater builds a later release: this source, with one more key of a pool, retry_after.
func buildLater(t *testing.T) (binary string) {
	t.Helper()
	const pool = "type Pool struct {\n"
	root, dir := repository(t), t.TempDir()
	name, later, overlay := filepath.Join(root, "cluster/config/pool.go"), filepath.Join(dir, "pool.go"), filepath.Join(dir, "overlay.json")
	text, err := os.ReadFile(name)
	if err != nil || !bytes.Contains(text, []byte(pool)) {
		t.Fatalf("%s has no %q: %v", name, pool, err)
	}
	text = bytes.Replace(text, []byte(pool), []byte(pool+"\tRetryAfter time.Duration `json:\"retry_after\" range:\"1s..1h\"`\n"), 1)
	replace, err := json.Marshal(map[string]map[string]string{"Replace": {name: later}})
	if err != nil {
		t.Fatal(err)
	}
	for path, data := range map[string][]byte{later: text, overlay: replace} {
		if err := os.WriteFile(path, data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return buildIn(t, root, "-overlay", overlay)
}

// buildIn builds the binary of a source as `make build` does, so that the two share what Go
// has in its cache.
func buildIn(t *testing.T, source string, flags ...string) (binary string) {
	t.Helper()
	binary = filepath.Join(publicDir(t), "pharos")
	if linkcache := os.Getenv("PHAROS_LINKCACHE"); linkcache != "" {
		flags = append(flags, "-toolexec", linkcache)
	}
	build := exec.Command("go", append([]string{"build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w", "-o", binary}, append(flags, "./cmd/pharos")...)...)
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build %s: %v\n%s", source, err, out)
	}
	return binary
}

// repository is the directory of this module.
func repository(t *testing.T) string {
	t.Helper()
	mod, err := exec.Command("go", "env", "GOMOD").Output()
	if err != nil {
		t.Fatal(err)
	}
	return filepath.Dir(strings.TrimSpace(string(mod)))
}

// bringUpOf is bringUp with nodes of the previous release, under its unit. Its binary is also the pharos in the
// machines' PATH.
func bringUpOf(t *testing.T, name, topology, binary string) *testbed {
	t.Helper()
	s := &testbed{t: t, name: fmt.Sprintf("%s-%d", name, os.Getpid()), binary: build(t, false)}
	bundle, err := topo.Open(topology)
	if err != nil {
		t.Fatal(err)
	}
	s.goesDown()
	if s.lab, err = netns.Up(t.Context(), netns.Config{Name: s.name, Bundle: bundle, Binary: binary}); err != nil {
		t.Fatal(err)
	}
	s.usePreviousUnit()
	if err := deploy.Cluster(t.Context(), s.lab, nil); err != nil {
		t.Fatal(err)
	}
	return s
}
