// Package splice moves received data from one socket to another within the kernel
// (splice(2)), without copying it through the process.
package splice

import (
	"sync/atomic"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/budget"
	"github.com/pharos-lb/pharos/proxy/loop/socket"
)

const (
	// These are the requested sizes of pipes. The kernel may provide less. Large
	// pipes take a fifth less CPU time for a fast stream. But all pipes of a user
	// without privileges may have only 64 MiB together (pipe(7)), so a process has
	// at most maxLarge of them.
	usualSize = 256 << 10
	largeSize = 1 << 20
	maxLarge  = 16
	// keptPipes is the maximum number of empty pipes that a loop keeps. Each
	// needs two descriptors.
	keptPipes = 16
	// maxFull is the maximum number of pipes that contain data. A slow receiver
	// keeps its pipe full, which uses kernel memory. Above this limit, data is
	// copied instead of spliced.
	maxFull = 64
	// The loops of a large machine can use up those 64 MiB. New pipes then have only two pages, through which a stream is much
	// slower than by copying. So a loop drops a pipe below leastSize, and makes no other for the next retryAfter transfers.
	leastSize  = 64 << 10
	retryAfter = 256
)

// large is the number of large pipes of all loops.
var large atomic.Int32

// Pipes has the pipes of one loop, through which data passes. The zero value is
// ready to use.
type Pipes struct {
	// Call replaces the system call in tests.
	Call func(from, to, n int) (int, unix.Errno)

	empty   []*pipe
	full    int  // number of pipes that contain data
	refused bool // the system does not splice
	pause   int  // This many transfers remain until the next attempt to make a pipe.
}

type pipe struct {
	r, w  int
	held  int // number of bytes in the pipe
	large bool
}

// Usable reports whether a stream may begin.
func (p *Pipes) Usable() bool { return !p.refused && p.full < maxFull }

// Count returns how many pipes contain data, and how many are kept for later.
func (p *Pipes) Count() (full, empty int) { return p.full, len(p.empty) }

// Close closes the pipes. All streams must have ended.
func (p *Pipes) Close() {
	for _, each := range p.empty {
		each.close()
	}
	p.empty = nil
}

func (p *pipe) close() {
	_ = unix.Close(p.r)
	_ = unix.Close(p.w)
	if p.large {
		large.Add(-1)
	}
}

// grow makes a new pipe as large as it may be, and reports whether that is large enough.
func (p *pipe) grow() bool {
	if large.Add(1) <= maxLarge {
		if _, err := unix.FcntlInt(uintptr(p.w), unix.F_SETPIPE_SZ, largeSize); err == nil {
			p.large = true
			return true
		}
	}
	large.Add(-1)
	size, err := unix.FcntlInt(uintptr(p.w), unix.F_SETPIPE_SZ, usualSize)
	if err != nil {
		size, _ = unix.FcntlInt(uintptr(p.w), unix.F_GETPIPE_SZ, 0)
	}
	return size >= leastSize
}

// take returns an empty pipe, or nil.
func (p *Pipes) take() *pipe {
	if p.full >= maxFull {
		return nil
	}
	if n := len(p.empty); n > 0 {
		one := p.empty[n-1]
		p.empty = p.empty[:n-1]
		p.full++
		return one
	}
	if p.pause > 0 {
		p.pause--
		return nil
	}
	var fds [2]int
	if unix.Pipe2(fds[:], unix.O_NONBLOCK|unix.O_CLOEXEC) != nil {
		return nil
	}
	one := &pipe{r: fds[0], w: fds[1]}
	if !budget.Descriptors.Spares(one.w) {
		one.close()
		return nil
	}
	if !one.grow() {
		one.close()
		p.pause = retryAfter
		return nil
	}
	p.full++
	return one
}

// give returns a pipe from take.
func (p *Pipes) give(one *pipe) {
	p.full--
	if one.held > 0 || len(p.empty) >= keptPipes {
		one.close()
		return
	}
	p.empty = append(p.empty, one)
}

// call uses a raw system call and never blocks.
func (p *Pipes) call(from, to, n int) (int, unix.Errno) {
	if p.Call != nil {
		return p.Call(from, to, n)
	}
	return System(from, to, n)
}

