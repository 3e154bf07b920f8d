package proxy

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

const (
	// The budgets are measured at multiples of these intervals, when the node's other regular work wakes it up anyway.
	measureBusy, measureIdle = 100 * time.Millisecond, time.Second
	// leastIdle is how long a connection must have been idle before it is closed to make room. A client that has just
	// connected or been answered is probably about to send a request.
	leastIdle = time.Second
	// leastRest is the shortest pause between two attempts to make room.
	leastRest = 10 * time.Millisecond
)

// budgetEnforcer keeps the process within its budgets of descriptors and memory, by closing connections.
type budgetEnforcer struct {
	forwarders *forwarders
	listening  func() int // the number of listening sockets
}

// run measures the descriptors and the memory, and makes room, until ctx ends.
func (e *budgetEnforcer) run(ctx context.Context) {
	var group sync.WaitGroup
	group.Go(func() { e.repeat(ctx, budget.Descriptors.Alarm(), e.planDescriptors) })
	if budget.Memory.Limit() > 0 {
		m := &memoryMonitor{enforcer: e}
		group.Go(func() { e.repeat(ctx, collections(ctx), m.measure) })
	}
	group.Wait()
}

// repeat calls work regularly and after each alarm, until ctx ends. Work may look at all connections, so it gets at most half
// of the time.
func (e *budgetEnforcer) repeat(ctx context.Context, alarm <-chan struct{}, work func()) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-alarm:
			time.Sleep(leastRest)
		case <-ctx.Done():
			return
		}
		began := time.Now()
		work()
		if took := time.Since(began); took > time.Millisecond {
			time.Sleep(min(took, measureBusy))
		}
		every := measureIdle
		if e.forwarders.clientConnections() > 0 {
			every = measureBusy
		}
		timer.Reset(clock.UntilNext(every))
	}
}

// planDescriptors makes a new plan for the descriptors. Near its limits, it closes idle connections, so that
// new clients need not wait.
func (e *budgetEnforcer) planDescriptors() {
	c := budget.Census{Connections: e.forwarders.http.Sockets(), Flows: e.forwarders.udp.Open(), Files: budget.Descriptors.Files()}
	c.Open, c.Limit, _ = budget.CountDescriptors() // After an error, all count as open.
	// Connections that come and go meanwhile must not look like descriptors of the node itself.
	c.Connections = max(c.Connections, e.forwarders.http.Sockets())
	c.Listening = e.listening()
	plan := c.Plan()
	budget.Descriptors.Follow(plan)
	batch := plan.Clients / 16
	switch excess := e.forwarders.clientConnections() - (plan.Clients - batch); {
	case plan.Crowded && e.forwarders.http.CloseIdleToServers() > 0: // No client notices these.
	case plan.Crowded || excess >= 0:
		e.closeLongestIdle(max(excess, 0)+batch+1, budget.IdleForDescriptors)
	}
}

// closeLongestIdle closes up to n client connections, and returns their number. Relays and tunnels are never idle in this
// sense, since their clients would lose a session.
func (e *budgetEnforcer) closeLongestIdle(n int, why *budget.Reason) (closed int) {
	closeIf := func(chosen func(since time.Duration) bool) {
		e.forwarders.http.CloseIdleIf(chosen)
		e.forwarders.tcp.CloseSilentIf(chosen)
	}
	var all []time.Duration
	latest := clock.Now() - leastIdle
	closeIf(func(since time.Duration) bool {
		if since <= latest {
			all = append(all, since)
		}
		return false
	})
	if len(all) == 0 {
		return 0
	}
	slices.Sort(all)
	all = all[:min(n, len(all))]
	last := all[len(all)-1]
	ties := len(all) - slices.Index(all, last) // Connections of one round of a loop have the same time.
	closeIf(func(since time.Duration) bool {
		if since == last {
			ties--
		}
		if since > last || since == last && ties < 0 {
			return false
		}
		closed++
		why.Note()
		return true
	})
	return closed
}

// resetLargest resets the connections with the largest buffers until some bytes are free, and returns their number. Their peers
// read slowly or not at all, so they also have most of the kernel's bytes.
func (e *budgetEnforcer) resetLargest(bytes, kernel int64) (reset int) {
	resetIf := func(chosen func(buffered int) bool) {
		weigh := func(buffered int, client loop.Conn) bool {
			if buffered += heldByQUIC(client); kernel > 0 {
				buffered += loop.Queued(client)
			}
			return chosen(buffered)
		}
		e.forwarders.http.ResetIf(weigh)
		e.forwarders.tcp.ResetIf(weigh)
	}
	var all []int
	resetIf(func(buffered int) bool {
		if buffered >= leastReset {
			all = append(all, buffered)
		}
		return false
	})
	slices.Sort(all)
	n := 0
	for ; n < len(all) && bytes > 0; n++ {
		bytes -= max(int64(all[len(all)-1-n]), kernel/int64(len(all)))
	}
	if n == 0 {
		return 0
	}
	all = all[len(all)-n:]
	ties, _ := slices.BinarySearch(all, all[0]+1)
	resetIf(func(buffered int) bool {
		if buffered == all[0] {
			ties--
		}
		if reset == n || buffered < all[0] || buffered == all[0] && ties < 0 {
			return false
		}
		reset++
		budget.ConnectionReset.Note()
		return true
	})
	return reset
}
