package netns

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
)

// Down removes a complete or incomplete lab: the processes in its namespaces, the namespaces
// and its files. It returns ErrNotUp if there is none.
func Down(ctx context.Context, name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	unlock, err := lock(name)
	if err != nil {
		return err
	}
	defer unlock()
	if _, err := os.Stat(labDir(name)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("lab %s: %w", name, ErrNotUp)
	}
	return remove(ctx, name)
}

// remove removes everything that is listed in the lab's state, if it exists. The caller has
// the lock. The state file is removed last, so that another attempt finds what could not be
// removed.
func remove(ctx context.Context, name string) error {
	s, err := readState(name)
	if errors.Is(err, fs.ErrNotExist) {
		// The lab has crashed before it wrote its state, so it has created nothing else.
		return os.RemoveAll(labDir(name))
	}
	if err != nil {
		return fmt.Errorf("remove lab %s: %w: manually remove %s and the lab's namespaces (see `ip netns`)", name, err, labDir(name))
	}
	if err := killStarting(s); err != nil {
		return fmt.Errorf("remove lab %s: %w", name, err)
	}
	if err := killAll(ctx, s); err != nil {
		return fmt.Errorf("remove lab %s: %w", name, err)
	}
	for _, namespace := range s.Namespaces {
		if err := deleteNamespace(ctx, namespace); err != nil {
			return fmt.Errorf("remove lab %s: %w", name, err)
		}
	}
	for node := range s.Namespaces {
		// The last threads of a killed process can hold its files for a moment after it has ended.
		if err := poll(ctx, func() error { return UnmountDisk((&Lab{state: s}).NodeDir(node)) }); err != nil {
			return fmt.Errorf("remove lab %s: %w", name, err)
		}
	}
	if err := s.releaseMountPoints(); err != nil {
		return fmt.Errorf("remove lab %s: %w", name, err)
	}
	if err := os.RemoveAll(labDir(name)); err != nil {
		return fmt.Errorf("remove lab %s: %w", name, err)
	}
	return nil
}

func deleteNamespace(ctx context.Context, namespace string) error {
	file := filepath.Join(netnsRoot, namespace)
	if _, err := os.Lstat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ip, err := lookTool("ip")
	if err != nil {
		return err
	}
	out, err := exec.CommandContext(ctx, ip, "netns", "delete", namespace).CombinedOutput()
	if err == nil {
		return nil
	}
	// If "ip netns add" is interrupted between its two steps, it leaves a plain file.
	if e := os.Remove(file); e == nil || errors.Is(e, fs.ErrNotExist) {
		return nil
	}
	return fmt.Errorf("delete network namespace %s: %w: %s", namespace, err, bytes.TrimSpace(out))
}

// namespaceID identifies a namespace as the kernel does.
type namespaceID struct{ dev, ino uint64 }

func identify(file string) (namespaceID, error) {
	var st syscall.Stat_t
	if err := syscall.Stat(file, &st); err != nil {
		return namespaceID{}, err
	}
	return namespaceID{uint64(st.Dev), st.Ino}, nil
}

// killStarting ends the processes that the lab has recorded. If the program that started a
// process has crashed early, the process may not have entered the lab's namespace yet, and
// killAll does not find it.
func killStarting(s *state) error {
	l := &Lab{state: s}
	processes, err := l.Processes()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, p := range processes {
		if !p.Alive {
			continue
		}
		if err := syscall.Kill(p.Pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
			return fmt.Errorf("kill process %d: %w", p.Pid, err)
		}
	}
	return nil
}

// killAll ends all processes in the lab's namespaces, and waits until they have ended.
func killAll(ctx context.Context, s *state) error {
	ours := map[namespaceID]bool{}
	for _, namespace := range s.Namespaces {
		file := filepath.Join(netnsRoot, namespace)
		// After a crash, the name may be a plain file without a namespace. That file is on
		// another device than the namespaces of all processes.
		if id, err := identify(file); err == nil {
			ours[id] = true
		}
	}
	self, err := identify("/proc/self/ns/net")
	if err != nil {
		return err
	}
	if ours[self] {
		return errors.New("this process is itself inside one of the lab's namespaces: run it from outside")
	}
	return poll(ctx, func() error {
		pids, err := processesIn(ours)
		if err != nil {
			return err
		}
		for _, pid := range pids {
			if err := syscall.Kill(pid, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
				return fmt.Errorf("kill process %d: %w", pid, err)
			}
		}
		if len(pids) > 0 {
			return fmt.Errorf("processes %v did not exit", pids)
		}
		return nil
	})
}

// processesIn returns the processes in these namespaces, without zombies.
func processesIn(namespaces map[namespaceID]bool) ([]int, error) {
	if len(namespaces) == 0 {
		return nil, nil
	}
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		// A process that has just ended, or a zombie, has no namespace.
		if id, err := identify(filepath.Join("/proc", e.Name(), "ns", "net")); err == nil && namespaces[id] {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}
