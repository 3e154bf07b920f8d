package proxy

import (
	"context"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/l4"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/quicnet"
)

// forwarders carry the traffic of all listeners.
type forwarders struct {
	started chan struct{} // closed when Run has set the next four fields, and the event loops run
	http    *l7.Server
	tcp     *l4.Forwarder // uses the event loops of http
	udp     *l4.Datagrams
	quic    *quicnet.Server // passes its connections to http

	// undecided counts the clients that have not shown yet which listener they are for. See protocolMux.
	undecided atomic.Int64
	// tapered counts the connections that Proxy.Hasten has reset.
	tapered atomic.Int64
}

// running reports whether Run has started.
func (f *forwarders) running() bool {
	select {
	case <-f.started:
		return true
	default:
		return false
	}
}

// engine returns the name of the running I/O engine.
func (f *forwarders) engine() string {
	if !f.running() {
		return ""
	}
	name, refused := f.http.Engine()
	if refused != nil {
		return fmt.Sprintf("%s (not %s: %v)", name, choice.IOUring, refused)
	}
	return name
}

// connections is the number of client connections open now.
func (f *forwarders) connections() int {
	if !f.running() {
		return 0
	}
	return f.tcp.Open() + f.udp.Open() + f.http.Open() + int(f.undecided.Load())
}

// inFlight is the number of requests and connections being served.
func (f *forwarders) inFlight() int {
	if !f.running() {
		return 0
	}
	return f.tcp.Open() + f.udp.Open() + f.http.InFlight()
}

// clientConnections is the number of accepted connections, in any state. A QUIC connection has no descriptor, but needs one for
// its server. A QUIC handshake needs none, and a forged one must not take a client's place.
func (f *forwarders) clientConnections() int {
	return f.tcp.Open() + f.http.Open() + f.http.Handshaking() + int(f.undecided.Load()-f.http.Opening().Load())
}

// room returns how many more connections the budgets allow, if some have been accepted and are not counted yet.
func (f *forwarders) room(uncounted int) int {
	if budget.Memory.Level() >= budget.Full {
		budget.StoppedForMemory.Lasts()
		return 0
	}
	return budget.Descriptors.Room(f.clientConnections() + uncounted)
}

// cut ends the connections to a server.
func (f *forwarders) cut(server *pool.Server) {
	f.tcp.Cut(server)
	f.http.Cut(server)
}

// dismiss ends the connections and flows of some clients.
func (f *forwarders) dismiss(who func(client netip.Addr) bool) {
	if f.running() {
		f.http.Dismiss(who)
		f.tcp.Dismiss(who)
		f.udp.Dismiss(who)
	}
}

// finish waits until all requests and connections in flight have finished.
// When ctx ends, it closes the remaining ones. It returns their number, and how many
// of them were in flight at the time since. If quiet is not 0, an HTTP connection is closed only after it was idle that long.
func (f *forwarders) finish(ctx context.Context, since time.Time, quiet time.Duration) (cut, older int) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var earlyCut, earlyOlder atomic.Int64
	if deadline, ok := ctx.Deadline(); ok {
		count := func(older bool) {
			earlyCut.Add(1)
			if older {
				earlyOlder.Add(1)
			}
		}
		f.tcp.Taper(ctx, deadline, since, askedLately, count)
		f.http.Taper(ctx, deadline, askedLately, count)
	}
	if quiet != 0 {
		f.http.AwaitQuiet(ctx, quiet)
	}
	// These clients soon send the bytes that choose their listener, or the wait for those bytes times out.
	for f.undecided.Load() > 0 && ctx.Err() == nil {
		select {
		case <-time.After(silence / 20):
		case <-ctx.Done():
		}
	}
	var others sync.WaitGroup
	var httpCut, httpOlder, udpCut, udpOlder int
	others.Go(func() { httpCut, httpOlder = f.http.Drain(ctx) })
	others.Go(func() { udpCut, udpOlder = f.udp.Drain(ctx, since) })
	cut, older = f.tcp.Drain(ctx, since)
	others.Wait()
	f.http.AwaitDelivery(ctx) // The loops also carry the relays.
	return cut + httpCut + udpCut + int(earlyCut.Load()), older + httpOlder + udpOlder + int(earlyOlder.Load())
}
