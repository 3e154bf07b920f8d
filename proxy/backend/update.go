package backend

import (
	"context"
	"log/slog"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Options are the settings of the pools that do not change while the proxy runs.
type Options struct {
	Logger       *slog.Logger
	Node         string                  // the node's name
	Bell         *shed.Bell              // Pools ring it when they have news for the other nodes.
	Certificates *tls.Store              // for TLS to servers
	Learned      map[string]shed.Learned // the initial values of adaptive limits, by pool; New takes ownership
	Changed      func()                  // is called after the health of a server has changed, and must not block
	Cut          func(*pool.Server)      // ends all connections to a server, and returns at once
}

// Updater applies configurations to its [Pools]. It is not safe for concurrent use.
type Updater struct {
	opts       Options
	pools      *Pools
	checks     *scheduler
	programs   string       // the directory of the programs that checks may run; empty: none may run
	cookieKeys []sticky.Key // those of the served pools
	nonces     nonces
}

// New returns an empty set of pools, and its updater.
func New(opts Options) (*Pools, *Updater) {
	pools := &Pools{log: opts.Logger, changed: opts.Changed, stopped: make(chan struct{})}
	checks := &scheduler{log: opts.Logger, runner: check.NewRunner(0), shared: map[checkKey]*sharedCheck{}}
	return pools, &Updater{opts: opts, pools: pools, checks: checks}
}

// AllowPrograms lets health checks run the programs in a directory.
func (u *Updater) AllowPrograms(dir string) { u.programs = dir }

// Update is a configuration of all pools that can be committed without an error.
type Update struct {
	all, changed []Config
	cookieKeys   []sticky.Key

	// These are only for the changed pools.
	options      map[serverGroup]*pool.ConnOptions
	probers      map[serverGroup]*prober               // for pools with a check
	cookieCodecs map[string]*sticky.Codec              // by pool, for pools with persistence
	first        map[string]map[string]pool.FirstCheck // by pool and server; see CheckNewServers
}

// Prepare builds all that can fail, and does not change what is served. changed must have those of all pools that
// are new or differ from the served ones. The others stay as they are.
func (u *Updater) Prepare(all, changed []Config, cookieKeys []sticky.Key) (next *Update, err error) {
	next = &Update{all: all, changed: changed, cookieKeys: cookieKeys}
	if next.options, err = u.connOptions(changed); err != nil {
		return nil, err
	}
	if next.probers, err = u.probers(changed, next.options); err != nil {
		return nil, err
	}
	if next.cookieCodecs, err = u.cookieCodecs(changed, cookieKeys); err != nil {
		return nil, err
	}
	return next, nil
}

// Commit updates, creates and retires pools, and returns the pools of the new configuration by name.
func (u *Updater) Commit(next *Update) map[string]*pool.Pool {
	p := u.pools
	p.mu.Lock()
	defer p.mu.Unlock()
	served := make(map[string]*servedPool, len(next.all))
	for i := range next.all {
		served[next.all[i].Name] = p.served[next.all[i].Name]
	}
	for _, c := range next.changed {
		s := u.predecessor(&c)
		if s == nil {
			s = u.start(c.Name)
			served[c.Name] = s
		}
		s.config = c
		s.pool.SetConnOptions(next.options[serverGroup{pool: c.Name}])
		s.pool.SetMandate(p.mandates[c.Name])
		s.update(next.spec(c))
		s.cutBackups()
		u.checks.applyAgents(c, s)
		s.pool.Sessions.SetCookieCodec(next.cookieCodecs[c.Name])
		s.pool.Sessions.KeepTLS(c.TLSSessions, u.opts.Bell)
	}
	u.checks.apply(next.changed, served, next.probers)
	for name, s := range p.served {
		if served[name] != s {
			s.pool.SetMandate(pool.Mandate{Right: pool.Lapsed}) // No failover would close its connections any more.
			u.retire(s)
		}
	}
	p.served, u.cookieKeys = served, next.cookieKeys
	all := make(map[string]*pool.Pool, len(served))
	for name, s := range served {
		all[name] = s.pool
	}
	return all
}

// predecessor returns the served pool that c continues, or nil.
func (u *Updater) predecessor(c *Config) *servedPool {
	if s := u.pools.served[c.Name]; s != nil && s.config.Owner == c.Owner {
		return s
	}
	return nil
}

func (next *Update) spec(c Config) pool.Spec {
	spec := pool.Spec{Checked: c.Check != nil, Health: c.Health, FailOpen: !c.FailClosed, AllBackups: c.AllBackups, Balance: c.Balance, Limits: c.Limits, First: next.first[c.Name]}
	spec.CutBackups, spec.HeedsRefusals = c.Check != nil && c.Check.CutBackups, c.HeedsRefusals
	spec.Lingers, spec.Zone = c.Lingers, c.Zone
	spec.Servers = make([]pool.ServerSpec, 0, len(c.Servers))
	for _, server := range c.Servers {
		// Each server gets its own connection settings, even if they equal the pool's. Otherwise, if TLS
		// moves from the pool to a server, that server would get clear text between the calls of SetConnOptions and Update.
		spec.Servers = append(spec.Servers, pool.ServerSpec{
			ID: server.ID, Name: server.Name, Address: server.Address, Host: server.Host, Weight: server.Weight, Backup: server.Backup, Zone: server.Zone,
			Unchecked: server.Unchecked, State: server.State, Created: server.Created, MaxInFlight: server.MaxInFlight,
			ConnOptions: next.options[serverGroup{c.Name, server.Connection}],
		})
	}
	return spec
}

func (u *Updater) start(name string) *servedPool {
	ctx, stop := context.WithCancel(context.Background())
	s := &servedPool{log: u.opts.Logger, cut: u.opts.Cut, stop: stop, checks: make(map[*pool.Server]*sharedCheck)}
	s.pool = pool.New(name, u.opts.Logger, func() {
		s.cutBackups()
		u.opts.Changed()
	})
	s.pool.Introduce(u.opts.Node, u.opts.Bell)
	u.pools.group.Go(func() { s.pool.Run(ctx) })
	s.pool.Recall(u.opts.Learned[name])
	delete(u.opts.Learned, name) // a later pool with this name must not use these values
	return s
}

// retire ends a pool's checks and its goroutine. Requests that already use the pool continue.
func (u *Updater) retire(s *servedPool) {
	for server, running := range s.checks {
		u.checks.leave(running, server)
		delete(s.checks, server)
	}
	u.checks.applyAgents(Config{}, s)
	s.stop()
}

// Stop retires all pools, and returns when their checks have ended. Only Wait may be called afterwards.
func (u *Updater) Stop() {
	close(u.pools.stopped)
	for _, s := range u.pools.served {
		u.retire(s)
	}
	u.checks.wait()
}

// Wait returns when the goroutines of the stopped pools have ended.
func (u *Updater) Wait() { u.pools.group.Wait() }
