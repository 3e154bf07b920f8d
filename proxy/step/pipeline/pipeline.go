// Package pipeline makes the steps of an HTTP listener from its configuration, and defines their order.
package pipeline

import (
	"sync"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/step/auth"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/compress"
	"github.com/pharos-lb/pharos/proxy/step/trace"
)

// Listener has the steps of a listener.
type Listener struct {
	Steps    []step.Step   // These see each request before its route is chosen.
	Routes   [][]step.Step // These are in the order of the listener's routes.
	Unrouted []step.Step   // These see the requests that match no route.

	Pages    map[int]step.Page // These are the listener's error pages. Compression recognizes their bodies by address.
	Identity []string          // Servers learn the user from these headers, so no client may send them on any route.
	// GuestIdentity has the same for the routes of each other owner, which must not remove headers from the requests of others.
	GuestIdentity map[string][]string
	// ForGuests has the login of each of the platform's routes, for the requests that a route of another owner takes.
	ForGuests map[int]step.Step
}

// Cluster has what the steps need from outside their listener.
type Cluster struct {
	Tracing  *config.Tracing // nil: off
	Sessions auth.Sessions
}

// New makes the steps of an HTTP listener. l must be valid and have all defaults.
func New(l *config.Listener, cluster Cluster) Listener {
	s := newShared(l, cluster)
	out := Listener{Pages: step.NewPages(l.ErrorPages), Identity: auth.AppendIdentity(nil, l.Auth), Routes: make([][]step.Step, len(l.Routes))}
	out.Unrouted = (&route{Route: unrouted(l), shared: s, index: -1}).steps()
	hasGuests := false
	for i := range l.Routes {
		hasGuests = hasGuests || l.Routes[i].Owner != l.Owner
	}
	for i := range l.Routes {
		r := &route{Route: &l.Routes[i], shared: s, index: i}
		if hasGuests && !r.guest() && r.Auth.On() {
			if out.ForGuests == nil {
				out.ForGuests = map[int]step.Step{}
			}
			out.ForGuests[i] = s.loginForGuests(r.Auth)
		}
		out.Routes[i] = r.steps()
		switch {
		case !r.guest():
			out.Identity = auth.AppendIdentity(out.Identity, r.Auth)
		case r.Auth != nil:
			if out.GuestIdentity == nil {
				out.GuestIdentity = map[string][]string{}
			}
			out.GuestIdentity[r.Owner] = auth.AppendIdentity(out.GuestIdentity[r.Owner], r.Auth)
		}
	}
	if l.RequestID != "" { // It is first, so that every response has the ID, whichever step produces it.
		out.Steps = append(out.Steps, step.Identify{})
	}
	if answers := s.compressAnswers(out.Pages); answers != nil { // Error pages are also needed before a route is chosen.
		out.Steps = append(out.Steps, answers)
	}
	return out
}

// RefusalIndex returns the index after the first steps of a route that log and trace. Steps that refuse requests go there, so that
// refused requests are logged and traced too. It is never after auth, since failed logins must count against limits.
func RefusalIndex(steps []step.Step) int {
	for i, s := range steps {
		switch s.(type) {
		case *step.LogFields, *trace.Step:
		default:
			return i
		}
	}
	return len(steps)
}

// unrouted describes, as a route, what a listener does with requests that match none.
func unrouted(l *config.Listener) *config.Route {
	r := &config.Route{Owner: l.Owner, Pool: l.Pool}
	if to := l.RedirectHTTPS; to != nil {
		r.Redirect = &config.Redirect{Status: to.Status, Scheme: "https"}
		if to.Port != 443 {
			r.Redirect.Port = to.Port
		}
	}
	return r
}

// shared is what the routes of a listener have in common.
type shared struct {
	listener *config.Listener
	tracing  *config.Tracing

	// All routes without settings of their own use these steps, and so share their caches and connections. Each may be nil.
	waf      step.Step
	compress *compress.Step

	logins, guestLogins map[*config.Auth]step.Step
	firewalls           map[*config.WAF]step.Step
	secrets             func() *auth.Secrets

	invalidators map[string]step.Step // for the owners that have a route with a cache

	// The phases collect the bodies that the proxy itself sends.
	bodies       [][]byte
	failurePages []*step.FailurePages
}

func newShared(l *config.Listener, cluster Cluster) *shared {
	s := &shared{listener: l, tracing: cluster.Tracing, waf: newWAF(l.WAF, "waf"), compress: newCompress(l.Compress)}
	s.logins = map[*config.Auth]step.Step{}
	s.guestLogins = map[*config.Auth]step.Step{}
	s.firewalls = map[*config.WAF]step.Step{}
	s.secrets = sync.OnceValue(func() *auth.Secrets { return auth.NewSecrets(l, cluster.Sessions) })
	s.invalidators = map[string]step.Step{}
	for i := range l.Routes {
		if r := &l.Routes[i]; r.Cache != nil && s.invalidators[r.Owner] == nil {
			s.invalidators[r.Owner] = &cache.Invalidator{Owner: r.Owner}
		}
	}
	return s
}

func (s *shared) loginForGuests(a *config.Auth) step.Step {
	return once(s.guestLogins, a, auth.NewForGuests)
}

// compressAnswers returns the step that compresses the error pages and fixed responses of all routes, or nil.
func (s *shared) compressAnswers(pages map[int]step.Page) *compress.Answers {
	if s.compress == nil {
		return nil
	}
	s.collect(pages)
	answers := s.compress.Answers(s.bodies...)
	if answers != nil {
		for _, f := range s.failurePages {
			f.Encoder = answers
		}
	}
	return answers
}

func (s *shared) collect(pages map[int]step.Page) {
	for _, page := range pages {
		s.bodies = append(s.bodies, page.Body)
	}
}
