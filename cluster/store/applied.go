package store

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"weak"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// appliedFile is the form of applied.json.
type appliedFile struct {
	Format   int             `json:"format"`
	SHA256   string          `json:"sha256"`             // This is the hash of the bytes of Snapshot or Desired, in hex.
	Snapshot json.RawMessage `json:"snapshot,omitempty"` // format 1: a config.Snapshot
	Desired  json.RawMessage `json:"desired,omitempty"`  // formats 2 to 4: an fsm.Desired
}

const (
	appliedFormat = 2
	// sealedFormat is like appliedFormat, with sealed credentials. Builds that do not know it would send them to servers as they are.
	sealedFormat = 3
	// inheritingFormat is the same with an fsm.Inheritance. Builds that do not know it would drop that, and leave inner routes open.
	inheritingFormat = 4

	appliedRemedy = "no action is needed: the next configuration replaces it"
)

func appliedName(dir string) string     { return filepath.Join(dir, "applied.json") }
func appliedPrevName(dir string) string { return appliedName(dir) + ".prev" }

// Applied saves the configurations that a node runs, one after the other. Only one goroutine may
// use it.
type Applied struct {
	dir string
	// sound describes the file as this process wrote it. As long as the file stays so, it needs
	// no check. nil: this process has not written it.
	sound fs.FileInfo

	encoder fsm.DesiredEncoder
	// buffer has the memory of the last file, which may be several MB, until the next collection of
	// garbage. So changes that follow each other share it, and it does not count as in use.
	buffer weak.Pointer[[]byte]
}

// NewApplied returns an Applied that saves in the state directory of a node.
func NewApplied(dir string) *Applied { return &Applied{dir: dir} }

// Save saves the configuration that this node now runs, for its next start. After a crash at any
// moment, LoadApplied returns either this configuration or the previous one.
func (a *Applied) Save(desired fsm.Desired) error {
	buffer := a.buffer.Value()
	if buffer == nil {
		buffer = new([]byte)
		a.buffer = weak.Make(buffer)
	}
	data, err := a.encode(*buffer, desired)
	if err != nil {
		return fmt.Errorf("save the applied configuration: %w", err)
	}
	*buffer = data
	name := appliedName(a.dir)
	if !a.isSound() {
		// A damaged file must not take the place of a good previous one.
		now, err := os.ReadFile(name)
		if err == nil {
			_, err = decodeApplied(now)
		}
		if newer, ok := errors.AsType[*newerError](err); ok && newer.revision > desired.Revision {
			// A newer build wrote this file and can still use it. This build uses the other
			// file instead.
			name = appliedPrevName(a.dir)
		}
		if err != nil || bytes.Equal(now, data) {
			return a.write(name, data)
		}
	}
	if err := keepFile(name, appliedPrevName(a.dir)); err != nil {
		return fmt.Errorf("keep the previously applied configuration: %w", err)
	}
	return a.write(name, data)
}

func (a *Applied) write(name string, data []byte) error {
	a.sound = nil
	if err := atomicfile.Write(name, data, 0o600); err != nil {
		return fmt.Errorf("save the applied configuration: %w", err)
	}
	if name == appliedName(a.dir) {
		a.sound, _ = os.Stat(name) // without it, the next call reads the file
	}
	return nil
}

// isSound reports whether the file is still the one that this process wrote last.
func (a *Applied) isSound() bool {
	if a.sound == nil {
		return false
	}
	now, err := os.Stat(appliedName(a.dir))
	return err == nil && os.SameFile(now, a.sound) && now.Size() == a.sound.Size() && now.ModTime().Equal(a.sound.ModTime())
}

