package pipeline

import (
	"cmp"
	"fmt"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/step/files"
	"github.com/pharos-lb/pharos/proxy/step/replace"
	"github.com/pharos-lb/pharos/proxy/step/trace"
	"github.com/pharos-lb/pharos/proxy/step/waf"
)

// phase is a place in the pipeline.
type phase struct {
	applies bool
	build   func() step.Step // It is called only if the phase applies, and may still return nil.
}

// steps makes the steps of a route in the order in which they see a request, and later its response. The proxy adds the
// steps that count across changes of the configuration (ban, limits, needs) at [RefusalIndex].
func (r *route) steps() (all []step.Step) {
	rewrite := cmp.Or(r.Rewrite, &noRewrite)
	var gateway *step.Gateway
	if r.FastCGI != nil || r.UWSGI != nil {
		gateway = step.NewGateway(r.Route, files.Disk{})
	}
	phases := []phase{
		{r.shared.tracing != nil, r.tracing}, // first, so that the spans cover all other steps
		{r.guest(), func() step.Step { return r.shared.loginForGuests(r.shared.listener.Auth) }},
		{r.Owner != "" && !r.shared.secrets().Trusts(r.Auth), r.secrets},
		{r.index >= 0 || r.forwards(), r.auth}, // Without a route and a pool, a request gets a redirect to HTTPS, or 404.
		{r.Owner != "" && r.shared.secrets().Trusts(r.Auth), r.secrets},
		{len(r.LogFields) > 0, func() step.Step { return step.NewLogFields(r.Route) }},
		{r.guest() && r.WAF != nil && r.Serves(), func() step.Step { return r.shared.waf }},
		{r.Serves(), r.waf}, // after auth and limits, which are cheaper
		{r.Bandwidth != nil, func() step.Step { return (*step.Bandwidth)(r.Bandwidth) }},

		// These change the request and the response.
		{r.Rewrite != nil, func() step.Step { return step.NewRewrite(r.Route) }},
		{len(rewrite.ResponseRules) > 0, func() step.Step { return step.NewResponseRules(rewrite.ResponseRules) }},
		{rewrite.Reverse, func() step.Step { return step.NewReverse(r.Route) }},
		{rewrite.ResponseBody != nil, func() step.Step { return replace.New(*rewrite.ResponseBody) }},
		{len(r.ErrorPages) > 0, func() step.Step { return step.NewServerPages(r.ErrorPages) }},
		{len(r.FailurePages) > 0, r.failurePages},

		{r.Redirect != nil, func() step.Step { return step.NewRedirect(r.Route) }},
		{r.Respond != nil, r.respond},
		{r.Serves(), r.compress}, // after all steps that change a response, and before files, which answers
		{r.Files != nil, func() step.Step { return files.New(r.Route) }},
		{r.Cache == nil && r.forwards(), r.invalidator}, // Writes remove what other routes have cached.
		{gateway != nil, gateway.ScriptPath},            // before the cache, which would otherwise answer without the script's guards
		{r.Cache != nil, func() step.Step { return cache.New(r.shared.listener, r.Route) }},
		{gateway != nil, func() step.Step { return gateway }}, // after the cache, so that a cached response needs no look at the disk
	}
	for _, p := range phases {
		if !p.applies {
			continue
		}
		if s := p.build(); s != nil {
			all = append(all, s)
		}
	}
	return all
}

var noRewrite config.Rewrite

// route is a route whose steps are being made.
type route struct {
	*config.Route
	shared *shared
	index  int // This is its position in the listener, or -1 for the requests that match no route.
}

// guest reports whether the route is in another owner's listener. Its auth and WAF then add to the listener's.
func (r *route) guest() bool { return r.Owner != r.shared.listener.Owner }

func (r *route) invalidator() step.Step { return r.shared.invalidators[r.Owner] }

// forwards reports whether the route sends requests to servers.
func (r *route) forwards() bool { return r.Pool != "" || len(r.Split) > 0 }

func (r *route) tracing() step.Step {
	if s := trace.New(r.shared.tracing, r.shared.listener, r.Route); s != nil {
		return s
	}
	return nil
}

func (r *route) auth() step.Step {
	if r.guest() {
		return auth.New(r.Auth)
	}
	return once(r.shared.logins, cmp.Or(r.Auth, r.shared.listener.Auth), auth.New)
}

func (r *route) secrets() step.Step {
	if s := r.shared.secrets(); s != nil {
		return s
	}
	return nil
}

// once returns the step for some settings. Routes that inherit them share it, and so its caches and connections.
func once[T any](made map[*T]step.Step, settings *T, build func(*T) step.Step) step.Step {
	s, known := made[settings]
	if !known {
		s = build(settings)
		made[settings] = s
	}
	return s
}

func (r *route) waf() step.Step {
	if r.WAF != nil {
		return once(r.shared.firewalls, r.WAF, func(c *config.WAF) step.Step { return newWAF(c, fmt.Sprintf("rules[%d].waf", r.index)) })
	}
	return r.shared.waf
}

func newWAF(c *config.WAF, field string) step.Step {
	if !c.On() {
		return nil
	}
	return waf.New(*c, field)
}

func (r *route) failurePages() step.Step {
	s := &step.FailurePages{Pages: step.NewPages(r.FailurePages)}
	r.shared.collect(s.Pages)
	r.shared.failurePages = append(r.shared.failurePages, s)
	return s
}

func (r *route) respond() step.Step {
	s := step.NewRespond(r.Route)
	r.shared.bodies = append(r.shared.bodies, s.FixedBody())
	return s
}

func (r *route) compress() step.Step {
	s := r.shared.compress
	if r.Compress != nil {
		s = newCompress(r.Compress)
	}
	if s == nil {
		return nil
	}
	return s.WithPages(r.ErrorPages)
}

func newCompress(c *config.Compress) *compress.Step {
	if c == nil || !*c.Enabled {
		return nil
	}
	return compress.New(*c)
}
