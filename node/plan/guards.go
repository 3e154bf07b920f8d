package plan

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/schema"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

var normalizations = map[config.PathNormalization]route.Normalization{
	config.PathsKeepSlashes: route.KeepSlashes, config.PathsDecodeSlashes: route.DecodeSlashes, config.PathsMergeSlashes: route.MergeSlashes,
}

// withHeritage returns a configuration with all defaults, in which the routes have the settings that they inherit, and for each
// listener, what these are.
func withHeritage(c config.Config) (config.Config, [][]inherit.Heritage) {
	written, all := c.Listeners, make([][]inherit.Heritage, len(c.Listeners))
	c = c.Effective()
	for at := range c.Listeners {
		l := &c.Listeners[at]
		all[at] = inherit.Of(&written[at])
		for i, h := range all[at] {
			r, own := &l.Routes[i], &written[at].Routes[i]
			if h.WAF != nil && h.WAF != own.WAF {
				r.WAF = filled(h.WAF)
			}
			if merged := own.Compress.Over(written[at].Compress); merged != own.Compress {
				r.Compress = filled(merged)
			}
			if r.Owner != l.Owner && len(r.FailureHeaders) > 0 {
				maps.DeleteFunc(r.FailureHeaders, func(name, _ string) bool { return hasHeader(l.FailureHeaders, name) })
				maps.Copy(r.FailureHeaders, l.FailureHeaders)
			}
		}
		for i, h := range all[at] { // Routes with the same pointer share a step.
			if h.Auth != inherit.None {
				l.Routes[i].Auth = l.Routes[h.Auth].Auth
			}
			if h.Firewall != inherit.None {
				l.Routes[i].WAF = l.Routes[h.Firewall].WAF
			}
		}
	}
	return c, all
}

func filled[T any](settings *T) *T {
	full := schema.DeepCopy(*settings)
	schema.FillInAll(&full)
	return &full
}

func hasHeader(headers map[string]string, name string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(headers)), func(one string) bool { return strings.EqualFold(one, name) })
}

// listenerAccess returns a listener's path normalization, and the guards that no request may bypass.
func listenerAccess(l config.Listener, heritages []inherit.Heritage) route.Access {
	a := route.Access{Normalization: normalizations[l.PathNormalization], Guards: make([]route.Guard, len(l.Routes))}
	numbers := checkNumbers{byPointer: map[any]int32{}, byContent: map[string]int32{}}
	guests := l // All routes of other owners pass the listener's auth and WAF, so only their own can differ.
	guests.Auth, guests.WAF = nil, nil
	for i := range l.Routes {
		if r := &l.Routes[i]; r.Owner == l.Owner {
			a.Guards[i] = guardOf(r, &l, numbers)
		} else {
			a.Guards[i] = guardOf(r, &guests, numbers)
		}
	}
	for i, h := range heritages {
		g := &a.Guards[i]
		if h.Auth != inherit.None {
			g.Inherited[route.Login], g.Replaces[route.Login] = true, false
		}
		if h.Firewall != inherit.None {
			g.Inherited[route.Firewall] = true
		}
		for _, outer := range h.Firewalls {
			g.Lifts = append(g.Lifts, a.Guards[outer].Checks[route.Firewall])
		}
		for _, limit := range h.Limits {
			g.Lifts = append(g.Lifts, a.Guards[limit.Route].Checks[route.Limits+route.CheckKind(limit.Index)])
		}
	}
	switch {
	case l.RedirectHTTPS != nil:
		a.Unmatched.Redirects = true
	case l.Pool != "":
		a.Unmatched = guardOf(&config.Route{Pool: l.Pool}, &l, numbers)
	default:
		a.Unmatched.Refuses = true
	}
	return a
}

func guardOf(r *config.Route, l *config.Listener, numbers checkNumbers) route.Guard {
	served := r.Pool != "" || len(r.Split) > 0
	g := route.Guard{
		Refuses:   r.Refuses(),
		Fixed:     !r.Serves(),
		Redirects: r.Redirect != nil,
		Moves:     rewrittenPaths(r),
		// File names have no empty segments, so they can differ from the normalized path unless slashes are merged.
		Forwards: served || r.Files != nil && l.PathNormalization != config.PathsMergeSlashes,
	}
	if r.Pool != "" {
		g.Pools = append(g.Pools, r.Pool)
	}
	for _, share := range r.Split {
		g.Pools = append(g.Pools, share.Pool)
	}
	if a := cmp.Or(r.Auth, l.Auth); a.On() {
		g.Checks[route.Login], g.Inherited[route.Login] = numbers.of(a), r.Auth == nil
	}
	if w := cmp.Or(r.WAF, l.WAF); w.On() {
		g.Checks[route.Firewall], g.Inherited[route.Firewall] = numbers.of(w), r.WAF == nil
	}
	for k := range r.Limits {
		g.Checks[route.Limits+route.CheckKind(k)] = numbers.of(&r.Limits[k])
	}
	for k := range route.CheckKind(route.MostLimits) {
		g.Replaces[route.Limits+k] = r.Limits != nil && len(r.Limits) == 0
	}
	g.Replaces[route.Login] = r.Auth != nil
	g.Replaces[route.Firewall] = r.WAF != nil && !r.WAF.On()
	g.Replaces[route.BodySize] = r.MaxBody != nil
	if r.Ban > 0 {
		g.Checks[route.Ban] = numbers.of(&r.Ban)
	}
	if l.Lowers(r.MaxBody) {
		g.Checks[route.BodySize] = numbers.of(r.MaxBody)
	}
	return g
}

var groupReference = regexp.MustCompile(`\$[1-9]`)

// rewrittenPaths returns a rule that matches all paths to which a route rewrites requests, or nil if it keeps them.
func rewrittenPaths(r *config.Route) *route.Rule {
	if r.Rewrite == nil || r.Rewrite.Path == "" {
		return nil
	}
	fixed := []string{r.Rewrite.Path} // the texts between the parts that requests fill in
	switch {
	case r.Variables:
		fixed = []string{""}
		pieces, _ := variable.Parse(r.Rewrite.Path) // It has been validated.
		for _, piece := range pieces {
			if piece.Variable == "" {
				fixed[len(fixed)-1] += piece.Text
			} else {
				fixed = append(fixed, "")
			}
		}
	case r.PathRegex != "":
		fixed = groupReference.Split(r.Rewrite.Path, -1)
	}
	for i := range fixed {
		fixed[i] = regexp.QuoteMeta(fixed[i])
	}
	regex, _, hasQuery := strings.Cut(strings.Join(fixed, ".*"), `\?`)
	if r.PathExact+r.PathRegex == "" && !hasQuery {
		regex = strings.TrimSuffix(regex, "/") + "(/.*)?"
	}
	return &route.Rule{Path: regex, PathKind: route.Regex}
}

// checkNumbers numbers the settings of the checks of a listener, starting at 1. Equal
// settings get the same number.
type checkNumbers struct {
	byPointer map[any]int32 // all routes may share the listener's long list of users
	byContent map[string]int32
}

func (c checkNumbers) of(pointer any) int32 {
	if n, known := c.byPointer[pointer]; known {
		return n
	}
	n := int32(len(c.byPointer) + 1)
	if content, err := json.Marshal(pointer); err == nil { // otherwise it equals no other part
		n = cmp.Or(c.byContent[string(content)], n)
		c.byContent[string(content)] = n
	}
	c.byPointer[pointer] = n
	return n
}
