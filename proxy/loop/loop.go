// Package loop defines the interface between the HTTP session state machine
// and the I/O engine: epoll, io_uring, or memory for tests and fuzzing.
//
// The interface is based on completions, not on readiness: received bytes are
// passed in a buffer of the engine, and bytes to send are passed to the engine.
// Both an engine based on readiness (epoll) and one based on completions
// (io_uring) can implement this, and an idle connection needs no buffer in
// either.
//
// All methods must be called on the goroutine of the [Loop], except Post.
// Callbacks are also called there, and must not block.
package loop

import (
	"net/netip"
	"time"
)

// Loop runs connections and timers on one goroutine.
type Loop interface {
	// Dial connects to address. h.Opened or h.Closed is called with the result,
	// but never during the call of Dial.
	Dial(address netip.AddrPort, h Handler) Conn
	// Now is the time at which the present round of callbacks began. It is
	// monotonic and from package clock, so that it is the same for all loops of
	// the process.
	Now() time.Duration
	// Arm starts a timer: t.Fire is called once after d, or up to some tens of
	// milliseconds later. If the timer is already running, it is restarted.
	Arm(t *Timer, d time.Duration)
	// Disarm stops a timer. It does nothing if the timer is not running.
	Disarm(t *Timer)
	// Post makes the loop call f soon. It may be called on any goroutine. It
	// returns false if the loop has ended and f will not be called.
	Post(f func()) bool
}

// Call runs f on a loop and waits for it. It does nothing if the loop has ended. It must not be called on a loop.
func Call(l Loop, f func()) {
	done := make(chan struct{})
	if l.Post(func() { f(); close(done) }) {
		<-done
	}
}

// Conn is a connection of one loop. After Close, Reset or Abort, there are no more
// callbacks, and other calls do nothing.
type Conn interface {
	// Send sends b after all earlier data. It keeps no reference to b: bytes
	// that the system does not accept at once are copied. There is no limit on
	// them, so the caller must check Pending and stop reading from its source if
	// necessary.
	Send(b []byte)
	// Pending is the number of bytes that Send has copied and the system has not
	// accepted yet. When it has fallen to 0, Handler.Drained is called.
	Pending() int
	// Pause stops the calls of Data and EOF until Resume. If it is called within
	// Data, it takes effect after that call.
	Pause()
	Resume()
	// CloseWrite sends a FIN after all pending data.
	CloseWrite()
	// Close closes the connection when the peer has got all data, even if the peer
	// still sends. It waits only while the peer keeps taking data.
	Close()
	// Reset is like Close, but the peer gets a reset behind the data. So it does
	// not take a truncated stream for a complete one. After CloseWrite, the stream is
	// complete, and Reset is the same as Close.
	Reset()
	// Abort resets the connection at once, and drops the data that is not delivered.
	Abort()
	// Peer is the address of the peer.
	Peer() netip.AddrPort
}

// Near is implemented by a Conn that knows its local address.
type Near interface{ Local() netip.AddrPort }

// LocalOf returns the local address of c, or the zero value if it is unknown.
// For an accepted connection, this is the address that the peer connected to.
func LocalOf(c Conn) netip.AddrPort {
	if n, ok := c.(Near); ok {
		return n.Local()
	}
	return netip.AddrPort{}
}

// Queuer is implemented by a Conn whose data can wait in the kernel.
type Queuer interface{ Queued() int }

// Queued returns the bytes that wait in the kernel for c, in both directions. It needs system calls.
func Queued(c Conn) int {
	if q, ok := c.(Queuer); ok {
		return q.Queued()
	}
	return 0
}

// Handler receives the events of one Conn.
type Handler interface {
	// Opened is called when a dialled connection is established. It is not
	// called for accepted connections.
	Opened()
	// Data is called with received bytes. b is valid only during the call.
	Data(b []byte)
	// Drained is called when Pending has fallen to 0 from a higher value, and for [Socket.AwaitRoom].
	Drained()
	// EOF is called when the peer has closed its sending side. It may still
	// receive.
	EOF()
	// Closed is called when the connection has failed or could not be
	// established. It is the last call. The engine releases all resources.
	Closed(err error)
}

