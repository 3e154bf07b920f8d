package node

import (
	"cmp"
	"encoding/json"

	"github.com/pharos-lb/pharos/cluster/registry"
	"github.com/pharos-lb/pharos/proxy/policy/route"
)

// listenerPaths returns a listener's path normalization, and the checks that a client must not be
// able to bypass by spelling a path differently.
func listenerPaths(l registry.Listener) route.Paths {
	var p route.Paths
	switch l.PathNormalization {
	case registry.PathsKeepSlashes:
		p.Normalization = route.KeepSlashes
	case registry.PathsDecodeSlashes:
		p.Normalization = route.DecodeSlashes
	case registry.PathsMergeSlashes:
		p.Normalization = route.MergeSlashes
	default:
		return p
	}
	numbers := checkNumbers{byPointer: map[any]int32{}, byContent: map[string]int32{}}
	guard := func(r *registry.Route) route.Guard {
		g := route.Guard{
			Refuses: r.Respond != nil && (r.Respond.Status >= 400 || r.Respond.Close),
			Moves:   r.Rewrite != nil && r.Rewrite.Path != "",
			// File names have no empty segments, so they can differ from the normalized path unless slashes are
			// merged.
			HandsOn: r.Pool != "" || len(r.Split) > 0 || r.Files != nil && p.Normalization != route.MergeSlashes,
		}
		if a := cmp.Or(r.Auth, l.Auth); a != nil && *a.Enabled {
			g.Checks[0] = numbers.of(a)
		}
		if w := cmp.Or(r.WAF, l.WAF); w != nil && *w.Enabled {
			g.Checks[1] = numbers.of(w)
		}
		if len(r.Limits) > 0 {
			g.Checks[2] = numbers.of(&r.Limits)
		}
		return g
	}
	p.Guards = make([]route.Guard, len(l.Routes))
	for i := range l.Routes {
		p.Guards[i] = guard(&l.Routes[i])
	}
	if l.Pool != "" {
		p.Unmatched = guard(&registry.Route{Pool: l.Pool})
	} else {
		p.Unmatched.Refuses = l.RedirectHTTPS == nil
	}
	return p
}

// checkNumbers numbers the auth, WAF and limit settings of a listener, starting at 1. Equal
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
