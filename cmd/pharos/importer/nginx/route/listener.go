// Package route drives the third pass of the import for http blocks. It follows all possible requests through the phases
// of nginx, divides them wherever a location, an if or a map does, and builds a route for each resulting case.
package route

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/auth"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/cache"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/condition"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/errorpage"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/gateway"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/listener"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/modsecurity"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/policy"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/proxypass"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/realip"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/request"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/response"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/ssl"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/static"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/upstream"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
)

// Converter converts the ports of one http block.
type Converter struct {
	*report.Report
	Context   *resolve.Context
	Draft     *importer.Draft
	Dir       parse.Dir
	SSL       *ssl.Converter
	Pools     *upstream.Pools
	Firewalls *modsecurity.Firewalls
	Loopbacks *listener.Loopbacks
}

// port has what the server blocks of one listener share.
type port struct {
	socket   *resolve.Socket
	listener *importer.Listener
	proxies  *realip.Proxies
	routes   *listener.Builder
	pages    *errorpage.Shared
	skipper  *skipper
}

// Listen adds the listener for a socket, with the routes of all its server blocks.
func (c *Converter) Listen(socket *resolve.Socket) {
	if socket.UDP {
		c.Say(socket.Listen.From, importer.Lost, "udp is valid only in a stream block: remove the word, or move the server there")
		return
	}
	l := c.addListener(socket)
	on := &port{socket: socket, listener: l, proxies: realip.New(c.Report, l, socket), skipper: newSkipper(c.Report, c.Context.Regexes)}
	on.pages, on.routes = errorpage.NewShared(c.Report, l, socket.Servers), listener.NewBuilder(c.Context, l, socket, on.proxies)
	walkers := map[*resolve.Server]*walker{}
	walkerOf := func(v *resolve.Server) *walker {
		return directive.Once(walkers, v, func() *walker { return c.newWalker(on, v) })
	}
	for _, hosts := range resolve.HostGroups(socket.Servers, socket.Default) {
		walkerOf(hosts.Server).convertHosts(hosts)
	}
	for _, v := range socket.Servers {
		if v.Root == nil {
			c.Say(v.Directive, importer.Converted, "no request reaches this server block, because another block on the port has the same names")
			continue
		}
		c.Keep(v.Directive, &l.Comments, "")
		walkerOf(v).pages.ListenerPages(v.Scope)
		on.routes.AddSettings(v)
	}
	on.pages.ShareFailurePages()
	c.Firewalls.Share(l)
	on.proxies.Finish()
	on.routes.Finish()
}

func (c *Converter) addListener(socket *resolve.Socket) *importer.Listener {
	name, usualPort := "http", uint16(80)
	if socket.Listen.SSL {
		name, usualPort = "https", 443
	}
	if socket.Port != usualPort {
		name += fmt.Sprintf("-%d", socket.Port)
	}
	l := c.Draft.AddListener(name)
	l.Port, l.Protocol, l.Bind, l.At = socket.Port, config.ProtocolHTTP, socket.Bind, socket.Listen.From.At
	l.RouteOrder = config.RouteOrderListed
	l.UTF8Targets = true // nginx accepts them, and curl sends them.
	if socket.Listen.SSL {
		l.Protocol, l.TLS, l.HTTP3 = config.ProtocolHTTPS, c.SSL.ForListener(socket), socket.HTTP3
	}
	c.Loopbacks.Note(l, socket)
	return l
}

// walker follows the requests for one server block through the phases of nginx.
type walker struct {
	server    *resolve.Server
	listener  *importer.Listener
	pages     *errorpage.Converter
	locator   *locator
	rewriter  *rewriter
	relocator *relocator
	content   *content
}

