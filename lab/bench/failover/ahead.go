package failover

import (
	"context"
	"fmt"
	"os"
	"strings"

	"github.com/pharos-lb/pharos/lab/fault"
	"github.com/pharos-lb/pharos/lab/netns"
)

// runAhead gives the measured processes priority over all other work on the machine. If the
// kernel distributes CPU time by session (autogroup, sched(7)), each of many busy sessions is
// delayed. If that is switched off or not allowed, nothing changes.
func runAhead(pids ...int) {
	for _, pid := range pids {
		_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte("-20"), 0)
	}
}

// sessionAhead calls runAhead for this process. That holds for its whole session, such as the user's terminal, so the
// caller must call restore. Otherwise all that the user starts there later would run before the machine's services.
func sessionAhead() (restore func()) {
	const own = "/proc/self/autogroup"
	text, _ := os.ReadFile(own)
	_, before, found := strings.Cut(string(text), " nice ")
	if !found {
		return func() {}
	}
	runAhead(os.Getpid())
	return func() { _ = os.WriteFile(own, []byte(strings.TrimSpace(before)), 0) }
}

// allAhead calls runAhead for all processes on some machines of a lab.
func allAhead(lab *netns.Lab, machines ...string) error {
	for _, m := range machines {
		pids, err := lab.Pids(m)
		if err != nil {
			return err
		}
		runAhead(pids...)
	}
	return nil
}

// startedAhead is a fault whose revert starts processes on a node. They get the same
// priority.
type startedAhead struct {
	fault.Injector
	lab  *netns.Lab
	node string
}

// ahead returns a function that wraps the faults of a lab in a startedAhead.
func ahead(lab *netns.Lab, node string) func(fault.Injector, error) (fault.Injector, error) {
	return func(i fault.Injector, err error) (fault.Injector, error) {
		if err != nil {
			return nil, err
		}
		return startedAhead{i, lab, node}, nil
	}
}

// Revert implements fault.Injector.
func (s startedAhead) Revert(ctx context.Context) (fault.Moment, error) {
	m, err := s.Injector.Revert(ctx)
	if err == nil {
		err = allAhead(s.lab, s.node)
	}
	return m, err
}

// Count implements fault.Counter.
func (s startedAhead) Count(ctx context.Context) (uint64, error) { return fault.Count(ctx, s.Injector) }
