package l4

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

// machine is a network namespace without a name. It ends when no process uses it any more.
type machine struct {
	name  string
	space netns.NsHandle
	cpu   int // processor for everything on this machine
}

func newMachine(name string, cpu int) (*machine, error) {
	m := &machine{name: name, cpu: cpu}
	err := apart(func() (err error) {
		m.space, err = netns.New()
		return err
	})
	if err == nil {
		// With DSR, answers come from an interface to which no request was sent.
		err = errors.Join(m.run("ip link set lo up"), m.set(map[string]string{"conf/all/rp_filter": "0", "conf/default/rp_filter": "0"}))
	}
	if err != nil {
		return nil, fmt.Errorf("make %s: %w", name, err)
	}
	return m, nil
}

// apart runs do on a separate thread, which ends after it. So do may change the state of the
// thread.
func apart(do func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		done <- do()
	}()
	return <-done
}

// do runs a function, and the processes that it starts, on the machine. They use the
// machine's processor, with priority over other processes there.
func (m *machine) do(f func() error) error {
	return apart(func() error {
		if err := netns.Set(m.space); err != nil {
			return fmt.Errorf("enter the network namespace of %s: %w", m.name, err)
		}
		var set unix.CPUSet
		set.Set(m.cpu)
		if err := unix.SchedSetaffinity(0, &set); err != nil {
			return fmt.Errorf("pin the thread to CPU %d: %w", m.cpu, err)
		}
		if err := unix.Setpriority(unix.PRIO_PROCESS, 0, -20); err != nil {
			return fmt.Errorf("raise the priority: %w", err)
		}
		return f()
	})
}

// run runs commands on the machine. The commands cannot contain quotes.
func (m *machine) run(commands ...string) error {
	return m.do(func() error {
		for _, c := range commands {
			argv := strings.Fields(c)
			if out, err := exec.Command(argv[0], argv[1:]...).CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %s: %w: %s", m.name, c, err, out)
			}
		}
		return nil
	})
}

// set changes network settings of the kernel. Their names are relative to net/ipv4.
func (m *machine) set(settings map[string]string) error {
	return m.do(func() error {
		var errs []error
		for name, value := range settings {
			if err := os.WriteFile(filepath.Join("/proc/sys/net/ipv4", name), []byte(value), 0); err != nil {
				errs = append(errs, fmt.Errorf("%s: %w", m.name, err))
			}
		}
		return errors.Join(errs...)
	})
}

// cable connects two machines with these addresses. Each interface has the name of the other
// machine.
func cable(a *machine, addressA string, b *machine, addressB string) error {
	return errors.Join(
		a.run(fmt.Sprintf("ip link add %s type veth peer name %s netns /proc/%d/fd/%d", b.name, a.name, os.Getpid(), b.space)),
		a.run("ip addr add "+addressA+" dev "+b.name, "ip link set "+b.name+" up"),
		b.run("ip addr add "+addressB+" dev "+a.name, "ip link set "+a.name+" up"))
}

// lastCPU returns the last processor that this process may use. Most device interrupts go to
// the first one.
func lastCPU() (int, error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return 0, fmt.Errorf("find a processor: %w", err)
	}
	last := 0
	for i := range len(set) * 64 {
		if set.IsSet(i) {
			last = i
		}
	}
	return last, nil
}
