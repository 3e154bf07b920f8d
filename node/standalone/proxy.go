// Package standalone runs a configuration in a proxy on the loopback interface, without a cluster. "pharos import
// --verify" compares it with the old load balancer.
package standalone

import (
	"context"
	"crypto/rand"
	"log/slog"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/discovery"
	"github.com/pharos-lb/pharos/node/discovery/resolve"
	"github.com/pharos-lb/pharos/node/plan"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Proxy serves the listeners of a configuration for HTTP, TLS and TCP on ports of the loopback interface, without a
// cluster and without VIPs. It is for trying a configuration beside what serves clients. Requests go
// to the servers that the configuration names, and their health is checked.
//
// Connections to a Proxy begin with a PROXY protocol header, so that whoever tries it can say which
// client it is.
type Proxy struct {
	config config.Config
	logger *slog.Logger
	proxy  *proxy.Proxy
	names  *resolve.Resolver
	routes routeLog
	inner  map[netip.AddrPort]string // See addInnerListeners.
	traps  map[string]trap           // The proxy itself bans nobody: see Bans.

	applying sync.Mutex // It keeps older addresses of host names from being applied after newer ones.
}

// Listener is where a listener of a Proxy is.
type Listener struct {
	Name    string
	Address netip.AddrPort
}

// Server is a server that fails its health checks.
type Server struct{ Pool, Name, Address, Reason string }

const (
	// patience limits the wait for names and first checks. A server may be down permanently.
	patience     = 5 * time.Second
	originHeader = "Pharos-Trial"
)

// New returns a Proxy for a configuration without errors. The secrets in it are in clear text.
func New(c config.Config, logger *slog.Logger) (*Proxy, error) {
	p, err := proxy.New(proxy.Options{Logger: logger, Node: "trial"})
	if err != nil {
		return nil, err
	}
	c = harmless(c)
	inner := addInnerListeners(&c)
	traps, err := trapsOf(c, p)
	if err != nil {
		return nil, err
	}
	return &Proxy{config: c, inner: inner, traps: traps, logger: logger, proxy: p, names: resolve.New(resolve.Config{
		Lookup: resolve.NewSystem("/etc/hosts", "/etc/resolv.conf").Look, Save: func([]resolve.Known) {}, Logger: logger,
	})}, nil
}

// harmless leaves out what such a proxy must not do: run programs, and send copies of requests to others.
// Requests go to the servers of a pool in turn, and no cache keeps the answer of one, so that whoever
// repeats a request meets them all.
func harmless(c config.Config) config.Config {
	c.Listeners = slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool {
		return l.Protocol == config.ProtocolUDP || l.InKernel()
	})
	for i := range c.Listeners {
		l := &c.Listeners[i]
		l.Routes = slices.Clone(l.Routes)
		for j := range l.Routes {
			l.Routes[j].Mirror, l.Routes[j].Cache = nil, nil
		}
	}
	c.Pools = slices.Clone(c.Pools)
	for i := range c.Pools {
		p := &c.Pools[i]
		if h := p.HealthCheck; h != nil && len(h.Command) > 0 {
			p.HealthCheck = nil
		}
		if p.Balance != config.BalanceActivePassive { // Such a pool is not meant to have clients on several servers.
			p.Balance, p.Hash = config.BalanceRoundRobin, config.Hash{}
		}
		p.Outlier, p.MaxFails, p.FailTimeout = nil, 0, 0 // A client that provokes errors must get them every time.
		p.Servers = slices.Clone(p.Servers)
		for j := range p.Servers {
			if w := p.Servers[j].Weight; w != nil && *w > 1 {
				p.Servers[j].Weight = nil
			}
		}
	}
	return c
}

// Run serves until ctx ends.
func (t *Proxy) Run(ctx context.Context) error {
	alone := map[string]pool.Mandate{}
	for name := range t.config.ActivePassive() {
		alone[name] = pool.Mandate{Right: pool.Alone}
	}
	t.proxy.SetMandates(alone)
	ctx, cancel := context.WithCancel(ctx)
	var group sync.WaitGroup
	defer group.Wait()
	// The proxy may fail before ctx ends, and the other goroutines must then end too.
	defer cancel()
	group.Go(func() { _ = t.names.Run(ctx) }) // it ends with ctx alone
	group.Go(func() {
		for {
			select {
			case <-t.names.Changes():
				if err := t.apply(ctx); err != nil && ctx.Err() == nil {
					t.logger.Warn("the new addresses of servers could not be applied", "error", err)
				}
			case <-ctx.Done():
				return
			}
		}
	})
	return t.proxy.Run(ctx)
}

// Start applies the configuration. Run must be running. Start returns when the servers have been
// checked, with the place of each listener.
func (t *Proxy) Start(ctx context.Context) ([]Listener, error) {
	if err := t.proxy.Started(ctx); err != nil {
		return nil, err
	}
	t.names.Follow(discovery.QuestionsOf(t.config))
	patience, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	t.names.Await(patience)
	err := t.apply(ctx)
	if err == nil && len(t.inner) > 0 {
		err = t.apply(ctx) // The inner listeners have their ports now.
	}
	if err != nil {
		return nil, err
	}
	for !t.checked() && patience.Err() == nil {
		select {
		case <-t.proxy.Changes():
		case <-patience.Done():
		}
	}
	var all []Listener
	for _, l := range t.proxy.Summary().Listeners {
		if !strings.HasSuffix(l.Name, innerSuffix) {
			all = append(all, Listener{l.Name, l.Addresses[0]})
		}
	}
	return all, ctx.Err()
}

