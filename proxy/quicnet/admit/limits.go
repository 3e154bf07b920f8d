package admit

import (
	"time"

	"github.com/quic-go/quic-go"
)

// These limits are those of HTTP/2.
const (
	mostStreams                        = 128
	streamWindow, connectionWindow     = 256 << 10, 1 << 20
	mostStreamWindow, mostWindowsOfOne = 8 << 20, 12 << 20
)

const (
	// keepAlive is the silence after which the node sends a PING, or half of the client's idle timeout if that is less.
	// So the listener's timeouts end a connection, as with TCP, and a request can wait for its server beyond the client's 30 s.
	keepAlive = 15 * time.Second
	// deadAfter is how long a PING may stay unanswered.
	deadAfter = time.Minute
)

// smallestInitial is the least that a client must send (RFC 9000 section 14.1). quic-go checks the amplification limit before
// each packet, so three larger answers would exceed it.
const smallestInitial = 1200

func connectionLimits() *quic.Config {
	return &quic.Config{
		HandshakeIdleTimeout: handshakeSilence, MaxIdleTimeout: deadAfter, KeepAlivePeriod: keepAlive,
		// quic-go never lowers a size that it has found, so a connection would stall when a route with a smaller MTU takes over.
		InitialPacketSize: smallestInitial, DisablePathMTUDiscovery: true,
		MaxIncomingStreams: mostStreams, MaxIncomingUniStreams: 8,
		InitialStreamReceiveWindow: streamWindow, MaxStreamReceiveWindow: mostStreamWindow,
		InitialConnectionReceiveWindow: connectionWindow, MaxConnectionReceiveWindow: mostWindowsOfOne,
		AllowConnectionWindowIncrease: func(c *quic.Conn, by uint64) bool { return clientOf(c.Context()).growWindow(int(by)) },
	}
}

// growWindow takes bytes from the budget. quic-go never shrinks a window, so they stay taken until the connection ends.
func (c *client) growWindow(by int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || !c.admission.engine.Windows().Take(by) {
		return false
	}
	c.grown += by
	return true
}

func (c *client) returnWindow() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.admission.engine.Windows().Give(c.grown)
	c.grown, c.closed = 0, true
}

// Held estimates the bytes that quic-go buffers for a connection, which it does not tell. Received data can fill the
// receive window, and unacknowledged data the congestion window, which is at most 10,000 packets.
func Held(conn *quic.Conn) int {
	c, stats := clientOf(conn.Context()), conn.ConnectionStats()
	c.mu.Lock()
	defer c.mu.Unlock()
	return min(int(stats.BytesReceived), connectionWindow+c.grown) + int(min(stats.BytesSent, stats.CongestionWindow))
}
