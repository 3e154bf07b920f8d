package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/wait"
)

// MissingError is the error if programs are missing that a lab needs.
type MissingError struct {
	Programs []string
	Packages []string // Debian packages that have these programs
}

// Error returns a text with the programs and the packages to install.
func (e *MissingError) Error() string {
	return fmt.Sprintf("the lab needs %s: apt-get install %s", strings.Join(e.Programs, ", "), strings.Join(e.Packages, " "))
}

// requirement is a program that a lab needs, with the Debian package that has it.
type requirement struct{ program, debian string }

// checkTools returns a *MissingError when a required program is not found.
func checkTools(required []requirement, look func(string) (string, error)) error {
	var missing MissingError
	for _, r := range required {
		if _, err := look(r.program); err == nil {
			continue
		}
		missing.Programs = append(missing.Programs, r.program)
		if !slices.Contains(missing.Packages, r.debian) {
			missing.Packages = append(missing.Packages, r.debian)
		}
	}
	if len(missing.Programs) > 0 {
		return &missing
	}
	return nil
}

// requirements returns the programs that every lab needs.
func requirements() []requirement {
	return []requirement{
		{"ip", "iproute2"},
		{"nft", "nftables"},
		{"nsenter", "util-linux"},
		{"unshare", "util-linux"},
		{"setsid", "util-linux"},
		{"mount", "mount"},
	}
}

// lookTool finds a program in PATH, or in directories that are often missing in the PATH of an
// unprivileged user.
func lookTool(name string) (string, error) {
	if filepath.IsAbs(name) {
		info, err := os.Stat(name)
		if err == nil && (info.IsDir() || info.Mode()&0o111 == 0) {
			err = errors.New("not a program")
		}
		return name, err
	}
	file, err := exec.LookPath(name)
	if err == nil {
		return file, nil
	}
	for _, dir := range []string{"/usr/sbin", "/sbin", "/usr/bin", "/bin"} {
		if file, e := exec.LookPath(filepath.Join(dir, name)); e == nil {
			return file, nil
		}
	}
	return "", err
}

// permanent is an error after which poll does not try again.
type permanent struct{ error }

func (p permanent) Unwrap() error { return p.error }

const (
	pollFirst   = 5 * time.Millisecond
	pollLast    = 100 * time.Millisecond // longest time between two checks
	pollTimeout = 30 * time.Second
)

// poll calls check until it succeeds. It is for events in the kernel and in FRR of which
// there is no notification. When ctx ends, or after pollTimeout, it returns the last error.
func poll(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for pause := pollFirst; ; pause = min(2*pause, pollLast) {
		err := check()
		if _, final := errors.AsType[permanent](err); err == nil || final {
			return err
		}
		if cause := wait.Pause(ctx, pause); cause != nil {
			return fmt.Errorf("%w (%w)", err, cause)
		}
	}
}
