package shed

import (
	"net/netip"

	"github.com/pharos-lb/pharos/proxy/policy"
)

// exemptKey is the key of all clients that have no limit. Nobody can choose a value with this hash, since the
// seed is secret.
const exemptKey = 1<<64 - 1

// isExempt reports whether an address is in ClientConfig.Exempt.
func (l *ClientLimiter) isExempt(address netip.Addr) bool {
	networks := l.exempt.Load()
	if networks == nil {
		return false
	}
	address = address.Unmap().WithZone("") // no prefix contains an address with a zone
	for _, n := range *networks {
		if n.Contains(address) {
			return true
		}
	}
	return false
}

// Key returns the key of the client that sent r. It is derived from the
// configured field or cookie, or from the client's address if there is none or
// it is empty; but see ClientConfig.OnlyNamed.
func (l *ClientLimiter) Key(r policy.Request) uint64 {
	var value []byte
	switch l.config.Key {
	case ByHeader:
		value, _ = r.Header(l.name)
	case ByCookie:
		value, _ = r.Cookie(l.name)
	}
	if len(value) == 0 && l.config.OnlyNamed {
		return exemptKey
	}
	if len(value) == 0 || l.exempt.Load() != nil && l.isExempt(r.Client()) {
		return l.AddressKey(r.Client())
	}
	// The multiplication distinguishes a value from an address with the same
	// bytes.
	return l.seed.hash(value) * 0x9e3779b97f4a7c15
}

// AddressKey returns the key of a client's address. An IPv4 address counts as
// one client, also if it is mapped into IPv6. For IPv6, all addresses with the
// same prefix of PrefixV6 bits count as one client. Zones are ignored.
func (l *ClientLimiter) AddressKey(address netip.Addr) uint64 {
	if l.isExempt(address) {
		return exemptKey
	}
	b := address.As16()
	if !address.Unmap().Is4() {
		maskBits(&b, l.config.PrefixV6)
	}
	return l.seed.hash(b[:])
}

// maskBits clears all bits of b but the first n.
func maskBits(b *[16]byte, n int) {
	for i := range b {
		switch keep := n - 8*i; {
		case keep <= 0:
			b[i] = 0
		case keep < 8:
			b[i] &= 0xff << (8 - keep)
		}
	}
}
