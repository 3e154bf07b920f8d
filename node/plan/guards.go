package plan

import (
	"cmp"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/variable"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

var normalizations = map[config.PathNormalization]route.Normalization{
	config.PathsKeepSlashes: route.KeepSlashes, config.PathsDecodeSlashes: route.DecodeSlashes, config.PathsMergeSlashes: route.MergeSlashes,
}

// listenerAccess returns a listener's path normalization, and the guards that no request may bypass.
func listenerAccess(l config.Listener) route.Access {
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
		Refuses:   r.Respond != nil && (r.Respond.Status >= 400 || r.Respond.Close),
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
	if a := cmp.Or(r.Auth, l.Auth); a != nil && *a.Enabled {
		g.Checks[route.Login], g.Inherited[route.Login] = numbers.of(a), r.Auth == nil
	}
	if w := cmp.Or(r.WAF, l.WAF); w != nil && *w.Enabled {
		g.Checks[route.Firewall], g.Inherited[route.Firewall] = numbers.of(w), r.WAF == nil
	}
	if len(r.Limits) > 0 {
		g.Checks[route.Limits] = numbers.of(&r.Limits)
	}
	if r.Ban > 0 {
		g.Checks[route.Ban] = numbers.of(&r.Ban)
	}
	if r.MaxBody != nil && *r.MaxBody > 0 && (l.Limits.Body == 0 || *r.MaxBody < l.Limits.Body) {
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
