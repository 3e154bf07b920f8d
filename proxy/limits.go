package proxy

import (
	"path"
	"strconv"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/clusterwide"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/step"
)

// Cluster says with which nodes the limits of clients and servers are shared.
type Cluster struct {
	Members shed.Cluster
	// Seed is a secret that all nodes have. From this secret and a client's address, all nodes compute the same key for the client.
	Seed [16]byte
}

// clusterLimits makes the limits of listeners, routes and pools hold for all nodes together. Proxy.mu guards members and zones.
type clusterLimits struct {
	talk    *clusterwide.Talk
	seed    *shed.Seed // This seeds the hash that gives clients their keys in the limiters.
	members shed.Cluster
	zones   zones
}

// share shares all limits of the served configuration with the other nodes, and removes the zones that no route uses.
func (c *clusterLimits) share(served *state) {
	parties := make(map[uint32]clusterwide.Party)
	recorders := make(map[uint32]clusterwide.Recorder)
	add := func(l *shed.ClientLimiter, names ...string) {
		parties[clusterwide.ID(names...)] = l
		if options := l.Settings(); options != "" {
			recorders[clusterwide.ID(append(names, options)...)] = l
		}
	}
	clear(c.zones)
	for k := range served.config.Listeners { // With a fixed order, a zone always counts its overflow at the same listener.
		name := served.config.Listeners[k].Name
		owner := served.listeners[name]
		eachLimiter(owner, func(l *shed.ClientLimiter, route string, i int) {
			l.CountOverflow(&owner.Overflow)
			l.Join(c.members, c.talk.Bell())
			if l.Zone() != "" {
				c.zones[l.Zone()] = l
				return
			}
			add(l, "clients", name, route, strconv.Itoa(i))
		})
	}
	for name, l := range c.zones {
		add(l, "zone", name)
	}
	for name, p := range served.pools {
		p.Join(c.members)
		parties[clusterwide.ID("pool", name)] = p
		if kept := p.Sessions.TLS(); kept != nil {
			parties[clusterwide.ID("tls sessions", name)] = kept
		}
	}
	c.talk.Use(parties)
	if len(served.config.Listeners) == 0 { // The node is drained, or has not started to serve.
		c.talk.Archive().Suspend(clock.Now())
	} else {
		c.talk.Archive().Use(recorders, clock.Now())
	}
}

// eachLimiter passes the limiters of a listener and its routes to f.
func eachLimiter(l *listener.Listener, f func(l *shed.ClientLimiter, route string, i int)) {
	s := l.Frontend()
	if s.Clients != nil {
		f(s.Clients, "", 0)
	}
	if s.Openings != nil {
		f(s.Openings, "", 1)
	}
	if s.Bans != nil {
		f(s.Bans, "", 2)
	}
	for k := range s.Rules {
		r := &s.Rules[k]
		for i, limiter := range r.Limits {
			f(limiter, path.Join(r.Owner, r.Name), i+1) // Counts must not pass to another owner with the name.
		}
	}
}

// Share makes the limits hold for several nodes together. Before the first call, they are those
// of this node alone.
func (p *Proxy) Share(c Cluster) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.limits.seed.Set(c.Seed)
	p.limits.members = c.Members
	p.limits.share(&p.state)
}

// Talk passes messages about limits between this proxy and those of the other nodes.
func (p *Proxy) Talk() *clusterwide.Talk { return p.limits.talk }

// zones has the limiters that routes share, by the names of their zones.
type zones map[string]*shed.ClientLimiter

// limit gives a rule its limiters, and returns their steps. If possible, it keeps the previous limiters,
// so that what clients have done still counts. It adds new zones to shared.
func limit(rule *frontend.Rule, limits []shed.ClientConfig, previous []*shed.ClientLimiter, seed *shed.Seed, shared zones) (steps []step.Step) {
	for i, c := range limits {
		l := shared[c.Zone]
		if c.Zone == "" && i < len(previous) {
			l = previous[i]
		}
		if l == nil || !l.Retune(c) {
			l = shed.NewClientLimiter(c, seed)
		}
		if c.Zone != "" {
			shared[c.Zone] = l
		}
		rule.Limits = append(rule.Limits, l)
		steps = append(steps, &step.RouteLimit{Clients: l, Rate: c.Rate > 0, InFlight: c.Connections > 0, Statuses: c.Statuses, Refusal: c.Refusal})
	}
	return steps
}

// acceptKey identifies a rate of new connections by its zone or, without one, by its place in a listener.
type acceptKey struct {
	zone, listener string
	index          int
}

// acceptRates has the limits on new connections of all listeners.
type acceptRates map[acceptKey]*shed.AcceptRate

// add adds the rates of a listener and returns them. It reuses those of the previous configuration, so that a change
// allows no new burst.
func (all acceptRates) add(l *Listener, previous acceptRates) (rates shed.AcceptRates) {
	for i, c := range l.AcceptRates {
		key := acceptKey{zone: c.Zone}
		if c.Zone == "" {
			key = acceptKey{listener: l.Name, index: i}
		}
		switch {
		case all[key] != nil:
		case previous[key] != nil:
			all[key] = previous[key]
			all[key].Retune(c, clock.Now())
		default:
			all[key] = shed.NewAcceptRate(c)
		}
		rates = append(rates, all[key])
	}
	return rates
}
