// Package listeners converts frontends to listeners: their binds, their tcp-request rules, and how those for TCP choose
// a backend.
package listeners

import (
	"fmt"
	"maps"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/acl"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/certs"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/cfg"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/limits"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/loss"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/pools"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/routes"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/rules"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/timeouts"
)

// Converter makes the listeners of frontends.
type Converter struct {
	*resolve.Model
	acls     *acl.Compiler
	timeouts *timeouts.Converter
	pools    *pools.Converter
	routes   *routes.Converter
	rates    *limits.AcceptRates
	rules    *rules.Converter
	ports    *ports
	binds    *bindConverter
	access   *accessConverter
	chooser  *chooser
}

// New returns a Converter for the files of a model.
func New(m *resolve.Model, acls *acl.Compiler, store *certs.Store, times *timeouts.Converter, copies *pools.Copies, backends *pools.Converter, router *routes.Converter, limiter *limits.Converter, lists *rules.Converter) *Converter {
	return &Converter{
		Model: m, acls: acls, timeouts: times, pools: backends, routes: router,
		rates: limits.NewAcceptRates(m), rules: lists, ports: &ports{Model: m, taken: map[string]*cfg.Section{}, lastTwin: map[string]int{}},
		binds:  &bindConverter{m, store, map[*directive.Directive]bool{}},
		access: &accessConverter{m, acls, limiter, lists}, chooser: newChooser(m, acls, copies, backends, lists),
	}
}

// ConvertAll makes the listeners of all frontends, and the pools of the backends that none of them uses.
func (c *Converter) ConvertAll() {
	first := len(c.Draft.Listeners)
	for _, s := range c.File.Sections {
		if s.Kind == "frontend" || s.Kind == "listen" {
			c.frontend(s)
		}
	}
	c.serveLinks()
	c.serveOtherLinks()
	for _, s := range c.File.Sections {
		if s.Kind == "backend" && s.HasServers() && !c.pools.Used[s] {
			c.pools.Pool(s, s.IsHTTP(), 0)
		}
	}
	c.serveLinks() // Those pools can lead to further sockets.
	c.rates.GlobalRates(c.Draft.Listeners[first:])
}

// frontend makes the listeners of a frontend or listen section: one for each port.
func (c *Converter) frontend(s *cfg.Section) {
	if line := s.Last("disabled"); line != nil {
		c.Account.Say(line, importer.NotNeeded, "a frontend that is disabled gets no listener")
	}
	if off := s.IsDisabled(); off || s.IsStatistics() {
		why := loss.Statistics
		if off {
			why = "the section is disabled, so HAProxy does not listen for it"
		}
		for _, line := range append([]*directive.Directive{s.Head}, s.Own...) {
			c.Account.Say(line, importer.NotNeeded, why)
		}
		return
	}
	binds, quic := c.ports.binds(s)
	binds = c.ports.byDestination(s, binds)
	if len(binds) == 0 {
		c.Account.Say(s.Head, importer.NotNeeded, "this section has no port that clients could reach")
		if s.Kind == "listen" && s.HasServers() {
			c.pools.Pool(s, s.IsHTTP(), 0)
		}
	}
	made := make([]*importer.Listener, len(binds))
	for i, b := range binds {
		name := s.Name
		if i > 0 {
			name = fmt.Sprintf("%s-%d", s.Name, b.Port)
		}
		made[i] = c.listen(s, name, b)
	}
	for _, b := range quic {
		c.addHTTP3(b, binds, made)
	}
}

// listen makes the listener for one bind of a frontend.
func (c *Converter) listen(s *cfg.Section, name string, b resolve.Bind) *importer.Listener {
	c.Draft.Spend(b.Line.At, importer.CostOfListener+2*len(s.Lines()))
	l := c.Draft.AddListener(name)
	l.At, l.Bind, l.Port, l.Local = b.Line.At, b.Address, b.Port, b.Local
	if b.Address == "" { // byDestination gives copies of a bind their own addresses.
		l.Socket, b.LoopbackDiffers = b.Socket, &l.LoopbackDiffers
	}
	c.Account.Say(s.Head, importer.Converted, "")
	c.Account.Keep(s.Head, &l.Comments, "")
	if b.Line != s.Head {
		c.Account.Keep(b.Line, &l.Comments, "port")
	}
	c.serve(s, l, b)
	return l
}