// encode returns the contents of applied.json, in buffer if that is large enough. It puts the parts
// together itself, since encoding/json would copy and check several MB once more.
func (a *Applied) encode(buffer []byte, desired fsm.Desired) ([]byte, error) {
	format := appliedFormat
	if desired.Snapshot.Config.HasSealedCredentials() {
		format = sealedFormat
	}
	if desired.Inheritance != nil {
		format = inheritingFormat
	}
	head := func(sum [sha256.Size]byte) []byte {
		return fmt.Appendf(nil, `{"format":%d,"sha256":"%x","desired":`, format, sum)
	}
	blank := head([sha256.Size]byte{})
	data, err := a.encoder.Encode(append(buffer[:0], blank...), desired, []byte("}"))
	if err != nil {
		return nil, err
	}
	copy(data, head(sha256.Sum256(data[len(blank):len(data)-1])))
	return data, nil
}

// LoadApplied returns the configuration that Applied saved last. The bool says whether
// there is one. If the last one cannot be read, LoadApplied returns the previous one together
// with an error; the caller reports the error and uses that configuration.
func LoadApplied(dir string) (fsm.Desired, bool, error) {
	desired, found, err := readApplied(appliedName(dir))
	if found && err == nil {
		return desired, true, nil
	}
	prev, prevFound, prevErr := readApplied(appliedPrevName(dir))
	if !prevFound || prevErr != nil {
		return fsm.Desired{}, false, errors.Join(err, prevErr)
	}
	if !found {
		err = &CorruptError{File: appliedName(dir), Reason: "it is missing, although the previous one exists", Remedy: appliedRemedy}
	}
	return prev, true, err
}

// LoadRunning returns the configuration with the given revision, which a process of this node
// runs. It is one of the last two that Applied saved: the older one if that process has an
// older build, which could not read the newer one. The bool says whether the configuration was
// found.
func LoadRunning(dir string, revision uint64) (fsm.Desired, bool, error) {
	var errs []error
	for _, name := range []string{appliedName(dir), appliedPrevName(dir)} {
		desired, found, err := readApplied(name)
		if err == nil && found && desired.Revision == revision {
			return desired, true, nil
		}
		errs = append(errs, err)
	}
	return fsm.Desired{}, false, errors.Join(errs...)
}

func readApplied(name string) (fsm.Desired, bool, error) {
	data, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return fsm.Desired{}, false, nil
	}
	if err != nil {
		return fsm.Desired{}, true, fmt.Errorf("read the applied configuration: %w", err)
	}
	desired, err := decodeApplied(data)
	if _, ok := errors.AsType[*newerError](err); ok {
		return fsm.Desired{}, true, fmt.Errorf("upgrade this node: a newer build of pharos wrote %s: %w", name, err)
	}
	if err != nil {
		return fsm.Desired{}, true, &CorruptError{File: name, Reason: err.Error(), Remedy: appliedRemedy}
	}
	return desired, true, nil
}

// newerError is the error for an undamaged file that a newer build wrote and this build cannot
// read.
type newerError struct {
	revision uint64 // 0 if unknown
	err      error
}

func (e *newerError) Error() string { return e.err.Error() }

func newerApplied(body []byte, err error) error {
	var d struct {
		Revision uint64 `json:"revision"`
	}
	_ = json.Unmarshal(body, &d) // a later format may have no revision
	return &newerError{revision: d.Revision, err: err}
}

func decodeApplied(data []byte) (fsm.Desired, error) {
	var f appliedFile
	if err := json.Unmarshal(data, &f); err != nil {
		return fsm.Desired{}, err
	}
	body := f.Desired
	switch f.Format {
	case 1:
		body = f.Snapshot
	case appliedFormat, sealedFormat, inheritingFormat:
	default:
		err := fmt.Errorf("format %d is unknown", f.Format)
		if f.Format > inheritingFormat {
			err = newerApplied(body, err)
		}
		return fsm.Desired{}, err
	}
	if sum := sha256.Sum256(body); hex.EncodeToString(sum[:]) != f.SHA256 {
		return fsm.Desired{}, errChecksum
	}
	if f.Format == 1 {
		var snap config.Snapshot
		err := json.Unmarshal(body, &snap)
		return fsm.FromSnapshot(snap), err
	}
	var desired fsm.Desired
	if err := json.Unmarshal(body, &desired); err != nil {
		return fsm.Desired{}, newerApplied(body, err) // the checksum matches, so the file is not damaged
	}
	return desired, nil
}
