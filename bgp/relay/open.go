package relay

import (
	"cmp"
	"encoding/binary"
	"math"
	"net/netip"
	"slices"
)

// Open has the parsed contents of an OPEN message (RFC 4271 4.2).
type Open struct {
	Version  uint8
	ASN      uint32 // from the four-octet capability if there is one (RFC 6793)
	HoldTime uint16 // seconds
	RouterID netip.Addr
	// IPv4 and IPv6 say whether these unicast address families are offered (RFC
	// 4760 8). Without any such capability, IPv4 is.
	IPv4, IPv6 bool
	Role       Role // RFC 9234; 0: none
	// NoExtendedNextHop says that Usable has turned IPv4 off.
	NoExtendedNextHop bool

	extendedNextHop bool    // IPv4 unicast routes may have IPv6 next hops (RFC 8950 4)
	secondRole      Role    // a second, different role, which is an error (RFC 9234 4.2)
	shortASN        uint16  // value of the two-octet field
	fourByte        bool    // there is a four-octet ASN capability
	refresh         bool    // RFC 2918
	families        bool    // there is at least one address family capability
	other           [4]byte // the first address family other than IPv4 and IPv6 unicast
}

// Types of optional parameters and codes of capabilities in an OPEN.
const (
	capabilities = 2 // optional parameter: RFC 5492
	extended     = 255

	multiprotocol   = 1 // capability codes
	routeRefresh    = 2
	extendedNextHop = 5
	fourOctetASN    = 65
)

var ipv4Unicast, ipv6Unicast = [4]byte{0, 1, 0, 1}, [4]byte{0, 2, 0, 1}

// ParseOpen parses a complete OPEN message, whose header CheckHeader must have
// accepted. It ignores capabilities that are not needed, and those with a wrong
// length. Errors wrap ErrTruncated.
func ParseOpen(msg []byte) (Open, error) {
	b := msg[HeaderLen:]
	if len(b) < 10 {
		return Open{}, ErrTruncated
	}
	o := Open{
		Version:  b[0],
		shortASN: binary.BigEndian.Uint16(b[1:3]),
		HoldTime: binary.BigEndian.Uint16(b[3:5]),
		RouterID: netip.AddrFrom4([4]byte(b[5:9])),
	}
	o.ASN = uint32(o.shortASN)
	said, params, width := int(b[9]), b[10:], 1
	if len(params) >= 3 && said != 0 && params[0] == extended {
		// The lengths have two octets (RFC 9072 2).
		said, params, width = int(binary.BigEndian.Uint16(params[1:])), params[3:], 2
	}
	if len(params) != said {
		return o, ErrTruncated
	}
	for len(params) > 0 {
		kind, value, rest, err := cutField(params, width)
		if err != nil {
			return o, err
		}
		params = rest
		if kind != capabilities {
			continue
		}
		for len(value) > 0 {
			code, capability, rest, err := cutField(value, 1)
			if err != nil {
				return o, err
			}
			value = rest
			o.note(code, capability)
		}
	}
	o.IPv4 = o.IPv4 || !o.families
	return o, nil
}

// cutField removes a field from the front of b. It has a kind, a length of width
// octets, and a value.
func cutField(b []byte, width int) (kind byte, value, rest []byte, err error) {
	if len(b) < 1+width {
		return 0, nil, nil, ErrTruncated
	}
	n := int(b[1])
	if width == 2 {
		n = int(binary.BigEndian.Uint16(b[1:]))
	}
	if len(b) < 1+width+n {
		return 0, nil, nil, ErrTruncated
	}
	return b[0], b[1+width : 1+width+n], b[1+width+n:], nil
}

func (o *Open) note(code byte, capability []byte) {
	switch {
	case code == fourOctetASN && len(capability) == 4:
		o.ASN, o.fourByte = binary.BigEndian.Uint32(capability), true
	case code == routeRefresh && len(capability) == 0:
		o.refresh = true
	case code == extendedNextHop && len(capability)%6 == 0:
		for triple := range slices.Chunk(capability, 6) {
			o.extendedNextHop = o.extendedNextHop || [6]byte(triple) == [6]byte{0, 1, 0, 1, 0, 2}
		}
	case code == roleCapability && len(capability) == 1:
		if r := Role(min(capability[0], 254) + 1); o.Role == 0 {
			o.Role = r
		} else if o.Role != r {
			o.secondRole = r
		}
	case code == multiprotocol && len(capability) == 4:
		o.families = true
		switch family := [4]byte(capability); family {
		case ipv4Unicast:
			o.IPv4 = true
		case ipv6Unicast:
			o.IPv6 = true
		default:
			if o.other == [4]byte{} {
				o.other = family
			}
		}
	}
}

// Usable returns the OPEN without IPv4 if the session has only IPv6 next hops, and the router does not accept those for
// IPv4 routes (RFC 8950 4). GoBGP always offers that capability, but would send such routes without the router's.
func (o Open) Usable(unnumbered bool) Open {
	if unnumbered && o.IPv4 && !o.extendedNextHop {
		o.IPv4, o.NoExtendedNextHop = false, true
		o.families, o.other = true, [4]byte{0, 1, 0, 2} // multicast, since no family at all would mean IPv4 unicast
	}
	return o
}

// message returns an OPEN with the contents of o. The engine gets it in place of
// the router's own OPEN, so that its parser never sees unneeded capabilities. A
// hold time of 0 requests a session without periodic KEEPALIVEs (RFC 4271 4.2).
// GoBGP v3.37.0 would use it as a write timeout of 0, so it is replaced by the
// longest hold time, and the relay sends the KEEPALIVEs to GoBGP.
func (o Open) message() []byte {
	o.HoldTime = cmp.Or(o.HoldTime, math.MaxUint16)
	var c []byte
	family := func(f [4]byte) { c = append(append(c, multiprotocol, 4), f[:]...) }
	if o.IPv4 && o.families {
		family(ipv4Unicast)
	}
	if o.IPv6 {
		family(ipv6Unicast)
	}
	if o.families && !o.IPv4 && !o.IPv6 {
		family(o.other) // without any address family, IPv4 would be assumed
	}
	if o.refresh {
		c = append(c, routeRefresh, 0)
	}
	if o.fourByte {
		c = binary.BigEndian.AppendUint32(append(c, fourOctetASN, 4), o.ASN)
	}
	body := append([]byte{o.Version}, 0, 0, 0, 0)
	binary.BigEndian.PutUint16(body[1:], o.shortASN)
	binary.BigEndian.PutUint16(body[3:], o.HoldTime)
	id := o.RouterID.As4()
	body = append(body, id[:]...)
	if len(c) == 0 {
		return AppendMessage(nil, TypeOpen, append(body, 0)...)
	}
	body = append(body, byte(2+len(c)), capabilities, byte(len(c)))
	return AppendMessage(nil, TypeOpen, append(body, c...)...)
}
