package admit

import (
	"time"

	"github.com/quic-go/quic-go"

	"github.com/pharos-lb/pharos/proxy/l7/h3"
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
	return h3.WithLimits(&quic.Config{
		HandshakeIdleTimeout: handshakeSilence, MaxIdleTimeout: deadAfter, KeepAlivePeriod: keepAlive,
		// quic-go never lowers a size that it has found, so a connection would stall when a route with a smaller MTU takes over.
		InitialPacketSize: smallestInitial, DisablePathMTUDiscovery: true,
	})
}
