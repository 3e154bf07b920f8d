package member

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"net"
	"net/netip"
	"slices"

	"github.com/hashicorp/memberlist"

	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
)

// Meta is the metadata that a node sends with its heartbeats.
type Meta struct {
	// Name is the node's name. Memberlist sends it anyway, so it is not encoded, and SetMeta
	// ignores it.
	Name      string
	Control   string   // control address, host:port
	Addresses []string // the node's own addresses, for next hops
	Ready     bool     // the node can serve traffic
	Draining  bool     // the node is being drained, or has been
	// AppliedVersion is the version of the configuration that the node runs.
	AppliedVersion uint64
	// Revision also counts the changes that make no new version, such as a server's drain. It is 0 if it is unknown.
	Revision uint64
	// Load is the 1-minute load average per core, 0 or more.
	Load float64
	// Unwell lists the VIPs that the node does not announce, or that it announces in spite of a
	// fault, as sorted VIPHashes. AllUnwell means that this applies to all VIPs, or to more
	// than maxUnwell.
	Unwell    []uint32
	AllUnwell bool
	// Apart lists single addresses, for VIPs of which only some addresses have a fault. If it
	// is nil, Unwell applies to all addresses of a VIP. Versions that do not know Apart use
	// Unwell.
	Apart *Apart
	// Shortfalls has what the node's pools lack. Unwell leaves that out, since it has to be compared pool by pool. It is nil
	// for the previous release, which counts a VIP below its min_healthy as unwell.
	Shortfalls *Shortfalls
	// Build is the fingerprint of what the node's build can read in the cluster's log: see
	// Config.Build. It is 0 for a build that is too old to send it.
	Build uint64
	// Software is the version of the node's program. It is empty for 0.3.0, and if there is no room.
	Software string
	// Outdated says that the node's build cannot read something in the log.
	Outdated bool
	// LogFailed says that the node takes no part in Raft, for example because its log is
	// damaged.
	LogFailed bool
	// Partial says that the node runs its version without the newest objects of some owner, or that its network settings have failed.
	Partial bool
	// Memory is how much memory the node may use, in bytes, rounded down to a MiB. It is 0 if
	// this is unknown.
	Memory uint64
	// Shifts changes shortly before the node announces another link bandwidth, and again when it does. Routers then move flows.
	Shifts uint8
	// Rollout lets the nodes take turns with a change of the network settings.
	Rollout Rollout
	// Own has the node's ports and the addresses of its interfaces. Only the first ones are sent if there is no room for
	// all. It is empty for the previous release.
	Own []nodeaddr.Hash
}

// maxOwn is the largest number of hashes in Own that fits into a field.
const maxOwn = math.MaxUint8 / 4

// Hashes returns all that is known to lead to the node.
func (m Meta) Hashes() []nodeaddr.Hash {
	all := slices.Concat(m.Own, nodeaddr.OfPort(m.Control))
	if host, _, err := net.SplitHostPort(m.Control); err == nil && len(m.Own) == 0 {
		all = append(all, nodeaddr.OfPort(net.JoinHostPort(host, "9090"))...) // the default of metrics
	}
	for _, text := range m.Addresses {
		if a, err := netip.ParseAddr(text); err == nil {
			all = append(all, nodeaddr.OfAddress(a))
		}
	}
	return all
}

// maxUnwell is the largest number of VIPs in Unwell. Each takes four bytes, and the size of the
// metadata is limited.
const maxUnwell = 24

// VIPHash returns the hash that stands for a VIP's name in the metadata. Two names with the
// same hash count as one VIP. Then a node may believe that others serve a VIP worse than they
// do.
func VIPHash(name string) uint32 {
	h := fnv.New32a()
	_, _ = h.Write([]byte(name))
	return h.Sum32()
}

// Well reports whether the node announces a VIP, and has no known fault there. A node of a
// version that does not send Unwell counts as having no fault.
func (m Meta) Well(vip string) bool {
	return m.AppliedVersion > 0 && !m.AllUnwell && !slices.Contains(m.Unwell, VIPHash(vip))
}

var (
	// ErrMetaTooLong means that the metadata is longer than memberlist allows, which is 512
	// bytes.
	ErrMetaTooLong = errors.New("the node's metadata is too long to gossip")
	// ErrMetaFormat means that no version of this package can have written these bytes.
	ErrMetaFormat = errors.New("unreadable node metadata")
)

