// Package follow runs a prober ("pharos drill probe") on the client's machine, and reads its
// record while it is written. So drills and benchmarks can wait for a result of the probes.
package follow

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// Prober is a running or ended prober.
type Prober struct {
	*Process

	mu     sync.Mutex
	record Record
	news   chan struct{} // closed and replaced with each probe
}

// Record is the record of a prober so far.
type Record struct {
	Begin  *record.Begin // nil: not yet
	End    *record.End   // nil: the prober has not ended, or not in order
	Probes []record.Probe
	Held   []record.Held
}

// Start starts the command of a prober. It ends with ctx, or when Stop is called.
func Start(ctx context.Context, cmd *exec.Cmd) (*Prober, error) {
	p := &Prober{news: make(chan struct{})}
	var err error
	p.Process, err = Run(ctx, cmd, "the probes", func(out io.Reader) error { return record.Read(out, p.take) })
	if err != nil {
		return nil, err
	}
	return p, nil
}

func (p *Prober) take(l record.Line) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case l.Begin != nil:
		p.record.Begin = l.Begin
	case l.End != nil:
		p.record.End = l.End
	case l.Held != nil:
		p.record.Held = append(p.record.Held, *l.Held)
	case l.Probe != nil:
		p.record.Probes = append(p.record.Probes, *l.Probe)
		close(p.news)
		p.news = make(chan struct{})
	}
	return nil
}

// Migrate tells the prober to move its held HTTP/3 connections to other source ports.
func (p *Prober) Migrate() error {
	_, err := io.WriteString(p.stdin, record.Migrate+"\n")
	return err
}

// AwaitFirst waits until a probe was answered.
func (p *Prober) AwaitFirst(ctx context.Context) error {
	return p.AwaitRun(ctx, time.Time{}, 1, Answered)
}

// Answered reports whether a probe was answered, by any node.
func Answered(probe record.Probe) bool { return probe.Outcome == record.OK }

// AwaitRun waits for this number of matching probes that were due one after the other, after
// since. All probes between them must have ended and must match, too.
func (p *Prober) AwaitRun(ctx context.Context, since time.Time, length int, match func(record.Probe) bool) error {
	r := run{since: since, length: length, match: match}
	seen := 0
	for {
		p.mu.Lock()
		fresh, news, last := p.record.Probes[seen:], p.news, p.last()
		p.mu.Unlock()
		seen += len(fresh)
		if r.add(fresh) {
			return nil
		}
		select {
		case <-news:
		case <-p.Done():
			p.mu.Lock()
			err, more := p.Err(), len(p.record.Probes) > seen
			p.mu.Unlock()
			switch {
			case more:
			case err != nil:
				return err
			default:
				return fmt.Errorf("the prober stopped while waiting for %s", r.wanted())
			}
		case <-ctx.Done():
			return fmt.Errorf("timed out waiting for %s (%s): %w", r.wanted(), last, context.Cause(ctx))
		}
	}
}

// last returns the result of the last probe as text. The caller holds mu.
func (p *Prober) last() string {
	n := len(p.record.Probes)
	if n == 0 {
		return "no probe has ended yet"
	}
	l := p.record.Probes[n-1]
	return strings.TrimSuffix(fmt.Sprintf("the last of %d probes: %s while %s: %s", n, l.Outcome, l.Stage, l.Detail), ": ")
}

// Record returns the record so far. The caller must not change it.
func (p *Prober) Record() Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

// run searches for a number of matching probes that were due directly one after the other.
type run struct {
	since  time.Time // earlier probes do not count
	length int
	match  func(record.Probe) bool

	ended map[int]bool // It says whether a probe matches, by sequence number. It has only the ended probes after next.
	next  int          // sequence number of the first probe that has not ended
	so    int          // number of matching probes directly before next
}

// add adds probes, in the order in which they have ended, and reports whether the run is
// complete.
func (r *run) add(probes []record.Probe) bool {
	if r.ended == nil {
		r.ended = map[int]bool{}
	}
	for _, p := range probes {
		r.ended[p.Sequence] = (r.since.IsZero() || p.Scheduled >= r.since.UnixNano()) && r.match(p)
	}
	for {
		matches, ended := r.ended[r.next]
		if !ended {
			return false
		}
		delete(r.ended, r.next)
		r.next++
		if r.so++; !matches {
			r.so = 0
		}
		if r.so >= r.length {
			return true
		}
	}
}

// wanted returns a description for people.
func (r *run) wanted() string {
	if r.length == 1 {
		return "a probe to succeed"
	}
	return fmt.Sprintf("%d probes in a row to succeed", r.length)
}
