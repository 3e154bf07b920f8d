package udpio

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"sync"
	"unsafe"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

const batchSize = 16

// batch has the buffers of one recvmmsg(2). With GRO, a message has several datagrams of one sender.
type batch struct {
	headers [batchSize]struct {
		unix.Msghdr
		n, _ uint32
	}
	vectors  [batchSize]unix.Iovec
	from     [batchSize]address
	controls [batchSize][128]byte
	bytes    [batchSize][64<<10 + 320]byte // With a power of two, all would compete for the same lines of the CPU cache.
}

// batches lends the buffers, so that an idle port holds none.
var batches = sync.Pool{New: func() any {
	b := new(batch)
	for i := range b.headers {
		b.vectors[i].Base = &b.bytes[i][0]
		b.vectors[i].SetLen(len(b.bytes[i]))
		b.headers[i].Msghdr = unix.Msghdr{Name: &b.from[i][0], Iov: &b.vectors[i], Iovlen: 1, Control: &b.controls[i][0]}
	}
	return b
}}

// reader has the datagrams that were received and not yet read.
type reader struct {
	sync.Mutex
	try     func(uintptr) bool // Socket.receive
	batch   *batch             // nil: there are none
	count   int                // of the batch's messages
	next    int                // the message with the next datagram
	offset  int                // of that datagram in the message
	err     error              // of the last receive
	senders senders
}

// receive fills the reader's batch. It returns false if it has to wait.
func (s *Socket) receive(uintptr) bool {
	r, b := &s.reader, batches.Get().(*batch)
	for i := range b.headers {
		b.from[i], b.headers[i].Namelen = address{}, uint32(len(address{}))
		b.headers[i].SetControllen(len(b.controls[i]))
	}
	s.open.RLock()
	defer s.open.RUnlock()
	n, _, errno := unix.RawSyscall6(unix.SYS_RECVMMSG, uintptr(s.fd), uintptr(unsafe.Pointer(&b.headers)), batchSize, unix.MSG_DONTWAIT, 0, 0)
	if errno == 0 {
		r.batch, r.count, r.next, r.err = b, int(n), 0, nil
		return true
	}
	if batches.Put(b); errno != unix.EAGAIN {
		r.err = os.NewSyscallError("recvmmsg", errno)
	}
	return errno != unix.EAGAIN
}

// ReadBatch waits for datagrams, and reads one into the first buffer of each of the first messages. Those that the
// kernel has already passed on are returned even after the deadline. The caller must not change the addresses.
func (s *Socket) ReadBatch(ms []ipv4.Message, _ int) (n int, err error) {
	r := &s.reader
	r.Lock()
	defer r.Unlock()
	if r.batch == nil {
		if err := s.ready.Read(r.try); errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, os.ErrDeadlineExceeded
		} else if err != nil {
			return 0, net.ErrClosed
		}
	}
	for ; n < len(ms) && r.batch != nil; n++ {
		r.take(&ms[n])
	}
	return n, r.err
}

// Buffered reports whether ReadBatch has datagrams that no other reader of the socket can get any more.
func (s *Socket) Buffered() bool {
	s.reader.Lock()
	defer s.reader.Unlock()
	return s.reader.batch != nil
}

// take moves the next datagram into m, with the control messages except that of GRO.
func (r *reader) take(m *ipv4.Message) {
	b, h := r.batch, &r.batch.headers[r.next]
	data := b.bytes[r.next][r.offset:h.n]
	m.NN = 0
	for rest := b.controls[r.next][:h.Controllen]; len(rest) >= unix.SizeofCmsghdr; {
		c, body, after, err := unix.ParseOneSocketControlMessage(rest)
		if err != nil {
			break
		}
		if size := len(rest) - len(after); c.Level == unix.IPPROTO_UDP && c.Type == unix.UDP_GRO {
			data = data[:min(len(data), int(binary.NativeEndian.Uint32(body)))]
		} else if size <= len(m.OOB)-m.NN {
			m.NN += copy(m.OOB[m.NN:], rest[:size])
		}
		rest = after
	}
	m.N, m.Addr = copy(m.Buffers[0], data), r.senders.of(&b.from[r.next])
	if r.offset += len(data); r.offset == int(h.n) {
		r.next, r.offset = r.next+1, 0
	}
	if r.next == r.count {
		batches.Put(b)
		r.batch = nil
	}
}

// ReadMsgUDP reads one datagram.
func (s *Socket) ReadMsgUDP(b, oob []byte) (n, oobn, flags int, from *net.UDPAddr, err error) {
	one := []ipv4.Message{{Buffers: [][]byte{b}, OOB: oob}}
	if _, err := s.ReadBatch(one, 0); err != nil {
		return 0, 0, 0, nil, err
	}
	return one[0].N, one[0].NN, 0, one[0].Addr.(*net.UDPAddr), nil
}

// ReadFrom implements [net.PacketConn].
func (s *Socket) ReadFrom(b []byte) (int, net.Addr, error) {
	n, _, _, from, err := s.ReadMsgUDP(b, nil)
	return n, from, err
}
