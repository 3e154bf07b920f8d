package endtoend

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

// This file runs a separate Docker engine for tests. It runs in a network namespace that
// has only a loopback interface. Its data, socket and containers are separate from those of
// all other engines.

// dockerUnavailableError means that no engine can run on this machine.
type dockerUnavailableError struct{ Reason string }

// Error implements error.
func (e *dockerUnavailableError) Error() string { return "no Docker engine can run here: " + e.Reason }

// dockerEngine is a running engine.
type dockerEngine struct {
	dir       string
	namespace string
	daemon    *exec.Cmd
	ended     chan struct{} // closed when the daemon has ended
}

const (
	startLimit = time.Minute
	stopLimit  = 30 * time.Second
	pollEvery  = 50 * time.Millisecond
)

// startDockerEngine starts an engine that stores all its data in dir, which must be an empty directory. The
// error is an *UnavailableError if no engine can run on this machine.
func startDockerEngine(ctx context.Context, dir string) (*dockerEngine, error) {
	for _, program := range []string{"dockerd", "docker", "iptables", "ip", "nsenter"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, &dockerUnavailableError{fmt.Sprintf("%s is not installed: apt-get install docker.io iptables iproute2", program)}
		}
	}
	if os.Geteuid() != 0 {
		return nil, &dockerUnavailableError{"it needs root"}
	}
	e := &dockerEngine{dir: dir, namespace: fmt.Sprintf("pharos-docker-%d", os.Getpid()), ended: make(chan struct{})}
	for _, args := range [][]string{{"netns", "add", e.namespace}, {"-n", e.namespace, "link", "set", "lo", "up"}} {
		if out, err := exec.CommandContext(ctx, "ip", args...).CombinedOutput(); err != nil {
			return nil, errors.Join(fmt.Errorf("ip %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(out)), e.forget())
		}
	}
	log, err := os.Create(e.log())
	if err != nil {
		return nil, errors.Join(err, e.forget())
	}
	defer log.Close()
	// Do not use "ip netns exec" here, since it would hide the cgroups.
	e.daemon = exec.Command("nsenter", "--net=/run/netns/"+e.namespace, "dockerd",
		"--data-root", filepath.Join(dir, "data"), "--exec-root", filepath.Join(dir, "exec"),
		"--pidfile", filepath.Join(dir, "pid"), "--host", e.Host())
	e.daemon.Stdout, e.daemon.Stderr = log, log
	e.daemon.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := e.daemon.Start(); err != nil {
		return nil, errors.Join(err, e.forget())
	}
	go func() {
		defer close(e.ended)
		_ = e.daemon.Wait() // the reason for its end is in its log
	}()
	if err := e.await(ctx); err != nil {
		return nil, errors.Join(err, e.Stop())
	}
	return e, nil
}

// Host returns the engine's address for DOCKER_HOST.
func (e *dockerEngine) Host() string { return "unix://" + filepath.Join(e.dir, "sock") }

func (e *dockerEngine) log() string { return filepath.Join(e.dir, "log") }

// await waits until the engine answers.
func (e *dockerEngine) await(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startLimit)
	defer cancel()
	ticker := time.NewTicker(pollEvery)
	defer ticker.Stop()
	for {
		if exec.CommandContext(ctx, "docker", "--host", e.Host(), "version").Run() == nil {
			return nil
		}
		select {
		case <-e.ended:
			return &dockerUnavailableError{"dockerd ended: " + e.lastWords()}
		case <-ctx.Done():
			return fmt.Errorf("wait for dockerd to answer: %w: %s", ctx.Err(), e.lastWords())
		case <-ticker.C:
		}
	}
}

func (e *dockerEngine) lastWords() string {
	data, err := os.ReadFile(e.log())
	if err != nil {
		return err.Error()
	}
	lines := strings.Split(strings.TrimSpace(string(data)), "\n")
	return lines[len(lines)-1]
}

// Stop ends the engine with its containers, and waits for that. The caller must remove the
// directory with its data.
func (e *dockerEngine) Stop() error {
	_ = e.daemon.Process.Signal(syscall.SIGTERM) // an error: the daemon has ended
	select {
	case <-e.ended:
	case <-time.After(stopLimit):
		// Kill the whole process group, since containerd belongs to it.
		_ = syscall.Kill(-e.daemon.Process.Pid, syscall.SIGKILL)
		<-e.ended
	}
	// dockerd mounts this directory on itself, and does not always undo that. An error means that it has.
	_ = syscall.Unmount(filepath.Join(e.dir, "data"), syscall.MNT_DETACH)
	return e.forget()
}

func (e *dockerEngine) forget() error {
	if out, err := exec.Command("ip", "netns", "delete", e.namespace).CombinedOutput(); err != nil {
		return fmt.Errorf("remove the engine's network namespace: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}
