package retired

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/proxy"
)

// replaced is a proxy with five flows, which resets three of them when it learns of a deadline.
type replaced struct {
	fakeProxy
	superseded, tapered atomic.Int32
	deadline            chan time.Time
}

func (r *replaced) Status() proxy.Status { return statusWith(5-r.Tapered(), netip.AddrPort{}) }

func (r *replaced) Supersede(flows []proxy.Flow) map[proxy.Destination]int {
	return map[proxy.Destination]int{{Listener: "db", Pool: "db", Server: "a"}: int(r.superseded.Add(int32(len(flows))))}
}

func (r *replaced) Hasten(ctx context.Context) {
	deadline, _ := ctx.Deadline()
	r.tapered.Store(3)
	r.deadline <- deadline
}

func (r *replaced) Tapered() int { return int(r.tapered.Load()) }

func othersWith(t *testing.T, p Proxy) *Others {
	process, _ := answeringFor(t, p)
	others := new(Others)
	others.Add(process)
	return others
}

func TestAFlowThatBothProcessesHaveCountsOnce(t *testing.T) {
	others := othersWith(t, &replaced{})
	others.Supersede(make([]proxy.Flow, 2))
	wantCounts(t, others.Work(noVIP).AddTo(statusWith(2, netip.AddrPort{})), 5)
}

func TestADrainTellsItsDeadlineAndCountsTheEarlyResets(t *testing.T) {
	old := &replaced{deadline: make(chan time.Time, 1)}
	others := othersWith(t, old)
	deadline := time.Now().Add(time.Hour)
	ctx, cancel := context.WithDeadline(t.Context(), deadline)
	defer cancel()
	cut := make(chan int, 1)
	go func() { cut <- others.Finish(ctx, noVIP) }()
	if told := <-old.deadline; told.Sub(deadline).Abs() > time.Minute {
		t.Errorf("the old process has the deadline %v, want %v", told, deadline)
	}
	cancel()
	if n := <-cut; n != 5 {
		t.Errorf("%d cut", n)
	}
}
