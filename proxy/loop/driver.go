package loop

import (
	"net/netip"
	"time"
)

// RoomPause is how long a loop that has no room for connections waits before it asks again.
const RoomPause = 20 * time.Millisecond

// Driver is a [Loop] that uses the kernel's sockets. It has the additional
// methods for the owner of the loop, which runs it and gives it connections.
type Driver interface {
	Loop

	// Run runs the loop, on a thread of its own, until done returns true after
	// a round of callbacks. It then resets the open connections without
	// calling their handlers. Run must be called exactly once, even for a loop
	// that is not needed, because it releases the loop's resources.
	Run(done func() bool) error
	// Load is the number of connections of the loop. It may be called on any
	// goroutine.
	Load() int
	// Undelivered is the number of connections that were closed or reset, and could lose data
	// if the loop ended now. It may be called on any goroutine.
	Undelivered() int
	// AfterCloses calls done on the loop once the kernel has closed the connections that have ended so far, and so has
	// told their peers. That may take as long as the loop is busy. Call it only on the loop.
	AfterCloses(done func())
	// Worked reports whether the loop has received data since the last call. A watchdog on another goroutine
	// thus tells a busy loop from one that hangs.
	Worked() bool
	// Turns lets other large work, such as sending files, take turns with the loop's bulk transfers.
	Turns() *Turns
	// Trim drops the buffers that are kept for reuse. Call it only on the loop.
	Trim()
	// Adopt makes fd, a connected non-blocking socket, a connection of the
	// loop, which takes ownership of it. It keeps the options of its listening
	// socket, such as TCP_NODELAY. The function handler may close or
	// abort the connection at once; then the Handler that it returns is not
	// called. Call Adopt only on the loop.
	Adopt(fd int, peer netip.AddrPort, handler func(Conn) Handler)
	// Accept accepts connections from fd, a listening non-blocking socket,
	// which still belongs to the caller. It passes each connection to accepted,
	// which takes ownership of it. failed is called for errors that do not
	// concern a single client. After such an error, accepting continues a tenth
	// of a second later; connections wait in the queue meanwhile. Several loops
	// may accept from one socket. room returns how many more connections may be
	// accepted. While that is 0, they wait in the queue as well.
	//
	// stop ends accepting. stopped is called when no more connections will be
	// accepted, at the latest when the loop ends; then fd may be closed. All
	// these functions are called only on the loop.
	Accept(fd int, room func() int, accepted func(fd int, peer netip.AddrPort), failed func(error)) (stop func(stopped func()))
}
