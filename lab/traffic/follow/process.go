package follow

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"
)

// Process is a command whose output is read while it is written. It must end with its standard
// input (--stop-with-stdin), so that it also ends if this process dies.
type Process struct {
	name  string
	stdin io.WriteCloser
	done  chan struct{}
	err   error // set before done is closed
}

// Run starts cmd, and has read read its output. name says in errors what the command is, such as
// "the probes". The command ends with ctx, or when Stop is called.
func Run(ctx context.Context, cmd *exec.Cmd, name string, read func(io.Reader) error) (*Process, error) {
	p := &Process{name: name, done: make(chan struct{})}
	fail := func(err error) error {
		return fmt.Errorf("start %s: %s: %w", name, strings.Join(cmd.Args, " "), err)
	}
	var stderr bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, fail(err)
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, fail(err)
	}
	if err := cmd.Start(); err != nil {
		return nil, fail(err)
	}
	p.stdin = stdin
	go func() {
		defer close(p.done)
		// If a child process of the command lives longer than the command, do not wait for
		// it.
		defer context.AfterFunc(ctx, func() { _ = out.Close() })()
		failed := read(out)
		if failed != nil {
			_, _ = io.Copy(io.Discard, out) // read the rest, so that the command does not block, and can end
		}
		if err := errors.Join(failed, cmd.Wait()); err != nil {
			p.err = fmt.Errorf("%s failed: %s: %w: %s", name, strings.Join(cmd.Args, " "), err, bytes.TrimSpace(stderr.Bytes()))
		}
	}()
	return p, nil
}

// Done returns a channel that is closed when the command has ended and its output was read.
func (p *Process) Done() <-chan struct{} { return p.done }

// Err returns why the command failed. It is nil until Done is closed.
func (p *Process) Err() error {
	select {
	case <-p.done:
		return p.err
	default:
		return nil
	}
}

// Stop closes the command's input, which makes it end, and waits for that. It returns the error of
// the command, or an error if it has not ended in time.
func (p *Process) Stop(ctx context.Context) error {
	_ = p.stdin.Close() // an error: the command has ended by itself
	select {
	case <-p.done:
		return p.err
	case <-ctx.Done():
		return fmt.Errorf("wait for %s to exit: %w", p.name, context.Cause(ctx))
	}
}
