// Package listener has the listening sockets of the proxy, which stay open
// across configuration changes, and the run-time state of configured listeners,
// which the engines read on every request.
package listener

import (
	"sync/atomic"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
)

// Listener is the run-time state of one configured listener. It exists as long
// as a listener of this name is configured and keeps its connections, and after
// that until the connections that it accepted have ended. All methods and fields
// are safe for concurrent use.
type Listener struct {
	Name string
	// Probe is true for a listener's counterpart that serves the node's own
	// probes. Probes are not counted or logged as traffic.
	Probe bool

	// Open counts client connections open now.
	Open atomic.Int64
	// Accepted counts client connections since start.
	Accepted meter.Counter
	// Handshakes counts TLS handshakes that did not succeed.
	Handshakes atomic.Uint64
	// Refused counts connections and flows of clients that the lists of networks
	// refuse.
	Refused atomic.Uint64
	// Unintroduced counts connections that were closed since they did not begin
	// with a PROXY protocol header, as their source has to.
	Unintroduced atomic.Uint64
	// Requests counts answered HTTP requests, or ended TCP connections.
	Requests meter.Counter
	// Failed counts those of Requests that the proxy refused or aborted.
	Failed atomic.Uint64
	// Cached counts those of Requests that a cache answered.
	Cached meter.Counter
	// Paced counts HTTP requests that had to wait for their turn, since their client made the others wait.
	Paced atomic.Uint64
	// Delayed counts connections that had to wait for an accept rate.
	Delayed atomic.Uint64
	// Overflow counts the requests and connections that a client limit admitted because its table of clients was full.
	Overflow atomic.Uint64
	// Resumed counts TLS handshakes that resumed an earlier session, and Full the others
	// that succeeded.
	Resumed, Full atomic.Uint64
	// Unrouted measures the HTTP requests that no route takes, when they end. Traffic measures the other requests,
	// and connections and flows. Each is counted in only one of them.
	Traffic, Unrouted meter.Meter
	// Ended counts what did not end normally, by the reason that the access log gives.
	Ended meter.Words
	// Tally counts during a trial what clients got. RestTally counts those HTTP requests again that match no route.
	Tally, RestTally tally.Tally
	// OwnersRest takes the place of RestTally for the hosts that owners have on a shared listener.
	OwnersRest tally.Split
	// Clients knows who causes the load of all listeners; nil for probes.
	Clients *tally.Clients
	// Denied has the clients that no listener serves for now; nil for probes.
	Denied *sources.Denied

	frontend atomic.Pointer[frontend.Frontend]
	closing  atomic.Bool
	probed   *Listener
}

// New returns the state of a new listener that serves s.
func New(name string, s *frontend.Frontend) *Listener {
	l := &Listener{Name: name, probed: &Listener{Name: name, Probe: true}}
	l.frontend.Store(s)
	l.probed.frontend.Store(s)
	return l
}

// Probed returns the listener's counterpart for the node's own probes. It has
// counters and a frontend of its own.
func (l *Listener) Probed() *Listener { return l.probed }

// Secured counts a TLS handshake that has succeeded.
func (l *Listener) Secured(resumed bool) {
	if resumed {
		l.Resumed.Add(1)
	} else {
		l.Full.Add(1)
	}
}

// HandshakeFailed counts a connection whose TLS handshake has not succeeded.
func (l *Listener) HandshakeFailed() {
	l.Accepted.Add(1)
	l.Handshakes.Add(1)
	l.Ended.Add("bad-handshake")
}

// Frontend returns the settings for new requests and connections.
func (l *Listener) Frontend() *frontend.Frontend { return l.frontend.Load() }

// SetFrontend makes s the settings for new requests and connections.
func (l *Listener) SetFrontend(s *frontend.Frontend) { l.frontend.Store(s) }

// Closing reports whether client connections are to be closed after their
// requests in flight. This is so while the node drains, and after the listener
// was removed.
func (l *Listener) Closing() bool { return l.closing.Load() }

// SetClosing sets the value that Closing returns.
func (l *Listener) SetClosing(closing bool) { l.closing.Store(closing) }
