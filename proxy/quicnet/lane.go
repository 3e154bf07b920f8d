package quicnet

import (
	"context"
	"crypto/aes"
	"encoding/binary"
	"errors"
	"math"
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"

	"github.com/quic-go/quic-go"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/quicnet/udpio"
	"github.com/pharos-lb/pharos/proxy/wire/http3"
)

// lane has the connections of a port that were made with one key, because a transport cannot change its keys. It is that
// transport's view of the socket. The transport resets every connection that it does not know, so it must never see a
// short header with an ID of another lane, process or node.
type lane struct {
	*udpio.Socket
	port      *port
	key       *route.Key
	transport *quic.Transport
	holds     atomic.Int64 // handshakes and connections; negative once the lane is closed
	conns     sync.Map     // of *quic.Conn
	woken     chan struct{}
	closed    atomic.Bool
	queued    atomic.Bool // inbox is not empty

	// Only ReadBatch uses these.
	hasTurn bool
	room    [aes.BlockSize]byte

	mu    sync.Mutex
	inbox []route.Packet // that others have read
}

// mostQueued limits a lane's inbox to 3 MB.
const mostQueued = 2048

func newLane(p *port, key *route.Key) *lane {
	l := &lane{Socket: p.socket, port: p, key: key, woken: make(chan struct{}, 1)}
	l.transport = &quic.Transport{
		Conn: l, ConnectionIDGenerator: l,
		StatelessResetKey: new(quic.StatelessResetKey(key.ResetKey(p.address))), TokenGeneratorKey: new(quic.TokenGeneratorKey(key.TokenKey())),
	}
	return l
}

// GenerateConnectionID implements [quic.ConnectionIDGenerator].
func (l *lane) GenerateConnectionID() (quic.ConnectionID, error) {
	return quic.ConnectionIDFromBytes(l.port.mesh.NewID(l.key)), nil
}

// ConnectionIDLen implements [quic.ConnectionIDGenerator].
func (l *lane) ConnectionIDLen() int { return route.IDLength }

// Owner implements [admit.Port].
func (l *lane) Owner() *listener.Listener { return l.port.owner.Load() }

// Hold implements [admit.Port].
func (l *lane) Hold() (release func()) {
	if l.holds.Add(1) < 0 {
		return nil
	}
	return func() { l.holds.Add(-1) }
}

// Connected implements [admit.Port].
func (l *lane) Connected(c *quic.Conn) {
	l.conns.Store(c, nil)
	context.AfterFunc(c.Context(), func() {
		l.conns.Delete(c)
		l.port.mesh.Lost(addressOf(c.RemoteAddr()), l.port.address)
	})
}

func (l *lane) closeIfUnused() bool {
	unused := l.holds.CompareAndSwap(0, math.MinInt64/2)
	if unused {
		l.close()
	}
	return unused
}

func (l *lane) close() {
	for c := range l.conns.Range {
		_ = c.(*quic.Conn).CloseWithError(quic.ApplicationErrorCode(http3.NoError), "")
	}
	_ = l.transport.Close() // It fails only for a socket of its own.
}

// WriteMsgUDP treats a datagram that the kernel refuses as lost on the way. quic-go would silently drop the connection,
// although a missing route or a firewall's reload passes. It needs only EIO, after which it sends without GSO.
func (l *lane) WriteMsgUDP(b, oob []byte, to *net.UDPAddr) (n, oobn int, err error) {
	n, oobn, err = l.Socket.WriteMsgUDP(b, oob, to)
	if errno, refused := errors.AsType[syscall.Errno](err); refused && errno != syscall.EIO {
		return len(b), len(oob), nil
	}
	return n, oobn, err
}

// SetReadDeadline ends ReadBatch permanently. The transport calls it only when it closes.
func (l *lane) SetReadDeadline(time.Time) error {
	l.closed.Store(true)
	l.wake()
	return nil
}

// wake makes ReadBatch look at the lane's state again.
func (l *lane) wake() {
	select {
	case l.woken <- struct{}{}:
	default:
	}
	_ = l.Socket.SetReadDeadline(time.Unix(1, 0)) // It fails only after the readers have ended.
}

