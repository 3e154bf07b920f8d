package quicnet

import (
	"os"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/proxy/quicnet/udpio"
)

// wantedBuffer is the size that quic-go gives a socket's buffers, with SO_RCVBUFFORCE if necessary.
const wantedBuffer = 7 << 20

// silenceQUIC keeps quic-go from printing its own warning about small buffers. It has no other switch.
var silenceQUIC = sync.OnceFunc(func() { _ = os.Setenv("QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING", "true") })

// checkBuffer warns if a socket's receive buffer has stayed small.
func (s *Server) checkBuffer(socket *udpio.Socket) {
	_ = socket.Control(func(fd uintptr) {
		if size, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF); err == nil && size < wantedBuffer {
			s.log.Warn("a QUIC socket has a small buffer and may drop bursts: grant CAP_NET_ADMIN, or raise net.core.rmem_max and net.core.wmem_max",
				"address", socket.LocalAddr().String(), "bytes", size, "wanted", wantedBuffer)
		}
	})
}
