package tlsconn

import "iter"

// keptCoroutines is the maximum number of idle coroutines that a loop keeps.
const keptCoroutines = 32

// coroutine performs handshakes, one after the other. A new one for each handshake would have to grow its stack each time.
//
// It must be used only on its loop, also to stop it: Go ends the process if a coroutine that was
// made on a locked thread continues on another one.
type coroutine struct {
	next  func() (waits, alive bool)
	stop  func()
	yield func(waits bool) bool

	job *handshake // It is nil between two handshakes.
	out []byte     // The handshake has written this in the present turn.
}

func (c *coroutine) run(yield func(waits bool) bool) {
	c.yield = yield
	for ok := true; ok; ok = yield(false) {
		growStack(0)
		c.job.run()
	}
}

// resume continues the handshake. It returns true if that needs data of the peer, and false at its end.
func (c *coroutine) resume() (waits bool) {
	waits, _ = c.next()
	return waits
}

// wait ends a turn. Only the handshake may call it.
func (c *coroutine) wait() { c.yield(true) }

// growStack gives a coroutine the stack that a handshake needs. Go would double the
// stack several times deep within package tls, and adjust all frames each time. The
// argument only keeps the compiler from removing the array.
//
//go:noinline
func growStack(i int) byte {
	var room [12 << 10]byte
	return room[i]
}

// coroutines has the idle coroutines of a loop.
type coroutines struct {
	idle   []*coroutine
	closed bool
}

// take returns a coroutine that will perform h.
func (all *coroutines) take(h *handshake) *coroutine {
	var c *coroutine
	if last := len(all.idle) - 1; last >= 0 {
		c, all.idle[last] = all.idle[last], nil
		all.idle = all.idle[:last]
	} else {
		c = new(coroutine)
		c.next, c.stop = iter.Pull(c.run)
	}
	c.job = h
	return c
}

// give returns a coroutine for reuse after its handshake.
func (all *coroutines) give(c *coroutine) {
	c.job = nil
	if all.closed || len(all.idle) == keptCoroutines {
		c.stop()
		return
	}
	all.idle = append(all.idle, c)
}

// close stops the idle coroutines, and those that come back later.
func (all *coroutines) close() {
	for _, c := range all.idle {
		c.stop()
	}
	all.idle, all.closed = nil, true
}
