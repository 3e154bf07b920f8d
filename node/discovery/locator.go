package discovery

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/memo"
	"github.com/pharos-lb/pharos/node/statefile"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
)

// Resolver lists the methods of resolve.Resolver that a Locator uses.
type Resolver interface {
	Source
	Follow([]resolve.Question)
	// Await returns when there was an attempt to answer each question, or when ctx ends.
	Await(context.Context)
	Changes() <-chan struct{}
}

// Locator follows the servers that a configuration does not list by address. The proxy and the kernel get a
// server for each address that a source has. It belongs to one goroutine.
type Locator struct {
	resolver Resolver // nil: host names have no addresses
	// Changed means that names may have other addresses than those that the proxy has.
	Changed  bool
	served   []backend.Config // as they were last located
	services servicePools
	interim  Interim
	save     func(Interim) // keeps interim for the next start

	postponed  bool               // a state waits for answers: see Prefetch
	prefetched []resolve.Question // its questions that the running configuration does not have

	// Wanted are pools that wait to be applied. Their names are followed too, so that no later state waits for them.
	Wanted []config.Pool

	pools []config.Pool        // These are the pools of the last call of questions.
	asked [][]resolve.Question // These are the questions of each of them.
}

// NewLocator returns a Locator that starts with the interim servers from disk. r may be nil.
func NewLocator(r Resolver, i Interim, save func(Interim)) *Locator {
	return &Locator{resolver: r, interim: i, save: save}
}

// questions does the same as QuestionsOf, but looks only at the pools that have changed since its last call.
func (l *Locator) questions(pools []config.Pool) []resolve.Question {
	at := memo.Places(l.pools, pools, func(p *config.Pool) string { return p.Name }, nil)
	var fresh [][]resolve.Question
	for _, p := range memo.Missing(pools, at) {
		fresh = append(fresh, QuestionsOf(config.Config{Pools: []config.Pool{p}}))
	}
	l.pools, l.asked = pools, memo.Merged(l.asked, fresh, at)
	return slices.Concat(l.asked...)
}

// NamesPatience is how long a new configuration waits for the first answers about its host
// names. Without them, their servers would get no requests at first.
const NamesPatience = 2 * time.Second

// EndPrefetch records that no state is postponed any more.
func (l *Locator) EndPrefetch() { l.prefetched, l.postponed = nil, false }

// Changes receives a value when an answer has changed. The receiver must set Changed.
func (l *Locator) Changes() <-chan struct{} {
	if l.resolver == nil {
		return nil
	}
	return l.resolver.Changes()
}

// Locate gives the servers that have a host name in d, or come from a database, their addresses. pc is
// the translation of d. Locate follows the names of d and of the configuration that runs, which continues
// if d is refused. running is nil at the start.
func (l *Locator) Locate(pc proxy.Config, d fsm.Desired, running *fsm.Desired) proxy.Config {
	if l.resolver == nil {
		return pc
	}
	c := d.Snapshot.Config
	var old []resolve.Question
	if running != nil {
		old = l.questions(running.Snapshot.Config.Pools)
	}
	questions := slices.Concat(l.questions(c.Pools), old, l.prefetched, QuestionsOf(config.Config{Pools: l.Wanted}))
	waiting := unread(d)
	l.bridge(d, waiting, running)
	all := len(questions)
	questions = slices.DeleteFunc(questions, replicated)
	l.resolver.Follow(questions)
	if all == 0 {
		l.served = pc.Pools
		return pc
	}
	if running == nil { // Later, the reconciler must not block, since it also withdraws VIPs: see Prefetch.
		ctx, cancel := context.WithTimeout(context.Background(), NamesPatience)
		defer cancel()
		l.resolver.Await(ctx)
	}
	if !l.postponed { // Otherwise, the postponed state may be waiting for this event.
		select {
		case <-l.resolver.Changes():
			l.Changed = true // It stays so if the proxy refuses d.
		default:
		}
	}
	pc.Pools = l.services.locate(pc.Pools, d, SourcesOf(l.resolver, d, nil))
	pc = l.interim.fill(pc, d, waiting)
	l.serve(pc.Pools)
	return pc
}

// serve records the located pools. Those whose servers have not changed get their previous lists back, so that the proxy
// leaves them alone.
func (l *Locator) serve(pools []backend.Config) {
	before := make(map[string][]backend.Server, len(l.served))
	for i := range l.served {
		before[l.served[i].Name] = l.served[i].Servers
	}
	for i := range pools {
		if was, is := before[pools[i].Name], pools[i].Servers; len(was) == len(is) && (len(is) == 0 || &was[0] == &is[0] || slices.Equal(was, is)) {
			pools[i].Servers = was
		}
	}
	l.served = pools
}

// WithKnown gives the servers that have a host name in d, or come from a database, the addresses that they had last.
// So a process that takes over can check them before it has clients. pc is the translation of d.
func WithKnown(pc proxy.Config, d fsm.Desired, names Resolver, i Interim) proxy.Config {
	c := d.Snapshot.Config
	names.Follow(slices.DeleteFunc(QuestionsOf(c), replicated))
	return i.fill(Locate(pc, c, SourcesOf(names, d, nil)), d, unread(d))
}

// Prefetch starts to resolve the new host names of a state that is postponed until EndPrefetch. It returns how long the
// state should wait for their answers, which is 0 if all have one.
func (l *Locator) Prefetch(desired, current fsm.Desired) time.Duration {
	if l.resolver == nil {
		return 0
	}
	running := slices.DeleteFunc(l.questions(current.Snapshot.Config.Pools), replicated)
	asked := make(map[resolve.Question]bool, len(running))
	for _, q := range running {
		asked[q] = true
	}
	fresh := slices.DeleteFunc(l.questions(desired.Snapshot.Config.Pools), func(q resolve.Question) bool { return asked[q] || replicated(q) })
	if l.prefetched, l.postponed = fresh, true; len(fresh) == 0 {
		return 0
	}
	l.resolver.Follow(append(running, fresh...))
	if slices.ContainsFunc(fresh, func(q resolve.Question) bool { return !l.resolver.Result(q).Known() }) {
		return NamesPatience
	}
	return 0
}

// namesFile has the last known addresses of the servers' host names. With it, a node that starts
// while no resolver answers can serve.
const namesFile = "names.json"

// NewResolver returns the resolver of a node, which looks names up as other programs of the
// machine do.
func NewResolver(dir string, logger *slog.Logger) *resolve.Resolver {
	return resolve.New(resolve.Config{
		Lookup: resolve.NewSystem("/etc/hosts", "/etc/resolv.conf").Look,
		Known:  loadNames(dir, logger), Save: func(known []resolve.Known) { saveNames(dir, known, logger) }, Logger: logger,
	})
}

func loadNames(dir string, logger *slog.Logger) (known []resolve.Known) {
	if err := statefile.Read(filepath.Join(dir, namesFile), &known); err != nil {
		logger.Warn("the last known addresses of host names cannot be read, so servers must wait for a resolver", "error", err)
		return nil
	}
	return known
}

// saveNames replaces the file as a whole. Without known addresses there is none.
func saveNames(dir string, known []resolve.Known, logger *slog.Logger) {
	if err := statefile.Write(filepath.Join(dir, namesFile), known, len(known) == 0); err != nil {
		logger.Warn("could not save the resolved addresses of host names: after a restart, they are unknown until a resolver answers", "error", err)
	}
}
