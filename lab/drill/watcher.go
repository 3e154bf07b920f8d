package drill

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/oracle"
	"github.com/pharos-lb/pharos/lab/subprocess"
	"github.com/pharos-lb/pharos/lab/traffic"
)

// table follows a table of a machine's kernel that decides where packets for the target go.
// It reads the output of ip(8).
type table interface {
	// what returns a name for people, such as "the router's routes".
	what() string
	// monitor returns the command that prints a line for each change. It runs in UTC.
	monitor() []string
	// change applies such a line. It returns the time in the line, and whether the nodes have
	// changed.
	change(line string) (at time.Time, changed bool, err error)
	// show returns the command that prints the current table.
	show() []string
	// shown reads the output of that command.
	shown(out []byte) error
	// nodes returns the nodes to which the target's traffic goes, sorted. known has their
	// names by address, or by "%" and the interface. Addresses that are not in it are returned as they are.
	nodes(known map[string]string) []string
}

// newTable returns the table that the Sender of an environment has.
func newTable(env Environment) table {
	if s, ok := env.(Segment); ok {
		return newNeighbors(s.Target().Addr(), s.Device())
	}
	return newRoutes(env.Target().Addr())
}

// watcher records to which nodes the target's traffic goes while a drill runs.
type watcher struct {
	env   Environment
	send  func(ctx context.Context, argv ...string) *exec.Cmd // the environment's Sender, or that of another router
	name  string                                              // name of the router, if there are several
	words wording
	log   *slog.Logger
	clock Clock // clock of the sender

	mu      sync.Mutex
	table   table
	changes []oracle.NextHops
	err     error         // It says why the monitor has ended.
	news    chan struct{} // closed and replaced at each change, and when the monitor ends
}

func newWatcher(env Environment, log *slog.Logger) *watcher {
	return &watcher{env: env, send: env.Sender, words: wordsOf(env), log: log, table: newTable(env), news: make(chan struct{})}
}

// start reads the current table and follows its changes until ctx ends. Then wait returns. It
// starts the monitor first, so that it misses no change.
func (w *watcher) start(ctx context.Context) (wait func(), err error) {
	if w.words.unwatched {
		w.clock.Shared = true
		return func() {}, nil
	}
	w.clock.Shared = w.env.OneClock()
	if !w.clock.Shared {
		if w.clock, err = clockOffset(ctx, w.env); err != nil {
			return nil, err
		}
	}
	// ip prints times without a time zone, and takes them when it reads a change. With nice,
	// it reads them at once on a busy machine. If nice is not allowed, that does no harm.
	cmd := w.send(ctx, append([]string{"env", "TZ=UTC", "nice", "-n", "-10"}, w.table.monitor()...)...)
	var stderr bytes.Buffer
	cmd.Stderr, cmd.WaitDelay = &stderr, time.Second
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, fmt.Errorf("watch %s: %w", w.table.what(), err)
	}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("watch %s: %s: %w", w.table.what(), strings.Join(cmd.Args, " "), err)
	}
	if w.env.OneClock() { // the monitor runs on this machine
		traffic.RunAhead(cmd.Process.Pid)
	}
	shown, err := w.ask(ctx)
	if err == nil {
		w.mu.Lock()
		err = w.table.shown(shown)
		w.changes = []oracle.NextHops{{At: time.Now(), Nodes: w.nodes(), Weights: weightsOf(w.table, w.names())}}
		w.mu.Unlock()
	}
	if err != nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait() // the error only says that it was killed
		return nil, err
	}

	done := make(chan struct{})
	go func() {
		defer close(done)
		// If a child process of the command lives longer than the command, do not wait for
		// it.
		defer context.AfterFunc(ctx, func() { _ = out.Close() })()
		lines := bufio.NewScanner(out)
		for lines.Scan() {
			w.take(lines.Text())
		}
		err := cmd.Wait()
		w.mu.Lock()
		defer w.mu.Unlock()
		w.err = fmt.Errorf("monitoring of %s stopped: %s: %w: %s", w.table.what(), strings.Join(cmd.Args, " "), errors.Join(err, lines.Err()), bytes.TrimSpace(stderr.Bytes()))
		w.wake()
	}()
	return func() { <-done }, nil
}

// take applies a line of the monitor.
func (w *watcher) take(line string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	at, changed, err := w.table.change(line)
	if err != nil {
		// Lines of other kinds do not matter. If this was a change, the comparison at the end
		// finds it.
		w.log.Debug("could not parse a line of monitor output", "line", line, "err", err)
		return
	}
	if changed {
		w.changes = append(w.changes, oracle.NextHops{At: w.clock.ours(at, time.Now()), Nodes: w.nodes(), Weights: weightsOf(w.table, w.names())})
		w.wake()
	}
}

// wake makes await check again. The caller holds mu.
func (w *watcher) wake() {
	close(w.news)
	w.news = make(chan struct{})
}

// ask returns the output of the command that prints the current table.
func (w *watcher) ask(ctx context.Context) ([]byte, error) {
	out, err := subprocess.Output(w.send(ctx, w.table.show()...))
	if err != nil {
		return nil, fmt.Errorf("ask for %s: %w", w.table.what(), err)
	}
	return out, nil
}

// hops returns the nodes to which the traffic goes now, by name if that is known.
func (w *watcher) hops() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nodes()
}

// nodes does the same as hops. The caller holds mu.
func (w *watcher) nodes() []string {
	if w.words.unwatched {
		return w.env.Nodes()
	}
	return w.table.nodes(w.names())
}

