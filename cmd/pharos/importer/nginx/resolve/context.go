// Package resolve is the second pass of the import. It answers what a configuration means to nginx: which directives a
// block inherits, which virtual server gets a port and a host, and which location gets a path. It builds nothing of Pharos.
package resolve

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/header"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// Context is an http or a stream block, with what it declares for its servers.
type Context struct {
	*report.Report
	Regexes *regex.Cache

	Maps         map[string]*directive.Directive // It has map, geo and split_clients by their variable, with the $.
	Mapped       map[string]bool                 // It has the same variables without the $.
	ResponseMaps map[string]string               // It has the header that a map reads, by its variable: see findResponseMaps.
	Settable     map[string]bool                 // It has the variables of set, without the $.
	Answered     map[string]bool                 // It has the variables of auth_request_set, with the $.
	AuthPaths    map[string]bool                 // These are the arguments of auth_request.
	Zones        map[string]*directive.Directive // It has limit_req_zone, limit_conn_zone and proxy_cache_path by name.

	block     *Scope
	defined   *vars.Definitions
	upstreams map[string]*directive.Directive
}

// NewContext reads the declarations of a block.
func NewContext(r *report.Report, regexes *regex.Cache, defined *vars.Definitions, block *Scope) *Context {
	c := &Context{
		Report: r, Regexes: regexes, block: block, defined: defined,
		Maps: map[string]*directive.Directive{}, Zones: map[string]*directive.Directive{}, upstreams: map[string]*directive.Directive{},
		Mapped: map[string]bool{}, Settable: map[string]bool{}, Answered: map[string]bool{}, AuthPaths: map[string]bool{},
	}
	c.findVariables(block.Directive)
	if block.scripts = findScripts(block.Directive); block.scripts != nil {
		block.script = block.scripts.in(block.Directive)
	}
	addZone := func(d *directive.Directive, option string) {
		for _, name := range parse.Options(d, option) {
			c.Zones[parse.BeforeColon(name)] = d
		}
	}
	for _, d := range block.Block {
		switch d.Name() {
		case "upstream":
			c.upstreams[strings.ToLower(d.Arg(1))] = d
		case "map", "geo", "split_clients":
			if len(d.Words) > 1 {
				c.Maps[d.LastArg()], c.Mapped[strings.TrimPrefix(d.LastArg(), "$")] = d, true
			}
		case "limit_req_zone", "limit_conn_zone":
			addZone(d, "zone")
		case "proxy_cache_path", "fastcgi_cache_path", "uwsgi_cache_path":
			addZone(d, "keys_zone")
		}
	}
	c.findResponseMaps(block.Directive)
	return c
}

// findVariables notes the variables that directives set when they are carried out, and the paths of auth requests.
func (c *Context) findVariables(block *directive.Directive) {
	for _, d := range block.Block {
		switch d.Name() {
		case "auth_request":
			if parse.IsPath(d.Arg(1)) {
				c.AuthPaths[d.Arg(1)] = true
			}
		case "auth_request_set":
			c.Answered[d.Arg(1)] = true
		case "set":
			// nginx's own variables have the values of the request wherever no set has changed them.
			if name := strings.TrimPrefix(d.Arg(1), "$"); name != "args" && name != "http_host" && !vars.IsSent(name) {
				c.Settable[name] = true
			}
		}
		c.findVariables(d)
	}
}

var responseField = regex.Pattern(`^\$(?:sent_http_(content_type)|upstream_http_(\w+))$`)

// findResponseMaps notes such maps, unless their variable is used as something else than a whole value of expires or add_header.
func (c *Context) findResponseMaps(block *directive.Directive) {
	c.ResponseMaps = map[string]string{}
	for variable, m := range c.Maps {
		if found := responseField().FindStringSubmatch(m.Arg(1)); found != nil && m.Name() == "map" && strings.HasPrefix(variable, "$") {
			c.ResponseMaps[variable] = header.NameOf(cmp.Or(found[1], found[2]))
		}
	}
	var look func(*directive.Directive)
	look = func(d *directive.Directive) {
		for i, word := range d.Words {
			whole := i == 2 && (d.Name() == "add_header" || d.Name() == "map") || i == 1 && d.Name() == "expires"
			for _, one := range vars.Pieces(word) {
				if !whole || word != "$"+one.Variable {
					delete(c.ResponseMaps, "$"+one.Variable)
				}
			}
		}
		for _, within := range d.Block {
			if len(c.ResponseMaps) > 0 {
				look(within)
			}
		}
	}
	look(block)
}

// IsByType reports whether a variable is set by a map on the media type that the client gets.
func (c *Context) IsByType(variable string) bool {
	return c.ResponseMaps[variable] != "" && c.Maps[variable].Arg(1) == "$sent_http_content_type"
}

// UpstreamNamed returns an upstream block, or nil. nginx ignores the letter case of its name.
func (c *Context) UpstreamNamed(name string) *directive.Directive {
	return c.upstreams[strings.ToLower(name)]
}

// UsesAnswer reports whether a text has such a variable.
func (c *Context) UsesAnswer(text string) bool {
	return len(c.Answered) > 0 && slices.ContainsFunc(vars.Pieces(text), func(p vars.Piece) bool { return c.Answered["$"+p.Variable] })
}

// Redefines reports whether a variable has the name of a header, a cookie or a parameter, but gets its value from the files.
func (c *Context) Redefines(name string) bool {
	return vars.IsSent(name) && c.defined.Has(name)
}

// BodyLimit returns the client_max_body_size of a block. As in Pharos, 0 means unlimited.
func (c *Context) BodyLimit(at *Scope) int64 {
	d := at.Get("client_max_body_size")
	if n, ok := parse.Size(d.Arg(1)); ok {
		c.Say(d, importer.Converted, "")
		return min(n, allowed.RequestBody.High)
	}
	return 1 << 20
}

// Timeout returns the time of a directive, which may be nil. If there is one above zero, the directive is converted with a note.
func (c *Context) Timeout(d *directive.Directive, note string) (time.Duration, bool) {
	t, ok := parse.Duration(d.Arg(1))
	if ok = ok && t > 0; ok {
		c.Say(d, importer.Converted, note)
	}
	return t, ok
}

// IsDryRun reports whether nginx only tries a limit out. Then the limit is left out, since Pharos would refuse
// clients by it.
func (c *Context) IsDryRun(at *Scope, d *directive.Directive) bool {
	if !strings.EqualFold(at.Value(d.Name()+"_dry_run"), "on") {
		return false
	}
	c.Say(d, importer.NotNeeded, "nginx does not enforce this limit, because "+d.Name()+"_dry_run is on")
	return true
}
