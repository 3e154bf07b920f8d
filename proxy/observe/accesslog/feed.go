package accesslog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/loop/clock"
)

// sink takes lines. Its methods are called by one goroutine, and may block it.
type sink interface {
	// write writes the lines of a block, and returns how many of them it has dropped. When ctx has
	// ended, it tries only for a moment.
	write(ctx context.Context, b *block) (dropped uint64, err error)
	// look is called once a second. It returns an error if the sink does not work.
	look(ctx context.Context, logger *slog.Logger) error
	// close is called at the end.
	close()
}

// calm is how long no line must have been dropped until a sink counts as complete again.
const calm = 10 * time.Second

// feed brings lines to one sink.
type feed struct {
	name  string
	to    sink
	full  chan *block
	spare chan *block

	dropped atomic.Uint64
	problem atomic.Pointer[string] // This says why the sink does not work. It is nil if the sink works or is only too slow.
	stalled atomic.Bool            // lines wait because of fault
	refusal atomic.Pointer[string] // why lines that were sent did not arrive; tell takes it
	denied  atomic.Pointer[string] // why the node may not open the file that has replaced its own
	said    uint64                 // value of dropped at the last line about it
	json    bool                   // the last line was JSON

	dropping  atomic.Pointer[dropping] // nil: no lines are being dropped
	seen      uint64                   // value of dropped at the last call of tell
	lastStall time.Time                // when tell last found lines waiting
}

// dropping is a time in which a sink does not get all lines.
type dropping struct {
	before uint64    // value of dropped when it began
	last   time.Time // when the last lines were found dropped
	reason *string   // why they were; nil: the sink was too slow
}

// run brings lines to the sink until ctx ends, and then those that wait.
func (f *feed) run(ctx context.Context, logger *slog.Logger) {
	defer f.to.close()
	look := time.NewTimer(time.Second)
	defer look.Stop()
	well := true
	note := func(dropped uint64, err error) {
		f.dropped.Add(dropped)
		f.stalled.Store(false)
		if err == nil {
			f.problem.Store(nil)
			well = true
			return
		}
		f.problem.Store(new(err.Error()))
		if well && dropped == 0 { // otherwise tell says it
			logger.Error("could not write or rotate the access log", "sink", f.name, "error", err)
		}
		well = false
	}
	for {
		select {
		case b := <-f.full:
			note(f.write(ctx, b))
		case <-look.C:
			look.Reset(clock.UntilNext(time.Second))
			err := f.to.look(ctx, logger)
			if errors.Is(err, fs.ErrPermission) {
				f.denied.Store(new(err.Error()))
			} else {
				f.denied.Store(nil)
			}
			if err != nil {
				note(0, err)
				continue
			}
			note(0, f.confess(ctx))
		case <-ctx.Done():
			for len(f.full) > 0 {
				note(f.write(ctx, <-f.full))
			}
			if lost := f.dropped.Load() - f.said; lost > 0 { // The next process counts from 0.
				logger.Error("the access log ends with lines that were dropped", "sink", f.name, "dropped", lost, "reason", reasonOf(f.problem.Load()))
			}
			return
		}
	}
}

func (f *feed) write(ctx context.Context, b *block) (uint64, error) {
	f.json = b.json
	defer f.release(b)
	return f.to.write(ctx, b)
}

// release makes a block free to be used again if no sink needs it any more.
func (f *feed) release(b *block) {
	if b.users.Add(-1) > 0 {
		return
	}
	b.text, b.times, b.lines = b.text[:0], b.times[:0], 0
	select {
	case f.spare <- b:
	default:
	}
}

// confess writes a line about the lines that are missing. Programs that read other formats than JSON
// could not read it.
func (f *feed) confess(ctx context.Context) error {
	n := f.dropped.Load()
	if n == f.said || !f.json {
		return nil
	}
	now := time.Now()
	line := fmt.Appendf(nil, `{"time":"%s","dropped_lines":%d}`+"\n", now.UTC().Format(timeFormat), n-f.said)
	dropped, err := f.to.write(ctx, &block{text: line, times: []time.Time{now}, lines: 1, json: true, notice: true})
	if dropped == 0 {
		f.said = n
	}
	return err
}

// tell logs when lines begin to be dropped, and when that has ended. It is called once a second, by
// another goroutine than run, which may be blocked.
func (f *feed) tell(logger *slog.Logger, now time.Time) {
	n, problem, d := f.dropped.Load(), f.problem.Load(), f.dropping.Load()
	if problem != nil && f.stalled.Load() {
		if now.Sub(f.lastStall) >= calm {
			logger.Warn("lines of the access log are waiting to be sent", "sink", f.name, "reason", *problem)
		}
		f.lastStall = now
	}
	switch {
	case n > f.seen && d == nil:
		d = &dropping{before: f.seen, last: now, reason: cmp.Or(f.refusal.Swap(nil), problem)}
		f.dropping.Store(d)
		logger.Error("lines of the access log are dropped", "sink", f.name, "reason", reasonOf(d.reason))
	case n > f.seen:
		f.dropping.Store(&dropping{before: d.before, last: now, reason: cmp.Or(f.refusal.Swap(nil), problem)})
	case d != nil && problem == nil && now.Sub(d.last) >= calm:
		f.dropping.Store(nil)
		logger.Info("lines of the access log are no longer dropped", "sink", f.name, "dropped", n-d.before)
	}
	f.seen = n
}

func reasonOf(problem *string) string {
	if problem == nil {
		return "it is too slow"
	}
	return *problem
}

// trouble says why lines are being dropped, or wait.
func (f *feed) trouble() string {
	d, problem := f.dropping.Load(), f.problem.Load()
	switch {
	case d != nil:
		return fmt.Sprintf("access log, %s: %d lines were dropped: %s", f.name, f.dropped.Load()-d.before, reasonOf(cmp.Or(problem, d.reason)))
	case problem != nil && f.stalled.Load():
		return fmt.Sprintf("access log, %s: lines are waiting to be sent: %s", f.name, *problem)
	}
	if denied := f.denied.Load(); denied != nil {
		return fmt.Sprintf("access log, %s: %s: give the file and its directory to the node's user, also in logrotate's \"create\"", f.name, *denied)
	}
	return ""
}

// stall notes why lines wait for a sink that keeps trying to write them.
func (f *feed) stall(err error) {
	f.problem.Store(new(err.Error()))
	f.stalled.Store(true)
}

// lose counts lines that were written, and that the receiver has then refused.
func (f *feed) lose(lines uint64, why error) {
	f.refusal.Store(new(why.Error()))
	f.dropped.Add(lines)
}
