package socket

import (
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop"
)

// The values that KeepAlive sets. If a peer disappears without closing the
// connection, this is detected after silentFor, whether there is unacknowledged
// data or not. With the kernel's defaults, it would take 15 minutes
// (tcp_retries2) or 2 hours. A connection is also closed if the peer's receive
// window stays closed for this time (tcp(7), TCP_USER_TIMEOUT).
const (
	probeAfter = 60 // seconds without anything from the peer
	// The kernel rounds the timers of first probes to two or four seconds, and sends all probes of that time in one burst.
	// A queue on the way takes about 1,000 of them, and the rest are repeated together. So the number of attempts within
	// silentFor limits how many idle connections survive: 80 attempts allow about two million for each queue.
	probeEvery = 3 // seconds; only while a probe is unanswered
	silentFor  = 5 * time.Minute
)

// KeepAlive makes the kernel detect that a connection's peer has disappeared.
// If it is called for a listening socket, accepted connections inherit the
// settings, which saves the system calls for each of them.
func KeepAlive(fd int) {
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, probeAfter)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, probeEvery)
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(silentFor/time.Millisecond))
}

// keepAliveWithin is the longest time that a dialled connection waits for KeepAlive. The kernel would send its first
// probe much later, so the wait changes nothing for the peer.
const keepAliveWithin = 250 * time.Millisecond

// Dialled is a connection that a loop has dialled.
type Dialled interface {
	// Descriptor returns the connection's socket. open is false if the connection has ended.
	Descriptor() (fd int, open bool)
}

// KeepAlives calls KeepAlive for the dialled TCP connections of one loop, but not at once. Most of them end before
// that, and save the four system calls. The zero value is ready to use.
type KeepAlives struct {
	waiting []Dialled
	timer   loop.Timer
}

// Add turns on keep-alives for c soon, unless it ends first. Call it only on the loop.
func (k *KeepAlives) Add(loop loop.Loop, c Dialled) {
	if len(k.waiting) == 0 {
		if k.timer.Fire == nil {
			k.timer.Fire = k.turnOn
		}
		loop.Arm(&k.timer, keepAliveWithin)
	}
	k.waiting = append(k.waiting, c)
}

func (k *KeepAlives) turnOn() {
	for _, c := range k.waiting {
		if fd, open := c.Descriptor(); open {
			KeepAlive(fd)
		}
	}
	clear(k.waiting)
	k.waiting = k.waiting[:0]
}
