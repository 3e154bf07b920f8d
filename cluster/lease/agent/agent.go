// Package agent runs the leases of package lease: it carries the messages between the members,
// over sessions on the control port, and calls the lease machine when something is due.
//
// A node asks each other member over a separate session. When the process of a claimant ends,
// the kernel closes its sessions. The members then immediately revoke the votes that they
// granted over them.
package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/lease"
)

// Config is the configuration of an Agent.
type Config struct {
	Self string
	// Listener accepts the sessions of the other members; Run closes it. Peer returns the name
	// of the node at the other end of a session.
	Listener net.Listener
	Peer     func(net.Conn) (string, error)
	// Dial opens a session to a member, and verifies that the member has the given name.
	Dial func(ctx context.Context, node, address string) (net.Conn, error)
	// Promises is the file in which this process saves for how long it grants votes. So the
	// node's next process can soon grant votes too. If Promises is empty, the next process must
	// wait for the longest possible term.
	Promises string
	// Succeeds says that another process of the node may still grant votes, so the file
	// Promises is not reliable yet. See Adopt.
	Succeeds bool
	// Lazy lets the agent open its sessions only after Connect, or when it first wants a lease. Most clusters have no VIP in
	// ARP mode, and idle sessions need heartbeats. The agent answers the sessions of other members in any case.
	Lazy   bool
	Logger *slog.Logger // if nil, nothing is logged
	// Now reads a clock that also runs while the machine is suspended. If it is nil, the
	// kernel's CLOCK_BOOTTIME is used.
	Now func() time.Duration
}

// Peer is a member with the address of its control port.
type Peer struct{ Name, Address string }

// Bidder is a node that is willing to hold a resource.
type Bidder struct {
	Node string
	Rank uint32
}

// Times of a session.
const (
	// beat is how often a node sends its bids to a member.
	beat = 100 * time.Millisecond
	// silence is how long one end may send nothing before the session is closed.
	silence = time.Second
	// rest is how long one end sends nothing if it has nothing to say. It ends early, at a pulse.
	rest = silence * 2 / 5
	// bidLife is how long a bid counts if it is not repeated.
	bidLife   = 4 * beat
	dialLimit = time.Second
	writeTime = 500 * time.Millisecond
	retryMost = 400 * time.Millisecond
)

// Agent runs the leases on this node. Its methods may be called from any goroutine.
type Agent struct {
	cfg    Config
	logger *slog.Logger
	wake   chan struct{} // It has a buffer of 1.

	mu        sync.Mutex
	machine   *lease.Machine
	peers     map[string]*peer
	resources map[string]*resource
	sessions  lease.Session
	nextTick  time.Duration // keepTime wakes up by itself at this time
	moved     bool          // a summary has changed since the last call of settle
	changed   chan struct{} // closed at the next change
	group     *group        // nil while the agent does not run
	lazy      bool          // The agent opens no sessions yet.
	retired   bool          // see HandOver
	late      Lateness
}

// group is the goroutines of Run.
type group struct {
	sync.WaitGroup
	ctx context.Context
}

// New makes an agent that does nothing yet. See Run.
func New(cfg Config) *Agent {
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Now == nil {
		cfg.Now = bootTime
	}
	a := &Agent{
		cfg: cfg, lazy: cfg.Lazy, logger: cfg.Logger, wake: make(chan struct{}, 1),
		peers: make(map[string]*peer), resources: make(map[string]*resource), changed: make(chan struct{}),
	}
	setup := lease.Setup{
		Self: cfg.Self, Life: rand.Uint64(),
		// The time makes epochs rise over restarts of the whole cluster. This only helps people
		// who read them.
		Epoch:  uint64(time.Now().Unix()),
		Chance: func(below time.Duration) time.Duration { return rand.N(max(below, 1)) },
	}
	if cfg.Promises != "" {
		file := promisesIn(cfg.Promises)
		setup.Remember = file.keep
		if !cfg.Succeeds {
			setup.Before = file.read()
		}
	}
	a.machine = lease.New(setup, cfg.Now())
	return a
}

