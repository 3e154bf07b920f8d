// Package listener collects the routes of a listener, and converts the settings that Pharos has only for a whole listener.
package listener

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/url"
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/formats"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/allowed"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/condition"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/parse"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/policy"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/realip"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/report"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/request"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// Builder adds routes and settings to one HTTP listener.
type Builder struct {
	*report.Report
	context  *resolve.Context
	listener *importer.Listener
	socket   *resolve.Socket
	proxies  *realip.Proxies

	names   importer.Names
	reach   importer.Reach
	origins []origin
	varying map[[2]string]*resolve.Scope // It has the block of each name and text with variables in the headers of files.

	fromPath     []*directive.Directive // These directives pass on a part of the normalised path.
	fromSent     []*directive.Directive // These directives use a group of $request_uri.
	keepsSlashes bool                   // Servers get a group of $request_uri, which is how nginx is made to keep %2F.
}

// NewBuilder gives a listener its limit for bodies, with which the routes compare theirs.
func NewBuilder(context *resolve.Context, l *importer.Listener, socket *resolve.Socket, proxies *realip.Proxies) *Builder {
	b := &Builder{Report: context.Report, context: context, listener: l, socket: socket, proxies: proxies, names: importer.Names{}}
	l.Limits.Body = b.longestBody()
	return b
}

// origin says which directives became a route, whose comments stand above it.
type origin struct {
	from  []*directive.Directive
	route int
}

// Add adds a route to the listener, unless one before it takes all its requests.
func (b *Builder) Add(p request.Place, r config.Route) {
	if b.CasesLeft--; b.CasesLeft < 0 {
		return
	}
	if parts := withShorterLists(r); parts != nil {
		for _, one := range parts {
			b.Add(p, one)
		}
		return
	}
	b.Spend(p.Server.At, importer.CostOf(&r)+len(p.From))
	if p.Scripts != nil && r.Files != nil && r.Files.Scripts == nil {
		b.Say(p.Scripts.Index, importer.Lost, IndexElsewhere)
	}
	if name := sentScript(p.Server, r.Files); name != "" {
		r = b.InPlaceOfSource(p, name)
	}
	b.moveVaryingHeaders(&r)
	resolveVariables(&r) // This can take a condition away, so it comes first.
	if !b.reach.Add(&r) {
		return
	}
	b.proxies.NoteRoute(p.Server, &r)
	encodePaths(&r)
	b.limitBody(p, &r)
	r.Auth = cmp.Or(r.Auth, p.Passed.Auth)
	if r.Files != nil {
		r.WAF = cmp.Or(r.WAF, p.Passed.WAF)
	}
	r.Limits = policy.FirstLimits(p.Passed.Limits, r.Limits)
	if p.Vars.Secure && (p.Server.NeedsCertificate || p.Certificate) {
		if r.Auth == nil {
			r.Auth = &config.Auth{Certificate: &config.CertificateAuth{}}
		} else {
			b.Say(p.Server.Get("ssl_verify_client"), importer.Lost, "a route cannot require both a client certificate and a password: give this server block its own port or address")
		}
	}
	if p.Script != nil {
		r.Auth = importer.Undecided(r.Auth)
	}
	if last := len(b.listener.Routes) - 1; last >= 0 && b.widen(&b.listener.Routes[last], r) {
		b.origins = append(b.origins, origin{p.From, last})
		return
	}
	label := p.Label
	if len(b.socket.Servers) > 1 {
		label = strings.Trim(p.Server.Label()+"-"+label, "-")
	}
	r.Name = b.names.Add(label)
	b.origins = append(b.origins, origin{p.From, len(b.listener.Routes)})
	b.listener.Routes = importer.Append(b.listener.Routes, r)
}

// limitBody gives a route its limit, if that is not the listener's. A lower one matters only where a server gets the body.
func (b *Builder) limitBody(p request.Place, r *config.Route) {
	own := p.MaxBody
	if own == nil {
		own = new(b.context.BodyLimit(p.Server.Scope))
	}
	if shared := b.listener.Limits.Body; policy.AllowsMore(*own, shared) || *own != shared && r.Pool != "" {
		r.MaxBody = own
	}
}

// widen lets a route also take the requests of the next one, and reports whether it does. Both must give the same fixed
// response, and differ only in the regex for one header. A request would otherwise try a route for each word of a list.
func (b *Builder) widen(last *config.Route, next config.Route) bool {
	if next.Respond == nil || len(next.Limits) > 0 {
		return false
	}
	headers, ok := condition.EitherHeader(last.Headers, next.Headers)
	if next.Name, next.Headers = last.Name, last.Headers; !ok || !reflect.DeepEqual(*last, next) {
		return false
	}
	next.Headers = headers
	if !b.reach.Add(&next) {
		return false
	}
	*last = next
	return true
}

