package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/l4"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/limit/clusterwide"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/listener/share"
	"github.com/pharos-lb/pharos/proxy/loop/choice"
	"github.com/pharos-lb/pharos/proxy/loop/cores"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/census"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/quicnet"
	"github.com/pharos-lb/pharos/proxy/quicnet/admit"
	"github.com/pharos-lb/pharos/proxy/quicnet/route"
	"github.com/pharos-lb/pharos/proxy/reload"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
)

// Options are the settings of a Proxy that do not change while it runs. Fields left
// at zero take the default.
type Options struct {
	Logger *slog.Logger // nil: logs are discarded

	Node string // the node's name, for texts with variables

	// Cluster returns the nodes and keys for steering QUIC. It is called only while a listener has HTTP/3; nil: there is no cluster.
	Cluster func() route.Cluster

	// SharedPorts lets listeners use ports at which other programs listen on all addresses; nil: they cannot. Run closes it.
	SharedPorts *share.Ports

	Loops int // number of event loops for TCP and HTTP; default: one for each CPU

	// Engine is the I/O engine for TCP and HTTP; default choice.Auto.
	Engine choice.Kind

	// AccessLog receives a line for each request, connection or flow of the listeners
	// that have logging enabled; nil means that there is no access log. The proxy
	// calls its Run method.
	AccessLog *accesslog.Log

	// ListDir is a directory for copies of the files with networks of clients, so that
	// they are known after a start even if a file has become unreadable. Empty: there are
	// no copies.
	ListDir string

	// Pairs is where copies of certificates from files are kept, for the same purpose; nil: there are none.
	Pairs *pairs.Copies

	// Learned has the initial values of adaptive limits by pool. They are the result
	// of Proxy.Learned in the previous process. The proxy takes ownership of the map.
	Learned map[string]shed.Learned
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Engine == "" {
		o.Engine = choice.Auto
	}
	if o.Loops == 0 {
		o.Loops = cores.Count()
	}
	return o
}

// ErrStopped is returned by calls that come after Run has ended.
var ErrStopped = errors.New("the proxy has stopped")

// Proxy serves one Config at a time. Make one with [New], start it with Run,
// then give it work with Apply.
type Proxy struct {
	*backend.Pools // the state of servers, and what the node decides about them
	probes         // the node's checks of the proxy itself

	opts         Options
	log          *slog.Logger
	forwarders   forwarders
	files        *reload.Reloader
	certificates certificateLoader
	compiler     compiler
	updater      *backend.Updater // guarded by turn
	binder       binder
	limits       clusterLimits
	clients      *tally.Clients
	denied       sources.Denied

	// censusMark has the mark for the next call of Connections, and is empty while one runs.
	censusMark chan census.Mark

	changes chan struct{}
	stopped chan struct{} // closed when Run begins to shut down
	failure error         // why Run has failed; set before stopped is closed

	// turn is a lock for changes to the served configuration: Apply, BeginDrain,
	// FinishDrain and the end of Run hold it. The lock is held while the channel
	// contains a value. It is a channel so that waiting for it can be cancelled by a
	// context.
	turn chan struct{}

	mu    sync.RWMutex // guards state for readers; writers also hold turn
	state state
}

// state is the configuration being served, with its run-time objects. A change replaces its maps, and never modifies them.
type state struct {
	config      Config
	listeners   map[string]*listener.Listener
	bindings    map[bindKey]*binding
	queues      *listener.Queues // of the bindings
	acceptRates acceptRates
	pools       map[string]*pool.Pool
	drain       drainState
	dismissal   dismissal
	warnings    []string // about certificates
}

// New returns a Proxy, which does nothing until Run is called.
func New(opts Options) (*Proxy, error) {
	if opts.Loops < 0 {
		return nil, errors.New("proxy options: the number of loops is negative")
	}
	opts = opts.withDefaults()
	log := opts.Logger
	p := &Proxy{
		opts:       opts,
		log:        log,
		forwarders: forwarders{started: make(chan struct{})},
		files:      reload.NewReloader(log, opts.ListDir),
		limits:     clusterLimits{talk: clusterwide.NewTalk(opts.Node), seed: shed.NewSeed(), zones: zones{}},
		clients:    tally.NewClients(),
		censusMark: make(chan census.Mark, 1),
		changes:    make(chan struct{}, 1),
		stopped:    make(chan struct{}),
		turn:       make(chan struct{}, 1),
	}
	p.censusMark <- census.Mark(0).Next()
	store := tls.NewStore(nil)
	p.certificates = certificateLoader{store: store, files: p.files, copies: opts.Pairs, reloaded: p.reloadCertificates}
	p.compiler = compiler{log: log, certificates: store, files: p.files, denied: &p.denied, answers: &p.certificates.answers}
	p.binder = binder{log: log, dispatcher: dispatcher{&p.forwarders, &p.probes.tcp}, clients: p.clients, denied: &p.denied}
	p.binder.ports = opts.SharedPorts
	p.Pools, p.updater = backend.New(backend.Options{
		Logger: log, Node: opts.Node, Bell: p.limits.talk.Bell(), Certificates: store, Learned: opts.Learned,
		Changed: p.changed, Cut: p.forwarders.cut,
	})
	return p, nil
}

