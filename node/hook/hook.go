// Package hook tells the world outside of Pharos when a VIP comes to this node or goes, and when a
// server goes up or down: by a program of the node's administrator, and by a webhook.
package hook

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/node/tasks"
)

// State is a node's role for a VIP, or the health of a server according to the node's checks.
type State string

// The states.
const (
	Active  State = "active"  // the node answers for the VIP, or a router has its route to the VIP
	Standby State = "standby" // it does not, though nothing is wrong with it
	Fault   State = "fault"   // it cannot serve the VIP
	Stopped State = "stopped" // Pharos has stopped on the node
)

// Event is a new state of a VIP on this node, or of a server.
type Event struct {
	Server    Server // This is zero if the event is about a VIP.
	VIP       string
	Addresses []netip.Addr
	Mode      string // arp or bgp
	Priority  int    // This is the priority of this node in ARP mode. It is 0 in BGP mode.
	State     State
	Reason    string // a sentence for a person
	// Before is the state that was told last. It is empty for the first event. Tell sets it.
	Before State
	// At is when the state began.
	At time.Time
}

// Config configures Hooks.
type Config struct {
	Node    string        // name of this node
	Command string        // absolute path of the program; empty: none
	User    string        // the user that it runs as
	Webhook string        // URL that gets each event; empty: none
	Timeout time.Duration // time limit of the program, and of a request to the webhook
	Logger  *slog.Logger
}

// Hooks tells events. Its methods may be called from any goroutine, and do not wait for a hook,
// except Close.
type Hooks struct {
	config Config
	ctx    context.Context // All hooks run under this context.
	cancel context.CancelFunc
	group  sync.WaitGroup
	ways   []way

	mu     sync.Mutex
	closed bool // Tell does nothing any more
	lines  map[lineKey]*line
}

// way is a way to tell events.
type way struct {
	name string
	tell func(context.Context, Event) error
	// tries is how often an event is told until one of them succeeds.
	tries int
	slots chan struct{} // limits how many events are told at a time
}

type lineKey struct{ way, subject string }

// line is the order of one VIP's events on one way. Only the latest event waits.
type line struct {
	waiting *Event // nil: none
	told    State
	failed  bool          // The hook failed to deliver the state in told.
	busy    bool          // a goroutine tells the events of this line
	news    chan struct{} // This signals that another event waits. It buffers one value.
}

const (
	// atOnce is how many hooks run at a time. When a node takes hundreds of VIPs, the others wait.
	atOnce = 16
	// webhookTries is how often a webhook is called for an event. The network may be the very reason
	// why a VIP has moved, so it may take a moment until the webhook can be reached.
	webhookTries = 4
	// firstPause is the time between the first two tries. It doubles with each try.
	firstPause = time.Second
)

// New returns Hooks that have told nothing yet.
func New(c Config) *Hooks {
	h := &Hooks{config: c, lines: make(map[lineKey]*line)}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	if c.Command != "" {
		h.ways = append(h.ways, way{"command", c.run, 1, make(chan struct{}, atOnce)})
	}
	if c.Webhook != "" {
		h.ways = append(h.ways, way{"webhook", c.post, webhookTries, make(chan struct{}, atOnce)})
	}
	return h
}

// Tell tells an event as soon as the hooks for the VIP's last event have ended. If another event of
// the VIP comes before, only that one is told, since the latest state is what counts.
func (h *Hooks) Tell(e Event) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closed {
		return
	}
	for _, w := range h.ways {
		key := lineKey{w.name, e.Subject()}
		l := h.lines[key]
		if l == nil {
			l = &line{news: make(chan struct{}, 1)}
			h.lines[key] = l
		}
		l.waiting = &e
		tasks.Notify(l.news)
		if !l.busy {
			l.busy = true
			h.group.Go(func() { h.follow(w, l) })
		}
	}
}

// follow tells the events of a line until none waits.
func (h *Hooks) follow(w way, l *line) {
	for {
		w.slots <- struct{}{}
		e, ok := h.next(l)
		if ok {
			failed := !h.tell(w, l, e)
			h.mu.Lock()
			l.failed = failed
			h.mu.Unlock()
		}
		<-w.slots
		if !ok {
			return
		}
	}
}

// next takes the event that waits. If that is the state that was told last, with success, there is
// nothing to tell.
func (h *Hooks) next(l *line) (Event, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if l.waiting == nil || l.waiting.State == l.told && !l.failed || h.ctx.Err() != nil {
		l.waiting, l.busy = nil, false
		return Event{}, false
	}
	e := *l.waiting
	e.Before = l.told
	l.waiting, l.told = nil, e.State
	select {
	case <-l.news:
	default:
	}
	return e, true
}

// States returns the states that were told last, by Subject. It leaves out those of which something was
// not told yet, or in vain.
func (h *Hooks) States() map[string]State {
	h.mu.Lock()
	defer h.mu.Unlock()
	states, open := make(map[string]State), make(map[string]bool)
	for key, l := range h.lines {
		states[key.subject] = l.told
		open[key.subject] = open[key.subject] || l.busy || l.failed
	}
	maps.DeleteFunc(states, func(subject string, _ State) bool { return open[subject] })
	return states
}

// Adopt takes over the result of States from another process, so that nothing is told twice.
func (h *Hooks) Adopt(states map[string]State) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for vip, state := range states {
		for _, w := range h.ways {
			h.lines[lineKey{w.name, vip}] = &line{told: state, news: make(chan struct{}, 1)}
		}
	}
}

// Retain forgets what was told of the subjects for which keep is false, unless their hooks still run.
func (h *Hooks) Retain(keep func(subject string) bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.lines, func(key lineKey, l *line) bool { return !l.busy && !keep(key.subject) })
}

// tell tells an event, and reports whether that succeeded. It tries again after a failure, unless
// another event of the VIP waits.
func (h *Hooks) tell(w way, l *line, e Event) bool {
	pause := firstPause
	for try := 1; ; try++ {
		ctx, cancel := context.WithTimeout(h.ctx, h.config.Timeout)
		err := w.tell(ctx, e)
		cancel()
		if err == nil {
			return true
		}
		again := try < w.tries
		message, kind := "a VIP hook failed", "vip"
		if e.isOfServer() {
			message, kind = "a server hook failed", "server"
		}
		h.config.Logger.Error(message, "hook", w.name, kind, e.Subject(), "state", string(e.State), "error", err, "tried_again", again)
		if !again {
			return false
		}
		select {
		case <-time.After(pause):
		case <-l.news:
			return false
		case <-h.ctx.Done():
			return false
		}
		pause *= 2
	}
}

// errUnfinished means that hooks still ran at the end.
var errUnfinished = errors.New("the hooks did not finish in time, and were killed")

// Close waits until all events are told, or ends the hooks that run when the time is over. Events
// that come later are not told.
func (h *Hooks) Close(within time.Duration) error {
	h.mu.Lock()
	h.closed = true
	h.mu.Unlock()
	ended := make(chan struct{})
	go func() {
		h.group.Wait()
		close(ended)
	}()
	defer h.cancel()
	select {
	case <-ended:
		return nil
	case <-time.After(within):
	}
	h.cancel()
	<-ended
	return errUnfinished
}
