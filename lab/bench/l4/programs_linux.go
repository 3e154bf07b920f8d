package l4

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// programs returns the BPF programs that get the packets from the machine's interfaces.
func (m *machine) programs() (found []*ebpf.Program, err error) {
	err = m.do(func() error {
		links, err := netlink.LinkList()
		if err != nil {
			return fmt.Errorf("list interfaces: %w", err)
		}
		ids := map[int]bool{}
		for _, l := range links {
			if xdp := l.Attrs().Xdp; xdp != nil && xdp.Attached {
				ids[int(xdp.ProgId)] = true
			}
			filters, err := netlink.FilterList(l, netlink.HANDLE_MIN_INGRESS)
			if err != nil {
				return fmt.Errorf("interface %s: list its filters: %w", l.Attrs().Name, err)
			}
			for _, f := range filters {
				if b, ok := f.(*netlink.BpfFilter); ok {
					ids[b.Id] = true
				}
			}
		}
		for id := range ids {
			p, err := ebpf.NewProgramFromID(ebpf.ProgramID(id))
			if err != nil {
				return fmt.Errorf("program %d: %w", id, err)
			}
			found = append(found, p)
		}
		return nil
	})
	return found, err
}

// spend returns the processor time of the machine's BPF programs while do runs. If there are
// no programs, it does not call do.
func (m *machine) spend(do func() error) (s spent, err error) {
	programs, err := m.programs()
	defer func() {
		for _, p := range programs {
			err = errors.Join(err, p.Close())
		}
	}()
	if err != nil || len(programs) == 0 {
		return s, err
	}
	measured, err := ebpf.EnableStats(unix.BPF_STATS_RUN_TIME)
	if err != nil {
		return s, fmt.Errorf("turn on the kernel's statistics of BPF programs: %w", err)
	}
	defer func() { err = errors.Join(err, measured.Close()) }()
	before, err := sum(programs)
	if err != nil {
		return s, err
	}
	if err := do(); err != nil {
		return s, err
	}
	after, err := sum(programs)
	return spent{after.time - before.time, after.runs - before.runs}, err
}

func sum(programs []*ebpf.Program) (s spent, err error) {
	for _, p := range programs {
		stats, err := p.Stats()
		if err != nil {
			return s, fmt.Errorf("read the run time of a program: %w", err)
		}
		s.time += stats.Runtime
		s.runs += stats.RunCount
	}
	return s, nil
}

// clockRate returns the processor's clock rate in cycles per nanosecond.
func clockRate() (float64, error) {
	text, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "cpu MHz" {
			mhz, err := strconv.ParseFloat(strings.TrimSpace(value), 64)
			return mhz / 1000, err
		}
	}
	return 0, errors.New("/proc/cpuinfo does not report the CPU frequency")
}
