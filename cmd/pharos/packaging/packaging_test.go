//test:norace
//test:external
package packaging

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// TestTheServiceIsHardened holds the unit to the limit that the manual names.
func TestTheServiceIsHardened(t *testing.T) {
	if _, err := exec.LookPath("systemd-analyze"); err != nil {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	for _, unit := range []string{"pharos.service", "pharos-decap.service"} {
		out := output(t, ".", nil, "systemd-analyze", "security", "--offline=true", "--no-pager", unit)
		found := regexp.MustCompile(`exposure level for ` + unit + `: ([0-9.]+)`).FindStringSubmatch(out)
		if found == nil {
			t.Fatalf("systemd-analyze said\n%s", out)
		}
		if level, err := strconv.ParseFloat(found[1], 64); err != nil || level <= 0 || level >= 4 {
			t.Errorf("the exposure level of %s is %s, want less than 4.0", unit, found[1])
		}
	}
}

// clone makes a clone of the last commit, with a changelog that has an entry. It has no tags, since the versions of
// these tests do not follow the real releases.
func clone(t *testing.T) (dir string) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "pharos")
	output(t, ".", nil, "git", "clone", "--quiet", "--no-tags", "../../..", dir)
	for key, value := range map[string]string{
		"user.name": "Ann", "user.email": "ann@example.com", "commit.gpgsign": "false", "tag.gpgsign": "false",
		// After a commit, git may tidy up in the background, and would still write while the directory is removed.
		"gc.auto": "0", "maintenance.auto": "false",
	} {
		output(t, dir, nil, "git", "config", key, value)
	}
	write(t, dir, "cmd/pharos/VERSION", "0.9.0\n")
	write(t, dir, "CHANGELOG.md", "# Changelog\n\n## 0.9.0\n\n**Upgrading**\n\n- Nothing to do: [page](a/b.md#c).\n")
	commit(t, dir)
	return dir
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func commit(t *testing.T, dir string) {
	t.Helper()
	output(t, dir, nil, "git", "commit", "--quiet", "--all", "--message", "A test")
}

func output(t *testing.T, dir string, env []string, argv ...string) string {
	t.Helper()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(argv, " "), err, out)
	}
	return string(out)
}

// A release that is refused changes nothing.
func TestReleasesThatAreRefused(t *testing.T) {
	dir := clone(t)
	output(t, dir, nil, "git", "tag", "v0.4.0-rc.1")
	output(t, dir, nil, "git", "tag", "v0.4.0")
	for _, tt := range []struct {
		name, version string
		prepare       func()
		want          string
	}{
		{"one with v", "v1.2.3", nil, "is not a version"},
		{"one with a leading zero", "1.02.3", nil, "is not a version"},
		{"the last one", "0.4.0", nil, "is not newer than v0.4.0"},
		{"an earlier one", "0.3.9", nil, "is not newer than v0.4.0"},
		{"a candidate of the last one", "0.4.0-rc.2", nil, "is not newer than v0.4.0"},
		{"one that Go would not find", "2.0.0", nil, "must end with /v2"},
		{"nothing new", "0.5.0", nil, "no entry under 0.5.0"},
		{"checks that fail", "0.9.0", nil, "No rule to make target"},
		{"files that changed", "0.9.1", func() { write(t, dir, "README.md", "new") }, "not committed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			write(t, dir, "cmd/pharos/VERSION", tt.version+"\n")
			commit(t, dir)
			if tt.prepare != nil {
				tt.prepare()
			}
			state := func() string {
				return output(t, dir, nil, "git", "log", "-1", "--format=%H %D") + output(t, dir, nil, "git", "status", "--porcelain")
			}
			before := state()
			cmd := exec.Command("make", "release", "CHECKS=a-target-that-is-missing")
			cmd.Dir = dir
			out, err := cmd.CombinedOutput()
			if err == nil || !strings.Contains(string(out), tt.want) {
				t.Errorf("%v, want %q in\n%s", err, tt.want, out)
			}
			if after := state(); after != before {
				t.Errorf("it changed\n%s\nto\n%s", before, after)
			}
		})
	}
}

// TestRelease makes a release, and then its packages again elsewhere: they must be the same. "go install" gets the
// same program from the tag.
func TestRelease(t *testing.T) {
	if os.Getenv("PHAROS_LONG") != "1" {
		t.Skip("long: it builds the program for all platforms, several times. `make test-package-systems` runs it")
	}
	dir, packages := clone(t), t.TempDir()
	// The checks of a release run this test, so this release must have none. An argument of make overrides the
	// CHECKS that the outer release has left in the environment.
	said := output(t, dir, nil, "make", "release", "CHECKS=", "PACKAGE_DIR="+packages)
	if !strings.Contains(said, "git push origin") {
		t.Errorf("it does not say how to publish:\n%s", said)
	}
	if got := output(t, dir, nil, "git", "describe"); got != "v0.9.0\n" {
		t.Errorf("the last commit is %s", got)
	}
	notes, err := os.ReadFile(filepath.Join(packages, "NOTES.md"))
	if err != nil || !strings.Contains(string(notes), "# Pharos 0.9.0\n\n**Upgrading**\n\n- Nothing to do: [page](https://github.com/pharos-lb/pharos/blob/v0.9.0/a/b.md#c).\n") {
		t.Errorf("the notes are %q, %v", notes, err)
	}

	again, packagesAgain := filepath.Join(t.TempDir(), "elsewhere"), t.TempDir()
	output(t, ".", nil, "git", "clone", "--quiet", dir, again)
	output(t, again, []string{"TZ=Asia/Tokyo", "LC_ALL=C.UTF-8"}, "sh", "-c", "umask 077; make package PACKAGE_DIR="+packagesAgain)
	sums := func(in string) string { return output(t, in, nil, "cat", "SHA256SUMS") }
	if one, other := sums(packages), sums(packagesAgain); one != other || strings.Count(one, "\n") != 8 {
		t.Errorf("the packages are\n%s\nand, made again,\n%s", one, other)
	}

	// Go finds the clone in place of the repository, and asks nobody for it. The other modules were checked against go.sum
	// when they were downloaded, so the checksum database is not needed either.
	bin := t.TempDir()
	output(t, t.TempDir(), []string{
		"GOBIN=" + bin, "GOFLAGS=-modcacherw", "GONOPROXY=github.com/pharos-lb", "GOSUMDB=off", "GOMODCACHE=" + moduleCache(t),
		"GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url." + dir + ".insteadOf", "GIT_CONFIG_VALUE_0=https://github.com/pharos-lb/pharos",
	}, "go", "install", "github.com/pharos-lb/pharos/cmd/pharos@v0.9.0")
	var view struct{ Version string }
	if err := json.Unmarshal([]byte(output(t, bin, nil, "./pharos", "version", "-o", "json")), &view); err != nil ||
		view.Version != "0.9.0" {
		t.Errorf("go install gives version %q, %v", view.Version, err)
	}
}

// moduleCache returns a directory for downloaded modules that has those of this machine, and forgets the release.
func moduleCache(t *testing.T) string {
	t.Helper()
	own := strings.TrimSpace(output(t, ".", nil, "go", "env", "GOMODCACHE"))
	t.Cleanup(func() {
		for _, path := range []string{"github.com/pharos-lb", "cache/download/github.com/pharos-lb"} {
			_ = exec.Command("chmod", "--recursive", "u+w", filepath.Join(own, path)).Run()
			_ = os.RemoveAll(filepath.Join(own, path))
		}
	})
	return own
}