// serve sets what the draft's last listener does with the clients of a frontend. If it could serve none, serve takes it
// out of the draft, and returns false.
func (c *Converter) serve(s *cfg.Section, l *importer.Listener, b resolve.Bind) bool {
	first := len(c.Draft.Listeners) - 1
	defer func() { c.rates.FrontendRate(s, c.Draft.Listeners[first:]) }() // The listener may get others beside it.
	if s.ImpliesHTTP {
		c.Account.Say(s.Head, importer.Converted, "no mode is set, but the rules need HTTP: this listener parses HTTP, while in HAProxy these rules match only if the request happens to have arrived")
	}
	scripted := c.isScripted(s) // This comes first, since a line keeps its first reason.
	if !s.IsHTTP() && !c.upgrades(s) {
		c.serveTCP(s, l, b)
		if scripted {
			for _, made := range c.Draft.Listeners[first:] {
				made.AwaitDecision()
			}
		}
		nowhere := l.Pool == "" && len(l.ServerNames)+len(l.ConnectionRoutes) == 0 && l.Others == nil && l.FirstBytes == nil && !l.Protocol.HTTP()
		if nowhere && s.Last("use_backend") == nil && s.Last("default_backend") == nil && s.Last("dispatch") == nil && (s.Last("mode") == nil || s.Last("mode").Arg(1) == "tcp") {
			l.Pool = c.pools.Pool(s, false, b.Port).Name
			c.Account.Say(s.Head, importer.Converted, "this section has no servers: as in HAProxy, connections are accepted and closed")
		} else if nowhere {
			c.Account.Say(s.Head, importer.Lost, "this section uses no backend that has servers")
			c.Draft.Listeners = slices.DeleteFunc(c.Draft.Listeners, func(o *importer.Listener) bool { return o == l })
			return false
		}
		return true
	}
	l.Protocol = config.ProtocolHTTP
	if b.TLS {
		l.Protocol = config.ProtocolHTTPS
	}
	c.binds.apply(l, b)
	c.timeouts.HTTPTimeouts(s, l)
	onProxies := c.access.sources(s, l, b).byNetwork()
	l.Compress = c.rules.Compress(s)
	l.Forwarded = s.Last("option", "forwarded") != nil
	c.routes.Build(s, l, b)
	if line := s.Last("stats", "uri"); line != nil {
		c.Account.Say(line, importer.NotNeeded, loss.Statistics+"; this path is now routed like any other, without the password of stats auth")
	}
	c.access.onlyProxies(l, b, onProxies) // The routes have brought trusted_sources.
	return true
}

// isScripted reports whether a script decides which connections a frontend or its backends serve, and reports those lines.
func (c *Converter) isScripted(s *cfg.Section) (scripted bool) {
	if !resolve.HasScripts(c.File) {
		return false
	}
	c.Draft.Spend(s.Head.At, len(c.File.Sections)/16)
	for _, in := range c.File.Sections {
		if in == s || in.Kind != "frontend" && !in.IsHTTP() && cfg.LeadsTo(s, in) {
			for _, line := range in.Named("tcp-request", "tcp-response", "use_backend", "use-server", "filter") {
				scripted = c.rules.Scripted(in, line) != nil || scripted
			}
		}
	}
	return scripted
}

// upgrades reports whether a frontend for bytes gives all of them to backends that read HTTP.
func (c *Converter) upgrades(s *cfg.Section) bool {
	lines := s.Named("use_backend", "default_backend")
	return s.Kind != "listen" && len(lines) > 0 && !slices.ContainsFunc(lines, func(line *directive.Directive) bool {
		to := c.File.Backend(line.Arg(1))
		return to == nil || !to.IsHTTP()
	})
}

// serveLinks makes a local listener for each link that a pool leads to. Such a listener can add further pools.
func (c *Converter) serveLinks() {
	for i := 0; i < len(c.Links.Hops); i++ {
		socket := c.Links.Hops[i]
		to := c.Links.BySocket[socket]
		if to.Served {
			continue
		}
		to.Served = true
		c.Links.BySocket[socket] = to
		words := to.Line.From(2)
		b := resolve.Bind{Line: to.Line, Port: socket.AddrPort().Port(), TLS: slices.Contains(words, "ssl"), Words: words, Local: true, Socket: socket}
		c.Account.Say(to.Line, importer.Converted, onlyLocal)
		c.listen(to.Frontend, to.Frontend.Name, b).Inner = true
	}
}

// serveOtherLinks is for the links that no converted line leads to. Other programs may still use them.
func (c *Converter) serveOtherLinks() {
	for _, socket := range slices.Sorted(maps.Keys(c.Links.BySocket)) {
		if !cfg.IsReported(c.Account, c.Links.BySocket[socket].Line) && socket.Socket() == "" {
			c.Links.Hops = append(c.Links.Hops, socket)
		}
	}
	c.serveLinks()
}