// SetMembers sets the members, which are the nodes that have a vote. This node has one if it is
// among them.
func (a *Agent) SetMembers(members []Peer) {
	a.locked(func(now time.Duration) {
		names := make([]string, 0, len(members))
		for _, m := range members {
			names = append(names, m.Name)
		}
		a.machine.SetMembers(names, now)
		for name, p := range a.peers {
			if !slices.Contains(members, Peer{name, p.address}) {
				p.stop()
				delete(a.peers, name)
			}
		}
		for _, m := range members {
			if m.Name != a.cfg.Self && a.peers[m.Name] == nil {
				a.peers[m.Name] = newPeer(m)
				a.attend(a.peers[m.Name])
			}
		}
	})
}

// SetWant sets what this node wants with a resource. If bids is true, the node tells the others
// that it is willing to hold the resource. If the node no longer wants a lease, it does not
// hold it any more when SetWant returns.
func (a *Agent) SetWant(name string, bids bool, w lease.Want) {
	a.mu.Lock()
	defer a.mu.Unlock()
	r, bids := a.resources[name], bids && !a.retired
	if r == nil {
		r = &resource{name: name}
	}
	if r.want == w && r.bidding == bids {
		return
	}
	a.connect()
	a.resources[name] = r
	now := a.cfg.Now()
	if bids && !r.bidding {
		for _, p := range a.peers {
			p.wire.queue(a.ourBid(name, w.Rank))
		}
	}
	if r.bidding = bids; r.want != w {
		r.want = w
		a.machine.SetWant(name, w, now)
	}
	a.touched(r, now)
	a.settle(nil)
}

// Forget gives a resource back, and deletes what is known about it.
func (a *Agent) Forget(resource string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.machine.Forget(resource, a.cfg.Now())
	delete(a.resources, resource)
	a.settle(nil)
}

// State returns the present state of a resource, and how long ago a quorum last answered.
func (a *Agent) State(resource string) (s lease.State, unanswered time.Duration) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.cfg.Now()
	s = a.machine.State(resource, now)
	return s, now - s.Answered
}

// WhileHeld calls f if the resource is held, and keeps it from being given back
// until f has returned. f must be quick and must not call the agent.
func (a *Agent) WhileHeld(resource string, f func()) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	held := a.machine.State(resource, a.cfg.Now()).Held
	if held {
		f()
	}
	return held
}

// Bidders returns the nodes that are willing to hold a resource, including this one, with the
// highest rank first.
func (a *Agent) Bidders(resource string) []Bidder {
	a.mu.Lock()
	defer a.mu.Unlock()
	r := a.resources[resource]
	if r == nil {
		return nil
	}
	all := a.bidders(make([]Bidder, 0, len(r.bids)+1), r)
	slices.SortFunc(all, func(x, y Bidder) int { return cmp.Or(-cmp.Compare(x.Rank, y.Rank), cmp.Compare(x.Node, y.Node)) })
	return all
}

// Changed returns a channel that is closed when the state or the bidders of any resource change
// after the call.
func (a *Agent) Changed() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changed
}

// HandOver ends the work of this agent, so that the node's next process can take over. When it
// returns, this agent holds no leases, and no longer grants votes or wants leases. The other
// members keep their votes for the node for a moment. The next process must pass the result to
// Adopt.
func (a *Agent) HandOver() (handed []byte) {
	a.locked(func(now time.Duration) {
		handed = a.machine.HandOver(now)
		for _, r := range a.resources {
			r.bidding = false
		}
		a.retired = true
	})
	return handed
}

// Adopt takes over from the node's previous process, which has called HandOver.
func (a *Agent) Adopt(handed []byte) (err error) {
	a.locked(func(now time.Duration) { err = a.machine.Adopt(handed, now) })
	return err
}