func (t *Proxy) checked() bool {
	return !slices.ContainsFunc(t.proxy.Summary().Pools, func(p backend.PoolStatus) bool { return !p.Checked })
}

// apply gives the proxy the configuration, with the addresses that host names have now.
func (t *Proxy) apply(ctx context.Context) error {
	t.applying.Lock()
	defer t.applying.Unlock()
	pc := discovery.Locate(plan.ProxyConfig(t.config), t.config, t.names)
	var key sticky.Key
	_, _ = rand.Read(key[:]) // never fails
	pc.CookieKeys = []sticky.Key{key}
	t.leadInward(pc.Pools)
	for i := range pc.Listeners {
		l := &pc.Listeners[i]
		l.Addresses, l.HTTP.Log = []netip.AddrPort{netip.AddrPortFrom(loopback, 0)}, false
		for j := range l.Routes {
			l.Routes[j].Ban = 0
		}
		if strings.HasSuffix(l.Name, innerSuffix) {
			continue
		}
		l.AcceptProxy = []netip.Prefix{netip.PrefixFrom(loopback, 32)}
		if !slices.Contains([]proxy.Protocol{proxy.HTTP, proxy.HTTPS}, l.Protocol) {
			continue
		}
		if l.Pool != "" || len(l.Unrouted) > 0 {
			l.Unrouted = append([]step.Step{t.routes.step("")}, l.Unrouted...)
		}
		for j := range l.Routes {
			r := &l.Routes[j]
			r.Steps = append([]step.Step{t.routes.step(r.Name)}, r.Steps...)
		}
	}
	return t.proxy.Apply(ctx, pc)
}

// Unhealthy returns the servers that fail their health checks.
func (t *Proxy) Unhealthy() []Server {
	var all []Server
	for _, p := range t.proxy.Status().Pools {
		for _, s := range p.Servers {
			if !s.Healthy && s.LastReason != "" {
				all = append(all, Server{p.Name, plan.ConfiguredName(s.Name), s.Address.String(), s.LastReason})
			}
		}
	}
	return all
}

// Place returns what became of the last request of a client at a listener: the names of the route,
// the pool and the server. They are empty if there was none. Place takes the field that only serves
// this out of the response's header.
func (t *Proxy) Place(listener string, client netip.AddrPort, response http.Header) (route, pool, server string) {
	if v := response.Get(originHeader); v != "" {
		response.Del(originHeader)
		pool, server, _ = strings.Cut(v, "/")
	}
	name, _ := t.routes.last.LoadAndDelete(clientKey{listener, client})
	route, _ = name.(string)
	return route, pool, plan.ConfiguredName(server)
}

// clientKey is a connection of a client to a listener.
type clientKey struct {
	listener string
	address  netip.AddrPort
}

// routeLog remembers which route the last request of each client took.
type routeLog struct{ last sync.Map }

// step returns the first step of a route. It notes the route for answers of the proxy itself, and
// marks the responses of servers with their origin.
func (t *routeLog) step(route string) step.Step {
	where := step.NewRewrite(&config.Route{Variables: true, Rewrite: &config.Rewrite{
		ResponseHeaders: config.HeaderEdit{Set: map[string]string{originHeader: "${pool}/${server}"}},
	}})
	return routeStep{t, route, where}
}

type routeStep struct {
	routes *routeLog
	route  string
	where  step.Step
}

// Request implements [step.Step].
func (s routeStep) Request(r step.Request) step.Result {
	s.routes.last.Store(clientKey{r.Names().Listener, netip.AddrPortFrom(r.Client(), r.ClientPort())}, s.route)
	return s.where.Request(r)
}

// trap reports whether a route of one listener would ban a client for a request.
type trap func(head []byte, client netip.Addr) bool

// trapsOf returns the traps of those listeners that have a route with a ban, by their names.
func trapsOf(c config.Config, p *proxy.Proxy) (map[string]trap, error) {
	c.Pools, c.Listeners = nil, slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return !l.Bans() })
	all := map[string]trap{}
	for _, l := range plan.ProxyConfig(c).Listeners {
		one, err := p.Traps(l)
		if err != nil {
			return nil, err
		}
		all[l.Name] = one
	}
	return all, nil
}

// Bans reports whether a request to a listener may get its client banned. It sends nothing. head is the head of the request
// in HTTP/1.1. The listeners that servers lead to count as well, since the request may go on to them.
func (t *Proxy) Bans(listener string, client netip.Addr, head []byte) bool {
	for name, catches := range t.traps {
		if (name == listener || strings.HasSuffix(name, innerSuffix)) && catches(head, client) {
			return true
		}
	}
	return false
}
