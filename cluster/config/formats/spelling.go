package formats

import (
	"net/netip"
	"strconv"
	"strings"
)

// Respell returns the stored spelling of a text with the named format. It leaves errors for Check to find.
func Respell(format, s string) string {
	switch format {
	case "community":
		return strings.ReplaceAll(strings.ToLower(s), "_", "-") // RFC 1997 writes NO_EXPORT.
	case "server_host":
		return strings.ToLower(s) // A dot at the end turns off the resolver's search domains, so it stays.
	case "route_host":
		if a, err := netip.ParseAddr(unbracket(s)); err == nil && a.Is6() {
			return "[" + a.String() + "]"
		}
		return hostName(s)
	case "host", "host_field", "server_name", "acme_domain":
		return hostName(s)
	}
	return s
}

// hostName returns a name in lower case (RFC 4343), without the dot of the root zone.
func hostName(s string) string {
	if strings.Contains(s, "$") { // The arguments of variables may be case-sensitive.
		return s
	}
	if name, ok := strings.CutSuffix(s, "."); ok && name != "" && !strings.HasSuffix(name, ".") {
		s = name
	}
	return strings.ToLower(s)
}

// BareAddress removes the brackets of an IPv6 address, and the prefix length of a host route: /32 or /128.
// It returns any other text as it is.
func BareAddress(s string) string {
	address, length, hasLength := strings.Cut(s, "/")
	address = unbracket(address)
	if a, err := netip.ParseAddr(address); err != nil || hasLength && length != strconv.Itoa(a.BitLen()) {
		return s
	}
	return address
}

// CIDR returns a single address as a network, and removes the brackets of an IPv6 address. It returns any other text as
// it is. That includes 0.0.0.0 and ::, which some programs read as all addresses.
func CIDR(s string) string {
	address, length, hasLength := strings.Cut(s, "/")
	address = unbracket(address)
	if hasLength {
		return address + "/" + length
	}
	if a, err := netip.ParseAddr(address); err == nil && a.Zone() == "" && !a.IsUnspecified() {
		return address + "/" + strconv.Itoa(a.BitLen())
	}
	return s
}

// unbracket removes the brackets around an IPv6 address.
func unbracket(s string) string {
	if strings.HasPrefix(s, "[") && strings.HasSuffix(s, "]") && strings.Contains(s, ":") {
		return s[1 : len(s)-1]
	}
	return s
}

var asnPrefix = LazyRegexp(`^[Aa][Ss] ?`)

// ParseASN reads an AS number in asplain or asdot notation (RFC 5396), with or without the prefix AS.
func ParseASN(s string) (uint32, bool) {
	s = asnPrefix().ReplaceAllString(s, "")
	if halves, ok := numbers(s, ".", 2, 16); ok {
		return halves[0]<<16 | halves[1], true
	}
	if whole, ok := numbers(s, ".", 1, 32); ok {
		return whole[0], true
	}
	return 0, false
}