// System is the system call.
func System(from, to, n int) (int, unix.Errno) {
	m, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(n), unix.SPLICE_F_NONBLOCK|unix.SPLICE_F_MOVE)
	return socket.Moved(m, errno)
}

// Stream is the data that one connection receives for another one. It has a pipe
// only while it contains data. The zero value is an empty stream.
type Stream struct {
	pipe    *pipe
	limited bool
	lost    bool
	left    int64 // remaining bytes, if the stream is limited
}

// Limit sets the number of bytes that may still be taken from the source; 0: any
// number.
func (s *Stream) Limit(most int64) { s.limited, s.left = most > 0, most }

// Holds reports whether the stream has data that the receiver has not accepted yet.
func (s *Stream) Holds() bool { return s.pipe != nil }

// Drop drops this data.
func (s *Stream) Drop(p *Pipes) {
	if s.pipe != nil {
		s.lost = s.lost || s.pipe.held > 0
		p.give(s.pipe)
		s.pipe = nil
	}
}

// Recv is like [socket.Recv], but first returns the data that the stream still holds after splicing has ended.
func (s *Stream) Recv(p *Pipes, from int, b []byte) (int, unix.Errno) {
	if s.pipe == nil {
		return socket.Recv(from, b)
	}
	m, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(s.pipe.r), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	n, errno := socket.Moved(m, errno)
	if s.pipe.held -= n; s.pipe.held == 0 {
		s.Drop(p)
	}
	return n, errno
}

// Lost reports whether the stream has ever dropped data.
func (s *Stream) Lost() bool { return s.lost }

// Outcome says why Move has stopped.
type Outcome uint8

const (
	Empty  Outcome = iota // nothing more was received, or read was false
	Full                  // the receiver accepts no more now
	Again                 // there may be more, but others should have their turn
	Copy                  // the rest must be read and sent by the process: the limit is reached, the source has ended, or splicing is not possible
	Broken                // reading from the source has failed
	Unsent                // sending to the receiver has failed
)

// Move moves what is in the stream to the receiver. If read is true, it then moves one
// more pipe of data from the source. errno is set for Broken and Unsent.
func (s *Stream) Move(p *Pipes, from, to int, read bool) (moved int, why Outcome, errno unix.Errno) {
	for filled := false; ; filled = true {
		for s.pipe != nil {
			n, errno := p.call(s.pipe.r, to, s.pipe.held)
			switch errno {
			case 0:
			case unix.EINTR:
				continue
			case unix.EAGAIN:
				return moved, Full, 0
			default:
				s.Drop(p)
				if errno == unix.EPIPE {
					// splice(2) swallows an error that follows a partial transfer, so this may have been any
					// reset. See socket.FinishedBefore.
					errno = unix.ECONNRESET
				}
				return moved, Unsent, errno
			}
			moved += n
			if s.pipe.held -= n; s.pipe.held == 0 {
				s.Drop(p)
			}
		}
		if !read {
			return moved, Empty, 0
		}
		if s.limited && s.left == 0 {
			return moved, Copy, 0
		}
		if filled {
			return moved, Again, 0
		}
		if why, errno := s.fill(p, from); !s.Holds() {
			return moved, why, errno
		}
	}
}

// fill moves received data into an empty pipe. Since the pipe is empty, EAGAIN can
// only mean that the socket is empty, or at TCP's urgent mark. (A short count does not
// mean this, since the pipe may have no slot for another fragment.)
func (s *Stream) fill(p *Pipes, from int) (Outcome, unix.Errno) {
	one, most := p.take(), largeSize
	if one == nil {
		return Copy, 0
	}
	if s.limited {
		most = int(min(s.left, largeSize))
	}
	for {
		n, errno := p.call(from, one.w, most)
		if errno == unix.EINTR {
			continue
		}
		if errno == 0 && n > 0 {
			one.held, s.pipe = n, one
			s.left -= int64(n)
			return 0, 0
		}
		p.give(one)
		switch errno {
		case 0: // end of the stream
			return Copy, 0
		case unix.EAGAIN:
			return Empty, 0
		case unix.EINVAL, unix.ENOSYS, unix.EPERM, unix.EACCES:
			p.refused = true
			return Copy, 0
		}
		return Broken, errno
	}
}
