package memory

import (
	"context"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/pharos-lb/pharos/node/cgroup"
	"github.com/pharos-lb/pharos/proxy/budget"
)

func TestTheBudgetFollowsTheLimitsOfRealGroups(t *testing.T) {
	write := func(dir, file, text string) {
		t.Helper()
		if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0); err != nil {
			t.Fatal(err)
		}
	}
	groups := cgroup.Of("/", "memory")
	if len(groups) == 0 {
		t.Fatal("this process is in no cgroup")
	}
	// In version 2, a group with processes passes no controller on, so the test's groups are beside it.
	mount, parent, file, none := "/sys/fs/cgroup/memory", groups[0].Name, "memory.limit_in_bytes", "-1"
	if groups[0].Unified {
		mount, parent, file, none = "/sys/fs/cgroup", filepath.Dir(parent), "memory.max", "max"
	}
	sliceName := filepath.Join(parent, fmt.Sprint("pharos-test-", os.Getpid()))
	slice, service := mount+sliceName, mount+sliceName+"/service"
	for _, dir := range []string{slice, service} {
		if err := os.Mkdir(dir, 0o755); err != nil && os.Getenv("PHAROS_REQUIRE_ROOT") != "1" {
			t.Skip("needs root and writable cgroups: ", err)
		}
		defer os.Remove(dir)
	}
	if groups[0].Unified {
		write(slice, "cgroup.subtree_control", "+memory")
	}
	defer func() {
		write(mount+groups[0].Name, "cgroup.procs", "0")
		kept.allowance, kept.processes = Allowance{}, 0
		budget.Memory.Bound(budget.Bounds{})
		debug.SetMemoryLimit(math.MaxInt64)
	}()
	t.Setenv("GOMEMLIMIT", "")
	Keep()
	outside := Current()

	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		var following sync.WaitGroup
		defer following.Wait()
		defer cancel()
		changes := make(chan Allowance, 1)
		following.Go(func() { Follow(ctx, func(a Allowance) { changes <- a }) })
		<-changes
		processes := int64(1)
		expect := func(bytes uint64, source string) {
			t.Helper()
			got := <-changes
			bounds := budget.Memory.Bounds()
			if got.Bytes != bytes || got.Source != source || Current() != got || bounds.Limit != int64(bytes) {
				t.Errorf("got %+v and a budget of %d, want %d by %s", got, bounds.Limit, bytes, source)
			}
			if got := debug.SetMemoryLimit(-1); got != bounds.Usable/processes {
				t.Errorf("Go's limit is %d, with %d usable bytes for %d processes", got, bounds.Usable, processes)
			}
		}
		write(service, file, strconv.Itoa(400<<20))
		write(service, "cgroup.procs", "0")
		expect(400<<20, "MemoryMax of cgroup "+sliceName+"/service")
		write(slice, file, strconv.Itoa(300<<20))
		expect(300<<20, "MemoryMax of cgroup "+sliceName)
		Share()
		processes = 2
		write(slice, file, none)
		expect(400<<20, "MemoryMax of cgroup "+sliceName+"/service")
		write(service, file, none)
		expect(outside.Bytes, outside.Source)
	})
}
