package route

import (
	"encoding/binary"
	"net/netip"
)

// These are bits of a QUIC packet's first byte (RFC 9000 section 17).
const (
	longHeader = 0x80
	fixedBit   = 0x40
)

// Packet is a datagram from a client.
type Packet struct {
	From, To netip.AddrPort
	ECN      byte
	Data     []byte
}

// IsLong reports whether a datagram begins with a long header, as those of a handshake do.
func IsLong(data []byte) bool { return len(data) > 0 && data[0]&longHeader != 0 }

// destination returns the destination connection ID of a datagram, or nil if it cannot be one of ours (RFC 8999 section 5).
func destination(data []byte) []byte {
	switch {
	case IsLong(data) && len(data) >= 6+IDLength && data[5] == IDLength:
		return data[6 : 6+IDLength]
	case !IsLong(data) && len(data) >= leastTrigger:
		return data[1 : 1+IDLength]
	}
	return nil
}

// A message between two processes has a kind, a body and a signature. No kind has the bits of a QUIC packet, or is the
// first byte of the kernel's tunnel header, so messages can share a port with either. Unknown kinds are ignored.
const (
	kindPacket  = 1 + iota // a Packet for a connection of the receiving node
	kindGone               // a Packet that comes back, because its process has ended
	kindPing               // the sender's nodeID, and those of the nodes that do not answer it
	kindAck                // those of them that the sender hears
	kindBeacon             // the sender's nodeID; it is sent to a VIP
	kindFormer             // the encrypted secret of a key that is no longer the cluster's, but still has connections
	kindClients            // the sender's owner, and for each client a Packet with its ID, which is zero if it has left
	kindAsk                // an owner of the receiving node
	kindEnded              // the same, as the answer if that process has ended
)

// longestMessage has room for the longest datagram that quic-go reads, and for a ping that names all nodes.
const longestMessage = 2048

// packetMessage returns a kindPacket message, with room for its signature.
func packetMessage(p Packet) []byte {
	return appendPacket(append(make([]byte, 0, len(p.Data)+96), kindPacket), p)
}

func appendPacket(b []byte, p Packet) []byte {
	b = append(b, p.ECN, byte(p.To.Addr().BitLen()/8))
	for _, a := range [...]netip.AddrPort{p.From, p.To} {
		ip := a.Addr().As16()
		b = binary.BigEndian.AppendUint16(append(b, ip[16-p.To.Addr().BitLen()/8:]...), a.Port())
	}
	return append(b, p.Data...)
}

// parsePacket parses the body of a message. The Packet refers to it.
func parsePacket(body []byte) (p Packet, ok bool) {
	if len(body) < 2 || body[1] != 4 && body[1] != 16 || len(body) < 2+2*(int(body[1])+2) {
		return p, false
	}
	size, rest := int(body[1]), body[2:]
	next := func() netip.AddrPort {
		ip, _ := netip.AddrFromSlice(rest[:size])
		port := binary.BigEndian.Uint16(rest[size:])
		rest = rest[size+2:]
		return netip.AddrPortFrom(ip, port)
	}
	p.ECN, p.From, p.To = body[0], next(), next()
	p.Data = rest
	return p, true
}
