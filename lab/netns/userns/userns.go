// Package userns lets a user without root run labs. They run in a user namespace, where the
// user is root for networks and mounts that nobody else sees. One process, the holder, keeps
// the namespaces of all labs of a user. Each command starts the program again inside.
package userns

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/netns/procfs"
)

// ErrNone means that this user has no namespace for labs, and so has no labs.
var ErrNone = errors.New("this user has no running lab")

// RefusedError means that the machine does not allow this user a user namespace with the
// necessary rights.
type RefusedError struct{ Err error }

// Error returns a line that says what is missing and what to do.
func (e *RefusedError) Error() string {
	return fmt.Sprintf("a lab needs root or unprivileged user namespaces, which this kernel refused (%v): "+
		"run the command as root, or let root set user.max_user_namespaces above 0 (and kernel.unprivileged_userns_clone=1 or "+
		"kernel.apparmor_restrict_unprivileged_userns=0 where these exist)", e.Err)
}

// Unwrap returns the kernel's error.
func (e *RefusedError) Unwrap() error { return e.Err }

// Needed reports whether this process must enter a user namespace to run labs.
func Needed() bool { return os.Geteuid() != 0 }

// Config configures Enter.
type Config struct {
	Executable string   // this program
	Args       []string // its arguments, without the program
	HoldArgs   []string // arguments with which the program calls Hold
	Create     bool     // create the namespace if there is none; otherwise the error is ErrNone
}

// Enter runs the program again inside the user's namespace, with this process's input, output
// and working directory, and returns its exit code. If no lab is left after that, Enter also
// removes the namespace.
func Enter(ctx context.Context, c Config) (exitCode int, err error) {
	dir, err := runtimeDir()
	if err != nil {
		return 0, err
	}
	r, err := open(ctx, dir, c)
	if err != nil {
		return 0, err
	}
	defer r.close()
	code, err := r.run(ctx, c)
	return code, cmp.Or(err, r.endIfUnused())
}

// runtimeDir returns the directory that has the record of this user's holder. Only the user can
// access it.
func runtimeDir() (string, error) {
	dir := filepath.Join(os.TempDir(), "pharos-lab-"+strconv.Itoa(os.Getuid()))
	if base := os.Getenv("XDG_RUNTIME_DIR"); base != "" {
		dir = filepath.Join(base, "pharos-lab")
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", fmt.Errorf("make the directory of this user's labs: %w", err)
	}
	var st syscall.Stat_t
	if err := syscall.Lstat(dir, &st); err != nil {
		return "", fmt.Errorf("look at %s: %w", dir, err)
	}
	if st.Mode&syscall.S_IFMT != syscall.S_IFDIR || int(st.Uid) != os.Getuid() || st.Mode&0o077 != 0 {
		return "", fmt.Errorf("other users can access the directory %s: remove it, or set XDG_RUNTIME_DIR", dir)
	}
	return dir, nil
}

// holder is the record of the process that keeps the namespaces.
type holder struct {
	Pid     int    `json:"pid"`
	Started uint64 `json:"started"` // see procfs.StartTime
}

func (h holder) alive() bool {
	started, err := procfs.StartTime(h.Pid)
	return err == nil && started == h.Started
}

// endTimeout is the longest wait for the end of killed processes.
const endTimeout = 5 * time.Second

// end kills the holder, and waits until it has ended. The holder is the first process of its
// namespace, so all other processes there end with it.
func (h holder) end() error {
	fd, err := unix.PidfdOpen(h.Pid, 0)
	if errors.Is(err, unix.ESRCH) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if !h.alive() {
		return nil // the holder has ended, and another process has its number
	}
	if err := unix.PidfdSendSignal(fd, unix.SIGKILL, nil, 0); err != nil && !errors.Is(err, unix.ESRCH) {
		return err
	}
	deadline := time.Now().Add(endTimeout)
	for {
		// The descriptor becomes readable when the process has ended (pidfd_open(2)).
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(time.Until(deadline).Milliseconds()))
		if n > 0 {
			return nil
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("process %d did not exit", h.Pid)
		}
	}
}

// room is the user's runtime directory, with a lock that all commands share that run inside.
type room struct {
	dir    string
	lock   *os.File
	holder holder
}

func open(ctx context.Context, dir string, c Config) (*room, error) {
	for {
		lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
		if errors.Is(err, os.ErrNotExist) {
			// Another command has just removed the last lab, and the directory with it.
			if err := os.MkdirAll(dir, 0o700); err != nil {
				return nil, err
			}
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("lock this user's labs: %w", err)
		}
		r := &room{dir: dir, lock: lock}
		if err := r.enter(ctx, c); err != nil {
			if e := r.endIfUnused(); e != nil {
				err = errors.Join(err, e)
			}
			r.close()
			return nil, err
		}
		// Check that the lock is on the current file, not on one that was just removed.
		held, err1 := lock.Stat()
		present, err2 := os.Stat(lock.Name())
		if err1 == nil && err2 == nil && os.SameFile(held, present) && r.holder.alive() {
			return r, nil
		}
		r.close()
	}
}

