package proxy

import (
	"context"
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l4"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/reload"
)

// Apply replaces the served configuration by config, completely or not at all. It
// validates config, binds every new address, and only then switches over. A
// request or connection uses either the old pool of its listener or the new one.
//
//   - If an address cannot be bound, Apply returns a *BindError and changes
//     nothing.
//   - The sockets of addresses that are in both configurations stay open, even if
//     the listener changes its name or protocol. If it changes its protocol,
//     begins to require certificates of its clients, or loses one of their
//     CAs, its connections end as those of a removed listener do.
//   - Servers that are in both configurations (same pool, name and address) keep
//     their health and counters.
//   - For each removed address, Apply accepts the connections that wait in the
//     socket's queue and then stops listening. Established TCP connections and
//     UDP flows continue until they end, HTTP connections until the response in
//     flight is complete.
//
// Apply keeps what config refers to, which must not be changed afterwards.
//
// Apply waits until Run has started. Between BeginDrain and FinishDrain, it
// changes the configuration and the drain continues. After FinishDrain, it ends the
// drain, opens all sockets again and serves.
func (p *Proxy) Apply(ctx context.Context, config Config) error {
	if err := config.Validate(); err != nil {
		return fmt.Errorf("proxy configuration: %w", err)
	}
	if err := p.take(ctx); err != nil {
		return fmt.Errorf("apply proxy configuration: %w", err)
	}
	defer func() { <-p.turn }()

	warnings, err := p.certificates.load(config)
	var made prepared
	if err == nil {
		made, err = p.prepare(config)
	}
	if err != nil {
		// The previous certificates were loaded successfully before, so this
		// cannot fail.
		_, _ = p.certificates.load(p.state.config)
		p.files.Discard()
		return fmt.Errorf("apply proxy configuration: %w", err)
	}
	for _, w := range warnings {
		p.log.Warn("certificate warning", "warning", w)
	}
	if len(p.state.listeners)+len(p.state.pools) > 0 { // A pool without a listener may have clients in the kernel.
		p.updater.CheckNewServers(ctx, made.pools, neededServers(config.Listeners))
	}
	p.commit(config, made)
	p.binder.dropInherited()
	p.mu.Lock()
	p.state.warnings = warnings
	p.mu.Unlock()
	p.changed()
	return nil
}

// prepared has the objects that are made from a configuration before the switch-over, since making them can fail.
type prepared struct {
	drafts   map[string]*draft // by listener, without the listeners that stay as they are
	pools    *backend.Update
	bindings map[bindKey]*binding
}

// prepare makes the objects of config, using the loaded certificates. It does not change what is served.
func (p *Proxy) prepare(config Config) (made prepared, err error) {
	changed := config.changedSince(p.state.config)
	if made.drafts, err = p.compiler.drafts(changed); err != nil {
		return made, err
	}
	if made.pools, err = p.updater.Prepare(config.Pools, changed.Pools, config.CookieKeys); err != nil {
		return made, err
	}
	made.bindings, err = p.binder.prepare(config, &p.state)
	return made, err
}

// commit switches over to config. It cannot fail.
func (p *Proxy) commit(config Config, made prepared) {
	p.mu.Lock()
	old := p.state
	if old.drain.finished {
		p.state.drain = drainState{}
	}
	p.state.config = config
	// The caller may put other objects into its lists. See changedSince.
	p.state.config.Listeners, p.state.config.Pools = slices.Clone(config.Listeners), slices.Clone(config.Pools)
	p.state.setBindings(made.bindings)
	p.state.pools = p.updater.Commit(made.pools)
	p.state.listeners = make(map[string]*listener.Listener, len(config.Listeners))
	p.state.acceptRates = acceptRates{}
	var reloaded []reload.Resource
	frontends := make(map[*listener.Listener]*frontend.Frontend, len(config.Listeners))
	for _, l := range config.Listeners {
		owner := made.bindings[keyOf(l, 0)].owner
		rates := p.state.acceptRates.add(&l, old.acceptRates)
		s := owner.Frontend()
		if d := made.drafts[l.Name]; d != nil {
			s = d.frontend(p.state.pools, owner.Frontend(), p.limits.seed, p.limits.zones)
			s.Pacer, s.AcceptRates = p.compiler.pacer(&d.listener, owner.Frontend()), rates
			owner.Probed().SetFrontend(probeFrontend(s))
		}
		if l.Others.any() {
			s = p.binder.dispatcher.withOthers(s, &l, config, made.bindings)
		}
		frontends[owner] = s
		if owner != old.listeners[l.Name] {
			owner.SetFrontend(s) // No client can reach a new listener yet.
		}
		owner.SetClosing(p.state.drain.begun || p.state.dismissal.listeners[l.Name])
		p.state.listeners[l.Name] = owner
		if f := s.Sources; f != nil {
			reloaded = append(reloaded, f)
		}
		if r := s.Revoked; r != nil {
			reloaded = append(reloaded, r)
		}
		for _, w := range firewalls(&l) {
			reloaded = append(reloaded, w.Loaded())
		}
	}
	// The listeners that already serve switch last, since they may hand clients to the new ones.
	for owner, s := range frontends {
		owner.SetFrontend(s)
	}
	p.limits.share(&p.state)
	p.mu.Unlock()
	p.certificates.pairs = p.certificates.nextPairs
	for _, loader := range p.certificates.pairs {
		reloaded = append(reloaded, loader)
	}
	p.files.Use(reloaded)
	p.opts.Pairs.Forget(p.certificates.pairs)

	p.binder.switchOver(old.bindings, made.bindings)
	removed := false
	for name, l := range old.listeners {
		if p.state.listeners[name] != l {
			l.SetClosing(true)
			removed = true
		}
	}
	if removed { // This visits all connections, which most changes need not do.
		p.forwarders.http.CloseIdle(0)
	}
}

// stopListening closes every listening socket. It removes the bindings only
// afterwards, so that Status reports a listener as accepting for as long as it
// does accept. The caller holds the turn, so nothing else changes the bindings.
func (p *Proxy) stopListening() {
	p.mu.RLock()
	bindings := p.state.bindings
	p.mu.RUnlock()
	for _, b := range bindings {
		if udp, ok := b.accept.(*l4.PacketAcceptor); ok {
			udp.Linger()
		}
		p.binder.closeBinding(b)
	}
	p.mu.Lock()
	p.state.setBindings(nil)
	p.mu.Unlock()
}
