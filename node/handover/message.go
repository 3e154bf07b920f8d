// Package handover lets a new process of a node take over from the old one. It starts the new
// process, carries the messages and file descriptors between the two, and takes an operator's
// request for an upgrade. It also decides which process stays so that a service manager can
// follow the node. Package node decides what is handed over, and in which order.
package handover

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/node/retired"
	"github.com/pharos-lb/pharos/proxy"
)

// Kind is the meaning of a message. Each side knows which kind comes next.
type Kind string

// These are the messages in their order. The successor (the new process) may send Failed in
// place of any of its messages.
const (
	Ready     Kind = "ready"     // successor: it has read its files and run its checks, and could take over
	Take      Kind = "take"      // old: the listening sockets
	Accepting Kind = "accepting" // successor: it accepts connections on the sockets
	Released  Kind = "released"  // old: the control plane has stopped, and its files are free
	Leading   Kind = "leading"   // successor: it runs the control plane
	Sessions  Kind = "sessions"  // old: the BGP sessions
	Done      Kind = "done"      // successor: it has taken over everything
	Failed    Kind = "failed"    // successor: it cannot continue, with the reason
)

// Message is a message from one process to the other. A version ignores fields that it does
// not know, so that later versions can add some.
type Message struct {
	Kind    Kind   `json:"kind"`
	Version string `json:"version,omitempty"` // version of the software; in Ready
	Error   string `json:"error,omitempty"`   // the reason; in Failed

	// FiltersPorts says that the successor keeps the filter for the ports of the VIPs up to date. In Ready.
	FiltersPorts bool `json:"filters_ports,omitempty"`

	// UsesLoader says that the successor gets its BPF programs from the loader, and that the loader has them.
	// Otherwise, LoaderError may say why not. In Ready.
	UsesLoader  bool   `json:"uses_loader,omitempty"`
	LoaderError string `json:"loader_error,omitempty"`

	// Processes are the sender and, in Take, the node's other processes that may have connections. In Ready and Take.
	Processes []retired.Process `json:"processes,omitempty"`

	// Revision is the revision of the running state, which the successor must find on disk.
	// It is 0 if none runs. In Take.
	Revision uint64 `json:"revision,omitempty"`

	Sockets  []Socket  `json:"sockets,omitempty"`  // in Take
	Settings []Setting `json:"settings,omitempty"` // in Take
	// Announced are the names of the VIPs that the old process announces. In Take.
	Announced []string `json:"announced,omitempty"`
	// Flows has the servers of the UDP clients. In Take.
	Flows []proxy.Flow `json:"flows,omitempty"`
	// EmptyPools are the pools in which the old process has no usable server. In Take.
	EmptyPools []string  `json:"empty_pools,omitempty"`
	Sessions   []Session `json:"sessions,omitempty"` // in Sessions
	// Leases is the state of the old process's leases, in the format of package lease: what
	// it has granted to other nodes, and what they keep for the successor. In Sessions.
	Leases json.RawMessage `json:"leases,omitempty"`
	// Told has the last state that the hooks were called with, by VIP and by pool/server. In Sessions.
	Told map[string]string `json:"told,omitempty"`
}

// MaxFlows is how many Flows fit into a message, with the longest addresses and names.
const MaxFlows = 80_000

// Use is the purpose of a socket.
type Use string

// These are the purposes of sockets.
const (
	Traffic Use = "traffic" // a listener of the proxy
	Control Use = "control" // the control port
)

// Socket is a listening socket. The file descriptors are sent with the message, in the
// order of Message.Sockets.
type Socket struct {
	Use       Use            `json:"use"`
	Transport string         `json:"transport"`
	Address   netip.AddrPort `json:"address"`
}

// Setting is a kernel setting that was changed. The last process of the node restores the
// value Before.
type Setting struct {
	Key    string `json:"key"`
	Before int    `json:"before"`
}

// Session is an established BGP session. The file descriptors are sent with the message, in
// the order of Message.Sessions.
type Session struct {
	Neighbor string         `json:"neighbor"`
	Ours     []byte         `json:"ours"`
	Theirs   []byte         `json:"theirs"`
	Begun    []byte         `json:"begun,omitempty"`
	Told     []netip.Prefix `json:"told,omitempty"`
	Since    time.Time      `json:"since"`
	Flaps    int            `json:"flaps,omitempty"`
	// BFD is the state of the BFD session with the same router, in the format of package bgp.
	// It is absent if there is none.
	BFD json.RawMessage `json:"bfd,omitempty"`
}

// descriptors returns the number of file descriptors that are sent with the message.
func (m Message) descriptors() int { return len(m.Sockets) + len(m.Sessions) }

// A message is sent in three parts. First come the length of its JSON and the number of file
// descriptors, as 4 octets each, big-endian. Then comes one octet for each batch of file
// descriptors, which are attached to it. The JSON is last.
const (
	headerLen = 8
	// batch is how many file descriptors are attached to one octet. The kernel allows 253
	// (SCM_MAX_FD, unix(7)).
	batch      = 128
	maxJSON    = 16 << 20
	maxFDs     = 1 << 16
	batchOctet = 'F'
)

// ErrFormat means that the received data is not a valid message.
var ErrFormat = errors.New("invalid hand-over message")

func batches(descriptors int) int { return (descriptors + batch - 1) / batch }

// encode returns the header and the JSON.
func (m Message) encode() (header [headerLen]byte, body []byte, err error) {
	if body, err = json.Marshal(m); err != nil {
		return header, nil, fmt.Errorf("encode a message of the hand-over: %w", err)
	}
	if len(body) > maxJSON || m.descriptors() > maxFDs {
		return header, nil, fmt.Errorf("a message of %d octets and %d descriptors is too long for a hand-over", len(body), m.descriptors())
	}
	binary.BigEndian.PutUint32(header[:4], uint32(len(body)))
	binary.BigEndian.PutUint32(header[4:], uint32(m.descriptors()))
	return header, body, nil
}

// decodeHeader returns the length of the JSON and the number of file descriptors.
func decodeHeader(h [headerLen]byte) (body, descriptors int, err error) {
	b, d := binary.BigEndian.Uint32(h[:4]), binary.BigEndian.Uint32(h[4:])
	if b > maxJSON || d > maxFDs {
		return 0, 0, fmt.Errorf("%w: it announces %d octets and %d descriptors", ErrFormat, b, d)
	}
	return int(b), int(d), nil
}

// decode reads the JSON of a message that came with this number of file descriptors.
func decode(body []byte, descriptors int) (Message, error) {
	var m Message
	if err := json.Unmarshal(body, &m); err != nil {
		return Message{}, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if m.Kind == "" {
		return Message{}, fmt.Errorf("%w: it has no kind", ErrFormat)
	}
	if m.descriptors() != descriptors {
		return Message{}, fmt.Errorf("%w: it names %d sockets and sessions, but has %d descriptors", ErrFormat, m.descriptors(), descriptors)
	}
	return m, nil
}