// Run runs the leases until ctx ends. When it returns, the node has given back all leases.
func (a *Agent) Run(ctx context.Context) error {
	// The sessions stay open after ctx has ended, until the last releases are sent.
	inner, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	g := &group{ctx: inner}
	a.locked(func(time.Duration) {
		a.group = g
		for _, p := range a.peers {
			a.attend(p)
		}
	})
	g.Go(func() { a.keepTime(inner) })
	stop := context.AfterFunc(ctx, func() { _ = a.cfg.Listener.Close() })
	err := a.accept(ctx, inner)
	stop()
	a.locked(func(now time.Duration) {
		a.group = nil
		for resource := range a.resources {
			a.machine.Forget(resource, now)
		}
		clear(a.resources)
	})
	cancel()
	g.Wait()
	return err
}

// accept accepts the sessions of the other members.
func (a *Agent) accept(ctx, inner context.Context) error {
	for {
		conn, err := a.cfg.Listener.Accept()
		if err != nil {
			if ctx.Err() != nil {
				return nil
			}
			if errors.Is(err, net.ErrClosed) {
				<-ctx.Done() // the port is closed, but existing sessions continue
				return nil
			}
			return err
		}
		name, err := a.cfg.Peer(conn)
		if err != nil {
			a.logger.Warn("lease session refused", "remote", conn.RemoteAddr().String(), "error", err)
			_ = conn.Close()
			continue
		}
		a.mu.Lock()
		if a.group != nil {
			a.group.Go(func() { a.serve(inner, conn, name) })
		}
		a.mu.Unlock()
	}
}

// Lateness says how late the agent did what was due. If the delay comes near the terms of the
// leases, the machine is too busy and leases are lost.
type Lateness struct {
	Count    uint64
	Sum, Max time.Duration
}

// Lateness returns the lateness since the start.
func (a *Agent) Lateness() Lateness {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.late
}

// Pause returns the least time between two passes over some resources. Without a quorum, each of them is due at times
// of its own, and a pass for each would take a whole core.
func Pause(resources int) time.Duration {
	return min(time.Duration(resources)*40*time.Microsecond, 10*time.Millisecond)
}

// keepTime calls the lease machine when something is due.
func (a *Agent) keepTime(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	var due time.Duration // 0 if the agent was woken before
	for {
		a.mu.Lock()
		now := a.cfg.Now()
		if due > 0 {
			late := max(now-due, 0)
			a.late = Lateness{a.late.Count + 1, a.late.Sum + late, max(a.late.Max, late)}
		}
		a.machine.Tick(now)
		a.settleAll(now)
		next := a.machine.Next(now) - now
		if len(a.resources) > 0 {
			next = min(next, beat) // bids of other nodes may have expired
		}
		// While the machine waits for another member, Next may return the present time.
		next = max(next, time.Millisecond, Pause(len(a.resources)))
		a.nextTick = now + next
		a.mu.Unlock()
		timer.Reset(next)
		select {
		case <-timer.C:
			due = now + next
		case <-a.wake:
			due = 0
		case <-ctx.Done():
			return
		}
	}
}

// locked runs f, which may affect all resources. It sends the resulting messages, and notifies the watchers.
func (a *Agent) locked(f func(now time.Duration)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now := a.cfg.Now()
	f(now)
	a.settleAll(now)
	signal(a.wake) // Something may be due sooner.
}

// settleAll is like settle, but first removes expired bids and reviews all resources.
func (a *Agent) settleAll(now time.Duration) {
	for _, r := range a.resources {
		r.bids = slices.DeleteFunc(r.bids, func(b bid) bool { return now-b.at >= bidLife || a.peers[b.Node] == nil })
		a.review(r, now)
	}
	a.settle(nil)
}

// settle sends the messages of the lease machine, and notifies the watchers. Answers go to reply, which may be nil.
func (a *Agent) settle(reply *wire) {
	for _, e := range a.machine.Take() {
		if e.Message.Kind == lease.Grant || e.Message.Kind == lease.Refuse {
			reply.queue(e.Message)
		} else if p := a.peers[e.To]; p != nil {
			p.wire.queue(e.Message)
		}
	}
	reply.flush()
	for _, p := range a.peers {
		p.wire.flush()
	}
	if a.moved {
		close(a.changed)
		a.changed, a.moved = make(chan struct{}), false
	}
}
