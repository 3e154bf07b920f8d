package listener

import (
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// fewQueues is the number of TCP sockets up to which asking each one costs about as much as asking epoll.
const fewQueues = 16

// Queues finds the sockets at which clients wait. The node's self-check asks ten times a second, so the cost should not
// grow with the number of sockets. Its methods may be called from any goroutine, and a nil Queues has no sockets.
type Queues struct {
	mu       sync.Mutex
	tcp, udp []*Socket // not yet assigned to watched or polled
	epoll    int       // -1: none
	watched  []*Socket // in epoll, with the index as the event's data
	events   []unix.EpollEvent
	polled   []*Socket // asked one by one
	fds      []unix.PollFd
}

// NewQueues returns the queues of some sockets. It opens no descriptor before the first call of Waiting.
func NewQueues(tcp, udp []*Socket) *Queues { return &Queues{tcp: tcp, udp: udp, epoll: -1} }

// open adds the TCP sockets to an epoll instance if there are many. UDP sockets stay out, since each of their
// datagrams would take the instance's lock. So does each socket that the kernel refuses.
func (q *Queues) open() {
	if len(q.tcp) > fewQueues {
		if fd, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC); err == nil {
			q.epoll = fd
		}
	}
	q.polled = q.udp
	for _, s := range q.tcp {
		s.mu.Lock()
		if q.epoll >= 0 && unix.EpollCtl(q.epoll, unix.EPOLL_CTL_ADD, s.fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(len(q.watched))}) == nil {
			q.watched = append(q.watched, s)
		} else {
			q.polled = append(q.polled, s)
		}
		s.mu.Unlock()
	}
	q.events, q.fds = make([]unix.EpollEvent, len(q.watched)), make([]unix.PollFd, len(q.polled))
	q.tcp, q.udp = nil, nil
}

// Waiting returns the addresses of the sockets at which a connection waits to be accepted, or a datagram to be read. A
// socket that is closed during the call may be named by mistake.
func (q *Queues) Waiting() (at []netip.AddrPort) {
	if q == nil {
		return nil
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.tcp)+len(q.udp) > 0 {
		q.open()
	}
	if len(q.watched) > 0 {
		n, _ := unix.EpollWait(q.epoll, q.events, 0) // n is -1 after an error.
		for _, e := range q.events[:max(n, 0)] {
			// A closed socket stays in the instance while it has other descriptors (epoll(7)).
			if s := q.watched[e.Fd]; e.Events&unix.EPOLLIN != 0 && s.descriptor() >= 0 {
				at = append(at, s.Address())
			}
		}
	}
	for i, s := range q.polled {
		q.fds[i] = unix.PollFd{Fd: int32(s.descriptor()), Events: unix.POLLIN} // poll(2) ignores a negative one
	}
	if len(q.fds) == 0 {
		return at
	}
	if n, err := unix.Poll(q.fds, 0); err != nil || n == 0 {
		return at
	}
	for i, s := range q.polled {
		if q.fds[i].Revents&unix.POLLIN != 0 {
			at = append(at, s.Address())
		}
	}
	return at
}

// Close forgets the sockets, and leaves them open.
func (q *Queues) Close() {
	if q == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.epoll >= 0 {
		_ = unix.Close(q.epoll)
	}
	q.epoll, q.tcp, q.udp, q.watched, q.polled, q.fds = -1, nil, nil, nil, nil, nil
}

// descriptor returns -1 if the socket is closed.
func (s *Socket) descriptor() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fd
}
