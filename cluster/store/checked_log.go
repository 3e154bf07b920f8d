package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// checkedLog is a layer between raft and the bolt file. It adds a checksum to each entry, since bolt
// stores none. It also prevents raft from panicking on disk errors, since a panic would stop
// the node from serving traffic.
type checkedLog struct {
	logs   raft.LogStore
	stable raft.StableStore
	file   string
	logger *slog.Logger
	// fail is called with the error that makes this log unusable. It must not wait for raft.
	fail   func(error)
	closed chan struct{} // closed when the store shuts down; then Set stops retrying
	armed  atomic.Bool   // true once raft runs; then broken may end its goroutines
	// released is true once the file is closed. Errors from it are then no sign of damage.
	released atomic.Bool
	newest   newestConfiguration
	outlook  outlookCache
	hang     hang
	idle     *idlePacer
	setTook  atomic.Int64 // The last successful write of a term or a vote took this many nanoseconds.

	mu    sync.Mutex
	fault error // error of the last write, nil if it succeeded
}

const retryEvery = 250 * time.Millisecond

var (
	castagnoli  = crc32.MakeTable(crc32.Castagnoli)
	errChecksum = errors.New("checksum mismatch")
)

// seal returns the checksum of an entry, over its index, term, type and data.
func seal(l *raft.Log) []byte {
	var head [17]byte
	binary.BigEndian.PutUint64(head[0:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	sum := crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, l.Data)
	return binary.BigEndian.AppendUint32(nil, sum)
}

// lastFault returns the error of the last write, or nil if it succeeded.
func (g *checkedLog) lastFault() error {
	if g.hang.any() {
		return &StorageError{File: g.file, Err: ErrHung}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.fault
}

// wrote records the result of a write. It logs the first error, and the first success after an
// error.
func (g *checkedLog) wrote(err error) error {
	if g.released.Load() {
		return err
	}
	g.mu.Lock()
	before := g.fault
	if err != nil {
		err = &StorageError{File: g.file, Err: err}
	}
	g.fault = err
	g.mu.Unlock()
	switch {
	case err != nil && before == nil:
		g.logger.Error("cannot write the raft log", "file", g.file, "error", errors.Unwrap(err))
	case err == nil && before != nil:
		g.logger.Info("the raft log can be written again", "file", g.file)
	}
	return err
}

// broken ends the calling raft goroutine, because raft would panic without the entry that
// cannot be read. The deferred calls of the goroutine still run.
func (g *checkedLog) broken(err error) {
	if g.armed.Load() {
		if !g.released.Load() {
			g.fail(err)
		}
		runtime.Goexit()
	}
}

func (g *checkedLog) FirstIndex() (uint64, error) { return g.logs.FirstIndex() }
func (g *checkedLog) LastIndex() (uint64, error)  { return g.logs.LastIndex() }

// read fetches an entry and verifies its checksum.
func (g *checkedLog) read(index uint64, l *raft.Log) error {
	if err := g.logs.GetLog(index, l); err != nil {
		return err
	}
	if l.Index != index || string(seal(l)) != string(l.Extensions) {
		return fmt.Errorf("entry %d: %w", index, errChecksum)
	}
	l.Extensions = nil
	return nil
}

// GetLog returns an entry only if its checksum is correct.
func (g *checkedLog) GetLog(index uint64, l *raft.Log) error {
	err := g.read(index, l)
	if err != nil && !errors.Is(err, raft.ErrLogNotFound) {
		err = corrupt(g.file, err.Error())
		g.broken(err)
	}
	return err
}

func (g *checkedLog) StoreLog(l *raft.Log) error { return g.StoreLogs([]*raft.Log{l}) }

func (g *checkedLog) StoreLogs(logs []*raft.Log) error {
	defer g.idle.wake() // Raft sends the entries next, however long the disk has taken.
	sealed := make([]*raft.Log, len(logs))
	for i, l := range logs {
		c := *l
		c.Extensions = seal(l)
		sealed[i] = &c
	}
	err := g.hang.watch(func() error { return g.logs.StoreLogs(sealed) })
	g.newest.stored(logs, err)
	return g.wrote(err)
}

func (g *checkedLog) DeleteRange(first, last uint64) error {
	defer g.newest.deleted(last)
	return g.wrote(g.hang.watch(func() error { return g.logs.DeleteRange(first, last) }))
}

// Set stores a term or a vote. Raft panics if it cannot store its term, so on a full disk Set
// waits until there is space. Meanwhile the node takes no part in elections, as safety
// requires, but it still serves traffic.
func (g *checkedLog) Set(key, value []byte) error {
	sealed := binary.BigEndian.AppendUint32(append([]byte(nil), value...), sealValue(key, value))
	for {
		began := time.Now()
		if g.wrote(g.hang.watch(func() error { return g.stable.Set(key, sealed) })) == nil {
			g.setTook.Store(int64(time.Since(began)))
			return nil
		}
		select {
		case <-time.After(retryEvery):
		case <-g.closed:
			runtime.Goexit()
		}
	}
}

func sealValue(key, value []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, value)
}

// Get fetches a value and verifies its checksum.
func (g *checkedLog) Get(key []byte) ([]byte, error) {
	sealed, err := g.stable.Get(key)
	if err != nil {
		return nil, err // raft recognizes "not found" by its text
	}
	n := len(sealed) - 4
	if n < 0 || binary.BigEndian.Uint32(sealed[n:]) != sealValue(key, sealed[:n]) {
		return nil, fmt.Errorf("%s: %w", key, errChecksum)
	}
	return sealed[:n], nil
}

func (g *checkedLog) SetUint64(key []byte, value uint64) error {
	return g.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

func (g *checkedLog) GetUint64(key []byte) (uint64, error) {
	value, err := g.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%s: %d bytes, want 8", key, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}