// await waits until traffic goes to the node or, if present is false, until it does not.
func (w *watcher) await(ctx context.Context, node string, present bool) error {
	if env := unwatched(w.env); env != nil {
		if present {
			return env.AwaitReady(ctx, node)
		}
		return nil
	}
	return w.awaitThat(ctx, func(names []string) bool { return shows(names, node, present) },
		func(names []string) string { return w.words.awaited(node, names, present) })
}

// shows reports whether a table shows that the node is present, or that it is not. To change an IPv6 route, FRR deletes
// it first, and a neighbor entry is deleted before it is found again. So an empty table shows neither.
func shows(names []string, node string, present bool) bool {
	return len(names) > 0 && slices.Contains(names, node) == present
}

// awaitDrop waits until the node has lost its traffic at some time after since. It may have got it back already, because
// a BGP session can be up again before the command that has reset it returns.
func (w *watcher) awaitDrop(ctx context.Context, node string, since time.Time) error {
	if unwatched(w.env) != nil {
		return nil
	}
	return w.awaitThat(ctx, func(names []string) bool { return shows(names, node, false) || w.lastWithout(node).After(since) },
		func(names []string) string { return w.words.awaited(node, names, false) })
}

// awaitThat waits until the function "so" returns true for the nodes that have the traffic. awaited
// describes for an error what was expected, and what is the case instead.
func (w *watcher) awaitThat(ctx context.Context, so func(names []string) bool, awaited func(names []string) string) error {
	for {
		w.mu.Lock()
		names, news, ended := w.nodes(), w.news, w.err
		w.mu.Unlock()
		if so(names) {
			return nil
		}
		if ended != nil {
			return ended
		}
		select {
		case <-news:
		case <-ctx.Done():
			return fmt.Errorf("waited for %s: %w", awaited(names), context.Cause(ctx))
		}
	}
}

// since returns the time from which the recorded changes show that the node is present, or that it is not. It is zero if
// they have never shown anything else.
func (w *watcher) since(node string, present bool) (at time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, c := range slices.Backward(w.changes) {
		if shows(c.Nodes, node, !present) {
			return at
		}
		at = c.At
	}
	return time.Time{}
}

// lastWithout returns the time just after the node has last lost its traffic.
func (w *watcher) lastWithout(node string) time.Time {
	w.mu.Lock()
	defer w.mu.Unlock()
	var at time.Time
	had := false
	for _, c := range w.changes {
		has := slices.Contains(c.Nodes, node)
		if had && !has && len(c.Nodes) > 0 {
			at = c.At.Add(time.Nanosecond)
		}
		had = has || had && len(c.Nodes) == 0
	}
	return at
}

// finish compares the record with the sender's current table, before the monitor ends. It
// returns the record, and reasons to doubt it.
func (w *watcher) finish(ctx context.Context) ([]oracle.NextHops, []oracle.Reason) {
	if w.words.unwatched {
		return nil, nil
	}
	final := newTable(w.env)
	out, err := w.ask(ctx)
	if err == nil {
		err = final.shown(out)
	}
	there := final.nodes(w.names())
	w.mu.Lock()
	defer w.mu.Unlock()
	doubt := func(message string) []oracle.Reason {
		return []oracle.Reason{{Code: oracle.RouterMismatch, Message: message}}
	}
	switch {
	case err != nil:
		return w.changes, doubt(err.Error())
	case w.err != nil:
		return w.changes, doubt(w.err.Error())
	case !slices.Equal(there, w.nodes()):
		return w.changes, doubt(fmt.Sprintf("%s now point to %v, but the recorded changes result in %v: a change was not recorded", w.table.what(), there, w.nodes()))
	}
	return w.changes, nil
}

// Clock is the difference between another machine's clock and this machine's. It is used to
// correct the times in that machine's output.
type Clock struct {
	Shared bool          // the other machine has the same clock
	Offset time.Duration // by how much the other clock is ahead
	Within time.Duration // possible error of Offset in both directions
}

// ours converts a time of the other machine into this machine's time. now is when this
// machine has read it. The result is the latest possible time, so that no effect comes before
// its cause.
func (c Clock) ours(stamp, now time.Time) time.Time {
	if at := stamp.Add(c.Within - c.Offset); at.Before(now) {
		return at
	}
	return now
}

// clockOffset measures the sender's clock. It asks for the time several times, and uses the
// quickest answer: the clock was read at some time between the question and the answer.
func clockOffset(ctx context.Context, env Environment) (best Clock, err error) {
	for i := range 5 {
		cmd := env.Sender(ctx, "date", "+%s%N")
		before := time.Now()
		out, err := cmd.Output()
		half := time.Since(before) / 2
		if err != nil {
			if exit, ok := errors.AsType[*exec.ExitError](err); ok {
				err = fmt.Errorf("%w: %s", err, bytes.TrimSpace(exit.Stderr))
			}
			return Clock{}, fmt.Errorf("ask the router for the time: %s: %w", strings.Join(cmd.Args, " "), err)
		}
		there, err := strconv.ParseInt(strings.TrimSpace(string(out)), 10, 64)
		if err != nil {
			return Clock{}, fmt.Errorf("ask the router for the time: %w", err)
		}
		if i == 0 || half < best.Within {
			best = Clock{Offset: time.Unix(0, there).Sub(before.Add(half)), Within: half}
		}
	}
	return best, nil
}
