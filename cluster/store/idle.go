package store

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/pulse"
)

const (
	// idleAfter is how long nothing must have happened until a leader counts as idle.
	idleAfter = time.Second
	// repeatWithin limits how long an idle leader delays a request that tells a follower nothing new.
	repeatWithin = 2 * time.Second
)

// idlePacer delays the requests of an idle leader. Raft sends them at random moments, and each one wakes two nodes.
//
// A heartbeat waits for the next pulse, when the nodes are awake anyway. A request that only repeats the commit index waits
// longer. Every request is still sent, and every answer is the follower's own. So raft sees nothing but a slower
// network, on which its safety does not depend. A nil idlePacer delays nothing.
type idlePacer struct {
	mu        sync.Mutex
	active    time.Time     // This is when wake was called last.
	woken     chan struct{} // The next call of wake closes it.
	followers map[raft.ServerID]pacedFollower
}

type pacedFollower struct {
	heartbeat   time.Time // The next heartbeat may wait until this time.
	term, index uint64    // In this term, the follower has confirmed that the log is committed up to this index.
}

// newIdlePacer returns nil if followers need heartbeats more often than there are pulses.
func newIdlePacer(c Config) *idlePacer {
	if min(c.HeartbeatTimeout, c.LeaseTimeout) < 3*pulse.Interval {
		return nil
	}
	return &idlePacer{active: time.Now(), woken: make(chan struct{}), followers: map[raft.ServerID]pacedFollower{}}
}

// wake lets all requests go at once, and delays none for a while. It must be called whenever somebody may wait for one.
func (p *idlePacer) wake() {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.woken)
	p.active, p.woken = time.Now(), make(chan struct{})
	clear(p.followers)
}

// wait returns when a request is to be sent.
func (p *idlePacer) wait(to raft.ServerID, r *raft.AppendEntriesRequest) {
	if p == nil {
		return
	}
	if delay, woken := p.delay(to, r); delay > 0 {
		select {
		case <-time.After(delay):
		case <-woken:
		}
	}
}

func (p *idlePacer) delay(to raft.ServerID, r *raft.AppendEntriesRequest) (time.Duration, <-chan struct{}) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch f := p.followers[to]; {
	case time.Since(p.active) < idleAfter, len(r.Entries) > 0:
	case isHeartbeat(r):
		delay := max(time.Until(f.heartbeat), 0)
		f.heartbeat = time.Now().Add(pulse.Within(delay + pulse.Interval))
		p.followers[to] = f
		return delay, p.woken
	case r.Term == f.term && r.PrevLogEntry == f.index && r.LeaderCommitIndex == f.index:
		return pulse.Within(repeatWithin), p.woken
	}
	return 0, nil
}

// answered records whether a follower has accepted a request.
func (p *idlePacer) answered(to raft.ServerID, r *raft.AppendEntriesRequest, accepted bool) {
	switch {
	case p == nil:
	case !accepted:
		p.wake() // The follower may have restarted. Then it has forgotten the commit index.
	case !isHeartbeat(r):
		p.mu.Lock()
		defer p.mu.Unlock()
		f := p.followers[to]
		f.term, f.index = r.Term, min(r.LeaderCommitIndex, r.PrevLogEntry)
		p.followers[to] = f
	}
}

func isHeartbeat(r *raft.AppendEntriesRequest) bool {
	return r.PrevLogEntry == 0 && r.LeaderCommitIndex == 0 && len(r.Entries) == 0
}
