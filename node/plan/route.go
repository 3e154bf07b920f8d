package plan

import (
	"encoding/hex"
	"maps"
	"regexp"
	"slices"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/inherit"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/step"
)

func proxyRoute(r *config.Route, steps []step.Step) proxy.Route {
	out := proxy.Route{Name: r.Name, Owner: r.Owner, Steps: steps, RetryOn: r.RetryOn, Ban: r.Ban, Match: inherit.Rule(r)}
	out.Overrides = frontend.Overrides{MaxBody: r.MaxBody, AddLength: r.AddContentLength, FailureHeaders: step.NewFailureHeaders(r)}
	for _, l := range r.Limits {
		out.Limits = append(out.Limits, routeLimit(l))
	}
	if r.Pool != "" {
		out.Targets = []proxy.Target{{Pool: r.Pool, Weight: 1}}
	}
	for _, s := range r.Split {
		out.Targets = append(out.Targets, proxy.Target{Pool: s.Pool, Weight: s.Weight})
	}
	for _, e := range r.ErrorPools {
		out.ErrorPools = append(out.ErrorPools, proxy.ErrorPool(e))
	}
	for _, n := range r.Needs {
		need := proxy.Need{Pool: n.Pool, Servers: n.Servers, Below: n.Below, Spare: n.SparePool}
		if n.Respond != nil {
			need.Respond = step.NewRespond(&config.Route{Respond: n.Respond})
		}
		out.Needs = append(out.Needs, need)
	}
	if m := r.Mirror; m != nil {
		out.Mirror = &proxy.Mirror{Pool: m.Pool, Percent: m.Percent}
	}
	return out
}

func routeLimit(l config.RouteLimit) shed.ClientConfig {
	c := shed.ClientConfig{
		Key: shed.ClientKey(l.Key), Name: l.Name, Rate: l.Rate, Burst: l.Burst, Statuses: l.Status, Connections: l.Requests, PrefixV6: l.IPv6Prefix,
		Ban: l.Ban, Refusal: l.RefusalStatus, OnlyNamed: l.WithoutKey == config.WithoutKeyUnlimited,
		Zone:  l.Zone,
		Per:   shed.KeyFields{Host: slices.Contains(l.Per, config.ComponentHost), Path: slices.Contains(l.Per, config.ComponentPath), Query: slices.Contains(l.Per, config.ComponentQuery)},
		Table: 20_000, // 1 MB, since there may be many routes
	}
	if l.Key == config.RouteKeyToken {
		c.Key, c.Name = shed.ByHeader, "Authorization"
	}
	return c
}

// connectionRoute translates a route of a listener for TCP or TLS.
func connectionRoute(r config.ConnectionRoute) proxy.ConnectionRoute {
	out := proxy.ConnectionRoute{Sources: r.Sources, NotSources: r.NotSources, NameRegex: r.NameRegex, NotNameRegex: r.NotNameRegex, Pool: r.Pool, Close: r.Close}
	for _, w := range r.When {
		out.When = append(out.When, proxy.PoolHealth(w))
	}
	return out
}

// firstBytes translates the rules that choose a pool by what a client sends first. f may be nil.
func firstBytes(f *config.FirstBytes) *proxy.FirstBytes {
	if f == nil {
		return nil
	}
	out := &proxy.FirstBytes{Wait: f.Wait}
	for _, r := range f.Rules {
		sign := frontend.Sign{HTTP: r.HTTP, IgnoreCase: r.IgnoreCase, Offset: r.Offset, Protocols: r.ALPN}
		for _, path := range r.Paths {
			sign.Paths = append(sign.Paths, []byte(path))
		}
		for _, prefix := range r.PathPrefixes {
			sign.PathPrefixes = append(sign.PathPrefixes, []byte(prefix))
		}
		for _, name := range slices.Sorted(maps.Keys(r.Headers)) {
			sign.Fields = append(sign.Fields, frontend.Field{Name: []byte(name), Value: []byte(r.Headers[name])})
		}
		if r.PathRegex != "" {
			sign.PathRegex = wholly(r.PathRegex)
		}
		for _, name := range slices.Sorted(maps.Keys(r.HeaderRegexes)) {
			sign.Fields = append(sign.Fields, frontend.Field{Name: []byte(name), Regex: wholly(r.HeaderRegexes[name])})
		}
		for _, digits := range r.Hex {
			b, _ := hex.DecodeString(digits) // they have been validated
			sign.Bytes = append(sign.Bytes, b)
		}
		out.Rules = append(out.Rules, proxy.FirstRule{Sign: sign, Pool: r.Pool})
	}
	return out
}

// wholly compiles a regex that must match the whole text. The regex has been validated, but
// the added group may exceed RE2's nesting limit. In that case the result matches nothing.
func wholly(regex string) *regexp.Regexp {
	if compiled, err := regexp.Compile(`\A(?:` + regex + `)\z`); err == nil {
		return compiled
	}
	return regexp.MustCompile(`\z.`)
}
