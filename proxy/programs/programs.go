// Package programs runs the programs that a node's administrator has allowed, such as health
// checks and VIP hooks: with a time limit, each in a process group of its own. A node that is not root has a
// [Service] run them, since only root can start a program as another user.
package programs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Rest says what becomes of the processes that a program has started and that run on after its end.
type Rest int

const (
	// EndAll ends them.
	EndAll Rest = iota
	// LeaveRest lets them run, unless the program itself did not end in time. Their output is discarded.
	LeaveRest
)

// Program is a program to run. Its JSON is the request to a [Service], which may be of another release.
type Program struct {
	Path string   `json:"path"`
	Args []string `json:"args"`           // begins with the program's name
	Env  []string `json:"env"`            // added to PATH and LC_ALL
	User string   `json:"user,omitempty"` // empty: nobody, or the node's own user if neither root nor a Service runs it
	Rest Rest     `json:"rest"`
}

// ExitError means that a program has exited in time, with a status other than 0.
type ExitError string

// Error implements error.
func (e ExitError) Error() string { return string(e) }

// environment returns the environment that every program gets.
func environment() []string {
	return []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C.UTF-8"}
}

// Run runs a program in the root directory until it ends or ctx does. It returns nil if the program
// ends with status 0 in time. Otherwise, the last line of its output is part of the error.
func Run(ctx context.Context, p Program) error {
	if socket := serviceSocket(); socket != "" {
		return request(ctx, socket, p)
	}
	return p.run(ctx)
}

// Trouble returns why a program with a User could not be run now, as far as this process can tell.
func (p Program) Trouble() error {
	if serviceSocket() == "" {
		_, err := p.command()
		return err
	}
	_, err := trusted(p.Path)
	if err == nil || errors.Is(err, fs.ErrPermission) {
		err = p.Allowed(AllowFile)
	}
	if errors.Is(err, fs.ErrPermission) { // The Service may see more than this process.
		return nil
	}
	return err
}

// command returns the command that runs the program as a child of this process.
func (p Program) command() (cmd *exec.Cmd, err error) {
	cmd = &exec.Cmd{Path: p.Path, Args: p.Args, Dir: "/", Env: append(environment(), p.Env...)}
	if p.User != "" {
		if cmd.Path, err = trusted(p.Path); err != nil {
			return nil, err
		}
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.SysProcAttr.Credential, err = credential(p.User)
	return cmd, err
}

func (p Program) run(ctx context.Context) error {
	cmd, err := p.command()
	if err != nil {
		return err
	}
	out, err := start(cmd)
	if err != nil {
		return startFailure(err)
	}
	err = await(ctx, cmd, p.Rest)
	late := ctx.Err() != nil // The wait for the output of other processes does not count.
	out.finish(p.Rest, cmd.SysProcAttr.Credential)
	switch {
	case late:
		return errors.New("timeout" + out.said.after())
	case err != nil && cmd.ProcessState != nil && cmd.ProcessState.Exited():
		return ExitError(err.Error() + out.said.after())
	case err != nil:
		return errors.New(err.Error() + out.said.after())
	}
	return nil
}

// await waits for a program and ends its process group: all of it when ctx ends, and with EndAll
// what the program leaves behind.
func await(ctx context.Context, cmd *exec.Cmd, rest Rest) error {
	group := -cmd.Process.Pid
	killed := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(killed)
		_ = syscall.Kill(group, syscall.SIGKILL)
	})
	// WNOWAIT leaves the process as it is. Until Wait, nothing else can get its number.
	for unix.Waitid(unix.P_PID, cmd.Process.Pid, nil, unix.WEXITED|unix.WNOWAIT, nil) == unix.EINTR { //nolint:revive // it is called again
	}
	if !stop() {
		<-killed
	}
	if rest == EndAll {
		_ = syscall.Kill(group, syscall.SIGKILL)
	}
	return cmd.Wait()
}

func startFailure(err error) error {
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		return fmt.Errorf("the program cannot be run: %w", errno)
	}
	return errors.New("the program cannot be run")
}