// withShorterLists divides a route among several if it has too many hosts or networks, or too long a regex. It returns
// nil if that is not needed, or not possible. The routes share nothing, since finish changes their texts.
func withShorterLists(r config.Route) (all []config.Route) {
	switch {
	case len(r.Hosts) > allowed.Hosts:
		for r.Hosts = range slices.Chunk(r.Hosts, allowed.Hosts) {
			all = append(all, r.Clone())
		}
	case len(r.Sources) > allowed.Sources:
		for r.Sources = range slices.Chunk(r.Sources, allowed.Sources) {
			all = append(all, r.Clone())
		}
	}
	split := func(expr string, set func(part string)) {
		if parts := regex.SplitRegex(expr, formats.MaxPattern); len(parts) > 1 && all == nil {
			for _, part := range parts {
				set(part)
				all = append(all, r.Clone())
			}
		}
	}
	for _, list := range []*[]config.Condition{&r.Headers, &r.Cookies, &r.Query} {
		for i, c := range *list {
			split(c.Regex, func(part string) { *list = slices.Clone(*list); (*list)[i].Regex = part })
		}
	}
	for i, raw := range r.Raw {
		split(raw.TargetRegex, func(part string) { r.Raw = slices.Clone(r.Raw); r.Raw[i].TargetRegex = part })
	}
	split(r.QueryRegex, func(part string) { r.QueryRegex = part })
	if len(r.PathRegex) > formats.MaxPattern && !usesGroups(r) {
		split(r.PathRegex, func(part string) { r.PathRegex = part })
	}
	return all
}

// usesGroups reports whether a text of a route may refer to a group of its path.
func usesGroups(r config.Route) bool {
	text, err := json.Marshal(r)
	return err != nil || vars.GroupText().Match(text)
}

// resolveVariables says variables: true if a text of the route needs it, and else writes the texts without it.
func resolveVariables(r *config.Route) {
	var texts, paths []*string // those in paths can have groups anyway
	var fields []map[string]string
	if d := r.Redirect; d != nil {
		texts = append(texts, &d.Path, &d.Host)
		r.Variables = strings.Contains(d.Path, "?")
		fields = append(fields, d.Headers)
	}
	if d := r.Respond; d != nil {
		texts = append(texts, &d.Body)
		fields = append(fields, d.Headers)
	}
	if w := r.Rewrite; w != nil {
		texts, paths = append(texts, &w.Host), append(paths, &w.Path)
		fields = append(fields, w.RequestHeaders.Set, w.RequestHeaders.Add, w.ResponseHeaders.Set, w.ResponseHeaders.Add, w.SuccessHeaders.Set, w.SuccessHeaders.Add)
	}
	if _, parameters := r.Parameters(); parameters != nil {
		fields = append(fields, parameters)
	}
	if r.HostRegex != "" && len(r.Hosts) > 0 && !slices.ContainsFunc(r.Hosts, parse.IsWildcard) && !usesHostGroups(slices.Concat(texts, paths), fields) {
		r.HostRegex = "" // An if on $host has added it only for its groups.
	}
	for _, t := range texts {
		r.Variables = r.Variables || vars.HasVariables(*t, true)
	}
	for _, t := range paths {
		r.Variables = r.Variables || vars.HasVariables(*t, false) || strings.Contains(*t, "?") || strings.HasPrefix(*t, "$")
	}
	for _, f := range fields {
		for _, value := range f {
			r.Variables = r.Variables || vars.HasVariables(value, true)
		}
	}
	if r.Variables {
		return
	}
	for _, t := range texts {
		*t = vars.Unescape(*t)
	}
	for _, t := range paths {
		if *t = strings.ReplaceAll(*t, "$$", "%24"); strings.ContainsAny(*t, "{}") {
			*t = vars.GroupText().ReplaceAllString(*t, "$$$1")
		}
	}
	for _, f := range fields {
		for name, value := range f {
			f[name] = vars.Unescape(value)
		}
	}
}

// usesHostGroups reports whether one of these texts has a group of host_regex.
func usesHostGroups(texts []*string, fields []map[string]string) bool {
	has := func(s string) bool { return strings.Contains(s, "${host.") }
	return slices.ContainsFunc(texts, func(s *string) bool { return has(*s) }) ||
		slices.ContainsFunc(fields, func(f map[string]string) bool { return slices.ContainsFunc(slices.Collect(maps.Values(f)), has) })
}

// DropEmpty takes out of a route what says nothing.
func DropEmpty(r *config.Route) {
	if w := r.Rewrite; w != nil {
		for _, fields := range []*map[string]string{&w.RequestHeaders.Set, &w.RequestHeaders.Add, &w.ResponseHeaders.Set, &w.ResponseHeaders.Add, &w.SuccessHeaders.Set, &w.SuccessHeaders.Add} {
			if len(*fields) == 0 {
				*fields = nil
			}
		}
		if reflect.ValueOf(*w).IsZero() {
			r.Rewrite = nil
		}
	}
	if len(r.FailureHeaders) == 0 {
		r.FailureHeaders = nil
	}
	if r.Redirect != nil && len(r.Redirect.Headers) == 0 {
		r.Redirect.Headers = nil
	}
	if r.Respond != nil && len(r.Respond.Headers) == 0 {
		r.Respond.Headers = nil
	}
	if r.Files != nil && len(r.Files.Headers) == 0 {
		r.Files.Headers = nil
	}
	if r.Rewrite == nil && r.Respond == nil && r.Redirect == nil {
		r.Variables = false
	}
}

// encodePaths percent-encodes the spaces and the characters beyond ASCII in the paths of a route, which locations have in clear.
func encodePaths(r *config.Route) {
	paths := []*string{&r.Path, &r.PathExact}
	if r.Rewrite != nil {
		paths = append(paths, &r.Rewrite.Path)
	}
	if r.Redirect != nil {
		paths = append(paths, &r.Redirect.Path)
	}
	for _, path := range paths {
		if strings.ContainsFunc(*path, func(c rune) bool { return c <= ' ' || c > '~' }) {
			*path = parse.InClear().ReplaceAllStringFunc(*path, url.PathEscape)
		}
	}
}