// The encoding consists of one version byte and then fields. Each field has a tag, a length of
// one byte and a value. A reader skips tags that it does not know, so a field can be added
// without a new version. A new version is needed only if old readers must not read the
// metadata.
const metaVersion = 1

const (
	tagControl    = 1 + iota
	tagAddress    // one field for each address
	tagFlags      // one byte
	tagApplied    // uvarint
	tagLoad       // uint16, big-endian, in thousandths
	tagUnwell     // uint32, big-endian, for each VIP; empty for AllUnwell
	tagApart      // flags, one byte; uint32, big-endian, for each address
	tagBuild      // uint64, big-endian
	tagMemory     // uvarint, in MiB
	tagShortfalls // the filter; empty if no bit is set
	tagRevision   // uvarint
	tagShifts     // one byte
	tagOwn        // uint32, big-endian, for each hash
	tagSoftware   // text
	tagRollout    // see Rollout.encode
)

const (
	flagReady = 1 << iota
	flagDraining
	flagOutdated
	flagLogFailed
	flagPartial
)

// encode returns at most memberlist.MetaMaxSize bytes.
func (m Meta) encode() ([]byte, error) {
	b := []byte{metaVersion}
	var err error
	field := func(tag byte, value []byte) {
		if len(value) > math.MaxUint8 {
			err = fmt.Errorf("%w: %q has %d bytes, at most %d fit", ErrMetaTooLong, value, len(value), math.MaxUint8)
			return
		}
		b = append(append(b, tag, byte(len(value))), value...)
	}
	if m.Control != "" {
		field(tagControl, []byte(m.Control))
	}
	for _, a := range m.Addresses {
		field(tagAddress, []byte(a))
	}
	var flags byte
	if m.Ready {
		flags |= flagReady
	}
	if m.Draining {
		flags |= flagDraining
	}
	if m.Outdated {
		flags |= flagOutdated
	}
	if m.Partial {
		flags |= flagPartial
	}
	if m.LogFailed {
		flags |= flagLogFailed
	}
	if flags != 0 {
		field(tagFlags, []byte{flags})
	}
	if m.AppliedVersion != 0 {
		field(tagApplied, binary.AppendUvarint(nil, m.AppliedVersion))
	}
	if load := thousandths(m.Load); load != 0 {
		field(tagLoad, binary.BigEndian.AppendUint16(nil, load))
	}
	if m.Build != 0 {
		field(tagBuild, binary.BigEndian.AppendUint64(nil, m.Build))
	}
	if mib := m.Memory >> 20; mib != 0 {
		field(tagMemory, binary.AppendUvarint(nil, mib))
	}
	if m.Shifts != 0 {
		field(tagShifts, []byte{m.Shifts})
	}
	switch {
	case m.AllUnwell || len(m.Unwell) > maxUnwell:
		field(tagUnwell, nil)
	case len(m.Unwell) > 0:
		var all []byte
		for _, h := range m.Unwell {
			all = binary.BigEndian.AppendUint32(all, h)
		}
		field(tagUnwell, all)
	}
	fits := func(value []byte) bool { return len(b)+2+len(value) <= memberlist.MetaMaxSize }
	if rollout := m.Rollout.encode(); m.Rollout.Settings != 0 && fits(rollout) {
		field(tagRollout, rollout)
	}
	if revision := binary.AppendUvarint(nil, m.Revision); m.Revision != 0 && fits(revision) {
		field(tagRevision, revision)
	}
	if m.Shortfalls != nil && fits(m.Shortfalls.encode()) {
		field(tagShortfalls, m.Shortfalls.encode())
	}
	if m.Apart != nil && fits(m.Apart.encode()) { // Without Apart, the other nodes use Unwell.
		field(tagApart, m.Apart.encode())
	}
	if m.Software != "" && fits([]byte(m.Software)) {
		field(tagSoftware, []byte(m.Software))
	}
	if n := min(len(m.Own), maxOwn, (memberlist.MetaMaxSize-len(b)-2)/4); n > 0 {
		var all []byte
		for _, h := range m.Own[:n] {
			all = binary.BigEndian.AppendUint32(all, uint32(h))
		}
		field(tagOwn, all)
	}
	if err == nil && len(b) > memberlist.MetaMaxSize {
		err = fmt.Errorf("%w: %d bytes, at most %d fit", ErrMetaTooLong, len(b), memberlist.MetaMaxSize)
	}
	return b, err
}