// AllowPrograms lets health checks run the programs in a directory. It must not be called at the same
// time as Apply.
func (p *Proxy) AllowPrograms(dir string) { p.updater.AllowPrograms(dir) }

// QUICSteering returns the status of steering by connection ID.
func (p *Proxy) QUICSteering() route.Status {
	if !p.forwarders.running() {
		return route.Status{}
	}
	return p.forwarders.quic.Status()
}

// QUICPorts returns the UDP ports at which the proxy needs QUIC packets. A port outlasts its listener until its connections have ended.
func (p *Proxy) QUICPorts() []netip.AddrPort {
	if !p.forwarders.running() {
		return nil
	}
	return p.forwarders.quic.Ports()
}

// Run serves until ctx ends, then closes every listener and connection at
// once (for an end without loss, drain first), and returns when all
// goroutines have ended. It may be called once. It fails if the event loops
// cannot be made, or break.
func (p *Proxy) Run(ctx context.Context) error {
	cores.MakeRoom()
	http, err := l7.New(p.log, l7.Options{Loops: p.opts.Loops, Engine: p.opts.Engine, AccessLog: p.opts.AccessLog, Node: p.opts.Node})
	if err != nil {
		p.failure = err
		close(p.stopped)
		return err
	}
	if engine, refused := http.Engine(); refused != nil {
		p.log.Warn("io_uring cannot be used, so another engine serves the traffic", "engine", engine, "error", refused)
	}
	p.forwarders.http = http
	p.forwarders.tcp = l4.New(p.log, p.opts.AccessLog, http.Loops())
	p.forwarders.udp = l4.NewDatagrams(p.log, p.opts.AccessLog, l4.DefaultFlows)
	p.forwarders.udp.Probes = &p.probes.udp
	p.forwarders.quic = quicnet.New(p.log, admit.New(p.log, http, func() bool { return p.forwarders.room(0) > 0 }), p.opts.Node, p.opts.Cluster)
	p.probes.watch(http.Loops())
	stopLoops, cancel := context.WithCancel(context.Background())
	defer cancel()
	loops := make(chan error, 1)
	go func() { loops <- http.Run(stopLoops) }()
	budgets := budgetEnforcer{&p.forwarders, func() int {
		p.mu.RLock()
		defer p.mu.RUnlock()
		return len(p.state.bindings)
	}}
	var group sync.WaitGroup
	group.Go(func() { p.files.Run(stopLoops) })
	group.Go(func() { budgets.run(stopLoops) })
	if l := p.opts.AccessLog; l != nil {
		stopLog, cancelLog := context.WithCancel(context.Background())
		written := make(chan struct{})
		go func() {
			defer close(written)
			l.Run(stopLog, p.log)
		}()
		// Stop the log only after the event loops have ended and have handed over
		// their last lines.
		defer func() { cancelLog(); <-written }()
	}
	if http.Started() {
		close(p.forwarders.started)
	}

	select {
	case <-ctx.Done():
	case p.failure = <-loops:
		loops <- p.failure
	}
	p.turn <- struct{}{}
	close(p.stopped)
	<-p.turn
	// No other goroutine can take the turn any more, so this one may use the state.
	p.stopListening()
	p.binder.dropInherited()
	p.binder.ports.Close()
	p.updater.Stop()
	cutNow, cutNowDone := context.WithCancel(context.Background())
	cutNowDone()
	p.forwarders.finish(cutNow, p.state.drain.since, 0)
	p.forwarders.tcp.Close()
	p.forwarders.quic.Close()
	cancel()
	if err = <-loops; err != nil {
		err = fmt.Errorf("event loop: %w", err)
	}
	group.Wait()
	p.updater.Wait()
	return err
}

// Started waits until all event loops run. If Run fails or ends first, the error says why.
func (p *Proxy) Started(ctx context.Context) error {
	select {
	case <-p.forwarders.started:
	case <-p.stopped:
	case <-ctx.Done():
	}
	select {
	case <-p.stopped:
		return cmp.Or(p.failure, ErrStopped)
	default:
		return context.Cause(ctx)
	}
}

// take waits for the lock p.turn, which allows its holder to change the served
// configuration. The caller releases the lock by receiving from p.turn.
func (p *Proxy) take(ctx context.Context) error {
	select {
	case <-p.forwarders.started:
	case <-p.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case p.turn <- struct{}{}:
	case <-p.stopped:
		return ErrStopped
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-p.stopped:
		<-p.turn
		return ErrStopped
	default:
		return nil
	}
}

// Changes receives a value after the health of a server, the state of a listener, or
// the configuration changed. Several changes may be combined into one value, so read
// Status after each value.
func (p *Proxy) Changes() <-chan struct{} { return p.changes }

func (p *Proxy) changed() {
	select {
	case p.changes <- struct{}{}:
	default:
	}
}
