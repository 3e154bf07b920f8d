// Package request describes the requests that reach a point of the configuration, and the conditions of a route for them.
package request

import (
	"maps"
	"net/netip"
	"slices"
	"strconv"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/resolve"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx/vars"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/regex"
)

// Next says what happens to the requests that no rewrite or return has answered.
type Next func(*resolve.Scope, Place)

// Place is a point of the configuration, with what is true of the requests that reach it. It is copied wherever a
// condition divides these requests, so its lists and maps must not be changed in place.
type Place struct {
	Server *resolve.Server

	// These become the conditions of a route.
	Hosts      []string
	HostRegex  string
	Region     regex.Region
	Methods    []string
	Headers    []config.Condition
	Cookies    []config.Condition
	Query      []config.Condition
	QueryRegex string // It is for the whole query, as the client has sent it.
	Raw        []config.RawCondition
	When       []config.When
	Sources    []netip.Prefix

	Label       string                 // It names the location in the names of routes.
	From        []*directive.Directive // The comments of these directives go above the route.
	Vars        vars.Values
	Target      string               // Servers get this path, if a rewrite has changed it.
	MovedBy     *directive.Directive // This rewrite has changed the path, and no location has been searched for it yet.
	Entered     *resolve.Location    // This location matched the path that the client sent. It is nil until one does.
	MaxBody     *int64               // This is the lowest limit of the locations that nginx has searched for the request. It is nil before the first.
	CopiedGroup bool                 // A set has copied a numbered group.
	SentGroups  bool                 // The groups of its regex come from $request_uri.
	NeedsGroups bool                 // The if or the entry of a map that is being compared uses the groups of its expression.
	ForValue    bool                 // The entry of a map is being compared for its value, and not for an if.
	Spelled     int                  // Routes have been doubled for the spellings of this many fields.
	Uncached    bool                 // proxy_cache_bypass or proxy_no_cache applies.
	LostSet     bool                 // An if or an entry of a map was not converted, so variables may have wrong values.
	Entire      bool                 // After a rewrite with break, servers get all of the new path.
	Failed      bool                 // An error_page has led the request here. That happens only once.
	Internal    bool                 // nginx itself has led the request here, so internal does not refuse it.
	AfterBreak  bool                 // After a break, no more rewrites apply.

	Files     *config.Files  // These files are tried before the request goes to a server.
	Scripts   *IndexScripts  // This location runs the index files that are scripts. It may be nil.
	FileTest  *resolve.Scope // This if has looked for the files.
	First     string         // This file answers all requests as long as it exists.
	FirstOnly bool           // No other file is looked for.
	Index     string         // This file answers for a directory, if try_files names one.
	Endings   []string       // These suffixes may be added to the path to find a file.
	// Script is a directive on the way here by which a script can refuse the requests. It may be nil.
	Script *directive.Directive
	// Certificate says that clients without a certificate are refused.
	Certificate bool
	// Passed has the auth, the waf and the limits of the location in which nginx has looked for a file. They hold as well where
	// try_files or error_page lead from there.
	Passed config.Route
}

// IndexScripts is the location that runs the index files of a place.
type IndexScripts struct {
	*resolve.Location
	Index *directive.Directive
}

// With returns a copy whose variables can be set.
func (p Place) With(set map[string]string) Place {
	if len(set) > 0 {
		p.Vars.Set = maps.Clone(p.Vars.Set)
		for name, value := range set {
			importer.Put(&p.Vars.Set, name, value)
		}
	}
	return p
}

// ComesFrom returns a copy that also comes from another directive.
func (p Place) ComesFrom(d *directive.Directive) Place {
	p.From = append(slices.Clip(p.From), d)
	return p
}

// Route begins a route for what is in a place. The paths of a prefix are matched by a regular expression
// unless whole segments are meant, since nginx takes /apix for a location /api.
func (p Place) Route() config.Route {
	r := config.Route{
		Hosts: p.Hosts, HostRegex: p.HostRegex, Methods: p.Methods, Headers: p.Headers, Cookies: p.Cookies, Query: p.Query, QueryRegex: p.QueryRegex, Raw: p.Raw, When: p.When, Sources: p.Sources,
	}
	switch g := p.Region; {
	case g.All():
	case g.Exact != "":
		r.PathExact = g.Exact
	default:
		r.PathRegex = g.Pattern()
	}
	return r
}

// CommonNetworks returns the networks that two lists have in common, of which nil stands for all, and whether there are any.
func CommonNetworks(a, b []netip.Prefix) (both []netip.Prefix, found bool) {
	if a == nil || b == nil {
		return append(slices.Clip(a), b...), true
	}
	for _, x := range a {
		for _, y := range b {
			switch {
			case !x.Overlaps(y):
			case y.Bits() > x.Bits():
				both = append(both, y)
			default:
				both = append(both, x)
			}
		}
	}
	return importer.Distinct(both), len(both) > 0
}

// Meeting returns the part of a place in which a further condition holds.
func (p Place) Meeting(w config.When) (Place, regex.Verdict) {
	if slices.Contains(p.When, w) {
		return p, regex.Always
	}
	p.When = append(slices.Clip(p.When), w)
	return p, regex.Some
}

// IsKnown reports whether a variable has the same value for all requests of a place.
func (p Place) IsKnown(name string) bool {
	text, known := p.Vars.Variable(name)
	return known && !vars.HasVariables(text, true)
}

// FixedText returns a text whose variables have the same values for all requests of a place.
func (p Place) FixedText(word string) (string, bool) {
	text, ok := p.Vars.Text(word)
	return vars.Unescape(text), ok && !vars.HasVariables(text, true)
}

// PageFor returns the error_page that applies to a status, or nil.
func PageFor(at *resolve.Scope, p Place, status int) *directive.Directive {
	pages := at.List("error_page")
	i := slices.IndexFunc(pages, func(d *directive.Directive) bool { return slices.Contains(d.Words, strconv.Itoa(status)) })
	if i < 0 || p.Failed {
		return nil
	}
	return pages[i]
}
