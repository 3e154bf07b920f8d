package fault

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"
)

// Guarded is an Injector whose fault is reverted even if this program is killed or hangs. A
// separate process, the guard, waits for the end of this program and then reverts the fault.
type Guarded struct {
	Injector
	// Mend returns the command with which the guard reverts the fault. The command must do no
	// harm if nothing is broken. Mend is called before each injection. If the command has
	// output, that must go to files, since this program may not be there to read it.
	Mend func(ctx context.Context) (*exec.Cmd, error)
	// Limit is the longest time that a fault may last. 0 means GuardLimit.
	Limit time.Duration

	guard *guard
}

// GuardLimit is longer than the sum of all deadlines of a drill.
const GuardLimit = 15 * time.Minute

// Inject implements Injector. It injects nothing if the guard cannot be started.
func (g *Guarded) Inject(ctx context.Context) (Moment, error) {
	if g.guard == nil {
		mend, err := g.Mend(ctx)
		if err == nil {
			g.guard, err = startGuard(mend, g.Limit)
		}
		if err != nil {
			return Moment{}, fmt.Errorf("start the watchdog that reverts the fault if this program exits: %w", err)
		}
	}
	return g.Injector.Inject(ctx)
}

// Revert implements Injector. If it fails, the guard goes on.
func (g *Guarded) Revert(ctx context.Context) (Moment, error) {
	m, err := g.Injector.Revert(ctx)
	if err != nil || g.guard == nil {
		return m, err
	}
	if err := g.guard.dismiss(); err != nil {
		return m, fmt.Errorf("stop the fault's watchdog: %w", err)
	}
	g.guard = nil
	return m, nil
}

// Count implements Counter if the guarded Injector does.
func (g *Guarded) Count(ctx context.Context) (uint64, error) { return Count(ctx, g.Injector) }

// guardScript waits for a line, the end of its input, or the time limit $0. Then it runs the
// command that reverts the fault, unless the line says that this was already done.
const guardScript = `word=$(timeout "$0" head -n 1); [ "$word" = mended ] || exec "$@" </dev/null`

// guard is a process in a separate session, so that it does not end together with this
// program.
type guard struct {
	cmd   *exec.Cmd
	words io.WriteCloser
}

func startGuard(mend *exec.Cmd, limit time.Duration) (*guard, error) {
	if mend.Err != nil {
		return nil, mend.Err
	}
	if limit == 0 {
		limit = GuardLimit
	}
	seconds := fmt.Sprintf("%.3f", limit.Seconds())
	cmd := exec.Command("sh", append([]string{"-c", guardScript, seconds, mend.Path}, mend.Args[1:]...)...)
	cmd.Env, cmd.Dir = mend.Env, mend.Dir
	cmd.Stdout, cmd.Stderr = mend.Stdout, mend.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	words, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &guard{cmd: cmd, words: words}, nil
}

// dismiss tells the guard that the fault was reverted. If the guard's time limit has passed,
// it has reverted the fault itself and ended.
func (g *guard) dismiss() error {
	_, err := io.WriteString(g.words, "mended\n")
	if errors.Is(err, syscall.EPIPE) {
		err = nil
	}
	return errors.Join(err, g.words.Close(), g.cmd.Wait())
}