// BreakHandler is a handler that wants the data that a peer sent before its connection broke. Other
// handlers get Closed at once if their connection is paused, and lose that data.
type BreakHandler interface {
	Handler
	// Broken is called at most once, when nothing more can be sent, as after a reset. Pending data was dropped,
	// without a call of Drained. If Broken returns true, splicing ends, and Closed is called only after Data has got
	// the rest, however long the pause lasts. EOF comes before Closed if the peer is known to have finished sending.
	// A connection that is not paused may be read to its end without a call of Broken.
	Broken() (readOn bool)
}

// PassBroken calls Broken of next, if it has that method.
func PassBroken(next Handler) (readOn bool) {
	h, ok := next.(BreakHandler)
	return ok && h.Broken()
}

// Socket is an optional interface of a Conn. It lets the system send a file, which may have
// to wait for a disk.
type Socket interface {
	// Duplicate returns another descriptor of the connection's socket, which the caller must close. As
	// long as Pending is 0 and nobody calls Send, another goroutine may write to it. The descriptor
	// does not block, so a write may send only a part.
	Duplicate() (fd int, err error)
	// Lend returns the socket's own descriptor, to which the caller may write on the loop until it next calls a
	// method of the Conn. It reports false if earlier data is unsent, or if nothing more can be sent.
	Lend() (fd int, ok bool)
	// AwaitRoom causes a call of Handler.Drained once the socket takes more data, although nothing is pending.
	AwaitRoom()
}

// Gatherer is an optional interface of a Conn that collects the data of several calls of Send for one system call.
type Gatherer interface {
	// Gathers reports whether Send collects a piece of this size.
	Gathers(size int) bool
}

// Gathers reports whether c collects a piece of this size. If so, a caller gains nothing by joining smaller pieces itself.
func Gathers(c Conn, size int) bool {
	g, ok := c.(Gatherer)
	return ok && g.Gathers(size)
}

// Splicer is an optional interface of a Conn. It makes the system move received
// data directly to another Conn, without copying it through the program. This is
// useful for large transfers, but not for small messages.
type Splicer interface {
	// SpliceTo begins splicing. From then on, the Conn's handler, which must be
	// a [SpliceHandler], gets calls of Spliced instead of Data. The system
	// handles back-pressure, and EOF is called after all data was moved.
	// SpliceTo returns false and changes nothing if splicing is not possible
	// now, because to belongs to another loop or has pending data, or because
	// the system refuses it. Splicing ends when one of the two connections ends.
	// The engine may also end it, and then calls Data again. Do not call to.Send
	// meanwhile. most is the number of bytes after which the engine ends splicing;
	// 0: no limit.
	SpliceTo(to Conn, most int64) bool
	// Lost reports whether the other connection has ever ended before it took all data that was received for it.
	// Spliced has not counted that data, and later calls of Data continue behind it.
	Lost() bool
}

// SpliceHandler is a handler that supports splicing.
type SpliceHandler interface {
	Handler
	// Spliced is called after n bytes were moved. If it returns false, splicing
	// ends, and later bytes are passed to Data.
	Spliced(n int) (more bool)
}

// Timer is a timer of a loop. It is meant to be a field of the object that uses
// it, so that starting it does not allocate. It must not be copied.
type Timer struct {
	// Fire is called on the loop. Set it before the first Arm.
	Fire func()

	at         time.Duration
	prev, next *Timer // nil: not armed
}

// Armed reports whether the timer will fire.
func (t *Timer) Armed() bool { return t.next != nil }

// Discard is the handler of a connection whose events do not matter, such as one that is closed at once.
type Discard struct{}

func (Discard) Opened()      {}
func (Discard) Data([]byte)  {}
func (Discard) Drained()     {}
func (Discard) EOF()         {}
func (Discard) Closed(error) {}

// Passthrough is embedded by a handler that holds an accepted connection for a while, and then passes all events to Next.
// That handler adds Data, EOF and Closed.
type Passthrough struct {
	Next Handler // nil until the connection is passed on
}

// Opened implements [Handler]. It is not called for accepted connections.
func (*Passthrough) Opened() {}

// Drained implements [Handler].
func (p *Passthrough) Drained() {
	if p.Next != nil {
		p.Next.Drained()
	}
}

// Broken implements [BreakHandler].
func (p *Passthrough) Broken() (readOn bool) { return PassBroken(p.Next) }

// Spliced implements [SpliceHandler].
func (p *Passthrough) Spliced(n int) (more bool) {
	h, ok := p.Next.(SpliceHandler)
	return ok && h.Spliced(n)
}
