package socket

import (
	"cmp"
	"container/list"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
)

// A reset makes the kernel drop what it has not delivered. It also resets a closed socket as soon as the peer sends
// another byte (RFC 9293 section 3.6.1, RFC 9112 section 9.6). So a socket stays open until the peer has acknowledged its
// data. Linux has no event for that, so a timer looks.

const (
	// usualPatience is as long as the default of send_timeout in nginx.
	usualPatience = time.Minute
	// lookWithin is the longest time between two looks at a socket.
	lookWithin = 500 * time.Millisecond
	// dropMost limits the input that is dropped at one look. A peer may read only after it has sent everything.
	dropMost = 1 << 20
	// Lingering sockets count toward no limit of a listener. So they may have only one in lingerShare of the
	// process's descriptors, and lingerBytes of pending data for each loop.
	lingerShare = 8
)

func lingerBytes() int {
	return int(min(64<<20, budget.Memory.Share(budget.Lingering)/int64(cores.Count())))
}

// Ending is how a connection ends.
type Ending uint8

const (
	Closing      Ending = iota // by a FIN, and the peer has no reason to send more
	HalfClosed                 // by a FIN that is already on its way, but the peer has not finished sending
	BothFinished               // by a FIN, after the peer's FIN
	Resetting                  // by a reset
)

// EndingOf returns how a connection ends. finished says that its FIN was sent or queued, and eof that the peer's was read.
func EndingOf(reset, finished, eof bool) Ending {
	switch {
	case reset:
		return Resetting
	case eof:
		return BothFinished
	case finished:
		return HalfClosed
	}
	return Closing
}

// Endangers reports whether closing fd now could cost the peer data that the kernel has accepted.
func (e Ending) Endangers(fd int) bool {
	switch e {
	case BothFinished:
		return false
	case Closing: // Data in flight is ahead of any reset. Waiting for its ACK would slow down every short connection.
		return queued(fd, unix.SIOCOUTQNSD) > 0
	}
	return queued(fd, unix.SIOCOUTQ) > 0 && progressOf(fd).waits
}

// progress is how far a socket has delivered its data.
type progress struct {
	acked uint64
	waits bool // Some data is not acknowledged, and still can be.
}

// progressOf returns the zero value for a unix socket, whose data is in the peer's queue as soon as it is sent.
func progressOf(fd int) progress {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return progress{}
	}
	return progress{info.Bytes_acked, info.State != unix.BPF_TCP_CLOSE && (info.Unacked > 0 || info.Notsent_bytes > 0)}
}

// dropInput drops received data without copying it (MSG_TRUNC in tcp(7)), and reports whether there was any.
func dropInput(fd int) bool {
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), 0, dropMost, unix.MSG_TRUNC|unix.MSG_DONTWAIT, 0, 0)
	return errno == 0 && n > 0
}

// Lingerer is a connection that its handler has ended.
type Lingerer interface {
	// Unsent is the number of bytes that the kernel has not accepted yet. The connection keeps sending them.
	Unsent() int
	// Release closes the socket and calls [Linger.Stop]. If there are unsent bytes, it resets the connection.
	Release()
}

// Lingering has the connections of one loop that have ended, and still deliver data. The zero value is ready to use.
type Lingering struct {
	// Patience is how long a peer may take no data. 0 means one minute.
	Patience time.Duration

	all     list.List // of *Linger, the oldest first
	most    int       // limit of all; 0: not known yet
	bytes   int       // sum of Linger.bytes
	fragile atomic.Int64
}

// Linger is the wait of one connection.
type Linger struct {
	of      *Lingering
	element *list.Element
	loop    loop.Loop
	conn    Lingerer
	fd      int
	timer   loop.Timer
	bytes   int  // unsent at the beginning
	fragile bool // The end of the process would put its data at risk.

	began, moved time.Duration
	acked        uint64
	unsent       int
}

// Add releases c when its peer has acknowledged all data, or takes no more. It may release older connections to make
// room. Call it only on the loop.
func (all *Lingering) Add(eventLoop loop.Loop, c Lingerer, fd int, how Ending) *Linger {
	if all.most == 0 {
		all.most = max(Descriptors()/lingerShare/runtime.GOMAXPROCS(0), 1)
	}
	n := c.Unsent()
	for all.all.Len() >= all.most || all.all.Len() > 0 && n > 0 && all.bytes+n > lingerBytes() {
		all.all.Front().Value.(*Linger).conn.Release()
	}
	l := &Linger{of: all, loop: eventLoop, conn: c, fd: fd, bytes: n, began: eventLoop.Now(), moved: eventLoop.Now(), unsent: n}
	l.fragile = n > 0 || how == Resetting || queued(fd, unix.SIOCOUTQNSD) > 1 // A FIN counts as one byte.
	l.element = all.all.PushBack(l)
	all.bytes += n
	if l.fragile {
		all.fragile.Add(1)
	}
	l.timer.Fire = l.look
	eventLoop.Arm(&l.timer, loop.Tick)
	return l
}

// Fragile is the number of connections that could lose data if the process ended. It may be called on any goroutine.
func (all *Lingering) Fragile() int { return int(all.fragile.Load()) }

// End releases all connections, since the loop ends.
func (all *Lingering) End() {
	for all.all.Len() > 0 {
		all.all.Front().Value.(*Linger).conn.Release()
	}
}

func (l *Linger) look() {
	now, unsent, at := l.loop.Now(), l.conn.Unsent(), progressOf(l.fd)
	next := min((now-l.began)/4, lookWithin)
	if at != (progress{}) && dropInput(l.fd) {
		next = 0
	}
	if at.acked != l.acked || unsent != l.unsent {
		l.acked, l.unsent, l.moved = at.acked, unsent, now
	}
	if unsent == 0 && !at.waits || now-l.moved >= cmp.Or(l.of.Patience, usualPatience) {
		l.conn.Release()
		return
	}
	l.loop.Arm(&l.timer, next)
}

// Stop ends the wait. Call it once, when the socket is closed.
func (l *Linger) Stop() {
	l.loop.Disarm(&l.timer)
	l.of.all.Remove(l.element)
	l.of.bytes -= l.bytes
	if l.fragile {
		l.of.fragile.Add(-1)
	}
}