// trusted returns the path of a program without symbolic links, if only root can change the program.
func trusted(path string) (string, error) {
	found, err := filepath.EvalSymlinks(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", fmt.Errorf("there is no %s on this node", path)
	case err != nil:
		return "", fmt.Errorf("%s cannot be read: %w", path, err)
	}
	for _, p := range []string{filepath.Dir(path), found} {
		if open := OpenTo(p); open != "" {
			return "", fmt.Errorf("%s can be changed by users other than root: run chown root and chmod go-w on it", open)
		}
	}
	return found, nil
}

// OpenTo returns the part of a path that a user other than root and the node's own can change, or
// "". In a directory with the sticky bit, nobody can replace what belongs to others.
func OpenTo(path string) string {
	for ; ; path = filepath.Dir(path) {
		info, err := os.Stat(path)
		if err != nil {
			return path
		}
		owner := info.Sys().(*syscall.Stat_t).Uid
		if owner != 0 && int(owner) != os.Geteuid() || info.Mode().Perm()&0o022 != 0 && info.Mode()&fs.ModeSticky == 0 {
			return path
		}
		if path == filepath.Dir(path) {
			return ""
		}
	}
}

// MaxLine is how many bytes of a program's output an error shows.
const MaxLine = 200

// lastLine keeps the beginning of the last line that was written and is not blank.
type lastLine struct {
	line []byte
	full bool // line has ended; the next byte begins another one
}

// Write implements [io.Writer].
func (l *lastLine) Write(b []byte) (int, error) {
	for _, c := range b {
		switch {
		case c == '\n' || c == '\r':
			l.full = true
		case l.full && c == ' ':
		case l.full:
			l.line, l.full = append(l.line[:0], c), false
		case len(l.line) < MaxLine:
			l.line = append(l.line, c)
		}
	}
	return len(b), nil
}

// after returns the line for the end of a reason, without characters that a terminal would obey.
func (l *lastLine) after() string {
	text := strings.TrimSpace(strings.Map(func(r rune) rune {
		if strconv.IsPrint(r) {
			return r
		}
		return ' '
	}, strings.ToValidUTF8(string(l.line), " ")))
	if text == "" {
		return ""
	}
	return ": " + text
}

// lastWords is how long output is still read after a program has ended, if processes that it has started keep the pipe open.
const lastWords = time.Second

// output is the pipe to which a program writes. The processes that it starts inherit it.
type output struct {
	from *os.File
	said lastLine
	read chan error // gets the reason why reading has stopped; nil at the end of the pipe
}

// start starts a program whose standard output and error go to the pipe. The caller must call finish.
func start(cmd *exec.Cmd) (*output, error) {
	from, to, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	defer func() { _ = to.Close() }()
	cmd.Stdout, cmd.Stderr = to, to
	if err := startWithoutCapabilities(cmd); err != nil {
		_ = from.Close()
		return nil, err
	}
	o := &output{from: from, read: make(chan error, 1)}
	go func() {
		_, err := io.Copy(&o.said, from)
		o.read <- err
	}()
	return o, nil
}

// finish reads the rest of the output of a program that has ended, and which ran as user.
func (o *output) finish(rest Rest, user *syscall.Credential) {
	_ = o.from.SetReadDeadline(time.Now().Add(lastWords))
	if stillOpen := <-o.read != nil; stillOpen && rest == LeaveRest {
		discard(o.from, user)
		return
	}
	_ = o.from.Close()
}

// discard reads a pipe until its last writer has closed it, and then closes it. A process that writes to a pipe without
// a reader is killed by SIGPIPE. The reader is a process of its own, so that it outlasts a stop or an upgrade of the node.
func discard(pipe *os.File, user *syscall.Credential) {
	_ = pipe.SetReadDeadline(time.Time{})
	cat := exec.Command("/bin/cat")
	cat.Stdin, cat.Dir, cat.Env = pipe, "/", environment()
	cat.SysProcAttr = &syscall.SysProcAttr{Credential: user, Setsid: true}
	if startWithoutCapabilities(cat) == nil {
		_ = pipe.Close()
		go func() { _ = cat.Wait() }()
		return
	}
	go func() { // Without cat, the writers are safe for as long as this process runs.
		_, _ = io.Copy(io.Discard, pipe)
		_ = pipe.Close()
	}()
}
