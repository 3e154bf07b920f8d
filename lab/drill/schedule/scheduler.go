package schedule

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/lab/wait"
)

const (
	// lookEvery is how often the schedule is read. Others may change the schedule, or set the clock.
	lookEvery = time.Minute
	// againAfter is how long a drill waits after a precondition has refused it, if its window allows another try.
	againAfter = 5 * time.Minute

	// A report is sent to a webhook up to tellTries times, until one try succeeds. The pause between tries begins at firstPause and
	// doubles each time, which takes nine minutes in all.
	tellTries  = 10
	firstPause = time.Second
	tellLimit  = 10 * time.Second // This is the timeout of one try.
)

// Scheduler carries out a schedule.
type Scheduler struct {
	Book *Book
	// Run runs a drill. If ctx ends, it reverts what is broken, and returns.
	Run func(ctx context.Context, d Drill) Report
	// Tell sends a report to the webhook of a drill, once.
	Tell   func(ctx context.Context, d Drill, r Report) error
	Logger *slog.Logger

	telling sync.WaitGroup
	// settled has the last planned time of each drill that this process has dealt with. It counts if the book
	// cannot be written.
	settled map[string]time.Time
}

// Serve carries out the schedule until ctx ends. A drill that began has ended then. If another process carries the
// schedule out, the error is ErrServed.
func (k *Scheduler) Serve(ctx context.Context) error {
	if err := os.MkdirAll(k.Book.dir, 0o700); err != nil {
		return fmt.Errorf("make a directory for the schedule of drills: %w", err)
	}
	unlock, err := k.Book.lock(serving, false)
	if err != nil {
		return err
	}
	defer unlock()
	defer k.telling.Wait()
	drills, err := k.Book.Drills()
	if err != nil {
		return err
	}
	for _, d := range drills {
		switch {
		case d.Running != nil:
			k.Done(ctx, d, Report{
				Schema: 1, Schedule: d.Name, Drill: d.Drill, Outcome: Unfinished, Due: d.Running, Ended: time.Now(),
				Reason: "The process that ran the drill exited before the drill finished. The nodes revert their faults automatically.",
			})
		case d.Last != nil && d.Told == "" && d.Webhook != "": // the last process ended before it was told
			k.telling.Go(func() { k.tell(ctx, d, *d.Last) })
		}
	}
	again := map[string]time.Time{} // when a drill is tried again that was refused
	trouble := ""
	for ctx.Err() == nil {
		next := time.Now().Add(lookEvery)
		drills, err := k.Book.Drills()
		if err != nil && err.Error() != trouble {
			trouble = err.Error()
			k.Logger.Error("the schedule of drills cannot run", "error", err)
		}
		for _, d := range drills {
			if at := k.settle(ctx, d, again); at.Before(next) {
				next = at
			}
		}
		_ = wait.Pause(ctx, time.Until(next))
	}
	return nil
}

// settle runs a drill if it is due, and says when to look at it again.
func (k *Scheduler) settle(ctx context.Context, d Drill, again map[string]time.Time) time.Time {
	if at := k.settled[d.Name]; at.After(d.Settled) {
		d.Settled = at
	}
	due, err := d.Next()
	if err != nil {
		k.Logger.Error("a scheduled drill cannot run", "schedule", d.Name, "error", err)
		return time.Now().Add(lookEvery)
	}
	now := time.Now()
	if due.After(now) || ctx.Err() != nil {
		return due
	}
	ends := due.Add(d.Window())
	if refused, ok := again[d.Name]; ok && refused.After(now) {
		return refused
	}
	if now.After(ends) {
		delete(again, d.Name)
		k.Done(ctx, d, missed(d, due, now))
		return now
	}
	// A drill runs only if that can be noted. Otherwise it could run again and again.
	if err := k.note(d.Name, func(noted *Drill) { noted.Running = &due }); err != nil {
		return now.Add(lookEvery)
	}
	r := k.Run(ctx, d)
	r.Due = &due
	if at := time.Now().Add(againAfter); r.Outcome == Skipped && !at.After(ends) && ctx.Err() == nil {
		k.Logger.Warn("a drill was refused and will be retried", "schedule", d.Name, "reason", r.Reason, "at", at.Format(time.TimeOnly))
		if k.note(d.Name, func(noted *Drill) { noted.Running = nil }) == nil {
			again[d.Name] = at
			return at
		}
	}
	delete(again, d.Name)
	k.Done(ctx, d, r)
	return time.Now()
}

