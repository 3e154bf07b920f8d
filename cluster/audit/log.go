// Package audit keeps the record of who did what on the nodes of a cluster: changes, refusals
// and logins.
//
// Each node writes its own events to a journal in its data directory, and needs no other node
// for that. It also keeps copies of the other members' journals, so that nothing is lost with a
// node. The package does not know the network: cluster/api carries the records from node to
// node. See DESIGN.md.
package audit

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

const (
	dirName      = "audit" // in the data directory
	journalsName = "journals"
	maxJournals  = 64
	// tendEvery is how often old records are deleted, repeated refusals summed up, and events of
	// this machine's commands taken in.
	tendEvery = 10 * time.Second
	// settleLimit limits how long Settle waits for the disk.
	settleLimit = 500 * time.Millisecond
	// retryAfter is the time after which a disk that failed is tried again.
	retryAfter = time.Second
)

// Limits say how long records are kept. They are for each node's journal. The oldest records go
// when one of the limits is reached: see also Log.thin.
type Limits struct {
	Size int64         // bytes
	Age  time.Duration // A record is kept for this long.
}

// Usual are the limits of a cluster that has set none.
var Usual = Limits{Size: 64 << 20, Age: 365 * 24 * time.Hour}

// Log has the journal of this node and the copies of the others'. Its methods may be called at
// the same time.
type Log struct {
	dir    string // the directory of the journals in the data directory
	node   string
	limits Limits
	logger *slog.Logger

	wake chan struct{} // gets a value when there is something to write

	mu       sync.Mutex
	journals map[string]*journal // by node
	changed  chan struct{}       // closed at the next change: a new record, or one that is now on disk or on another node
	trouble  map[string]error    // by node, why its journal cannot be read or written
	copies   Position            // by other node, the newest record of this node that it has confirmed
	refusals refusalLimiter
	visits   map[string]time.Time // by caller and address, the last call
	taken    map[string]bool      // files of Leave that are recorded
	left     []string             // those of them that are to be deleted once their records are on disk
}

// Open finds the journals in a data directory. It starts nothing. If files cannot be read, the
// Log works without them, and Trouble says so.
func Open(dir, node string, limits Limits, logger *slog.Logger) *Log {
	l := &Log{
		dir: filepath.Join(dir, dirName), node: node, limits: limits, logger: logger, wake: make(chan struct{}, 1),
		journals: map[string]*journal{}, changed: make(chan struct{}), trouble: map[string]error{}, copies: Position{}, refusals: refusalLimiter{}, visits: map[string]time.Time{}, taken: map[string]bool{},
	}
	names := []string{node}
	files, _ := os.ReadDir(filepath.Join(l.dir, journalsName)) // if it fails, reading the node's journal does too
	for _, f := range files {
		if f.IsDir() && f.Name() != node {
			names = append(names, f.Name())
		}
	}
	for _, name := range names {
		j, err := openJournal(filepath.Join(l.dir, journalsName, name))
		l.journals[name] = j
		l.note(name, err)
	}
	l.Collect() // before the first event of this process
	return l
}

// note records why a journal cannot be used, or that it can be used again. The caller has the
// lock, unless nobody else knows the Log yet.
func (l *Log) note(node string, err error) {
	before := l.trouble[node]
	switch {
	case err == nil:
		delete(l.trouble, node)
	case before == nil || before.Error() != err.Error():
		l.logger.Error("audit records are only in memory", "of", node, "error", err)
		l.trouble[node] = err
	}
}

// Run writes records to disk until ctx ends, and then the last ones.
func (l *Log) Run(ctx context.Context) {
	tick := time.NewTicker(tendEvery)
	defer tick.Stop()
	l.maintain(time.Now())
	for {
		var retry <-chan time.Time
		if !l.write() {
			retry = time.After(retryAfter)
		}
		select {
		case <-l.wake:
			if retry != nil { // a disk that fails is not tried for each record
				select {
				case <-retry:
				case <-ctx.Done():
				}
			}
		case <-retry:
		case <-tick.C:
			l.maintain(time.Now())
		case <-ctx.Done():
			l.mu.Lock()
			for _, r := range l.refusals.due(time.Time{}) {
				l.append(r)
			}
			l.mu.Unlock()
			l.write()
			return
		}
	}
}

