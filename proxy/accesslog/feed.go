package accesslog

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/pharos-lb/pharos/proxy/clock"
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
	fault   atomic.Pointer[string] // This says why the sink does not work. It is nil if the sink works or is only too slow.
	said    uint64                 // value of dropped at the last line about it
	json    bool                   // the last line was JSON

	dropping atomic.Pointer[dropping] // nil: no lines are being dropped
	seen     uint64                   // value of dropped at the last call of tell
}

// dropping is a time in which a sink does not get all lines.
type dropping struct {
	before uint64    // value of dropped when it began
	last   time.Time // when the last lines were found dropped
}

// run brings lines to the sink until ctx ends, and then those that wait.
func (f *feed) run(ctx context.Context, logger *slog.Logger) {
	defer f.to.close()
	look := time.NewTimer(time.Second)
	defer look.Stop()
	well := true
	note := func(dropped uint64, err error) {
		f.dropped.Add(dropped)
		if err == nil {
			f.fault.Store(nil)
			well = true
			return
		}
		f.ill(err)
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
			if err := f.to.look(ctx, logger); err != nil {
				note(0, err)
				continue
			}
			note(0, f.confess(ctx))
		case <-ctx.Done():
			for {
				select {
				case b := <-f.full:
					note(f.write(ctx, b))
					continue
				default:
				}
				return
			}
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
	dropped, err := f.to.write(ctx, &block{text: line, times: []time.Time{now}, lines: 1, json: true})
	if dropped == 0 {
		f.said = n
	}
	return err
}

// tell logs when lines begin to be dropped, and when that has ended. It is called once a second, by
// another goroutine than run, which may be blocked.
func (f *feed) tell(logger *slog.Logger, now time.Time) {
	n, fault, d := f.dropped.Load(), f.fault.Load(), f.dropping.Load()
	switch {
	case n > f.seen && d == nil:
		d = &dropping{before: f.seen, last: now}
		f.dropping.Store(d)
		logger.Error("lines of the access log are dropped", "sink", f.name, "reason", reasonOf(fault))
	case n > f.seen:
		f.dropping.Store(&dropping{before: d.before, last: now})
	case d != nil && fault == nil && now.Sub(d.last) >= calm:
		f.dropping.Store(nil)
		logger.Info("lines of the access log are no longer dropped", "sink", f.name, "dropped", n-d.before)
	}
	f.seen = n
}

func reasonOf(fault *string) string {
	if fault == nil {
		return "it is too slow"
	}
	return *fault
}

// trouble says why lines are being dropped.
func (f *feed) trouble() string {
	d := f.dropping.Load()
	if d == nil {
		return ""
	}
	return fmt.Sprintf("access log, %s: %d lines were dropped: %s", f.name, f.dropped.Load()-d.before, reasonOf(f.fault.Load()))
}

// ill notes why a sink does not work that tries again by itself.
func (f *feed) ill(err error) {
	text := err.Error()
	f.fault.Store(&text)
}
