package epoll

import (
	"net/netip"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/l7/engine"
	"github.com/pharos-lb/pharos/proxy/l7/engine/socket"
)

// acceptor accepts connections from one listening socket on one loop. Other
// loops may accept from the same socket; EPOLLEXCLUSIVE wakes only one of them.
type acceptor struct {
	loop     *Loop
	fd       int
	slot     int // 0: not registered
	accepted func(fd int, peer netip.AddrPort)
	failed   func(error)
	timer    engine.Timer  // runs until the next attempt after an error
	last     time.Duration // At this time the loop last accepted from the socket.
}

const (
	// A loop accepts only fewAccepts connections at a time, so that other loops can accept the rest. But a saturated
	// loop comes back to the socket only after all of its other events, and the queue would grow until all new
	// clients time out. So it accepts that many for each millisecond since the last time, up to maxAccepts.
	fewAccepts, maxAccepts = 16, 1024
	// acceptPause is the pause after an error such as too many open files.
	// Without it, the loop would try again all the time. Connections wait in
	// the socket's queue meanwhile.
	acceptPause = 100 * time.Millisecond
)

// Accept implements [engine.Driver].
func (l *Loop) Accept(fd int, accepted func(fd int, peer netip.AddrPort), failed func(error)) (stop func(stopped func())) {
	a := &acceptor{loop: l, fd: fd, accepted: accepted, failed: failed}
	a.timer.Fire = a.register
	a.register()
	return func(stopped func()) {
		l.Disarm(&a.timer)
		a.unregister()
		stopped()
	}
}

func (a *acceptor) register() {
	slot, err := a.loop.add(a.fd, unix.EPOLLIN|unix.EPOLLEXCLUSIVE, nil, a)
	if err != nil {
		a.pause(err)
		return
	}
	a.slot = slot
}

func (a *acceptor) unregister() {
	if a.slot != 0 {
		_ = unix.EpollCtl(a.loop.epfd, unix.EPOLL_CTL_DEL, a.fd, nil)
		a.loop.remove(a.slot)
		a.slot = 0
	}
}

// pause reports an error and stops accepting for acceptPause.
func (a *acceptor) pause(err error) {
	a.failed(err)
	a.unregister()
	a.loop.Arm(&a.timer, acceptPause)
}

// ready accepts waiting connections.
func (a *acceptor) ready() {
	most := min(fewAccepts*max(1, int((a.loop.now-a.last).Milliseconds())), maxAccepts)
	a.last = a.loop.now
	if err := socket.AcceptWaiting(a.fd, most, a.accepted); err != nil {
		a.pause(err)
	}
}
