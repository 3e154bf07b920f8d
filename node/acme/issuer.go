// Package acme gets certificates from ACME CAs (RFC 8555), and renews them. The leader of the cluster
// talks to the CA. Whatever it does is in the cluster's state, from which all nodes take the answers
// to challenges and the certificates, and with which the next leader continues.
package acme

import (
	"cmp"
	"context"
	"crypto/x509"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/nodeaddr"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// Cluster lists the methods of store.Store that an Issuer uses.
type Cluster interface {
	WatchLeader() (name, address string, changed <-chan struct{})
	Watch() (fsm.State, <-chan struct{})
	Barrier(context.Context) error
	Submit(context.Context, fsm.Command) (fsm.Result, error)
}

// Secrets lists the methods of security.Identity that an Issuer uses.
type Secrets interface {
	OpenSecret(purpose, sealed string) (string, error)
	SealSecret(purpose, plain string) string
}

// Config has what an Issuer needs.
type Config struct {
	Self    string // name of this node
	Agent   string // This names the software to certificate authorities.
	Cluster Cluster
	Secrets Secrets
	// Spread returns when all nodes that are alive run a revision, and lists those that do not.
	Spread func(ctx context.Context, revision uint64) []string
	// Unserved says why clients cannot reach any of these VIPs, or returns "".
	Unserved func(vips []string) string
	// Program changes TXT records; action is "present" or "cleanup".
	Program func(ctx context.Context, action, name, value string) error
	// Nodes returns the addresses that an owner's name server must not have. It may be nil.
	Nodes func() *nodeaddr.Set
	// Resolvers are asked whether the name of a record is an alias. Empty: those of resolv.conf(5).
	Resolvers []string
	Logger    *slog.Logger
}

// Issuer orders certificates while this node leads the cluster.
type Issuer struct {
	Config
	ended chan outcome
	// Any number of orders may be waiting, but only a few generate a key or run Program at the same time.
	generating, programs *semaphore.Weighted

	// Only Run's goroutine uses these.
	busy  map[string]task
	rests map[string]time.Time // when to look at a certificate again, though it is due
	// stumbles has the last rest of each certificate for which the cluster does not take changes.
	stumbles map[string]time.Duration
	// leaves has the certificates of the last state by their chains, since parsing all of them at each change
	// of the cluster's state takes long.
	leaves map[string]*x509.Certificate

	mu    sync.Mutex
	asked map[string]time.Time // when to ask again when to renew a certificate, by its chain
}

// task is the work for one certificate.
type task struct {
	name      string
	directory string // identifies its CA
	failures  int
	started   time.Time
}

// outcome is the result of processing one certificate.
type outcome struct {
	name string
	// unrecorded says that something has failed of which the cluster's state has no trace, so that nothing there
	// holds the next order back.
	unrecorded bool
}

const (
	// Each CA has atOnce slots for orders. An order gives up its slot after slotTime and continues without one, so that
	// slow orders limit the rate of the others, but do not block them.
	atOnce   = 4
	slotTime = 2 * time.Second
	// unservedRest is the time until an order is tried again that waits for its listener.
	unservedRest = 2 * time.Second
	// stumbled is the same if the cluster did not take a change, for example since it has no leader. It
	// doubles up to longestStumble, because each try may send the CA an order.
	stumbled       = 5 * time.Second
	longestStumble = 15 * time.Minute
	// spreadLimit is how long the nodes may take to learn the answers to challenges.
	spreadLimit = 20 * time.Second
	// askAgain is the interval for asking a CA when to renew, unless it names another one.
	// askFailed is the interval after it did not answer (RFC 9773 4.3.3).
	askAgain  = 6 * time.Hour
	askFailed = time.Hour
	longest   = 24 * time.Hour
)

// New returns an Issuer that has done nothing yet.
func New(c Config) *Issuer {
	return &Issuer{
		Config: c, ended: make(chan outcome), busy: map[string]task{}, rests: map[string]time.Time{}, stumbles: map[string]time.Duration{},
		asked: map[string]time.Time{}, generating: semaphore.NewWeighted(atOnce), programs: semaphore.NewWeighted(atOnce),
	}
}

// Run orders and renews certificates until ctx ends.
func (i *Issuer) Run(ctx context.Context) error {
	var group sync.WaitGroup
	defer group.Wait()
	var lead *term // nil: another node leads
	defer func() { lead.end() }()
	timer := time.NewTimer(longest)
	defer timer.Stop()
	for {
		leader, _, elected := i.Cluster.WatchLeader()
		state, changed := i.Cluster.Watch()
		if leader != i.Self {
			lead.end() // the new leader continues with the orders
			lead = nil
		}
		wait := longest
		if leader == i.Self && hasACME(state) {
			if lead == nil {
				// A new leader has not read the whole log yet.
				if err := i.Cluster.Barrier(ctx); err != nil {
					wait = stumbled
				} else {
					lead = newTerm(ctx)
					state, changed = i.Cluster.Watch()
				}
			}
			if term := lead; term != nil { // it may be another one when an order begins
				wait = i.begin(state, func(name string) {
					group.Go(func() {
						unrecorded := !i.attend(term.ctx, name) && term.ctx.Err() == nil
						select {
						case i.ended <- outcome{name, unrecorded}:
						case <-ctx.Done():
						}
					})
				})
			}
		}
		timer.Reset(wait)
		select {
		case <-elected:
		case <-changed:
		case <-timer.C:
		case o := <-i.ended:
			i.end(o)
		case <-ctx.Done():
			return nil
		}
	}
}

// end notes that a certificate was seen to.
func (i *Issuer) end(o outcome) {
	delete(i.busy, o.name)
	if !o.unrecorded {
		delete(i.stumbles, o.name)
		return
	}
	i.stumbles[o.name] = min(max(2*i.stumbles[o.name], stumbled), longestStumble)
	i.rests[o.name] = time.Now().Add(i.stumbles[o.name])
}

// term is the time for which this node leads.
type term struct {
	ctx    context.Context
	cancel context.CancelFunc
}

func newTerm(ctx context.Context) *term {
	t := &term{}
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t
}

func (t *term) end() {
	if t != nil {
		t.cancel()
	}
}

func hasACME(s fsm.State) bool {
	return len(s.ACME) > 0 || slices.ContainsFunc(s.Snapshot.Config.Certificates, func(c config.Certificate) bool { return c.ACME != nil })
}

// begin has all certificates seen to for which it is time, and returns how long the next one can wait.
func (i *Issuer) begin(s fsm.State, start func(name string)) time.Duration {
	now, next := time.Now(), time.Now().Add(longest)
	leaves := make(map[string]*x509.Certificate, len(s.ACME))
	for _, have := range s.ACME {
		leaf, parsed := i.leaves[have.Chain]
		if !parsed {
			leaf = Leaf(have.Chain)
		}
		leaves[have.Chain] = leaf
	}
	i.leaves = leaves
	i.forget(leaves)
	known := map[string]bool{}
	var ready []task
	consider := func(t task, at time.Time) {
		if rest := i.rests[t.name]; rest.After(at) {
			at = rest
		}
		switch _, busy := i.busy[t.name]; {
		case busy: // its end wakes Run
		case at.After(now):
			next = earlier(next, at)
		default:
			ready = append(ready, t)
		}
	}
	for _, c := range s.Snapshot.Config.Certificates {
		if c.ACME == nil {
			continue
		}
		known[c.Name] = true
		have := s.ACME[c.Name]
		at, _ := due(*c.ACME, have, leaves[have.Chain])
		if have.Chain != "" {
			at = earlier(at, i.asks(have.Chain))
		}
		t := task{name: c.Name, directory: c.ACME.Directory}
		if have.Failure != nil {
			t.failures = have.Failure.Count
		}
		consider(t, at)
	}
	for name, have := range s.ACME {
		if known[name] {
			continue
		}
		// It stays for a rollback until it expires. Without a history there is no rollback, so its key is deleted at once.
		if leaf := leaves[have.Chain]; leaf == nil || len(s.History) == 0 {
			consider(task{name: name}, time.Time{})
		} else {
			consider(task{name: name}, leaf.NotAfter)
		}
	}
	if !i.admit(ready, now, start) {
		next = earlier(next, now.Add(slotTime/atOnce))
	}
	return time.Until(next)
}

// admit starts the tasks for which there is a slot, those with the fewest failures first. It reports whether all have started.
func (i *Issuer) admit(ready []task, now time.Time, start func(name string)) (all bool) {
	taken := map[string]int{}
	for _, t := range i.busy {
		if now.Sub(t.started) < slotTime {
			taken[t.directory]++
		}
	}
	slices.SortStableFunc(ready, func(a, b task) int { return cmp.Compare(a.failures, b.failures) })
	all = true
	for _, t := range ready {
		if taken[t.directory]++; taken[t.directory] > atOnce {
			all = false
			continue
		}
		t.started = now
		i.busy[t.name], i.rests[t.name] = t, now.Add(unservedRest)
		start(t.name)
	}
	return all
}

// asks returns when the CA is to be asked about a certificate.
func (i *Issuer) asks(chain string) time.Time {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.asked[chain]
}

// forget removes the times of certificates that the cluster does not have any more.
func (i *Issuer) forget(present map[string]*x509.Certificate) {
	i.mu.Lock()
	defer i.mu.Unlock()
	maps.DeleteFunc(i.asked, func(chain string, _ time.Time) bool { _, has := present[chain]; return !has })
}

func (i *Issuer) askAt(chain string, at time.Time) {
	i.mu.Lock()
	defer i.mu.Unlock()
	i.asked[chain] = at
}
