package service

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/traffic"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// ErrNoProbe means that the drill has no way to probe the service. The error that wraps it
// has the cause and the remedy.
var ErrNoProbe = errors.New("the drill cannot probe this cluster")

// Wish is what the operator and the drill ask of the probes.
type Wish struct {
	Request
	VIP       netip.Addr // not valid: the first VIP that can be probed
	Port      uint16     // 0: that of the best listener
	PlainHTTP bool       // the drill has other clients, which speak only that
	HTTP3     bool       // the probes use HTTP/3
	OwnRate   bool       // the operator has set the rate, so rate limits are not considered
}

// Cluster is a cluster, as seen from the machine that sends the probes.
type Cluster struct {
	Config config.Config
	Names  map[string][]string // the host names of each certificate
	// Source returns this machine's address towards a VIP.
	Source func(vip netip.Addr) netip.Addr
	// Explain asks a node what it would do with an HTTP probe, and sends none.
	Explain func(Probe) (*pharosv1.PathExplanation, error)
	// Try sends a probe, and returns its result.
	Try func(Probe) (record.Probe, error)
}

const (
	maxListeners = 8 // that are tried
	maxNotes     = 6 // in an error
)

// Choose returns the best probe that works. It passes over a listener that turns this client
// away, but not over one that is down: the drill would then pass while the service fails. For
// the same reason, the nodes' own answers are used only if no probe leads to a server.
func (s Cluster) Choose(w Wish) (Probe, error) {
	places, err := s.places(w)
	if err != nil {
		return Probe{}, err
	}
	c := &choice{env: s, wish: w}
	places = places[:min(len(places), maxListeners)]
	for i, at := range places {
		if err := c.consider(at); err != nil {
			return Probe{}, err
		}
		if last := i+1 == len(places) || places[i+1].address != at.address; last && !c.served {
			if err := c.tryAll(c.own); err != nil {
				return Probe{}, err
			}
			c.own = nil
		}
		if c.found != nil {
			return *c.found, nil
		}
		if c.down {
			break
		}
	}
	return Probe{}, fmt.Errorf("%w:\n  %s\n%s", ErrNoProbe, strings.Join(c.notes[:min(len(c.notes), maxNotes)], "\n  "), c.remedy())
}

// choice is the state of Choose.
type choice struct {
	env    Cluster
	wish   Wish
	found  *Probe
	own    []Probe  // that the nodes answer, and that were not tried yet
	served bool     // a probe that leads to a server was tried
	down   bool     // a probe got no answer, or a server error
	notes  []string // why each probe is of no use
}

func (c *choice) note(p Probe, format string, args ...any) {
	c.notes = append(c.notes, p.what()+": "+fmt.Sprintf(format, args...))
}

func (c *choice) remedy() string {
	if c.down && c.wish.HTTP3 {
		return `Check that this machine reaches the VIP's UDP port, and that "pharos status" shows healthy servers. --vip and --port select another listener`
	}
	if c.down {
		return `Check that this machine reaches the VIP, and that "pharos status" shows healthy servers. --vip and --port select another listener`
	}
	return "Name a request that works with --host, --path and --expect-status, or another listener with --vip and --port"
}

// consider tries those probes of a listener that lead to a server, and keeps the others.
func (c *choice) consider(at place) error {
	var served []Probe
	for _, p := range c.env.candidates(at.Listener, at.address, c.wish.Request) {
		if p.HTTP3 = c.wish.HTTP3; speaksHTTP(at.Listener) {
			e, err := c.env.Explain(p)
			if err != nil {
				return fmt.Errorf("ask the cluster about %s: %w", p.URL(), err)
			}
			if why := p.follow(e, at.Listener); why != "" {
				c.note(p, "%s", why)
				continue
			}
		}
		switch {
		case !c.wish.OwnRate && p.rate() < leastRate:
			c.note(p, "a rate limit allows only %g per second: exempt this machine from it, or set --rate", p.Limit)
		case len(p.Pools) == 0:
			c.own = append(c.own, p)
		default:
			served = append(served, p)
		}
	}
	c.served = c.served || len(served) > 0
	return c.tryAll(served)
}

// follow adds to a probe where it leads. It says why the probe must not be sent, if so.
func (p *Probe) follow(e *pharosv1.PathExplanation, l config.Listener) string {
	if e.GetRefusal() != "" {
		return e.GetRefusal()
	}
	for _, pool := range e.GetPools() {
		p.Pools = append(p.Pools, pool.GetPool())
	}
	if i := slices.IndexFunc(l.Routes, func(r config.Route) bool { return r.Name == e.GetRoute() }); i >= 0 {
		if l.Routes[i].Ban > 0 {
			return "route " + e.GetRoute() + " would ban this machine"
		}
		for _, limit := range l.Routes[i].Limits {
			p.limit(limit.Rate)
		}
	}
	return ""
}

// tryAll sends probes until one succeeds. Unless the operator expects a status, any from 200 to
// 299 will do, or else a redirect. The drill then expects that status of all its probes.
func (c *choice) tryAll(probes []Probe) error {
	for _, p := range probes {
		if p.Exchange == traffic.HTTP {
			p.Status = cmp.Or(p.Status, 200)
		}
		got, err := c.env.Try(p)
		if err != nil {
			return err
		}
		learned := c.wish.Status == 0 && got.Status != 0 && got.Status < 400
		switch {
		case got.Outcome == record.OK, learned && got.Status < 300:
			p.Status = cmp.Or(got.Status, p.Status)
			c.found = &p
			return nil
		case learned:
			if p.Status = got.Status; c.found == nil {
				c.found = &p
			}
		case got.Outcome == record.WrongAnswer:
			c.note(p, "%s", got.Detail)
			c.down = c.down || got.Status >= 500
		case p.Exchange == traffic.UDP && got.Outcome == record.TimedOut:
			c.note(p, "no answer: use --send with data that the servers answer")
		default:
			c.note(p, "%s: %s", got.Outcome, got.Detail)
			c.down = true
			return nil
		}
	}
	return nil
}
