package route

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/condition"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/listener"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/policy"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/proxypass"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/realip"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/request"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/static"
)

// content applies the access rules of a location, and chooses between its servers and its files.
type content struct {
	resolve.Env
	splitter  *condition.Splitter
	proxies   *realip.Proxies
	policy    *policy.Converter
	routes    *listener.Builder
	proxy     *proxypass.Converter
	files     *static.Converter
	responder *responder
}

// handle makes the routes for requests that reach what a location has for them: servers or files. Networks
// that may not ask for it get routes of their own.
func (c *content) handle(at *resolve.Scope, p request.Place) {
	c.files.CheckFileTest(at, p)
	reach := func(p request.Place) { c.authorize(at, p, func(p request.Place, asks bool) { c.serve(at, p, asks) }) }
	if test := p.FileTest; test != nil && resolve.DemandsMore(at, test) {
		// The route has the files of another location too, which must stay closed.
		c.authorize(test, p, func(p request.Place, asks bool) { reach(c.policy.Admitted(test, p, asks)) })
		return
	}
	reach(p)
}

// withScript notes in a place that its requests pass the script of a block, if that has one.
func withScript(env resolve.Env, at *resolve.Scope, p request.Place) request.Place {
	if script := at.Script(); script != nil {
		env.Say(script, importer.Lost, importer.ScriptedRoutes) // A directive keeps its first reason.
		p.Script = script
	}
	return p
}

// authorize makes the routes for the networks that a block refuses, and calls then for the others. asks says whether
// these need its login.
func (c *content) authorize(at *resolve.Scope, p request.Place, then func(p request.Place, asks bool)) {
	p = withScript(c.Env, at, p)
	if own := at.List("set_real_ip_from"); !slices.Equal(own, c.Server.List("set_real_ip_from")) {
		c.Say(own[0], importer.Lost, "trusted proxies cannot be set per location: list the networks in the listener's trusted_sources")
	}
	if d := at.Get("real_ip_header"); d != nil && len(at.List("set_real_ip_from")) > 0 && realip.AddressField(at) != realip.AddressField(c.Server.Scope) {
		c.Say(d, importer.Lost, realip.OnlyForwardedFor)
	}
	keys := []string{at.Value("limit_rate"), at.Value("limit_rate_after")}
	for _, d := range slices.Concat(at.List("limit_req"), at.List("limit_conn")) {
		for _, word := range d.Args() {
			if zone := c.Context.Zones[strings.TrimPrefix(word, "zone=")]; zone != nil {
				keys = append(keys, zone.Arg(1))
			}
		}
	}
	var forAuth []string
	if ask := at.Value("auth_request"); parse.IsPath(ask) {
		forAuth = c.splitter.HeaderTexts(c.Server.Find(ask).Scope)
	}
	c.splitter.WithValues(at, p, keys, func(p request.Place) {
		c.splitter.BySpellings(p, forAuth, func(p request.Place) { c.admit(at, p, then) })
	})
}

// admit does that for a place in which the fields of responses and the keys of limits have their values.
func (c *content) admit(at *resolve.Scope, p request.Place, then func(p request.Place, asks bool)) {
	rules := at.List("allow", "deny")
	either := at.Value("satisfy") == "any" && at.Value("auth_basic") != "" && at.Value("auth_basic") != "off"
	if len(rules) == 0 {
		then(p, true)
		return
	}
	if d := at.Get("satisfy"); d != nil {
		c.Say(d, importer.Converted, "")
		if ask := at.Value("auth_request"); d.Arg(1) == "any" && !either && ask != "" && ask != "off" {
			c.Say(d, importer.Lost, "Pharos requires both an allowed client address and a successful auth_request")
		}
	}
	for _, run := range c.proxies.WithoutUnknownClients(c.Server, c.Context.AccessRules(rules)) {
		part, found := p, false
		if part.Sources, found = request.CommonNetworks(p.Sources, run.Networks); !found {
			continue
		}
		switch {
		case run.Allow:
			then(part, !either)
		case either:
			then(part, true)
		default:
			part.From = append(slices.Clip(part.From), run.From...)
			part.Label += "-denied"
			part.Files, part.FileTest = nil, nil // An error_page must not lead these clients to the files.
			c.responder.answer(at, part, 403)
		}
		if run.Networks == nil {
			return
		}
	}
	then(p, true)
}

// serve makes the route of a location's content.
func (c *content) serve(at *resolve.Scope, p request.Place, asks bool) {
	if tries := at.Own("try_files"); p.Files != nil || resolve.HasContent(at) || tries != nil && !parse.HasName(tries.Args(), "$uri/") {
		c.serveContent(at, p, asks)
		return
	}
	c.files.Indexes.ByIndexScripts(at, p, func(p request.Place) { c.serveContent(at, p, asks) })
}

// serveContent does that for a place in which all directories treat their index scripts alike.
func (c *content) serveContent(at *resolve.Scope, p request.Place, asks bool) {
	files := at.Own("try_files")
	if files != nil {
		if name := c.splitter.MapVariable(p, files.LastArg()); name != "" {
			c.splitter.ByMap(p, name, func(p request.Place) { c.serveContent(at, p, asks) })
			return
		}
	}
	if files != nil && !resolve.TriesScript(at, files) && c.files.TryFiles(at, c.policy.Admitted(at, p, asks), files, asks) {
		return
	}
	for block := at; block != nil && block.Up != nil; block = block.Up {
		for _, d := range block.All(resolve.AllContent...) {
			switch {
			case slices.Contains(resolve.ProxiedContent, d.Name()):
				c.proxy.Convert(at, p, d, asks)
				return
			case slices.Contains(resolve.ForeignContent, d.Name()):
				c.Say(d, importer.Lost, "Pharos does not support this protocol: serve the application over HTTP and add it to a pool; until then, these requests get 502")
				c.responder.answer(at, p.ComesFrom(d), 502)
				return
			case slices.Contains(resolve.StatusContent, d.Name()):
				c.Say(d, importer.NotNeeded, "use pharos status, or the metrics on port 9090 of each node")
				c.responder.answer(at, p, 404)
				return
			case slices.Contains(resolve.GeneratedContent, d.Name()):
				c.Say(d, importer.Lost, "Pharos cannot generate this content: move it to a backend server; until then, these requests get 501")
				c.responder.answer(at, p, 501)
				return
			}
		}
		if block.Name() != "if" && block.Name() != "limit_except" {
			break
		}
	}
	if !c.files.FilesOrErrorPage(at, c.policy.Admitted(at, p, asks)) {
		c.files.Convert(at, p, "", asks)
	}
}

// filesAlone adds the routes for the files of a place whose other requests get 404, which a route with files answers by itself.
func (c *content) filesAlone(p request.Place) {
	test := p.FileTest
	if test == nil { // The requests have passed the rules of the location that has looked for the files.
		r := p.Route()
		r.Files = p.Files
		c.routes.Add(p, r)
		return
	}
	if resolve.DemandsMore(nil, test) {
		c.SetNote(test.Directive, "refused clients get 401 or 403 for missing files too, while nginx answers 404")
	}
	c.authorize(test, p, func(p request.Place, asks bool) {
		r := p.Route()
		r.Files = p.Files
		c.policy.Apply(test, p, &r, asks)
		c.routes.Add(p, r)
	})
}
