package proxy

import (
	"slices"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
)

// Traffic has the measurements since the start, for metrics. Listeners, routes and pools are those of the
// last applied configuration.
type Traffic struct {
	Listeners []ListenerTraffic
	Pools     []backend.PoolTraffic
}

// ListenerTraffic has the measurements of a listener, as its clients saw them.
type ListenerTraffic struct {
	Name string
	meter.Counts
	Ended map[string]uint64 // This counts requests and connections that did not end normally, by the reason in the access log.
	// Full and Resumed count TLS handshakes that succeeded.
	Full, Resumed uint64
	Routes        []RouteTraffic // without those that had no requests
	Unrouted      *meter.Counts  // the requests that no route took; nil: there were none
}

// RouteTraffic has the measurements of a route, as its clients saw them.
type RouteTraffic struct {
	Name string
	meter.Counts
}

// Traffic returns the measurements since the start.
func (p *Proxy) Traffic() Traffic { return p.traffic(true) }

// TrafficSummary is like Traffic, but leaves out Routes and Unrouted: a listener may have 10,000 routes.
func (p *Proxy) TrafficSummary() Traffic { return p.traffic(false) }

func routeTraffic(rules []frontend.Rule) (all []RouteTraffic) {
	for i := range rules {
		if counts, any := rules[i].Traffic.Counts(); any {
			all = append(all, RouteTraffic{rules[i].Name, counts})
		}
	}
	return all
}

func (p *Proxy) traffic(routes bool) Traffic {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all := Traffic{Pools: p.Pools.Traffic()}
	all.Listeners = slices.Grow(all.Listeners, len(p.state.config.Listeners))
	for _, l := range p.state.config.Listeners {
		r := p.state.listeners[l.Name]
		one := ListenerTraffic{Name: l.Name, Ended: r.Ended.Counts(), Full: r.Full.Load(), Resumed: r.Resumed.Load()}
		one.Counts, _ = meter.Sum(&r.Traffic, &r.Unrouted)
		if routes {
			one.Routes = routeTraffic(r.Frontend().Rules)
			if counts, any := r.Unrouted.Counts(); any {
				one.Unrouted = new(counts)
			}
		}
		all.Listeners = append(all.Listeners, one)
	}
	return all
}

// Tallies has the outcomes of requests and connections since [Proxy.BeginTallies], by name.
type Tallies struct {
	Listeners map[string]tally.Counts // These count the results that clients got.
	Routes    map[string]tally.Counts // The same by listener/route. The requests that match no route are under listener/.
	// Unrouted has those of them instead that are for the hosts of an owner, by listener and owner.
	Unrouted map[[2]string]tally.Counts
	Pools    map[string]tally.Counts // These count the results from servers, including attempts that were retried elsewhere.
}

// BeginTallies begins to count the outcomes of requests and connections, for the listeners, routes and pools of
// the last applied configuration that do not count yet. owners returns a function that tells the owner of a host on a
// listener, or nil if it is not shared.
func (p *Proxy) BeginTallies(owners func(listener string) func(host string) string) {
	p.eachTally((*tally.Tally).Begin, func(listener string, s *tally.Split) {
		if ownerOf := owners(listener); ownerOf != nil {
			s.Begin(ownerOf)
		}
	})
}

// EndTallies stops the counting that BeginTallies began.
func (p *Proxy) EndTallies() {
	p.eachTally((*tally.Tally).End, func(_ string, s *tally.Split) { s.End() })
}

func (p *Proxy) eachTally(do func(*tally.Tally), split func(listener string, s *tally.Split)) {
	p.mu.RLock()
	defer p.mu.RUnlock()
	for name, l := range p.state.listeners {
		split(name, &l.OwnersRest)
		do(&l.Tally)
		do(&l.RestTally)
		for rules, i := l.Frontend().Rules, 0; i < len(rules); i++ {
			do(rules[i].Tally)
		}
	}
	for _, s := range p.state.pools {
		do(&s.Tally)
	}
}

// Tallies returns the counts. Listeners, routes and pools without any are left out.
func (p *Proxy) Tallies() Tallies {
	p.mu.RLock()
	defer p.mu.RUnlock()
	all := Tallies{map[string]tally.Counts{}, map[string]tally.Counts{}, map[[2]string]tally.Counts{}, map[string]tally.Counts{}}
	add := func(to map[string]tally.Counts, name string, t *tally.Tally) {
		if c := t.Counts(); c.Requests > 0 {
			to[name] = c
		}
	}
	for name, l := range p.state.listeners {
		add(all.Listeners, name, &l.Tally)
		add(all.Routes, name+"/", &l.RestTally)
		for owner, t := range l.OwnersRest.All {
			all.Unrouted[[2]string{name, owner}] = t.Counts()
		}
		for rules, i := l.Frontend().Rules, 0; i < len(rules); i++ {
			add(all.Routes, name+"/"+rules[i].Name, rules[i].Tally)
		}
	}
	for name, s := range p.state.pools {
		add(all.Pools, name, &s.Tally)
	}
	return all
}
