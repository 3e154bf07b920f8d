package l7

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/l7/accept"
	"github.com/pharos-lb/pharos/proxy/l7/h3"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
	"github.com/pharos-lb/pharos/proxy/loop/tlsconn"
	"github.com/pharos-lb/pharos/proxy/loop/walk"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/sampler"
	"github.com/pharos-lb/pharos/proxy/wire/http2"
)

// Server serves HTTP listeners on event loops. Make one with [New], start it
// with Run.
type Server struct {
	shared
	engine  choice.Choice
	loops   []loop.Driver
	workers map[loop.Loop]*worker // read-only after New
	closes  []walk.Pace           // for a drain or an upgrade; each loop uses the one with its number
	ending  atomic.Bool
	adopted atomic.Uint32 // QUIC connections, which the loops take in turn
	opening atomic.Int64  // QUIC connections that no loop has yet
}

// Options are the settings of a Server.
type Options struct {
	Loops     int            // at least 1
	Engine    choice.Kind    // empty: choice.Auto
	AccessLog *accesslog.Log // nil: no request is logged
	Node      string         // the node's name, for texts with variables
}

// New returns a server. It fails if the chosen engine does not work here.
// The server holds file descriptors, so the caller must call Run, which closes them.
func New(log *slog.Logger, o Options) (*Server, error) {
	socket.Reserve()
	chosen, loops, err := choice.Loops(cmp.Or(o.Engine, choice.Auto), o.Loops)
	if err != nil {
		return nil, err
	}
	s := &Server{
		shared: shared{
			log: log, access: o.AccessLog, node: o.Node, handshakes: tlsconn.NewHandshakes(tlsconn.Limits{}),
			windows: newWindows(),
		},
		engine: chosen, loops: loops, workers: make(map[loop.Loop]*worker),
	}
	s.closes = make([]walk.Pace, o.Loops)
	s.surplus.Store(int64(min(maxSurplus, socket.Descriptors()/8))) // Clients need most descriptors.
	for i, l := range loops {
		s.workers[l] = newWorker(&s.shared, l, i)
		s.workers[l].turns = l.Turns()
		s.workers[l].sample = sampler.New(sampler.Places / o.Loops)
	}
	return s, nil
}

// newWindows returns the memory from which the windows of HTTP/2 and HTTP/3 grow.
func newWindows() *http2.Windows {
	const unlimited = 1 << 50 // The budget decides, since its limit can change.
	return http2.NewWindows(unlimited).Asking(func(total int64) bool { return budget.Memory.Allows(budget.Windows, total) })
}

// Engine returns the name of the I/O engine. If io_uring was allowed and is not used, it also returns the reason.
func (s *Server) Engine() (name string, refused error) {
	return string(s.engine.Engine), s.engine.Refused
}

