package l4

import (
	"slices"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

const (
	// mostResting limits the resting sockets of a lane.
	mostResting = maxBatches * batchSize
	// restFor is how long a socket waits for its next flow. Lanes whose flows start further apart keep no sockets.
	restFor = 50 * time.Millisecond
)

// restingSockets has the sockets of a lane's complete flows, for its next flows. With a flow for each DNS query, a
// quarter of the CPU time would go into making, watching and closing sockets. A resting socket stays in epoll, but
// has no port. It gets a random one when it connects again, so a late answer is as unlikely to reach it as a new socket.
type restingSockets struct {
	all      []resting     // The oldest is first.
	lastDial time.Duration // This is when a flow last needed a socket.
	wanted   bool          // The one before needed it less than restFor earlier.
	checked  bool          // The kernel was seen to free a port.
	useless  bool          // The kernel keeps the port.
}

type resting struct {
	fd, slot, family int
	until            time.Time
}

// put disconnects a socket and keeps it. If it returns false, the caller must close the socket.
func (r *restingSockets) put(s resting) bool {
	if !r.wanted || r.useless || len(r.all) >= mostResting || !budget.Descriptors.Spares(s.fd) {
		return false
	}
	if connectDatagrams(s.fd, &address{}) != 0 { // AF_UNSPEC dissolves the association (connect(2)).
		return false
	}
	if !r.checked { // Linux also frees a port that it has chosen, but does not document that.
		own := socket.Local(s.fd)
		if r.checked, r.useless = true, !own.IsValid() || own.Port() != 0; r.useless {
			return false
		}
	}
	r.all = append(r.all, s)
	return true
}

// take removes the oldest socket of an address family.
func (r *restingSockets) take(family int, now time.Duration) (resting, bool) {
	r.wanted, r.lastDial = now-r.lastDial < restFor, now
	return r.remove(func(s resting) bool { return s.family == family })
}

// remove removes the oldest socket that matches.
func (r *restingSockets) remove(match func(resting) bool) (s resting, found bool) {
	i := slices.IndexFunc(r.all, match)
	if i < 0 {
		return s, false
	}
	s = r.all[i]
	r.all = slices.Delete(r.all, i, i+1)
	return s, true
}

// rest takes the socket from f, which expects no more answers, if another flow is likely to need one soon.
func (p *packets) rest(f *flow) {
	if p.resting.put(resting{f.fd, f.slot, f.family, p.now.Add(restFor)}) {
		p.slots[f.slot], f.fd = nil, -1
	}
}

// reuse gives f a resting socket, and reports whether there was one.
func (p *packets) reuse(f *flow) bool {
	s, ok := p.resting.take(f.family, p.clock)
	if !ok {
		return false
	}
	p.slots[s.slot], f.slot, f.fd = f, s.slot, s.fd
	// A surplus answer or an ICMP error may have arrived before the socket lost its port. It is not for this client.
	var b [1]byte
	if _, errno := socket.Recv(s.fd, b[:]); errno != unix.EAGAIN {
		_ = unix.Close(p.release(f))
		return false
	}
	return true
}

// closeResting closes the resting sockets that match.
func (p *packets) closeResting(match func(resting) bool) {
	for s, ok := p.resting.remove(match); ok; s, ok = p.resting.remove(match) {
		_ = unix.Close(s.fd)
		p.free = append(p.free, s.slot)
	}
}

// connectDatagrams connects a UDP socket. That never blocks, so Go's scheduler need not know of the call.
func connectDatagrams(fd int, to *address) unix.Errno {
	_, _, errno := unix.RawSyscall(unix.SYS_CONNECT, uintptr(fd), uintptr(unsafe.Pointer(to)), uintptr(to.size()))
	return errno
}