// newWalker connects the converters for one server block on one port.
func (c *Converter) newWalker(on *port, v *resolve.Server) *walker {
	env := resolve.Env{Report: c.Report, Regexes: c.Context.Regexes, Context: c.Context, Server: v}
	underscores := cmp.Or(v.KeepsUnderscores(), on.socket.Default.KeepsUnderscores()) // The default server reads the headers before Host.
	matcher := &condition.Matcher{Env: env, Underscores: underscores}
	splitter := &condition.Splitter{Env: env, Matcher: matcher}
	login := &auth.Converter{Env: env, Draft: c.Draft, Dir: c.Dir, Splitter: splitter}
	headers := &response.Headers{Env: env, Auth: login}
	types := &response.Types{Report: c.Report}
	subFilter := &response.SubFilter{Report: c.Report}
	pages := &errorpage.Converter{Env: env, Draft: c.Draft, Listener: on.listener, Types: types, Shared: on.pages}
	settings := &policy.Converter{Env: env, Draft: c.Draft, Firewalls: c.Firewalls, Auth: login, Pages: pages}

	// Internal redirects lead requests back to earlier phases, so the phases refer to each other.
	locate, rewrite, relocate, serve, respond := new(locator), new(rewriter), new(relocator), new(content), new(responder)
	proxy := &proxypass.Converter{
		Env: env, Listener: on.listener, Matcher: matcher, Splitter: splitter, SSL: c.SSL, Pools: c.Pools, Auth: login,
		Policy: settings, Headers: headers, Types: types, SubFilter: subFilter, Pages: pages, Routes: on.routes, Answer: respond.answer,
		Rewriter:       &response.Rewriter{Env: env},
		Cache:          &cache.Converter{Env: env, Matcher: matcher, Splitter: splitter},
		Gateway:        &gateway.Converter{Env: env},
		RequestHeaders: &proxypass.Headers{Env: env, Proxies: on.proxies, Routes: on.routes},
	}
	files := &static.Converter{
		Env: env, Draft: c.Draft, Policy: settings, Headers: headers, Types: types, SubFilter: subFilter, Routes: on.routes,
		Indexes: &static.Indexes{Env: env}, Fallbacks: &static.Fallbacks{Env: env, Matcher: matcher},
		Answer: respond.answer, InternalRedirect: relocate.internalRedirect, Run: rewrite.run, WithoutSlash: locate.withoutSlash,
	}
	*locate = locator{Env: env, splitter: splitter, policy: settings, rewriter: rewrite, relocator: relocate, content: serve, responder: respond}
	*rewrite = rewriter{Env: env, listener: on.listener, matcher: matcher, splitter: splitter, routes: on.routes, files: files, skipper: on.skipper, responder: respond}
	*relocate = relocator{Env: env, splitter: splitter, firewalls: c.Firewalls, policy: settings, routes: on.routes, locator: locate, responder: respond}
	*serve = content{Env: env, splitter: splitter, proxies: on.proxies, policy: settings, routes: on.routes, proxy: proxy, files: files, responder: respond}
	*respond = responder{Env: env, splitter: splitter, policy: settings, headers: headers, types: types, pages: pages, routes: on.routes, locator: locate, content: serve}
	return &walker{server: v, listener: on.listener, pages: pages, locator: locate, rewriter: rewrite, relocator: relocate, content: serve}
}

// convertHosts makes the routes for some names of a server.
func (w *walker) convertHosts(n resolve.HostGroup) {
	v := w.server
	v.ResolveLocations()
	p := request.Place{Server: v, Hosts: n.Hosts, Label: "root", Vars: vars.Values{
		Port: w.listener.Port, Secure: w.listener.Protocol == config.ProtocolHTTPS, Proxied: len(w.listener.AcceptProxy) > 0,
		ServerName: v.FirstName(), RealIP: len(v.List("set_real_ip_from")) > 0, Settable: v.Context.Settable, Mapped: v.Context.Mapped,
	}}
	if n.Regex != nil {
		p.HostRegex = n.Regex.Whole
		p = p.With(n.Regex.HostGroups())
	} else {
		for _, e := range v.HostRegexes { // None of these regexes has matched, so their groups are empty.
			for name := range e.HostGroups() {
				p = p.With(map[string]string{name: ""})
			}
		}
	}
	w.rewriter.run(v.Scope, p, resolve.Steps(v.Directive), func(at *resolve.Scope, p request.Place) {
		p.Entire, p.AfterBreak = p.AfterBreak && p.MovedBy != nil, false // a break of the server ends only its own steps
		if p.MovedBy != nil {
			w.relocator.relocate(p)
			return
		}
		w.locator.locate(p, v.Root, nil)
		if !slices.ContainsFunc(v.Root.Inner, func(l *resolve.Location) bool { return l.Prefix == "/" && !l.Exact }) {
			// A request that matches no location gets a file, if the server block has a root.
			p.Label = "rest"
			w.content.handle(v.Scope, p)
		}
	})
}
