package accesslog

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/observe/recent"
)

const (
	// bufferSize is the number of bytes that a Buffer collects before it passes them to
	// the Log. Each time, a thread has to wake up. With a quarter of this size, a small request
	// took 4 % more CPU time.
	bufferSize = 128 << 10
	// firstSize is the room of a new buffer. Only those of busy listeners grow.
	firstSize = 36 << 10
	// waiting is how many full buffers may wait for a sink.
	waiting = 64
	// patience is the timeout of a write to something that nobody reads. After it, the sink
	// checks whether it should end, and tries again if not.
	patience = time.Second
)

// Log passes records to its sinks, such as a file. Each sink has a queue of its own, so a slow one
// delays neither traffic nor the others. Make it with [New] or [Open], and run it.
type Log struct {
	// Node is the name of this node, for lines that have it. Set it before the log is used.
	Node string
	// Recent also gets the records, unless it is nil. Set it before the log is used.
	Recent *recent.Store

	feeds []*feed
	timed bool // a sink needs the time of each line
	spare chan *block
}

// New returns a Log that writes to out.
func New(out io.Writer) *Log {
	l := &Log{spare: make(chan *block, waiting)}
	l.add("file", &file{out: out, space: spaceOf})
	return l
}

// Open returns a Log that appends to the file at path, within limits. If the file is moved
// away or removed, as logrotate does, the log creates a new one within a second. An empty path is
// for a log that has only other sinks.
func Open(path string, limits Limits) (*Log, error) {
	l := &Log{spare: make(chan *block, waiting)}
	if path == "" {
		return l, nil
	}
	f := &file{path: path, old: archive{limits: limits}, space: spaceOf}
	if err := f.open(); err != nil {
		return nil, err
	}
	name := "file"
	if standard[path] > 0 {
		name = "stdout"
	}
	l.add(name, f)
	return l, nil
}

// add adds a sink. It must be called before Buffer and Run.
func (l *Log) add(name string, to sink) *feed {
	f := &feed{name: name, to: to, full: make(chan *block, waiting), spare: l.spare}
	l.feeds = append(l.feeds, f)
	return f
}

// Run writes the records from all Buffers until ctx ends, and then those that were passed
// on before. It logs when a sink begins to drop lines, and when it has ceased to.
func (l *Log) Run(ctx context.Context, logger *slog.Logger) {
	if len(l.feeds) == 0 {
		return
	}
	var feeds sync.WaitGroup
	for _, f := range l.feeds {
		feeds.Go(func() { f.run(ctx, logger) })
	}
	look := time.NewTimer(time.Second)
	defer look.Stop()
	for {
		select {
		case <-look.C:
			look.Reset(clock.UntilNext(time.Second))
		case <-ctx.Done():
			feeds.Wait()
			for _, f := range l.feeds {
				f.tell(logger, time.Now())
			}
			return
		}
		for _, f := range l.feeds {
			f.tell(logger, time.Now())
		}
	}
}

// SinkStatus is what became of the lines for one sink.
type SinkStatus struct {
	Sink    string // file, stdout, syslog or journald
	Dropped uint64 // number of lines that the sink did not get
	// Trouble says why lines are being dropped, and how many were since that began, or why lines wait.
	// It is empty if the sink gets all lines.
	Trouble string
}

// Status returns the state of each sink. l may be nil.
func (l *Log) Status() []SinkStatus {
	if l == nil {
		return nil
	}
	all := make([]SinkStatus, 0, len(l.feeds))
	for _, f := range l.feeds {
		all = append(all, SinkStatus{Sink: f.name, Dropped: f.dropped.Load(), Trouble: f.trouble()})
	}
	return all
}

// block is a number of whole lines on their way to the sinks.
type block struct {
	text   []byte
	times  []time.Time // This has the time of each line, if a sink needs the times.
	lines  uint64
	json   bool         // the last line is JSON
	notice bool         // it has only the line about dropped lines, whose own loss is not counted
	users  atomic.Int32 // sinks that have not written it yet
}

// Buffer collects the records of one goroutine. It must not be shared.
type Buffer struct {
	log    *Log
	b      *block         // nil: there are no records
	recent *recent.Writer // nil: the log keeps no requests
}

// Buffer returns a new Buffer for the log.
func (l *Log) Buffer() *Buffer {
	if l.Recent == nil {
		return &Buffer{log: l}
	}
	return &Buffer{log: l, recent: l.Recent.Writer()}
}

// Add adds a record, and passes the collected ones to the log when the buffer is full.
func (b *Buffer) Add(r *Record) {
	if b.recent != nil {
		keep(b.recent, r)
	}
	if len(b.log.feeds) == 0 {
		return
	}
	if b.b == nil {
		select {
		case b.b = <-b.log.spare:
		default:
			b.b = &block{text: make([]byte, 0, firstSize)}
		}
	}
	to := b.b
	if r.Format == nil {
		to.text = Append(to.text, r)
	} else {
		r.Node = b.log.Node
		to.text = r.Format.Append(to.text, r)
	}
	to.lines++
	to.json = r.Format.json()
	if b.log.timed {
		to.times = append(to.times, r.At)
	}
	if len(to.text) >= bufferSize {
		b.send()
	}
}

// Empty reports whether the buffer has no records.
func (b *Buffer) Empty() bool { return b.b == nil && (b.recent == nil || b.recent.Flushed()) }

// Flush passes the collected records to the log. It never waits for a sink: one that is too slow
// does not get them.
func (b *Buffer) Flush() {
	if b.recent != nil {
		b.recent.Flush()
	}
	if b.b != nil {
		b.send()
	}
}

func (b *Buffer) send() {
	to := b.b
	b.b = nil
	to.users.Store(int32(len(b.log.feeds)))
	for _, f := range b.log.feeds {
		select {
		case f.full <- to:
		default:
			f.dropped.Add(to.lines)
			f.release(to)
		}
	}
}
