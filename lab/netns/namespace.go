package netns

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/lab/subprocess"
)

// Pids returns all processes in a node's network namespace, whoever has started them.
func (l *Lab) Pids(node string) ([]int, error) { return PidsIn(l.NetnsPath(node)) }

// PidsIn returns all processes in the network namespace that a file stands for.
func PidsIn(path string) ([]int, error) {
	id, err := identify(path)
	if err != nil {
		return nil, fmt.Errorf("find the processes in %s: %w", path, err)
	}
	return processesIn(map[namespaceID]bool{id: true})
}

// Namespace returns the name of a node's network namespace for ip-netns(8).
func (l *Lab) Namespace(node string) string { return filepath.Base(l.NetnsPath(node)) }

// HardwareAddress returns the hardware address of a node's interface on its first link.
func (l *Lab) HardwareAddress(ctx context.Context, node string) (string, error) {
	return l.ReadHardwareAddress(ctx, node, l.Command)
}

// ReadHardwareAddress implements HardwareAddress with the Command method of a driver.
func (p *Plan) ReadHardwareAddress(ctx context.Context, node string, command func(context.Context, string, ...string) *exec.Cmd) (string, error) {
	own, _, err := p.Cable(node)
	if err != nil {
		return "", err
	}
	out, err := subprocess.Stdout(command(ctx, node, "ip", "-j", "link", "show", own.Interface))
	if err != nil {
		return "", fmt.Errorf("hardware address of %s: %w", node, err)
	}
	var links []struct{ Address string }
	if err := json.Unmarshal(out, &links); err != nil {
		return "", fmt.Errorf("hardware address of %s: %w in %q", node, err, out)
	}
	if len(links) != 1 || links[0].Address == "" {
		return "", fmt.Errorf("hardware address of %s: %q names %d links", node, out, len(links))
	}
	return links[0].Address, nil
}

// Inside reports whether this process is in a network namespace that a lab has made. What would
// be an attack on any other network takes place only there.
func Inside() bool {
	mine, err := os.Stat("/proc/self/ns/net")
	if err != nil {
		return false
	}
	labs, _ := filepath.Glob(filepath.Join(netnsRoot, namespaceName("*", "*")))
	for _, path := range labs {
		if of, err := os.Stat(path); err == nil && os.SameFile(mine, of) {
			return true
		}
	}
	return false
}

// Within calls do on a thread in a node's network namespace. Sockets that do creates stay in
// that namespace. Goroutines that it starts are not in it.
func (l *Lab) Within(node string, do func() error) error {
	there, err := os.Open(l.NetnsPath(node))
	if err != nil {
		return fmt.Errorf("lab %s: enter %s: %w", l.state.Name, node, err)
	}
	defer there.Close()
	return subprocess.OnSpareThread(func() error {
		if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("lab %s: enter %s: %w", l.state.Name, node, err)
		}
		return do()
	})
}
