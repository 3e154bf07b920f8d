// Package ports deals with the machine's supply of source ports. Each connection to a server takes one port, which no
// other connection to the same server can have meanwhile.
package ports

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
)

// Range returns the range from which the kernel picks a port for sockets that do not ask
// for a certain one.
func Range() (low, high uint16, err error) {
	const file = "/proc/sys/net/ipv4/ip_local_port_range"
	b, err := os.ReadFile(file)
	if err != nil {
		return 0, 0, err
	}
	if _, err := fmt.Sscan(string(b), &low, &high); err != nil {
		return 0, 0, fmt.Errorf("%s has %q: %w", file, b, err)
	}
	return low, high, nil
}

// ErrUsedUp means that other connections to the same server have all source ports. The server itself may be healthy.
var ErrUsedUp = errors.New("this node has no free source port for the server: widen net.ipv4.ip_local_port_range, set extra_source_addresses in the node file, or add servers")

// Explain returns ErrUsedUp if that is why a TCP connection to a server failed with err. Otherwise it returns err.
func Explain(err error, server netip.AddrPort) error {
	if !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return err
	}
	// The kernel gives the same error if it has no IPv6 source address. A UDP socket tells the two apart, since it
	// needs the same address but has its own ports. It sends nothing.
	c, udp := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(server))
	if errors.Is(udp, syscall.EADDRNOTAVAIL) {
		return err
	}
	if udp == nil {
		_ = c.Close()
	}
	return ErrUsedUp
}

// These are the file and the values of net.ipv4.tcp_tw_reuse (ip-sysctl.rst).
const (
	reuseFile       = "/proc/sys/net/ipv4/tcp_tw_reuse"
	reuseAlways     = "1"
	reuseOnLoopback = "2" // This is the kernel's default.
)

// EnableReuse lets the machine's new connections take ports that have been in TIME-WAIT for a second. TCP timestamps
// keep the packets of the two connections apart (RFC 7323 section 5). EnableReuse reports whether it changed the setting. If the
// operator has turned reuse off, it stays off.
//
// A port is otherwise blocked for a minute. From about 235 new connections a second to one server, the kernel then needs
// milliseconds to find each port, and the event loop stands still meanwhile. Linux has no such option for a single socket.
func EnableReuse() (changed bool, err error) { return swapReuse(reuseOnLoopback, reuseAlways) }

// RestoreReuse undoes a change by EnableReuse, unless the setting has another value by now.
func RestoreReuse() error {
	_, err := swapReuse(reuseAlways, reuseOnLoopback)
	return err
}

func swapReuse(from, to string) (changed bool, err error) {
	b, err := os.ReadFile(reuseFile)
	if err != nil || strings.TrimSpace(string(b)) != from {
		return false, err
	}
	err = os.WriteFile(reuseFile, []byte(to), 0)
	return err == nil, err
}
