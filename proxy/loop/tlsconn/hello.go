package tlsconn

import (
	"encoding/binary"
	"slices"
)

// A [tls.Conn] never shrinks its buffers. It keeps one as large as the largest record, and one as large as the largest
// handshake message. So a post-quantum ClientHello would stay in memory twice for as long as the connection lasts.
const (
	// smallRecord is the most data of a record that fits into the first of these buffers at its initial size.
	smallRecord = 560
	// helloParts is a power of two, so that the second buffer, which doubles, ends at about the size of the message.
	helloParts = 4
)

// splitHello divides a large ClientHello at the beginning of b into small records. That does not change the handshake:
// its transcript has only the messages, however they are divided (RFC 8446 sections 4.4.1 and 5.1). b must begin with a whole
// record. Unless that is exactly one message, b is returned unchanged.
func splitHello(b []byte) []byte {
	size := bodySize(b)
	hello, rest := b[headerSize:headerSize+size], b[headerSize+size:]
	if size <= smallRecord || size > helloParts*smallRecord || int(binary.BigEndian.Uint32(hello)&0xffffff) != size-4 {
		return b
	}
	out := make([]byte, 0, len(b)+(helloParts-1)*headerSize)
	for part := range slices.Chunk(hello, (size+helloParts-1)/helloParts) {
		out = binary.BigEndian.AppendUint16(append(out, b[:headerSize-2]...), uint16(len(part)))
		out = append(out, part...)
	}
	return append(out, rest...)
}
