package http2

import "time"

// Rates with a burst limit the useless work that a peer can cause. The bursts
// are far above what browsers and gRPC need, and the rates far below what does
// harm.
const (
	// Streams that the client resets before it got a response head. The limit
	// allows a browser to cancel the images of a page, but not a rapid reset
	// attack (CVE-2023-44487). Each completed stream allows another reset.
	resetBurst, resetRate = 200, 20
	// Streams that must be refused or reset because of malformed requests or
	// frames that are not allowed in the stream's state (CVE-2025-8671).
	// Streams beyond MaxStreams also count; a client may open them before it
	// knows the limit.
	provokedBurst, provokedRate = 200, 10
	// Frames without useful content: PING, SETTINGS, PRIORITY, unknown types,
	// empty DATA, interim responses, small window updates, and frames on closed
	// streams (but see lateData). Useful frames allow further ones: each new
	// stream 4, since browsers send priorities; each received DATA frame 1, for
	// gRPC's PING after data; and each sent DATA frame 2, for the window updates
	// in reply.
	overheadBurst, overheadRate = 2000, 200
)

const (
	// smallWindow is the size in bytes below which a window update counts as
	// overhead, and also a DATA frame that a window has made this small.
	smallWindow = 64
	// maxUnread limits the bytes of acknowledgements, resets and window updates
	// that are queued while the peer does not read.
	maxUnread = 16 << 10
	// maxBacklog is the number of unread bytes above which new streams are
	// refused.
	maxBacklog = 256 << 10
)

// budget is a rate limit with a burst. It uses the generic cell rate algorithm:
// paid is the time at which everything that was taken so far is covered by the
// rate.
type budget struct {
	paid  time.Duration
	price time.Duration // time for one unit
	burst time.Duration // time for the whole burst
}

func newBudget(burst, rate int) budget {
	price := time.Second / time.Duration(rate)
	return budget{price: price, burst: price * time.Duration(burst)}
}

// take uses one unit, and reports whether it was available.
func (b *budget) take(now time.Duration) bool {
	b.paid = max(b.paid, now) + b.price
	return b.paid-now <= b.burst
}

// earn returns n units to the budget.
func (b *budget) earn(n int) { b.paid -= b.price * time.Duration(n) }

// floodLimits ends a connection whose peer causes too much useless work.
type floodLimits struct {
	now    time.Duration // time of the present or last call of the connection
	doomed *Error        // the connection will end after the present frame
	late   int           // bytes of DATA that may still be on their way on streams that this side has reset

	resets, provocations, nowhere budget
}

func newFloodLimits(strikes int) floodLimits {
	return floodLimits{
		resets:       newBudget(max(resetBurst>>strikes, 1), resetRate),
		provocations: newBudget(max(provokedBurst>>strikes, 1), provokedRate),
		nowhere:      newBudget(overheadBurst, overheadRate),
	}
}

// overhead counts a frame without useful content.
func (f *floodLimits) overhead() {
	if !f.nowhere.take(f.now) {
		f.doom(ErrOverhead)
	}
}

// lateData counts a DATA frame of n bytes, of which size bytes are data, on a
// stream that this side has reset. It is no overhead if the peer may have sent it
// before it got the reset (RFC 9113 section 5.1). A client's tiny frames always
// are, since a window has room for too many of them. A server's are not, since
// the end of its connection would hit the requests of other clients.
func (f *floodLimits) lateData(n, size int, server bool) {
	if n > f.late || size == 0 || server && size < smallWindow {
		f.overhead()
	}
	f.late = max(f.late-n, 0)
}

// provoked counts a stream that had to be refused or reset.
func (f *floodLimits) provoked() {
	if !f.provocations.take(f.now) {
		f.doom(ErrProvoked)
	}
}

// peerReset counts a stream that a client has reset before its response began.
func (f *floodLimits) peerReset() {
	if !f.resets.take(f.now) {
		f.doom(ErrResets)
	}
}

// unread counts n bytes that were queued in reply to the peer's frames, and
// that the peer may leave unread.
func (c *conn) unread(n int) {
	c.control += n
	if c.control <= maxUnread {
		return
	}
	if c.flush(); c.control > maxUnread {
		c.doom(ErrUnread)
	}
}

// doom ends the connection after the present frame.
func (f *floodLimits) doom(err *Error) {
	if f.doomed == nil {
		f.doomed = err
	}
}

// Budgets applies the same limits to a client of HTTP/3.
type Budgets struct{ f floodLimits }

// NewBudgets returns full budgets. strikes is as in [Config].
func NewBudgets(strikes int) Budgets { return Budgets{newFloodLimits(strikes)} }

// Event is something that uses or refills a budget.
type Event uint8

// The events.
const (
	Opened    Event = iota // a valid request has started
	Progress               // a DATA frame has carried data
	Completed              // a response has ended
	Abandoned              // the client has reset a stream before its response began
	Provoked               // a stream had to be refused or reset
	Overhead               // a frame had no useful content
)

// Count counts an event, and returns the error with which the connection must end, or nil. Only the last three events
// can cause one.
func (b *Budgets) Count(e Event, now time.Duration) *Error {
	f := &b.f
	switch f.now = now; e {
	case Opened:
		f.nowhere.earn(4)
	case Progress:
		f.nowhere.earn(1)
	case Completed:
		f.resets.earn(1)
	case Abandoned:
		f.peerReset()
	case Provoked:
		f.provoked()
	case Overhead:
		f.overhead()
	}
	return f.doomed
}
