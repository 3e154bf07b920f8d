package l4

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/ports"
)

// Each UDP flow takes a descriptor and one of the machine's local ports. DNS clients begin a flow with each query, so
// ordinary traffic can use up either. This file ends the flows that have been idle longest before that happens.

const (
	// mostEvicted limits how many flows end for one new flow, so that the loop is not held up.
	mostEvicted = 256
	// limitAge is how long the machine's limits stay valid. An operator can raise them while the node runs.
	limitAge = time.Second
)

// machineFlows returns how many flows the machine has room for. The remaining ports are for lookups, checks and other
// programs. The remaining descriptors are for connections.
func machineFlows() int {
	n := DefaultFlows
	if low, high, err := ports.Range(); err == nil {
		n = (int(high) - int(low) + 1) * 7 / 8
	}
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		n = int(min(uint64(n), files.Cur/2))
	}
	return max(n, 1)
}

// flowLimit returns how many flows all sockets together may have.
func (d *Datagrams) flowLimit(now time.Duration) int {
	if int64(now) >= d.limitUntil.Load() {
		d.limit.Store(int64(min(d.most, machineFlows())))
		d.limitUntil.Store(int64(now + limitAge))
	}
	return int(d.limit.Load())
}

// fullest returns the reader of the socket with the most flows. In a tie, that is the socket of p.
func (d *Datagrams) fullest(p *packets) *packets {
	d.mu.Lock()
	defer d.mu.Unlock()
	p = p.reader
	for _, other := range d.sockets {
		if other.flows.Load() > p.flows.Load() {
			p = other
		}
	}
	return p
}

// makeRoom reports whether a new flow may begin. At the limit, the socket with the most flows gives some up, so that a
// busy listener does not displace the clients of a quiet one.
func (p *packets) makeRoom() bool {
	limit := p.d.flowLimit(p.clock)
	excess := p.d.Open() + 1 - limit
	if excess <= 0 {
		return true
	}
	fullest := p.d.fullest(p)
	if fullest == p.reader && p.evict(excess, nil) > 0 {
		return true
	}
	fullest.evictSoon(func() int { return p.d.Open() - limit })
	return excess <= max(limit/16, maxBatches*batchSize) // A small excess is allowed until that socket has made room.
}

// freePorts ends flows because there is no port or descriptor for f, although the limit is not reached. Other programs, the process
// that ran before an upgrade, or connections have them then. It reports whether one is free now.
func (p *packets) freePorts(f *flow) bool {
	fullest := p.d.fullest(p)
	if p.flows.Load() >= fullest.flows.Load()/8 && p.evict(p.size/8+1, f) > 0 {
		return true
	}
	if fullest != p || p.flows.Load() > int64(p.size) { // Other lanes have flows.
		fullest.evictSoon(func() int { return int(fullest.flows.Load())/8 + 1 })
	}
	return false
}

// evictSoon asks the reader p to evict as many flows of its port as count returns then. Any goroutine may call it.
func (p *packets) evictSoon(count func() int) {
	if !p.evicts.Swap(true) {
		p.post(func() {
			p.evicts.Store(false)
			n, lanes := count(), len(p.lanes.all)
			p.eachLane(func(lane *packets) {
				n -= lane.evict((n+lanes-1)/lanes, nil)
				lanes--
			})
		})
	}
}

// evict ends up to n of the lane's flows that have been idle longest, except the flow keep. It returns their number.
func (p *packets) evict(n int, keep *flow) (ended int) {
	for range min(n, mostEvicted) {
		f := p.oldest.next
		if f == keep {
			f = f.next
		}
		if f == &p.oldest {
			break
		}
		if next := p.nextWarn.Load(); int64(p.clock) >= next && p.nextWarn.CompareAndSwap(next, int64(p.clock+time.Minute)) {
			p.d.log.Warn("UDP flows end before their timeout, since there are too many of them", "listener", f.l.Name,
				"flows", p.d.Open(), "idle", p.now.Sub(f.active).Round(time.Millisecond),
				"remedy", "set datagrams.responses or a shorter timeouts.idle, or raise net.ipv4.ip_local_port_range and the limit of open files")
		}
		p.d.Evicted.Add(1)
		p.end(f, evicted)
		ended++
	}
	return ended
}