// ReadBatch returns the lane's datagrams, and routes all others. It runs on the transport's goroutine.
func (l *lane) ReadBatch(ms []ipv4.Message, flags int) (int, error) {
	for {
		closed := l.closed.Load()
		var turn chan struct{}
		if (l.port.reader() == l || l.hasTurn && l.Buffered()) && !closed {
			turn = l.port.turn
		} else if l.hasTurn {
			l.hasTurn = false
			l.port.turn <- struct{}{}
		}
		switch {
		case closed:
			return 0, net.ErrClosed
		case l.queued.Load():
			return l.takeInbox(ms), nil
		case !l.hasTurn:
			select {
			case <-turn:
				l.hasTurn = true
			case <-l.woken:
			}
			continue
		}
		n, err := l.Socket.ReadBatch(ms, flags)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			_ = l.Socket.SetReadDeadline(time.Time{})
		} else if errors.Is(err, net.ErrClosed) {
			return 0, err
		} else if err != nil && n <= 0 { // After an error such as ENOMEM, quic-go would never read again.
			time.Sleep(time.Millisecond)
		} else if n = l.filter(ms[:n]); n > 0 {
			return n, nil
		}
	}
}

// filter moves the lane's own datagrams to the front, and returns their number.
func (l *lane) filter(ms []ipv4.Message) (kept int) {
	for i := range ms {
		m := &ms[i]
		if data := m.Buffers[0][:m.N]; l.port.mesh.Owns(data, l.key, &l.room) {
			l.port.mesh.Saw(addressOf(m.Addr), l.port.address, data)
		} else if !l.begins(m) {
			continue
		}
		if to := &ms[kept]; to != m { // quic-go has tied each buffer to its place.
			to.N, to.NN, to.Addr = copy(to.Buffers[0], m.Buffers[0][:m.N]), copy(to.OOB, m.OOB[:m.NN]), m.Addr
		}
		kept++
	}
	return kept
}

// begins reports whether a datagram may begin a connection here. Otherwise it routes the datagram.
func (l *lane) begins(m *ipv4.Message) bool {
	p := route.Packet{From: addressOf(m.Addr), To: l.port.address, ECN: ecnOf(m.OOB[:m.NN]), Data: m.Buffers[0][:m.N]}
	if !l.port.mesh.Route(p, &l.room) {
		return false
	}
	accepts := l.port.accepts()
	if !accepts {
		l.port.mesh.Count(route.Closed) // A refusal would end an attempt that another node could serve.
	}
	return accepts
}

func addressOf(client net.Addr) netip.AddrPort {
	a := client.(*net.UDPAddr).AddrPort()
	return netip.AddrPortFrom(a.Addr().Unmap(), a.Port())
}

func (l *lane) inject(p route.Packet) {
	l.port.mesh.Saw(p.From, p.To, p.Data)
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.inbox) >= mostQueued {
		l.port.mesh.Count(route.Excess)
		return
	}
	p.Data = slices.Clone(p.Data)
	if l.inbox = append(l.inbox, p); !l.queued.Swap(true) {
		l.wake()
	}
}

func (l *lane) takeInbox(ms []ipv4.Message) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	n := min(len(ms), len(l.inbox))
	for i, p := range l.inbox[:n] {
		m := &ms[i]
		m.N, m.NN, m.Addr = copy(m.Buffers[0], p.Data), putECN(m.OOB, p.ECN), net.UDPAddrFromAddrPort(p.From)
	}
	if l.inbox = l.inbox[n:]; len(l.inbox) == 0 {
		l.inbox = nil
		l.queued.Store(false)
	}
	return n
}

// ecnOf returns the ECN bits from the control messages of a datagram (RFC 3168).
func ecnOf(oob []byte) byte {
	for len(oob) >= unix.SizeofCmsghdr {
		h, body, rest, err := unix.ParseOneSocketControlMessage(oob)
		switch oob = rest; {
		case err != nil:
			return 0
		case h.Level == unix.IPPROTO_IP && h.Type == unix.IP_TOS && len(body) == 1:
			return body[0] & 3
		case h.Level == unix.IPPROTO_IPV6 && h.Type == unix.IPV6_TCLASS && len(body) == 4:
			return byte(binary.NativeEndian.Uint32(body)) & 3
		}
	}
	return 0
}

// putECN writes a control message with ECN bits, and returns its size. quic-go reads that of IPv4 for either family.
func putECN(oob []byte, ecn byte) int {
	h := (*unix.Cmsghdr)(unsafe.Pointer(&oob[0]))
	h.Level, h.Type = unix.IPPROTO_IP, unix.IP_TOS
	h.SetLen(unix.CmsgLen(1))
	oob[unix.CmsgLen(0)] = ecn
	return unix.CmsgSpace(1)
}
