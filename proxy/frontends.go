package proxy

import (
	cryptotls "crypto/tls"
	"fmt"
	"slices"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/pipeline"
	"github.com/pharos-lb/pharos/proxy/step/waf"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
)

// draft is a listener's frontend before its pools have been created. All steps that
// can fail have already succeeded.
type draft struct {
	listener Listener
	table    *route.Table
	facts    *route.Facts   // These are the facts that the table's rules test.
	splits   []*route.Split // by route; nil if the route has at most one target
	tls      *cryptotls.Config
	lenient  *tls.Lenient     // nil: crypto/tls verifies the clients
	sources  *sources.Filter  // set by drafts; nil: all clients are served
	revoked  *revoked.Lists   // set by drafts; nil: no certificate of a client is revoked
	answers  *step.Challenges // set by drafts; nil: no CA is answered
	denied   *sources.Denied  // set by drafts; nil: all clients are known by their connections
}

// newDraft compiles the routes of l and its TLS configuration, using the
// certificates in held.
func newDraft(l Listener, held *tls.Store) (*draft, error) {
	d := &draft{listener: l, splits: make([]*route.Split, len(l.Routes))}
	var err error
	if d.tls, err = serverTLS(l, held); err != nil {
		return nil, fmt.Errorf("listener %s: tls: %w", l.Name, err)
	}
	if l.TLS != nil {
		d.lenient = held.Lenient(*l.TLS)
	}
	// Even without routes, a table refuses some paths if slashes are decoded, and resolves the path that a login judges.
	if len(l.Routes) == 0 && !l.Access.Normalization.DecodesSlashes() && l.Access.Unmatched.Checks[route.Login] == 0 {
		return d, nil
	}
	rules := make([]route.Rule, len(l.Routes))
	for i, r := range l.Routes {
		rules[i] = r.Match
		if len(r.Targets) > 1 {
			weights := make([]int, len(r.Targets))
			for j, t := range r.Targets {
				weights[j] = t.Weight
			}
			d.splits[i] = route.NewSplit(weights)
		}
	}
	d.facts = route.FactsOf(rules)
	compile := route.Compile
	if l.RoutesListed {
		compile = route.CompileListed
	}
	if d.table, err = compile(rules); err != nil {
		return nil, fmt.Errorf("listener %s: %w", l.Name, err)
	}
	d.table = d.table.With(l.Access)
	return d, nil
}

// serverTLS makes a listener's TLS configuration. It returns nil if the
// listener does not use TLS.
func serverTLS(l Listener, held *tls.Store) (*cryptotls.Config, error) {
	if l.TLS == nil {
		return nil, nil
	}
	options := *l.TLS
	if l.Protocol.web() {
		options.ALPN = []string{"h2", "http/1.1"}
		if l.HTTP.NoHTTP2 {
			options.ALPN = options.ALPN[1:]
		}
	}
	return held.Server(options)
}