// enter finds or starts the holder. When it returns, this process has a shared lock.
func (r *room) enter(ctx context.Context, c Config) error {
	if err := r.flock(syscall.LOCK_SH); err != nil {
		return err
	}
	if r.read() && r.holder.alive() {
		return nil
	}
	if !c.Create {
		return ErrNone
	}
	if err := r.flock(syscall.LOCK_EX); err != nil {
		return err
	}
	if !r.read() || !r.holder.alive() {
		if err := r.start(ctx, c); err != nil {
			return err
		}
	}
	return r.flock(syscall.LOCK_SH)
}

func (r *room) flock(how int) error {
	for {
		err := syscall.Flock(int(r.lock.Fd()), how)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return fmt.Errorf("lock this user's labs: %w", err)
		}
		return nil
	}
}

func (r *room) close() { r.lock.Close() }

func (r *room) file() string { return filepath.Join(r.dir, "holder.json") }

func (r *room) read() bool {
	data, err := os.ReadFile(r.file())
	return err == nil && json.Unmarshal(data, &r.holder) == nil
}

// start starts the holder in new namespaces, and waits until the holder has prepared them.
func (r *room) start(ctx context.Context, c Config) error {
	ready, report, err := os.Pipe()
	if err != nil {
		return err
	}
	defer ready.Close()
	cmd := exec.Command(c.Executable, c.HoldArgs...)
	cmd.Dir = "/"
	cmd.ExtraFiles = []*os.File{report} // reportFd
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid:      true,
		Cloneflags:  syscall.CLONE_NEWUSER | syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET,
		UidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getgid(), Size: 1}},
	}
	err = cmd.Start()
	report.Close()
	if err != nil {
		return &RefusedError{Err: err}
	}
	stop := context.AfterFunc(ctx, func() { cmd.Process.Kill() })
	words, err := io.ReadAll(ready)
	stop()
	if text := strings.TrimSpace(string(words)); err == nil && text != "ready" {
		err = &RefusedError{Err: errors.New(text)}
		if text == "" {
			err = fmt.Errorf("the process that holds this user's labs ended without a message (%w)", errors.Join(ctx.Err(), errors.New("killed")))
		}
	}
	if err == nil {
		r.holder.Pid = cmd.Process.Pid
		if r.holder.Started, err = procfs.StartTime(r.holder.Pid); err == nil {
			var data []byte
			if data, err = json.Marshal(r.holder); err == nil {
				err = os.WriteFile(r.file(), data, 0o600)
			}
		}
	}
	if err != nil {
		cmd.Process.Kill()
		cmd.Wait()
		return err
	}
	return cmd.Process.Release() // the holder goes on after the end of this process
}

// run runs the program inside the namespaces, and waits for its end.
func (r *room) run(ctx context.Context, c Config) (int, error) {
	folder, err := os.Getwd()
	if err != nil {
		return 0, err
	}
	args := []string{
		"--target", strconv.Itoa(r.holder.Pid), "--user", "--mount", "--pid", "--net", "--preserve-credentials", "--",
		"env", "--chdir=" + folder, c.Executable,
	}
	cmd := exec.Command("nsenter", append(args, c.Args...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	// An interrupt from the terminal also reaches the child, so this process only has to
	// ignore it. Signals that a supervisor sends to this process are passed on.
	signals := make(chan os.Signal, 8)
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer signal.Stop(signals)
	if err := cmd.Start(); err != nil {
		return 0, fmt.Errorf("enter this user's labs: %w", err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	stop := ctx.Done()
	for {
		select {
		case s := <-signals:
			if s != syscall.SIGINT {
				passOn(cmd.Process.Pid, s.(syscall.Signal))
			}
		case <-stop:
			stop = nil
			passOn(cmd.Process.Pid, syscall.SIGTERM)
		case err := <-ended:
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
					return 128 + int(status.Signal()), nil
				}
				return exit.ExitCode(), nil
			}
			return 0, err
		}
	}
}

// passOn sends a signal to the program inside. It is the only child of nsenter, which has to
// fork to enter a process namespace.
func passOn(nsenter int, s syscall.Signal) {
	data, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", nsenter, nsenter))
	if err != nil {
		return
	}
	for text := range strings.FieldsSeq(string(data)) {
		if pid, err := strconv.Atoi(text); err == nil {
			syscall.Kill(pid, s)
		}
	}
}

// endIfUnused ends the holder and removes its files if there is no lab left and no other
// command runs inside.
func (r *room) endIfUnused() error {
	if err := syscall.Flock(int(r.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil // another command is inside
	}
	if r.read() && r.holder.alive() {
		labs, err := os.ReadDir(fmt.Sprintf("/proc/%d/root/run/pharos-lab", r.holder.Pid))
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("look for this user's labs: %w", err)
		}
		if len(labs) > 0 {
			return nil
		}
		if err := r.holder.end(); err != nil {
			return fmt.Errorf("stop the process that holds this user's labs: %w", err)
		}
	}
	for _, name := range []string{r.file(), r.lock.Name(), r.dir} {
		if err := os.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return nil
}
