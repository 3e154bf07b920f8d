package proxy

import (
	"context"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

const (
	// stateBytes estimates the memory of a connection or a request without its buffers.
	stateBytes = 16 << 10
	// quicBytes estimates what the state of QUIC adds to that, from a handshake's first packet on.
	quicBytes = 56 << 10
	// leastReset is how much a connection must buffer before it is reset to make room.
	leastReset = 16 << 10
)

// memoryMonitor sets the level of the memory budget, and makes room. It is for one goroutine.
type memoryMonitor struct {
	enforcer *budgetEnforcer
	gauge    budget.Gauge

	collections uint64
	cached      int64     // the size of the cache at the last collection
	stale       time.Time // From then on, the last collection is too old to keep refusing work.
	took        time.Duration
}

// collections returns a channel that receives a value after each garbage collection, until ctx ends. Collections become
// frequent near the limit, so a burst is noticed sooner than by a timer.
func collections(ctx context.Context) <-chan struct{} {
	done := make(chan struct{}, 1)
	var await func(struct{})
	await = func(struct{}) {
		select {
		case done <- struct{}{}:
		default:
		}
		if ctx.Err() == nil {
			runtime.AddCleanup(new(*int), await, struct{}{})
		}
	}
	await(struct{}{})
	return done
}

func (m *memoryMonitor) measure() {
	e, f, bounds, store := m.enforcer, m.enforcer.forwarders, budget.Memory.Bounds(), cache.Shared()
	used, collections := m.gauge.Read()
	if collections != m.collections {
		m.collections, m.cached, m.stale = collections, store.Size(), time.Now().Add(max(time.Second, 20*m.took))
	}
	var kernel int64
	if bounds.Kernel != nil && f.clientConnections() > 0 {
		kernel = bounds.Kernel()
	}
	outside := kernel
	if bounds.Others != nil {
		outside += bounds.Others()
	}
	used += outside
	evicted := store.Fit(budget.CacheSize(m.cached, used, bounds.Usable))
	if evicted > 0 {
		budget.CacheShrunk.Note()
	}
	used -= max(m.cached-store.Size(), 0) // That much is garbage now.
	level := budget.LevelOf(used, bounds.Usable, func() int64 {
		return kernel + f.clientBytes()
	})
	budget.Memory.SetLevel(level)
	freed := 0
	if level == budget.Critical {
		freed += e.resetLargest(used-budget.Full.From(bounds.Usable), kernel)
	}
	if level >= budget.Full {
		freed += f.http.CloseIdleToServers() + e.closeLongestIdle(f.clientConnections()/8+1, budget.IdleForMemory)
	}
	// Only a collection shows what has become free, and a node that refuses work makes too little garbage to cause one.
	if freed > 0 || level > budget.Normal && time.Now().After(m.stale) {
		began := time.Now()
		if outside > bounds.Usable/16 {
			debug.FreeOSMemory() // Go's own limit leaves no room for the kernel's buffers, or for other processes.
		} else {
			runtime.GC()
		}
		m.took = time.Since(began)
	}
}

// clientBytes estimates how much memory of the process clients have caused.
func (f *forwarders) clientBytes() int64 {
	n := f.http.Buffered() + f.tcp.Buffered() + stateBytes*(f.clientConnections()+f.http.InFlight()) + quicBytes*int(f.http.Opening().Load())
	f.http.ResetIf(func(_ int, client loop.Conn) bool {
		if held := heldByQUIC(client); held > 0 {
			n += quicBytes + held
		}
		return false
	})
	return int64(n)
}

// heldByQUIC estimates the buffers that quic-go has for a client. Like the kernel's for TCP, they are hidden from its session.
func heldByQUIC(client loop.Conn) int {
	if c, ok := client.(interface{ HeldByQUIC() int }); ok { // It is wrapped after a migration.
		return c.HeldByQUIC()
	}
	return 0
}

// shrinkEvery is how often a process that was replaced looks for memory to give up.
const shrinkEvery = 2 * time.Second

// giveUpMemory makes a process that was replaced return what it has kept for future requests, since it may stay for days with a
// few connections. It continues in the background until stop is called. A request that still comes is inspected as before: the
// WAF compiles its rules again for it.
func giveUpMemory(f *forwarders, rules []*waf.Rules) (stop func()) {
	resume := cache.Shared().Suspend()
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		tick := time.NewTicker(shrinkEvery)
		defer tick.Stop()
		var gauge budget.Gauge
		var had int // connections at the last collection
		var kept int64
		for again := true; ; {
			if released := waf.ReleaseUnused(rules); released || again || f.connections() < had/2 {
				had = f.connections()
				f.http.Trim()
				runtime.GC() // A sync.Pool keeps its contents for one more collection.
				debug.FreeOSMemory()
				// Cleanups run after a collection, and what they release needs another one.
				used, _ := gauge.Read()
				again, kept = released || kept == 0 || used < kept-1<<20, used
			}
			select {
			case <-tick.C:
			case <-stopping:
				return
			}
		}
	}()
	return func() { close(stopping); <-stopped; resume() }
}