func thousandths(load float64) uint16 {
	if !(load > 0) { // NaN too
		return 0
	}
	return uint16(math.Round(min(load*1000, math.MaxUint16)))
}

// decodeMeta decodes metadata from a node of this or another version.
func decodeMeta(b []byte) (Meta, error) {
	if len(b) == 0 {
		return Meta{}, fmt.Errorf("%w: it is empty", ErrMetaFormat)
	}
	if b[0] != metaVersion {
		return Meta{}, fmt.Errorf("%w: version %d, this node reads %d", ErrMetaFormat, b[0], metaVersion)
	}
	var m Meta
	for b = b[1:]; len(b) > 0; {
		if len(b) < 2 || len(b) < 2+int(b[1]) {
			return Meta{}, fmt.Errorf("%w: it is truncated", ErrMetaFormat)
		}
		tag, value := b[0], b[2:2+int(b[1])]
		b = b[2+len(value):]
		var err error
		switch tag {
		case tagControl:
			m.Control = string(value)
		case tagSoftware:
			m.Software = string(value)
		case tagAddress:
			m.Addresses = append(m.Addresses, string(value))
		case tagFlags:
			if len(value) != 1 {
				return Meta{}, fmt.Errorf("%w: flags of %d bytes", ErrMetaFormat, len(value))
			}
			m.Ready, m.Draining, m.Outdated = value[0]&flagReady != 0, value[0]&flagDraining != 0, value[0]&flagOutdated != 0
			m.Partial = value[0]&flagPartial != 0
			m.LogFailed = value[0]&flagLogFailed != 0
		case tagApplied:
			m.AppliedVersion, err = decodeNumber(value, "applied version", math.MaxUint64)
		case tagRevision:
			m.Revision, err = decodeNumber(value, "revision", math.MaxUint64)
		case tagShifts:
			if len(value) != 1 {
				return Meta{}, fmt.Errorf("%w: a count of shifts of %d bytes", ErrMetaFormat, len(value))
			}
			m.Shifts = value[0]
		case tagLoad:
			if len(value) != 2 {
				return Meta{}, fmt.Errorf("%w: a load of %d bytes", ErrMetaFormat, len(value))
			}
			m.Load = float64(binary.BigEndian.Uint16(value)) / 1000
		case tagBuild:
			if len(value) != 8 {
				return Meta{}, fmt.Errorf("%w: a build of %d bytes", ErrMetaFormat, len(value))
			}
			m.Build = binary.BigEndian.Uint64(value)
		case tagMemory:
			m.Memory, err = decodeNumber(value, "memory size", math.MaxUint64>>20)
			m.Memory <<= 20
		case tagUnwell:
			if len(value)%4 != 0 || len(value) > 4*maxUnwell {
				return Meta{}, fmt.Errorf("%w: %d bytes of VIPs", ErrMetaFormat, len(value))
			}
			m.AllUnwell, m.Unwell = len(value) == 0, nil
			for ; len(value) > 0; value = value[4:] {
				m.Unwell = append(m.Unwell, binary.BigEndian.Uint32(value))
			}
		case tagOwn:
			for m.Own = nil; len(value) >= 4; value = value[4:] {
				m.Own = append(m.Own, nodeaddr.Hash(binary.BigEndian.Uint32(value)))
			}
		case tagRollout:
			m.Rollout, err = decodeRollout(value)
		case tagShortfalls:
			m.Shortfalls, err = decodeShortfalls(value)
		case tagApart:
			m.Apart, err = decodeApart(value)
		}
		if err != nil {
			return Meta{}, err
		}
	}
	return m, nil
}

func decodeNumber(value []byte, what string, most uint64) (uint64, error) {
	v, n := binary.Uvarint(value)
	if n <= 0 || n != len(value) || v > most {
		return 0, fmt.Errorf("%w: the %s is not a number", ErrMetaFormat, what)
	}
	return v, nil
}