// missed returns the report of all planned times whose window is over. due is the first of them.
func missed(d Drill, due, now time.Time) Report {
	first, count := due, 1
	for {
		at := d
		at.Settled = due
		next, err := at.Next()
		if err != nil || !next.Add(d.Window()).Before(now) {
			break
		}
		due = next
		count++
	}
	reason := "No process ran the schedule on this machine at that time."
	if count > 1 {
		reason = fmt.Sprintf("No process ran the schedule on this machine at that time. %d earlier runs were also missed, starting at %s.", count-1, first.Format(time.RFC3339))
	}
	return Report{Schema: 1, Schedule: d.Name, Drill: d.Drill, Outcome: Missed, Reason: reason, Due: &due, Ended: now}
}

// Done notes the report of a drill in the book, and begins to tell the webhook. Wait returns when that has ended.
func (k *Scheduler) Done(ctx context.Context, d Drill, r Report) {
	level := slog.LevelInfo
	if r.Outcome != Passed || r.Trend != nil && r.Trend.Slower {
		level = slog.LevelWarn
	}
	k.Logger.Log(ctx, level, "a scheduled drill finished", "schedule", d.Name, "drill", d.Drill, "outcome", string(r.Outcome), "reason", r.Reason)
	if r.Due != nil {
		if k.settled == nil {
			k.settled = map[string]time.Time{}
		}
		k.settled[d.Name] = *r.Due
	}
	_ = k.note(d.Name, func(noted *Drill) {
		noted.Last, noted.Told = &r, ""
		if r.Due != nil { // otherwise somebody ran it by hand, perhaps while the planned one runs
			noted.Settled, noted.Running = *r.Due, nil
		}
	})
	if d.Webhook != "" {
		k.telling.Go(func() { k.tell(ctx, d, r) })
	}
}

// Wait waits until webhooks were told, or cannot be.
func (k *Scheduler) Wait() { k.telling.Wait() }

// note changes an entry of the book, if it is still there. It logs the error.
func (k *Scheduler) note(name string, change func(*Drill)) error {
	err := k.Book.Change(func(drills []Drill) ([]Drill, error) {
		if i := slices.IndexFunc(drills, func(d Drill) bool { return d.Name == name }); i >= 0 {
			change(&drills[i])
		}
		return drills, nil
	})
	if err != nil {
		k.Logger.Error("the state of a drill cannot be saved", "schedule", name, "error", err)
	}
	return err
}

// tell sends a report to the webhook until that succeeds. If ctx ends before, the next process goes on.
func (k *Scheduler) tell(ctx context.Context, d Drill, r Report) {
	outcome := told
	pause := firstPause
	for try := 1; ; try++ {
		limited, cancel := context.WithTimeout(ctx, tellLimit)
		err := k.Tell(limited, d, r)
		cancel()
		if err == nil {
			break
		}
		if try == tellTries {
			k.Logger.Error("the report of a drill could not be sent to its webhook", "schedule", d.Name, "tries", try, "error", err)
			outcome = err.Error()
			break
		}
		k.Logger.Warn("could not send the drill report to its webhook; retrying", "schedule", d.Name, "error", err)
		if wait.Pause(ctx, pause+rand.N(pause/4)) != nil {
			return
		}
		pause *= 2
	}
	_ = k.note(d.Name, func(noted *Drill) {
		if noted.Last != nil && noted.Last.Ended.Equal(r.Ended) {
			noted.Told = outcome
		}
	})
}
