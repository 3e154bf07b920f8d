package member

import (
	"encoding/binary"
	"fmt"
)

// Rollout says how far a node is with a change of the neighbors or the VIPs. It is zero for a node that runs no
// configuration, and for release 0.3.0.
type Rollout struct {
	Settings uint32 // the digest of the neighbors and VIPs that the node was last given; never 0
	Phase    Phase
	Risk     Risk
	Holding  bool // The node keeps the previous settings of a neighbor or a VIP.
}

// Phase is the state of a node's changed BGP sessions. Of several sessions, the one with the highest phase counts.
type Phase uint8

// The phases of a rollout.
const (
	Unaffected Phase = iota // no session that worked has changed
	Proven                  // the sessions work with the new settings
	Waiting                 // the node keeps its sessions until its turn
	Trying                  // the sessions have the new settings, and are not proven yet
	Failed                  // the new settings do not work here
)

// Risk is what a node's attempt would cost if it failed. Nodes with a lower risk go first.
type Risk uint8

// The risks of an attempt.
const (
	NoTraffic   Risk = iota // the sessions carry no VIP
	SharedVIPs              // other nodes serve the same VIPs
	OnlyCarrier             // a VIP would be lost
)

// Changing reports whether the node tries new settings of neighbors or VIPs, or keeps the previous ones without a failure of its own.
func (m Meta) Changing() bool {
	r := m.Rollout
	return r.Phase == Waiting || r.Phase == Trying || r.Holding && !m.Partial
}

const rolloutSize = 7

func (r Rollout) encode() []byte {
	var holding byte
	if r.Holding {
		holding = 1
	}
	return append(binary.BigEndian.AppendUint32(nil, r.Settings), byte(r.Phase), byte(r.Risk), holding)
}

// decodeRollout ignores the bytes that a later release may append.
func decodeRollout(b []byte) (Rollout, error) {
	if len(b) < rolloutSize {
		return Rollout{}, fmt.Errorf("%w: a rollout of %d bytes", ErrMetaFormat, len(b))
	}
	return Rollout{Settings: binary.BigEndian.Uint32(b), Phase: Phase(b[4]), Risk: Risk(b[5]), Holding: b[6] != 0}, nil
}
