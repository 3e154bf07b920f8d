package proxy

import (
	"context"
	"time"
)

// A drain has two steps, because the router needs time to converge. Until then it
// sends new connections to this node, which must be served.
//
//  1. BeginDrain refuses no connection, but asks HTTP clients to leave: it closes
//     connections that have been idle for a while, and the next response on each other
//     connection says "Connection: close". The caller withdraws the VIP meanwhile.
//  2. FinishDrain closes the listeners. Requests and connections in flight may finish
//     until a deadline; then the remaining ones are closed.

// askedLately is how long a client's connection must have been idle for BeginDrain to
// close it. A client that sends requests without a pause may have its next request on
// the way, which a close would reset. Such a client is asked to leave in a response
// instead.
const askedLately = time.Second

// DrainReport is the result of a drain.
type DrainReport struct {
	Finished int // requests and connections in flight at the start that ended by themselves
	Cut      int // those that the proxy closed at the deadline
}

// drainState is the progress of a drain.
type drainState struct {
	begun    bool
	finished bool // nothing is accepted until the next Apply
	since    time.Time
	inFlight int // number in flight when the drain began
}

// takeRunning takes the turn if Run has started and not ended. It reports whether it
// did.
func (p *Proxy) takeRunning() bool {
	return p.forwarders.running() && p.take(context.Background()) == nil
}

// BeginDrain asks clients to close their connections, but still serves all requests.
// Many idle connections are closed gradually, well before ctx's deadline.
// It does nothing if a drain has already begun or if the proxy is not running.
func (p *Proxy) BeginDrain(ctx context.Context) {
	if !p.takeRunning() {
		return
	}
	defer func() { <-p.turn }()
	p.beginDrain(ctx)
}

func (p *Proxy) beginDrain(ctx context.Context) {
	p.mu.Lock()
	if p.state.drain.begun {
		p.mu.Unlock()
		return
	}
	p.state.drain = drainState{begun: true, since: time.Now(), inFlight: p.forwarders.inFlight()}
	p.forwarders.http.Mark()
	for _, l := range p.state.listeners {
		l.SetClosing(true)
	}
	p.log.Info("drain began", "in_flight", p.state.drain.inFlight)
	p.mu.Unlock()
	p.forwarders.http.CloseIdleGradually(ctx, askedLately)
	p.changed()
}

// FinishDrain stops listening, once the VIP is withdrawn and the router has converged;
// connections waiting to be accepted are still taken. It then waits until all requests
// and connections in flight have finished or ctx ends, and closes the remaining ones.
// It begins the drain if BeginDrain was not called. Health checks continue. After
// FinishDrain, the next Apply serves again. An Apply during FinishDrain waits until it
// returns.
func (p *Proxy) FinishDrain(ctx context.Context) DrainReport {
	if !p.takeRunning() {
		return DrainReport{} // nothing is left to drain
	}
	defer func() { <-p.turn }()
	p.beginDrain(ctx)
	p.mu.Lock()
	p.state.drain.finished = true
	drain := p.state.drain
	p.mu.Unlock()
	p.stopListening()
	p.changed()
	cut, older := p.forwarders.finish(ctx, drain.since, 0)
	report := DrainReport{Finished: max(drain.inFlight-older, 0), Cut: cut}
	p.log.Info("drain finished", "finished", report.Finished, "cut", report.Cut)
	p.changed()
	return report
}

// Lingering returns how many requests and connections from before the drain are
// still in flight, or 0 if no drain has begun. Once it is 0 after BeginDrain,
// withdrawing the VIP interrupts only work that began during the drain. It is at least 1
// while idle connections wait for their turn to be closed.
func (p *Proxy) Lingering() int {
	p.mu.RLock()
	drain := p.state.drain
	p.mu.RUnlock()
	if !drain.begun {
		return 0
	}
	return p.openSince(drain.since)
}

func (p *Proxy) openSince(since time.Time) int {
	n := p.forwarders.tcp.OpenSince(since) + p.forwarders.udp.OpenSince(since) + p.forwarders.http.Older()
	if p.forwarders.http.ClosingGradually() {
		return max(n, 1) // After the withdrawal, their next request might reach a node that resets it.
	}
	return n
}

// dismissal has the listeners whose clients are asked to leave, although the proxy does not drain.
type dismissal struct {
	listeners map[string]bool
	since     time.Time
}

// Dismiss does the same as BeginDrain for some listeners, until it is called without any. Each call closes the
// connections that have become idle since the last one.
func (p *Proxy) Dismiss(ctx context.Context, listeners map[string]bool) {
	if !p.forwarders.running() {
		return
	}
	p.mu.Lock() // It does not wait for its turn, which FinishDrain keeps for long.
	d, draining := &p.state.dismissal, p.state.drain.begun
	if len(d.listeners) == 0 {
		if d.since = time.Now(); !draining {
			p.forwarders.http.Mark()
		}
	}
	d.listeners = listeners
	for name, l := range p.state.listeners {
		l.SetClosing(draining || listeners[name])
	}
	p.mu.Unlock()
	if len(listeners) > 0 && !draining && !p.forwarders.http.ClosingGradually() {
		p.forwarders.http.CloseIdleGradually(ctx, askedLately)
	}
}

// Undismissed does the same as Lingering for Dismiss. It is at least 1 while a connection may still become idle.
func (p *Proxy) Undismissed() int {
	p.mu.RLock()
	d := p.state.dismissal
	p.mu.RUnlock()
	open := 0
	for _, l := range p.Summary().Listeners {
		if d.listeners[l.Name] {
			open += l.Connections
		}
	}
	n := p.openSince(d.since) // This has the other listeners too.
	if time.Since(d.since) < 2*askedLately+askedLately/2 {
		n = max(n, 1)
	}
	return min(n, open)
}
