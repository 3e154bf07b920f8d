// Package bfd implements Bidirectional Forwarding Detection (RFC 5880). It detects within a
// fraction of a second that a neighbor cannot be reached. It supports the asynchronous mode
// over IPv4 and IPv6, for one hop (RFC 5881) or several hops (RFC 5883). It does not support
// the echo function, demand mode and authentication; authenticated packets are dropped.
package bfd

import (
	"errors"
	"fmt"
	"math"
	"net/netip"
	"time"
)

// Config has the timing of a session.
type Config struct {
	// Interval is the minimum interval for both sending and receiving packets
	// (bfd.DesiredMinTxInterval and bfd.RequiredMinRxInterval, RFC 5880 6.8.1). It must be a
	// whole number of microseconds. For each direction, the longer interval of the two
	// sides is used.
	Interval time.Duration
	// Multiplier is the number of intervals without a packet after which the neighbor considers
	// this node unreachable (bfd.DetectMult). With 1, each lost packet is a failure.
	Multiplier int
}

// Ports returns the UDP ports on which packets of sessions are received, at every address of the
// machine.
func Ports() []uint16 { return []uint16{controlPort, routedPort} }

// Validate returns an error for each value that a packet cannot carry (RFC 5880 4.1). The schema of
// the cluster's configuration has the narrower limits that apply to users.
func (c Config) Validate() error {
	var errs []error
	if c.Interval <= 0 || c.Interval > math.MaxUint32*time.Microsecond {
		errs = append(errs, fmt.Errorf("interval: %s is not valid in a BFD packet", c.Interval))
	}
	if c.Interval%time.Microsecond != 0 {
		errs = append(errs, fmt.Errorf("interval: %s is not a whole number of microseconds, which is what packets carry (RFC 5880 4.1)", c.Interval))
	}
	if c.Multiplier <= 0 || c.Multiplier > math.MaxUint8 {
		errs = append(errs, fmt.Errorf("multiplier: %d is not valid in a BFD packet", c.Multiplier))
	}
	return errors.Join(errs...)
}

// Peer has the settings for the session with a neighbor.
type Peer struct {
	Name    string     // unique
	Address netip.Addr // unique; link-local addresses need a zone
	Config  Config
	// Source is the local address of the session. If it is invalid, the kernel chooses one.
	Source netip.Addr
	// Multihop means that the router may be more than one hop away. Some routers then use a
	// multihop session (RFC 5883) on port 4784, and others do not. This node does what the
	// router does. Hops is the maximum number of hops, up to 254; 0 means no limit.
	Multihop bool
	Hops     int
	// Hold prevents a session from coming up, and no packets are sent. A session that is
	// already Up is not affected. After Hold becomes false, the session starts after the time
	// Settle.
	Hold   bool
	Settle time.Duration
}

// Status is the status of one session.
type Status struct {
	State State
	Since time.Time // when the state last changed to or from Up; zero: never
	// Diag says why the session last left Up or Init. RemoteDiag is the last diagnostic from
	// the neighbor.
	Diag, RemoteDiag Diag
	RemoteState      State
	// RemoteAdmin is true if the neighbor has taken the session down on purpose. This is not a
	// failure of the path.
	RemoteAdmin bool
	// Transmit is the interval between sent packets, before jitter. Detection is the time
	// without a packet after which the session fails. Both are the negotiated values, and 0 if
	// no packet has been received yet.
	Transmit, Detection time.Duration
	Discriminator       uint32 // the local one
	RemoteDiscriminator uint32 // 0: unknown
	// Failures counts how often a session that was Up has failed. It does not count sessions
	// that the neighbor has taken down on purpose.
	Failures int
	// Calls is true if the router sends packets while the session is on Hold.
	Calls bool
	// Reason is a text that says why the session is not Up. It is empty if the session is Up.
	Reason string
	// Waits is true if Reason only says that the session has not begun yet, which is no error.
	Waits bool
}