// maintain does what is due from time to time.
func (l *Log) maintain(now time.Time) {
	l.Collect()
	l.mu.Lock()
	journals := maps.Clone(l.journals)
	l.mu.Unlock()
	for node, j := range journals {
		if err := l.thin(j); err != nil {
			l.logger.Warn("the audit records of the busiest owner could not be removed, so the oldest of all are", "of", node, "error", err)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.refusals.due(now) {
		l.append(r)
	}
	maps.DeleteFunc(l.visits, func(_ string, last time.Time) bool { return now.Sub(last) > visitEnds })
	for node, j := range l.journals {
		for _, path := range j.expired(l.limits, now) {
			if err := os.Remove(path); err != nil {
				l.logger.Warn("an old audit file could not be deleted", "of", node, "error", err)
			}
		}
	}
}

// write writes the pending records of all journals. It returns false if the disk failed.
func (l *Log) write() bool {
	whole := true
	l.mu.Lock()
	names, left := slices.Collect(maps.Keys(l.journals)), l.left
	l.left = nil
	l.mu.Unlock()
	for _, node := range names {
		for {
			l.mu.Lock()
			j := l.journals[node]
			if len(j.pending) == 0 {
				l.mu.Unlock()
				break
			}
			to, n := j.next()
			entries := j.pending[:n:n]
			l.mu.Unlock()

			err := write(j.path(to), to, entries)

			l.mu.Lock()
			l.note(node, err)
			if err == nil {
				j.written(to, n)
				l.recordLoss(node, j)
			}
			l.change()
			l.mu.Unlock()
			if err != nil {
				whole = false
				break
			}
		}
	}
	if whole {
		l.discard(left)
	} else {
		l.mu.Lock()
		l.left = append(l.left, left...)
		l.mu.Unlock()
	}
	return whole
}

// recordLoss records that events were lost, once there is room for that. The caller has the lock.
func (l *Log) recordLoss(node string, j *journal) {
	if j.lost == 0 || node != l.node {
		return
	}
	r := Record{Action: "audit", Object: fmt.Sprintf("%d records", j.lost), Outcome: Refused, Reason: "the disk failed or was full for too long, and these records are lost", Count: j.lost}
	j.lost = 0
	l.append(r)
}

// change tells those who wait that there is something new. The caller has the lock.
func (l *Log) change() {
	close(l.changed)
	l.changed = make(chan struct{})
}

// Changed returns a channel that is closed at the next change.
func (l *Log) Changed() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.changed
}

// Add records an event of this node. Refusals that repeat are counted together: see refusalLimiter. It
// does not wait for the disk.
func (l *Log) Add(r Record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if r.Time.IsZero() {
		r.Time = time.Now()
	}
	if r.Outcome == Refused && !l.refusals.allow(r) {
		return
	}
	l.append(r)
}

// append adds a record to this node's journal. The caller has the lock.
func (l *Log) append(r Record) {
	j := l.journals[l.node]
	if r.Time.IsZero() {
		r.Time = time.Now()
	}
	r.Time, r.Node, r.ID = r.Time.UTC(), l.node, max(micros(r.Time), j.last+1)
	line, err := encode(r)
	if err != nil || !j.add(entry{r.ID, line}) {
		j.lost++
		return
	}
	l.change()
	l.wakeWriter()
}

func (l *Log) wakeWriter() {
	select {
	case l.wake <- struct{}{}:
	default: // Run will write everything that there is
	}
}

// Trouble says, by node, why its journal cannot be read or written here. It is empty if all is
// well.
func (l *Log) Trouble() map[string]string {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := map[string]string{}
	for node, err := range l.trouble {
		out[node] = err.Error()
	}
	return out
}

// Position says up to which record something is known of each node.
type Position map[string]uint64

// Known returns the numbers of the newest records.
func (l *Log) Known() Position {
	l.mu.Lock()
	defer l.mu.Unlock()
	p := Position{}
	for node, j := range l.journals {
		p[node] = j.last
	}
	return p
}

// Lines returns the records of a node after a number, as they are in its journal, of about the
// given number of bytes at most.
func (l *Log) Lines(node string, after uint64, most int) ([]byte, error) {
	l.mu.Lock()
	j := l.journals[node]
	if j == nil || j.last <= after {
		l.mu.Unlock()
		return nil, nil
	}
	v := j.view()
	l.mu.Unlock()
	var out []byte
	for i := range v.parts() {
		if v.before(i, after+1) {
			continue
		}
		data, err := v.part(i)
		for line := range bytes.Lines(data) {
			// A damaged line is left out. Its number may be wrong.
			if id, bad := check(bytes.TrimSuffix(line, []byte("\n"))); bad != nil || id <= after {
				continue
			}
			if len(out) > 0 && len(out)+len(line) > most {
				return out, nil
			}
			out = append(out, line...)
		}
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

// Extend adds records of another node to the copy of its journal. Those that it has already are
// left out.
func (l *Log) Extend(node string, lines []byte) error {
	if err := validNode(node); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	j := l.journals[node]
	if j == nil {
		if len(l.journals) >= maxJournals {
			return fmt.Errorf("there are audit records of %d nodes already: delete the directories of nodes that no longer exist in %s, and restart this node", len(l.journals), filepath.Join(l.dir, journalsName))
		}
		j = newJournal(filepath.Join(l.dir, journalsName, node))
		l.journals[node] = j
	}
	added := false
	for line := range bytes.Lines(lines) {
		id, err := check(bytes.TrimSuffix(line, []byte("\n")))
		if err != nil {
			return fmt.Errorf("copy the audit records of %s: %w", node, err)
		}
		if id <= j.last {
			continue
		}
		if !j.add(entry{id, bytes.Clone(line)}) {
			return fmt.Errorf("too many audit records of %s are waiting to be written to disk", node)
		}
		added = true
	}
	if added {
		l.change()
		l.wakeWriter()
	}
	return nil
}

// validNode refuses a name that would not be the name of a directory.
func validNode(name string) error {
	if name == "" || len(name) > maxName || name != filepath.Base(name) || name[0] == '.' {
		return fmt.Errorf("%q is not the name of a node", clip(name, maxName))
	}
	return nil
}