// Run runs the loops until ctx ends or one loop fails. Then it resets the remaining connections,
// and returns when all of them are closed. Acceptors must be stopped before ctx ends.
func (s *Server) Run(ctx context.Context) error {
	errs := make([]error, len(s.loops))
	var running sync.WaitGroup
	stop := context.AfterFunc(ctx, s.end)
	defer stop()
	for i, l := range s.loops {
		running.Go(func() {
			if errs[i] = l.Run(s.ending.Load); errs[i] != nil {
				s.end()
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// Started waits until Run has started each loop, and reports whether all of them run.
func (s *Server) Started() bool {
	// A loop that fails still calls what was posted, but accepts no further function.
	alive := collect(s, func(w *worker) bool { return w.loop.Post(func() {}) })
	return len(alive) == len(s.loops) && !slices.Contains(alive, false)
}

func (s *Server) end() {
	s.ending.Store(true)
	s.post(func(w *worker) { w.stop() })
}

// Sessions makes the sessions of l's clients, each on its connection's loop. port is nil, or another listener to whose
// port the clients came. Its lists and limits apply as well.
func (s *Server) Sessions(l, port *listener.Listener) func(loop.Loop, loop.Conn) loop.Handler {
	return func(loop loop.Loop, c loop.Conn) loop.Handler {
		return s.workers[loop].gate.Accept(l, port, c)
	}
}

// Acceptor returns an acceptor that owns a listening socket. It does nothing until Start. handler creates the
// handler of each connection, on that connection's loop. The server counts and drains only connections whose handler
// comes from Sessions. name is the listener's name in the log.
func (s *Server) Acceptor(fd int, name string, handler func(loop.Loop, loop.Conn) loop.Handler) *loop.Acceptor {
	return loop.NewAcceptor(fd, s.loops, handler, func(err error) {
		s.log.Error("accepting a connection failed", "listener", name, "error", err)
	})
}

// Loops are the server's loops.
func (s *Server) Loops() []loop.Loop {
	loops := make([]loop.Loop, len(s.loops))
	for i, l := range s.loops {
		loops[i] = l
	}
	return loops
}

// Adopt serves a connection that was accepted elsewhere. It owns fd; handler is as with
// Acceptor.
func (s *Server) Adopt(fd int, handler func(loop.Loop, loop.Conn) loop.Handler) {
	peer := socket.Peer(fd)
	if !peer.IsValid() { // it was reset meanwhile
		_ = unix.Close(fd)
		return
	}
	eventLoop := s.loops[0]
	for _, other := range s.loops {
		if other.Load() < eventLoop.Load() {
			eventLoop = other
		}
	}
	if !eventLoop.Post(func() {
		eventLoop.Adopt(fd, peer, func(c loop.Conn) loop.Handler { return handler(eventLoop, c) })
	}) {
		_ = unix.Close(fd)
	}
}

// AdoptQUIC serves HTTP/3 on a connection whose handshake is complete.
func (s *Server) AdoptQUIC(l *listener.Listener, c *quic.Conn) {
	s.opening.Add(1) // A drain must not miss a connection that is on its way to a loop.
	next := s.loops[s.adopted.Add(1)%uint32(len(s.loops))]
	h3.Adopt(next, &s.workers[next].shared3, c, l.Frontend(), func(on loop.Loop, c loop.Conn) loop.Handler {
		defer s.opening.Add(-1)
		return s.workers[on].gate.Accept(l, nil, c)
	})
}

// RefusedQUIC counts and logs a QUIC client that got no handshake.
func (s *Server) RefusedQUIC(l *listener.Listener, peer netip.AddrPort, why accept.Refusal) {
	on := s.loops[int(peer.Port())%len(s.loops)]
	on.Post(func() { s.workers[on].gate.Count(l, peer, why) })
}

// Opening counts the QUIC handshakes in progress. They are a part of Handshaking.
func (s *Server) Opening() *atomic.Int64 { return &s.opening }

// Open is the number of client connections.
func (s *Server) Open() int { return int(s.open.Load()) }

// InFlight is the number of requests being served.
func (s *Server) InFlight() int { return int(s.inFlight.Load()) }

// settle waits until the loops have run all posted functions, since a connection may be moving from
// one loop to another.
func (s *Server) settle() { collect(s, func(*worker) bool { return true }) }

// post makes each loop call work, and returns at once.
func (s *Server) post(work func(*worker)) {
	for _, l := range s.loops {
		l.Post(func() { work(s.workers[l]) })
	}
}

// collect calls ask on all running loops at the same time, and returns the results.
func collect[T any](s *Server, ask func(*worker) T) (all []T) {
	results, waiting := make(chan T, len(s.loops)), 0
	for _, l := range s.loops {
		if l.Post(func() { results <- ask(s.workers[l]) }) {
			waiting++
		}
	}
	for range waiting {
		all = append(all, <-results)
	}
	return all
}

// sum adds the results of [collect].
func (s *Server) sum(ask func(*worker) int) (total int) {
	for _, n := range collect(s, ask) {
		total += n
	}
	return total
}

// Sampled returns the requests of the last hour, as far as the loops remember them. Each loop has a list of its own, so
// equal requests may be in several.
func (s *Server) Sampled(now time.Duration) (all []sampler.Request) {
	return slices.Concat(collect(s, func(w *worker) []sampler.Request { return w.sample.Requests(now) })...)
}
