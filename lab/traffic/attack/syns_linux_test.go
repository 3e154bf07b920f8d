package attack

import (
	"net/netip"
	"slices"
	"testing"
)

// A kernel drops a packet with a wrong checksum, and the drill would pass without a flood.
func TestASYNHasTheRightChecksum(t *testing.T) {
	for target, addresses := range map[string]int{"198.51.100.1:80": 12, "[2001:db8:100::1]:443": 8} { // where they begin in the header
		to := netip.MustParseAddrPort(target)
		for range 1000 {
			packet := syn(nobody(to.Addr().Is6()), to)
			// The receiver adds the addresses, the segment, the protocol and the segment's length (RFC 1071).
			sum := 0
			for word := range slices.Chunk(slices.Concat(packet[addresses:], []byte{0, 6, 0, 20}), 2) {
				sum += int(word[0])<<8 | int(word[1])
				sum = sum&0xffff + sum>>16
			}
			if sum != 0xffff {
				t.Fatalf("the checksum of %x is wrong", packet)
			}
		}
	}
}
