package agent

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/lease"
)

// peer is the session over which this node asks one member.
type peer struct {
	name, address string
	wire          *wire           // nil without a session; protected by Agent.mu
	ctx           context.Context // ends when the peer is no longer a member
	stop          context.CancelFunc
}

func newPeer(m Peer) *peer {
	p := &peer{name: m.Name, address: m.Address}
	p.ctx, p.stop = context.WithCancel(context.Background())
	return p
}

// Connect makes a lazy agent open its sessions, so that they are ready when it wants a lease. They stay open from then on.
func (a *Agent) Connect() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.connect()
}

func (a *Agent) connect() {
	if !a.lazy {
		return
	}
	a.lazy = false
	for _, p := range a.peers {
		a.attend(p)
	}
}

// attend keeps a session to a member open. The caller holds mu.
func (a *Agent) attend(p *peer) {
	g := a.group
	if g == nil || a.lazy {
		return
	}
	g.Go(func() {
		ctx, cancel := context.WithCancel(g.ctx)
		defer cancel()
		defer context.AfterFunc(p.ctx, cancel)()
		failure := ""
		for ctx.Err() == nil {
			err := a.ask(ctx, p)
			if ctx.Err() == nil && err.Error() != failure {
				failure = err.Error()
				a.logger.Info("lease session ended", "member", p.name, "error", err)
			}
			select {
			case <-time.After(retryMost/4 + rand.N(retryMost)*3/4):
			case <-ctx.Done():
			}
		}
	})
}

// ask runs one session, from dial to close.
func (a *Agent) ask(ctx context.Context, p *peer) error {
	dialing, cancelDial := context.WithTimeout(ctx, dialLimit)
	conn, err := a.cfg.Dial(dialing, p.name, p.address)
	cancelDial()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ended, w := make(chan struct{}), newWire(conn)
	a.locked(func(time.Duration) {
		p.wire = w
		a.machine.PeerReached(p.name)
		for _, bid := range a.ourBids(nil) {
			w.queue(bid)
		}
	})
	go func() {
		defer close(ended)
		cancel(w.read(a.eachMessage(nil, func(m lease.Message, now time.Duration) {
			if ctx.Err() == nil {
				a.receive(p.name, 0, m, now)
			}
		})))
	}()
	cancel(w.write(ctx, func(batch []lease.Message) []lease.Message {
		a.mu.Lock()
		defer a.mu.Unlock()
		return a.ourBids(batch)
	}))
	// This node must stop relying on the member's votes before the member can notice the end of
	// the session.
	a.locked(func(now time.Duration) {
		a.machine.PeerLost(p.name, now)
		p.wire = nil
	})
	_ = conn.Close()
	<-ended
	return context.Cause(ctx)
}

// serve answers the asks of one member's session.
func (a *Agent) serve(ctx context.Context, conn net.Conn, from string) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	w := newWire(conn)
	wrote := make(chan struct{})
	go func() {
		defer close(wrote)
		cancel(w.write(ctx, nil))
		_ = conn.Close() // ends the call of w.read
	}()
	a.mu.Lock()
	a.sessions++
	session := a.sessions
	a.mu.Unlock()
	err := w.read(a.eachMessage(w, func(m lease.Message, now time.Duration) {
		if m.Kind == lease.Bid {
			a.note(from, m, now)
		} else {
			a.receive(from, session, m, now)
		}
	}))
	// Only an orderly end of the connection proves that the claimant's process has closed the
	// session or has ended. A reset may come from a device on the path between the two.
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		a.locked(func(now time.Duration) {
			a.machine.SessionEnded(session, now)
			for _, r := range a.resources {
				r.bids = slices.DeleteFunc(r.bids, func(b bid) bool { return b.Node == from })
			}
		})
	}
	cancel(err)
	<-wrote
}

// eachMessage returns a function that passes the messages of a batch to take, while it holds mu. The answers go to reply.
func (a *Agent) eachMessage(reply *wire, take func(lease.Message, time.Duration)) func([]lease.Message) {
	return func(batch []lease.Message) {
		a.mu.Lock()
		defer a.mu.Unlock()
		now := a.cfg.Now()
		for _, m := range batch {
			take(m, now)
		}
		a.settle(reply)
	}
}

// receive passes a message to the lease machine. The caller holds mu.
func (a *Agent) receive(from string, session lease.Session, m lease.Message, now time.Duration) {
	a.machine.Receive(from, session, m, now)
	if r := a.resources[m.Resource]; r != nil {
		a.touched(r, now)
	}
}
