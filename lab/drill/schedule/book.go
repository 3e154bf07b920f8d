// Package schedule carries out drills each week, on the machine from which clients are watched. The schedule
// and what became of each drill are in one file there.
package schedule

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/lab/report"
)

// Drill is a drill that runs each week.
type Drill struct {
	// Name is the name of this entry of the schedule.
	Name string `json:"name"`
	// Drill is the name of the drill.
	Drill string `json:"drill"`
	// Weekly is when it begins, such as "Tue 03:00".
	Weekly string `json:"weekly"`
	// Zone is the time zone of that, such as Europe/Berlin.
	Zone string `json:"zone"`
	// WindowSeconds is how much later it may still begin.
	WindowSeconds int `json:"window_seconds"`
	// Arguments are those of "pharos drill run", after the drill's name.
	Arguments []string `json:"arguments"`
	// History is the directory for the drill's reports. It is empty if they are not kept.
	History string `json:"history,omitempty"`
	// Webhook is the URL that gets a Report of each drill.
	Webhook string `json:"webhook,omitempty"`
	// SecretFile has the key that signs what the webhook gets.
	SecretFile string `json:"webhook_secret_file,omitempty"`
	// Settled is the last time of the schedule that was dealt with. At first, it is when the entry was made.
	Settled time.Time `json:"settled"`
	// Running is the planned time of the run that has begun; absent: none has.
	Running *time.Time `json:"running,omitempty"`
	// Last is the report of the last run.
	Last *Report `json:"last,omitempty"`
	// Told is what became of the last report at the webhook: told, or the reason why it could not be told. It is
	// empty as long as that is tried.
	Told string `json:"told,omitempty"`
}

const told = "told"

// Failure returns why the webhook did not get the last report. It is empty if it did, or may still get it.
func (d Drill) Failure() string {
	if d.Told == told {
		return ""
	}
	return d.Told
}

// Window returns how much later than planned the drill may still begin.
func (d Drill) Window() time.Duration { return time.Duration(d.WindowSeconds) * time.Second }

// Next returns when the drill is due: the first planned time that was not dealt with yet.
func (d Drill) Next() (time.Time, error) {
	w, err := ParseWeekly(d.Weekly, d.Zone)
	if err != nil {
		return time.Time{}, fmt.Errorf("%s: %w", d.Name, err)
	}
	return w.Next(d.Settled), nil
}

// Outcome is what became of a drill.
type Outcome string

// The outcomes.
const (
	Passed     Outcome = "passed"     // it is valid, and every limit holds
	Failed     Outcome = "failed"     // a limit is broken, or the drill ended early since too much was lost
	Invalid    Outcome = "invalid"    // it shows nothing
	Skipped    Outcome = "skipped"    // a precondition has refused it, or it could not begin; nothing was broken
	Missed     Outcome = "missed"     // nobody carried out the schedule at that time
	Unfinished Outcome = "unfinished" // it began, and did not end in order; what was broken is reverted
)

// Report is what a webhook gets, and what "pharos drill schedule run -o json" writes. Fields are only ever added.
type Report struct {
	// Schema is 1.
	Schema int `json:"schema"`
	// Schedule is the name in the schedule.
	Schedule string `json:"schedule"`
	// Drill is the name of the drill.
	Drill string `json:"drill"`
	// Outcome is passed, failed, invalid, skipped, missed or unfinished.
	Outcome Outcome `json:"outcome"`
	// Reason says it in a sentence.
	Reason string `json:"reason"`
	// Due is when the drill was planned; absent: somebody ran it by hand.
	Due *time.Time `json:"due,omitempty"`
	// Ended is when this was known.
	Ended time.Time `json:"ended"`
	// Environment is the cluster or lab.
	Site string `json:"site,omitempty"`
	// Node is what was broken.
	Node string `json:"node,omitempty"`
	// FailoverMS is the longest time in which clients had failures; absent, as the next two: the drill shows nothing.
	FailoverMS *float64 `json:"failover_ms,omitempty"`
	// Lost counts the requests that clients have lost.
	Lost *int `json:"lost_requests,omitempty"`
	// Sent counts all requests.
	Sent *int `json:"sent_requests,omitempty"`
	// History is the name of the whole report in "pharos drill history".
	History string `json:"history_id,omitempty"`
	// Trend compares FailoverMS with earlier runs; absent: there are none.
	Trend *report.Trend `json:"trend,omitempty"`
	// Warning says in a sentence that failover has become slower; absent: it has not, or that may be chance.
	Warning string `json:"warning,omitempty"`
}

