package proxy

import (
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"github.com/pharos-lb/pharos/proxy/explain"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/files"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
)

// Explain says what would become of a request now. It sends nothing, and leaves no trace in limits, counters and logs.
func (p *Proxy) Explain(q explain.Request) (explain.Result, error) {
	p.mu.RLock() // for a moment only: steps may take a second, and the node's own probes need the lock
	served := p.state
	p.mu.RUnlock()
	at := explain.Snapshot{Node: p.opts.Node, Pools: served.pools}
	for i := range served.config.Listeners {
		l := &served.config.Listeners[i]
		one := explain.Listener{Name: l.Name, Protocol: string(l.Protocol), HTTP3: l.HTTP3, State: served.listeners[l.Name], ForHTTP: l.Others.HTTP}
		one.Addresses, one.Accepting = served.addresses(l)
		one.ForTLS = func(name string) string { return takersOfTLS(l, func(taker string) string { return taker }).Find(name) }
		for _, n := range l.Others.ALPN {
			one.ForALPN = append(one.ForALPN, explain.ALPN(n))
		}
		at.Listeners = append(at.Listeners, one)
	}
	return at.Explain(q)
}

// Compare returns which requests of the last hour another configuration would send elsewhere. See [explain.Compare].
func (p *Proxy) Compare(next Config, owner string) (moves []explain.Move, looked uint64, err error) {
	if !p.forwarders.running() {
		return nil, 0, nil
	}
	p.mu.RLock()
	present := p.state.config
	p.mu.RUnlock()
	routings := func(c Config) (all []explain.Routing) {
		for i := range c.Listeners {
			l := &c.Listeners[i]
			build := func() (*frontend.Frontend, []string, error) { return routingOf(*l, route.ByFacts) }
			all = append(all, explain.Routing{Name: l.Name, Owner: l.Owner, Protocol: string(l.Protocol), Addresses: l.Addresses, Build: build})
		}
		return all
	}
	return explain.Compare(p.opts.Node, owner, p.forwarders.http.Sampled(clock.Now()), routings(present), routings(next))
}

// Traps returns a function that reports whether a route with a ban would take a request, whose head is in HTTP/1.1. It looks only at
// the routes, so it also answers for clients that the listener refuses. The listener need not be served. The function is safe for concurrent use.
func (p *Proxy) Traps(l Listener) (func(head []byte, client netip.Addr) bool, error) {
	built, _, err := routingOf(l, func(r route.Rule) route.Rule { return r })
	if err != nil {
		return nil, err
	}
	on := l7.NewSimulator(p.opts.Node, l.Name, built)
	var mu sync.Mutex
	return func(head []byte, client netip.Addr) bool {
		mu.Lock()
		defer mu.Unlock()
		i := on.Simulate(head, netip.AddrPortFrom(client, 40000), l.Addresses[0].Addr()).Route
		return i >= 0 && l.Routes[i].Ban > 0
	}, nil
}

// routingOf builds a listener's frontend with only what decides where requests go. match returns the conditions that a
// route has there. facts has the names of the headers that these test.
func routingOf(l Listener, match func(route.Rule) route.Rule) (made *frontend.Frontend, facts []string, err error) {
	secure := l.Protocol == HTTPS
	l.TLS, l.Clients, l.Sources, l.Revoked, l.AcceptProxy, l.Steps, l.Others = nil, nil, sources.Lists{}, revoked.Config{}, nil, nil, Others{}
	l.ConnectionRoutes, l.FirstBytes, l.Openings = nil, nil, nil
	l.Unrouted, l.Routes, l.Challenged = directing(l.Unrouted), slices.Clone(l.Routes), false
	pools := map[string]*pool.Pool{}
	name := func(name string) {
		if name != "" && pools[name] == nil {
			pools[name] = pool.New(name, slog.New(slog.DiscardHandler), func() {})
		}
	}
	name(l.Pool)
	for i := range l.Routes {
		r := &l.Routes[i]
		r.Match = match(r.Match)
		for _, f := range r.Match.Headers {
			if !slices.Contains(facts, f.Name) {
				facts = append(facts, f.Name)
			}
		}
		r.Steps, r.Limits, r.Mirror, r.ErrorPools, r.Needs, r.Ban = directing(r.Steps), nil, nil, nil, nil, 0
		for _, t := range r.Targets {
			name(t.Pool)
		}
	}
	d, err := newDraft(l, nil)
	if err != nil {
		return nil, nil, err
	}
	made = d.frontend(pools, &frontend.Frontend{}, nil, zones{})
	made.HTTP.Secure = secure
	made.HTTP.Limits.Fields = max(made.HTTP.Limits.Fields, len(facts)+1)
	made.HTTP.Limits.Head += 32 * len(facts)
	return made, facts, nil
}

// directing returns the steps that say where a request goes.
func directing(steps []step.Step) (out []step.Step) {
	for _, s := range steps {
		switch s := s.(type) {
		case *step.Redirect, *step.Respond, *step.Rewrite:
			out = append(out, s)
		case *files.Step:
			if !s.Pass && len(s.Scripts) == 0 {
				out = append(out, &step.Respond{Status: 200}) // the name of the file does not matter
			}
		}
	}
	return out
}