// frontend completes the draft with its pools, which must exist. If possible, it
// keeps the client limiter of the previous frontend, so that the clients' present
// usage still counts.
func (d *draft) frontend(pools map[string]*pool.Pool, before *frontend.Frontend, seed *shed.Seed, shared zones) *frontend.Frontend {
	s := &frontend.Frontend{
		Owner: d.listener.Owner, Table: d.table, Facts: d.facts, TLS: d.tls, HTTP: d.listener.HTTP, AcceptProxy: d.listener.AcceptProxy,
		Sources: d.sources, Revoked: d.revoked, Unrouted: d.listener.Unrouted, RefusesDirect: d.listener.RefusesDirect, HTTP3: d.listener.HTTP3,
	}
	s.UnroutedChecks, s.UnroutedRefusalIndex = checksOf(s.Unrouted), pipeline.RefusalIndex(s.Unrouted)
	s.HTTP.Secure, s.HTTP.Paths = d.tls != nil, d.listener.Access.Normalization
	if d.lenient != nil {
		s.Examine = d.lenient.Examine
	}
	if c := d.listener.Clients; c != nil {
		if s.Clients = before.Clients; s.Clients == nil || !s.Clients.Retune(*c) {
			s.Clients = shed.NewClientLimiter(*c, seed)
		}
	}
	s.Bans = bansOf(&d.listener, before.Bans, seed)
	if c := d.listener.Openings; c != nil {
		if s.Openings = before.Openings; s.Openings == nil || !s.Openings.Retune(*c) {
			s.Openings = shed.NewClientLimiter(*c, seed)
		}
	}
	s.Steps = d.listenerSteps(s.Clients, s.Bans)
	if !d.listener.Protocol.web() {
		s.Stream = stream(&d.listener, pools)
	}
	if d.listener.Pool != "" {
		s.Pool = pools[d.listener.Pool]
	}
	s.Watched = watchedPools(d.listener.Routes, pools)
	previous := rulesByName(before)
	s.Rules = slices.Grow(s.Rules, len(d.listener.Routes))
	for i, r := range d.listener.Routes {
		rule := frontend.Rule{Name: r.Name, Owner: r.Owner, Index: i, Match: r.Match, Steps: r.Steps, Overrides: r.Overrides, Split: d.splits[i], RetryOn: r.RetryOn, Identity: r.Identity}
		var limiters []*shed.ClientLimiter
		if was := previous[r.Name]; was != nil && was.Owner == r.Owner {
			rule.Traffic, rule.Tally, limiters = was.Traffic, was.Tally, was.Limits
		} else {
			rule.Traffic, rule.Tally = new(meter.Meter), new(tally.Tally)
		}
		var refusing []step.Step
		if r.Ban > 0 {
			refusing = append(refusing, &step.Ban{Clients: s.Bans, For: r.Ban})
		}
		refusing = append(refusing, limit(&rule, r.Limits, limiters, seed, shared)...)
		rule.RefusalIndex = pipeline.RefusalIndex(rule.Steps)
		rule.LoginIndex = rule.RefusalIndex + len(refusing)
		if slices.ContainsFunc(rule.Steps, auth.IsForGuests) { // The listener's login is first, as if it were the platform's check.
			rule.LoginIndex++
		}
		if len(refusing) > 0 {
			rule.Steps = slices.Insert(slices.Clone(rule.Steps), rule.RefusalIndex, refusing...)
		}
		if len(r.Needs) > 0 {
			needs := &step.Needs{}
			for _, n := range r.Needs {
				needs.All = append(needs.All, step.Need{Pool: pools[n.Pool], Least: n.Servers, Below: n.Below, Spared: n.Spare != "", Respond: n.Respond})
				if n.Spare != "" {
					rule.Spares = append(rule.Spares, frontend.Spare{Needed: pools[n.Pool], Least: n.Servers, Below: n.Below, Pool: pools[n.Spare]})
				}
			}
			rule.Steps = slices.Insert(slices.Clone(rule.Steps), rule.LoginIndex, step.Step(needs))
		}
		if m := r.Mirror; m != nil {
			rule.Mirror = &frontend.Mirror{Pool: pools[m.Pool], Percent: m.Percent}
		}
		for _, e := range r.ErrorPools {
			if rule.ErrorPools == nil {
				rule.ErrorPools = map[int]frontend.ErrorPool{}
			}
			for _, status := range e.Status {
				rule.ErrorPools[status] = frontend.ErrorPool{Pool: pools[e.Pool], Path: e.Path}
			}
		}
		for _, t := range r.Targets {
			rule.Targets = append(rule.Targets, pools[t.Pool])
		}
		rule.Checks = checksOf(rule.Steps)
		rule.Rewrite = stepOf[*step.Rewrite](rule.Steps)
		if secrets := stepOf[*auth.Secrets](rule.Steps); secrets != nil {
			rule.Withholder = secrets
			s.Secrets = secrets
		}
		if r.ForGuests != nil {
			rule.Checks[route.PlatformLogin] = []step.Step{r.ForGuests}
		}
		s.Rules = append(s.Rules, rule)
	}
	return s
}

// listenerSteps returns the steps that see each request before its route is chosen, in their order.
func (d *draft) listenerSteps(clients, bans *shed.ClientLimiter) (all []step.Step) {
	if d.answers != nil {
		all = append(all, d.answers)
	}
	if d.denied != nil {
		all = append(all, d.denied)
	}
	if d.sources != nil {
		all = append(all, d.sources)
	}
	if d.revoked != nil {
		all = append(all, d.revoked)
	}
	if bans != nil {
		all = append(all, &step.Banned{Clients: bans})
	}
	if c := d.listener.Clients; c != nil && c.Rate > 0 {
		all = append(all, &step.ClientRate{Clients: clients, Refusal: c.Refusal})
	}
	return append(all, d.listener.Steps...)
}

// watchedPools returns the pools that the conditions of some routes test.
func watchedPools(routes []Route, pools map[string]*pool.Pool) map[string]*pool.Pool {
	all := map[string]*pool.Pool{}
	for i := range routes {
		for _, w := range routes[i].Match.When {
			if w.Pool != "" {
				all[w.Pool] = pools[w.Pool]
			}
		}
	}
	return all
}

// rulesByName returns the rules of a frontend by the names of their routes.
func rulesByName(s *frontend.Frontend) map[string]*frontend.Rule {
	all := make(map[string]*frontend.Rule, len(s.Rules))
	for i := range s.Rules {
		all[s.Rules[i].Name] = &s.Rules[i]
	}
	return all
}

// stepOf returns the first step of a type, or nil.
func stepOf[T step.Step](steps []step.Step) (none T) {
	for _, s := range steps {
		if found, is := s.(T); is {
			return found
		}
	}
	return none
}

// checksOf returns the steps of a route that keep requests out, or nil if there are none.
func checksOf(steps []step.Step) (checks *frontend.Checks) {
	limit := route.Limits
	for i, s := range steps {
		if auth.IsForGuests(s) { // It is the listener's, and all routes of the guest have it.
			continue
		}
		var kind route.CheckKind
		switch s.(type) {
		case *step.Ban:
			kind = route.Ban
		case *step.RouteLimit:
			kind = limit
			limit = min(limit+1, route.Limits+route.MostLimits-1)
		case *auth.Basic, *auth.JWT, *auth.Forward, *auth.Certificates:
			kind = route.Login
		case *auth.Secrets:
			if stepOf[*auth.Forward](steps[i:]) == nil {
				continue
			}
			kind = route.Login
		case *waf.Step:
			kind = route.Firewall
		default:
			continue
		}
		if checks == nil {
			checks = new(frontend.Checks)
		}
		checks[kind] = append(checks[kind], s)
	}
	return checks
}
