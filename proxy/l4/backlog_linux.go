package l4

import (
	"net/netip"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// This file is about datagrams that arrive faster than a loop forwards them.

// receiveBuffer is the least size of a listening socket's queue, as the kernel counts it. It holds about 2,500 small
// datagrams, and the usual default only 256. A much longer queue would only delay clients during an overload.
const receiveBuffer = 2 << 20

// enlargeQueue gives a socket the receiveBuffer. Without CAP_NET_ADMIN, net.core.rmem_max limits it.
func enlargeQueue(fd int) {
	if size, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF); err != nil || size >= receiveBuffer {
		return
	}
	// The kernel doubles the value (socket(7)).
	if unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveBuffer/2) != nil {
		_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, receiveBuffer/2)
	}
}

// kernelDrops returns how many datagrams the kernel has dropped at a socket. The count wraps around. It is 0 if the
// kernel does not tell.
func kernelDrops(fd int) uint32 {
	var info [unix.SK_MEMINFO_VARS]uint32
	size := uint32(unsafe.Sizeof(info))
	_, _, _ = unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO, uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&size)), 0)
	return info[unix.SK_MEMINFO_DROPS]
}

// noteBacklog records that the loop has read a full batch, so the queue may have overflowed.
func (p *port) noteBacklog() {
	p.backlog.Store(int64(clock.Now()))
	drops := kernelDrops(p.fd)
	p.d.Dropped.Add(uint64(drops - p.drops))
	p.drops = drops
}

// Backlogged reports whether a loop has worked through a long queue at an address within the given time. Such a
// socket is served, even if some of its datagrams are late or lost.
func (d *Datagrams) Backlogged(address netip.AddrPort, within time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.sockets[address]
	return p != nil && time.Duration(p.backlog.Load()) > max(clock.Now()-within, 0)
}