// Book is the file with the schedule.
type Book struct{ dir string }

// Open returns the book in a directory, which need not exist yet.
func Open(dir string) *Book { return &Book{dir} }

func (b *Book) file() string { return filepath.Join(b.dir, "schedule.json") }

// contents is the form of the file.
type contents struct {
	Schema int     `json:"schema"` // 1
	Drills []Drill `json:"drills"`
}

// Drills returns the schedule, by name.
func (b *Book) Drills() ([]Drill, error) {
	data, err := os.ReadFile(b.file())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the schedule of drills: %w", err)
	}
	var c contents
	if err := json.Unmarshal(data, &c); err != nil {
		return nil, fmt.Errorf("read the schedule of drills: %s is damaged: %w: remove it, and add the drills again", b.file(), err)
	}
	if c.Schema != 1 {
		return nil, fmt.Errorf("read the schedule of drills: %s has format %d, but this version reads only format 1: use a newer version of pharos", b.file(), c.Schema)
	}
	return c.Drills, nil
}

// Change replaces the schedule by what change makes of it. If change returns an error, nothing is changed.
func (b *Book) Change(change func([]Drill) ([]Drill, error)) error {
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return fmt.Errorf("make a directory for the schedule of drills: %w", err)
	}
	unlock, err := b.lock("schedule.lock", true)
	if err != nil {
		return err
	}
	defer unlock()
	drills, err := b.Drills()
	if err != nil {
		return err
	}
	if drills, err = change(drills); err != nil {
		return err
	}
	slices.SortFunc(drills, func(x, y Drill) int { return strings.Compare(x.Name, y.Name) })
	data, err := json.MarshalIndent(contents{1, drills}, "", "  ")
	if err == nil {
		err = atomicfile.Write(b.file(), append(data, '\n'), 0o600) // The URL of a webhook may have a secret.
	}
	if err != nil {
		return fmt.Errorf("write the schedule of drills: %w", err)
	}
	return nil
}

// ErrServed means that another process carries out the schedule.
var ErrServed = errors.New("another process is already running this schedule")

// lock locks a file in the directory. If wait is false and another process has the lock, the error is ErrServed.
func (b *Book) lock(name string, wait bool) (unlock func(), err error) {
	file, err := os.OpenFile(filepath.Join(b.dir, name), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("lock the schedule of drills: %w", err)
	}
	how := unix.LOCK_EX
	if !wait {
		how |= unix.LOCK_NB
	}
	for err = unix.EINTR; errors.Is(err, unix.EINTR); {
		err = unix.Flock(int(file.Fd()), how)
	}
	if err != nil {
		_ = file.Close()
		if errors.Is(err, unix.EWOULDBLOCK) {
			return nil, ErrServed
		}
		return nil, fmt.Errorf("lock the schedule of drills: %w", err)
	}
	return func() {
		// A child process that is just starting has a copy of the descriptor, so Close is not enough.
		_ = unix.Flock(int(file.Fd()), unix.LOCK_UN)
		_ = file.Close()
	}, nil
}

// serving is the file that a process has locked while it carries out the schedule.
const serving = "serving.lock"

// Served says whether a process carries out the schedule.
func (b *Book) Served() bool {
	unlock, err := b.lock(serving, false)
	if err == nil {
		unlock()
	}
	return errors.Is(err, ErrServed)
}
