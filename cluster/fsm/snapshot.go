package fsm

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
)

// A snapshot is a header and the state as JSON:
//
//	8 bytes   "PHAROSST"
//	4 bytes   format, big endian
//	8 bytes   length of the JSON, big endian
//	32 bytes  SHA-256 of the 20 bytes before and the JSON
//
// Every released format stays readable: testdata has a snapshot of each.
const (
	snapshotMagic = "PHAROSST"
	// Format 1 had no revision, servers and keys; 2 no drill; 3 no revoked operators; 4 no history; 5 no trial, rotation and API
	// tokens; 6 no certificates from ACME CAs, rows of a database and denied clients; 7 no fine patches; 8 no active servers; 9 no
	// record of certificates and no sealed credentials; 10 no inheritance and no merged history.
	snapshotFormat = 11
	previousFormat = 10
	headerSize     = 8 + 4 + 8
	maxSnapshot    = 256 << 20 // bytes of JSON; a document of config.MaxDocument gives a few MiB
)

// ErrSnapshotFormat means that a newer version wrote a snapshot.
var ErrSnapshotFormat = errors.New("unknown snapshot format: a newer version wrote it")

// IsNewer says whether an entry, a state or a snapshot could not be read because a newer build
// wrote it.
func IsNewer(err error) bool {
	return errors.Is(err, ErrSnapshotFormat) || errors.Is(err, ErrUnknownCommand)
}

// EncodeSnapshot writes a state.
func EncodeSnapshot(w io.Writer, s State) error {
	body, err := marshalAround(nil, s.Snapshot.Config, func(c config.Config) any {
		s.Snapshot.Config = c
		return s
	})
	if err != nil {
		return fmt.Errorf("encode snapshot of version %d: %w", s.Snapshot.Version, err)
	}
	if len(body) > maxSnapshot {
		return fmt.Errorf("encode snapshot of version %d: it has %d bytes, and at most %d are allowed", s.Snapshot.Version, len(body), maxSnapshot)
	}
	head := make([]byte, 0, headerSize+sha256.Size)
	head = append(head, snapshotMagic...)
	head = binary.BigEndian.AppendUint32(head, formatOf(s))
	head = binary.BigEndian.AppendUint64(head, uint64(len(body)))
	head = append(head, checksum(head, body)...)
	for _, part := range [][]byte{head, body} {
		if _, err := w.Write(part); err != nil {
			return fmt.Errorf("write snapshot of version %d: %w", s.Snapshot.Version, err)
		}
	}
	return nil
}

// formatOf returns the format of the previous release, unless the state has something that only this one can read.
func formatOf(s State) uint32 {
	if s.Inheritance != nil || HasMergedHistory(s) {
		return snapshotFormat
	}
	return previousFormat
}

// DecodeSnapshot reads a state. If the snapshot was cut short, changed or lengthened, the error
// is ErrCorrupt. If it has a later format, the error is ErrSnapshotFormat. Any other error
// comes from the reader.
func DecodeSnapshot(r io.Reader) (State, error) {
	head := make([]byte, headerSize+sha256.Size)
	if _, err := io.ReadFull(r, head); errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return State{}, fmt.Errorf("read snapshot: the header is truncated: %w", ErrCorrupt)
	} else if err != nil {
		return State{}, fmt.Errorf("read snapshot header: %w", err)
	}
	if string(head[:8]) != snapshotMagic {
		return State{}, fmt.Errorf("read snapshot: it does not begin with %s: %w", snapshotMagic, ErrCorrupt)
	}
	format := binary.BigEndian.Uint32(head[8:])
	if format == 0 || format > snapshotFormat {
		return State{}, fmt.Errorf("read snapshot of format %d, this version knows %d: %w", format, snapshotFormat, ErrSnapshotFormat)
	}
	length := binary.BigEndian.Uint64(head[12:])
	if length > maxSnapshot {
		return State{}, fmt.Errorf("read snapshot: the length of %d bytes is invalid: %w", length, ErrCorrupt)
	}
	// ReadAll allocates memory only for what it reads, so a damaged length in the header does
	// no harm.
	body, err := io.ReadAll(io.LimitReader(r, int64(length)+1))
	if err != nil {
		return State{}, fmt.Errorf("read snapshot: %w", err)
	}
	if uint64(len(body)) != length {
		return State{}, fmt.Errorf("read snapshot: its size is not the %d bytes given in its header: %w", length, ErrCorrupt)
	}
	if string(checksum(head[:headerSize], body)) != string(head[headerSize:]) {
		return State{}, fmt.Errorf("read snapshot: the checksum is wrong: %w", ErrCorrupt)
	}
	s := New()
	if err := decodeJSON("snapshot", body, &s); err != nil {
		return State{}, err
	}
	if format == 1 {
		s.Desired = FromSnapshot(s.Snapshot)
	}
	return s, nil
}

// FromSnapshot returns the Desired for a configuration from a version that stored nothing else.
// The log entries of that version give the same Desired.
func FromSnapshot(s config.Snapshot) Desired {
	return Desired{Snapshot: s, Revision: s.Version, Servers: serversOf(s.Config, nil, nil, time.Time{})}
}

func checksum(head, body []byte) []byte {
	h := sha256.New()
	h.Write(head)
	h.Write(body)
	return h.Sum(nil)
}
