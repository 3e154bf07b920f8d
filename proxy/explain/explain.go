// Package explain says what the proxy would do with a request, and which requests another configuration would send
// elsewhere. It simulates them with the code that serves clients.
package explain

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/listener"
	"github.com/pharos-lb/pharos/proxy/loop/clock"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Request describes a request for which the caller wants to know what the proxy would do.
type Request struct {
	Scheme string         // http or https; empty: whatever the listener speaks
	To     netip.AddrPort // The client connects to this address. A zero IP address matches any address with that port.
	From   netip.Addr     // the client
	Name   string         // the host, as the client names it in its TLS handshake
	Head   []byte         // by HTTP/1.1
	Owner  string         // The result has only what this owner may see. Empty: everything.
}

// Result is what would become of a request at this node.
type Result struct {
	Listener string
	Protocol string
	Address  netip.AddrPort
	Beside   []string // other listeners that have the port, with their addresses
	// Refusal says why the client gets no answer at all. It is empty if the client gets an answer.
	Refusal string
	Notes   []string // These are further remarks that matter for the request.

	Request l7.Simulation
	Routes  []Route
	Other   int // routes that are left out, since they are for other hosts, or too many
	Route   string
	Steps   []Step
	Targets []Share // the pools of the route; none: the proxy answers itself
	Servers []pool.Prospect
}

// Share is the part of the requests that go to a pool, from 0 to 1.
type Share struct {
	Pool     string
	Fraction float64
}

// Route says whether a route takes a request.
type Route struct {
	Name  string
	Taken bool
	Why   string // why the route does not take the request
}

// Snapshot is the served configuration at one moment.
type Snapshot struct {
	Node      string
	Listeners []Listener
	Pools     map[string]*pool.Pool
}

// Listener is a served listener.
type Listener struct {
	Name, Protocol string
	Addresses      []netip.AddrPort // with the ports that are bound
	Accepting      bool
	HTTP3          bool
	State          *listener.Listener

	// These name the listeners that serve some of its clients.
	ForHTTP string                         // empty: it serves HTTP clients itself
	ForTLS  func(serverName string) string // may return its own name
	ForALPN []ALPN
}

// ALPN assigns application protocols of TLS to a listener.
type ALPN struct {
	Protocols []string
	Listener  string
}

// port is a listener with one of its addresses.
type port struct {
	*Listener
	at netip.AddrPort
}

// Explain says what would become of a request now. It sends nothing, and leaves no trace in limits, counters and logs.
func (s *Snapshot) Explain(q Request) (Result, error) {
	var all []port
	var chosen Result
	for _, one := range s.portsFor(q) {
		e, visible := s.confine(s.explainAt(one, q), one.Listener, q.Owner)
		if !visible {
			continue
		}
		// Of several listeners, the client probably means the one that has a route for the request.
		if all = append(all, one); len(all) == 1 || chosen.Route == "" && e.Route != "" {
			chosen = e
		}
	}
	if len(all) == 0 {
		return Result{}, s.noListenerAt(q.To, q.Owner)
	}
	for _, one := range all {
		if one.Name != chosen.Listener && one.usedBy(q.Owner) {
			chosen.Beside = append(chosen.Beside, fmt.Sprintf("%s (%s)", one.Name, one.at))
		}
	}
	return chosen, nil
}

// portsFor returns the listeners that the request may be for, each with one address. Those that speak the client's
// protocol come first, and the others are left out if there are any.
func (s *Snapshot) portsFor(q Request) []port {
	var fit, rest []port
	to := q.To.Addr().Unmap()
	for i := range s.Listeners {
		l := &s.Listeners[i]
		k := slices.IndexFunc(l.Addresses, func(a netip.AddrPort) bool {
			return a.Port() == q.To.Port() && (!to.IsValid() || a.Addr().Unmap() == to || a.Addr().IsUnspecified())
		})
		switch {
		case k < 0 || l.Protocol == "udp":
		case q.Scheme == "" && isHTTP(l.Protocol), l.Protocol == q.Scheme, l.State.Frontend().Sorted:
			fit = append(fit, port{l, l.Addresses[k]})
		default:
			rest = append(rest, port{l, l.Addresses[k]})
		}
	}
	if len(fit) > 0 {
		return fit
	}
	return rest
}

func isHTTP(protocol string) bool { return protocol == "http" || protocol == "https" }

// noListenerAt reports that no listener has the address, and lists the addresses that do have one.
func (s *Snapshot) noListenerAt(to netip.AddrPort, owner string) error {
	var have []string
	for _, l := range s.Listeners {
		if l.usedBy(owner) {
			have = append(have, fmt.Sprintf("%s (%s)", l.Name, l.Addresses[0]))
		}
	}
	if len(have) == 0 && owner != "" {
		return fmt.Errorf("this node has no listener and no route of owner %s now", owner)
	}
	if len(have) == 0 {
		return errors.New("this node has no listeners now")
	}
	const most = 10
	if n := len(have); n > most {
		have = append(have[:most], fmt.Sprintf("and %d more", n-most))
	}
	where := fmt.Sprintf("port %d", to.Port())
	if to.Addr().IsValid() {
		where = to.String()
	}
	return fmt.Errorf("no listener has %s: there are %s", where, strings.Join(have, ", "))
}

// explainAt explains a request that comes to a listener.
func (s *Snapshot) explainAt(at port, q Request) Result {
	e := Result{Listener: at.Name, Protocol: at.Protocol, Address: at.at}
	if !at.Accepting {
		e.Refusal = "the listener accepts no connections: the node drains, or has drained"
		return e
	}
	l := at.Listener
	if q.Scheme != "http" {
		e.Notes = append(e.Notes, takenByProtocol(l)...)
	}
	if name := l.ForHTTP; name != "" && q.Scheme != "https" {
		l = s.follow(&e, l, name, "HTTP")
	} else if name := l.ForTLS(strings.ToLower(strings.TrimSuffix(q.Name, "."))); name != l.Name && q.Scheme != "http" {
		l = s.follow(&e, l, name, "TLS")
	}
	if l.Name != at.Name && explainPort(&e, at.Name, at.State.Frontend(), q.From, isHTTP(l.Protocol)) {
		return e
	}
	if at.HTTP3 && l.Name == at.Name && q.Scheme != "http" {
		e.Notes = append(e.Notes, fmt.Sprintf("the listener also serves HTTP/3 on UDP port %d, with the same routes", at.at.Port()))
	}
	served := l.State.Frontend()
	peer := netip.AddrPortFrom(q.From, 40000) // The port is a typical ephemeral port of a client.
	if served.Introduces(q.From) {
		e.Notes = append(e.Notes, fmt.Sprintf("connections from %s must begin with a PROXY header, which names the client: give the client's address with --from", q.From))
	}
	if c := served.Clients; c != nil {
		if u := c.Use(c.AddressKey(q.From), clock.Now()); u.Most > 0 {
			e.Notes = append(e.Notes, fmt.Sprintf("the client has %d of %d connections", u.Open, u.Most))
			if u.Open >= u.Most {
				e.Refusal = "the client has reached its connection limit: the next one is closed"
			}
		}
	}
	if o := served.Openings; o != nil {
		if u := o.Use(o.AddressKey(q.From), clock.Now()); u.Burst > 0 {
			e.Notes = append(e.Notes, fmt.Sprintf("the client may open %d of %d connections at once, and %g more a second", u.Left, u.Burst, u.Rate))
			if u.Left == 0 {
				e.Refusal = "the client opens connections faster than client_limit.connection_rate allows: the next one is closed"
			}
		}
	}
	for _, a := range served.AcceptRates {
		e.Notes = append(e.Notes, fmt.Sprintf("a new connection waits if all clients together open more than %g a second at this node (accept_rates)", a.Config().Rate))
	}
	if served.Bypasses(q.From) {
		e.Notes = append(e.Notes, fmt.Sprintf("%s must connect through a proxy in front: its own connection is reset (direct_clients)", q.From))
	}
	if l.State.Denied.Has(q.From) {
		e.Refusal = fmt.Sprintf("%s is denied at all listeners for now: \"pharos deny\" shows why, and until when", q.From)
		return e
	}
	simulator := l7.NewSimulator(s.Node, l.Name, served)
	simulator.ComeThrough(at.State.Frontend())
	if !served.AllowsPeer(q.From.Unmap()) {
		e.Refusal = fmt.Sprintf("the lists of networks (allow and deny) refuse %s: its connection is reset", q.From)
		return e
	}
	switch {
	case q.Scheme != "http" && tls.Refuses(served.TLS, strings.TrimSuffix(q.Name, ".")):
		e.Refusal = fmt.Sprintf("listener %s has strict_sni and no certificate for the name %q, so the client's handshake fails", l.Name, q.Name)
		return e
	case !isHTTP(l.Protocol):
		explainStream(&e, l, served, q)
		return e
	case q.Scheme == "http" && l.Protocol == "https":
		e.Refusal = fmt.Sprintf("listener %s expects TLS, and this client sends plain HTTP: ask for https://", l.Name)
		return e
	case q.Scheme == "https" && l.Protocol == "http":
		e.Refusal = fmt.Sprintf("listener %s speaks HTTP without TLS, so the client's handshake fails: ask for http://", l.Name)
		return e
	}
	e.Request = *simulator.Simulate(q.Head, peer, cmp.Or(q.To.Addr(), at.at.Addr()))
	if !simulator.Read() {
		return e
	}
	e.Steps = describeSteps(e.Request.Passed)
	explainRoute(&e, served, simulator, q.Owner)
	e.Notes = append(e.Notes, unknownValues(served.Rules)...)
	if i := e.Request.Route; i >= 0 && e.Request.Pool != "" {
		e.Notes = append(e.Notes, otherPools(&served.Rules[i])...)
	}
	if to := s.Pools[e.Request.Pool]; to != nil { // the pool may be missing here if the configuration has just changed
		e.Servers = to.Outlook(e.Request.Key, e.Request.Bound, clock.Now())
		e.Notes = append(e.Notes, loadNotes(to)...)
	}
	return e
}

// explainPort adds what the listener of a port does to a client that another listener serves. It reports whether it refuses the client.
func explainPort(e *Result, name string, port *frontend.Frontend, client netip.Addr, byRequest bool) (refused bool) {
	if port.Bypasses(client) {
		e.Notes = append(e.Notes, fmt.Sprintf("%s must connect through a proxy in front: its own connection is reset (direct_clients of listener %s)", client, name))
	}
	if port.Clients != nil || port.Openings != nil || len(port.AcceptRates) > 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("the limits of listener %s apply as well", name))
	}
	if refused = !port.AllowsHanded(client, byRequest); refused {
		e.Refusal = fmt.Sprintf("the lists of networks (allow and deny) of listener %s refuse %s: its connection is reset", name, client)
	}
	return refused
}

// follow notes that a listener hands a client to another one, which it returns.
func (s *Snapshot) follow(e *Result, l *Listener, name, what string) *Listener {
	i := slices.IndexFunc(s.Listeners, func(o Listener) bool { return o.Name == name })
	if i < 0 {
		return l
	}
	e.Notes = append(e.Notes, fmt.Sprintf("listener %s hands clients that speak %s to listener %s", l.Name, what, name))
	l = &s.Listeners[i]
	e.Listener, e.Protocol = l.Name, l.Protocol
	return l
}

// explainStream explains a connection whose requests are not read.
func explainStream(e *Result, l *Listener, at *frontend.Frontend, q Request) {
	e.Notes = append(e.Notes, fmt.Sprintf("listener %s speaks %s: requests are not read", l.Name, l.Protocol))
	to := at.Pool
	if at.Stream.Names != nil {
		to = at.Stream.Names.Find(strings.ToLower(q.Name))
	}
	if i := at.Stream.Route(q.From, q.Name); i >= 0 {
		e.Notes = append(e.Notes, fmt.Sprintf("number %d of connection_routes matches", i+1))
		if to = at.Stream.Routes[i].Pool; to == nil {
			e.Refusal = "a connection route closes the connection"
			return
		}
	} else if f := at.Stream.First; f != nil {
		e.Notes = append(e.Notes, "first_bytes chooses the pool: this is the choice for a connection that begins with this request")
		if slices.ContainsFunc(f.Rules, func(r frontend.FirstRule) bool { return len(r.Protocols) > 0 }) {
			e.Notes = append(e.Notes, "the client is assumed to offer no protocol by ALPN")
		}
		chosen, _ := f.Find("", q.Head, true)
		if to = cmp.Or(chosen, to); to == nil {
			e.Refusal = "no rule of first_bytes matches, and the listener has no pool: the connection is closed"
			return
		}
	}
	if to == nil && at.Stream.Names == nil {
		e.Refusal = "no connection route matches, and the listener has no pool: the connection is closed"
		return
	}
	if to == nil {
		e.Refusal = fmt.Sprintf("no pool matches the server name %s", cmp.Or(q.Name, "(the client sends none)"))
		return
	}
	e.Targets = []Share{{to.Name(), 1}}
	e.Request.Pool = to.Name()
	e.Servers = to.Outlook(balance.AddrKey(q.From), nil, clock.Now())
	e.Notes = append(e.Notes, loadNotes(to)...)
}

// loadNotes says how near a pool is to its limit, if it has one.
func loadNotes(p *pool.Pool) []string {
	gate := p.Limits.Gate()
	limit := gate.Limit()
	switch {
	case gate.InFlight() < limit*3/4 || limit == 0:
		return nil
	case gate.InFlight() < limit:
		return []string{fmt.Sprintf("pool %s has %d of %d requests in flight", p.Name(), gate.InFlight(), limit)}
	}
	return []string{fmt.Sprintf("pool %s has all of its %d requests in flight, and %d wait: this one waits as well, or is refused", p.Name(), limit, gate.Waiting())}
}

// mostRoutes is how many routes are looked at for their conditions. A listener may have thousands.
const mostRoutes = 200

const ownersOrder = "the platform's guards and its routes that name the host come first, then the owner's routes, then the platform's others"

// explainRoute adds the routes, and where the chosen one sends the request.
func explainRoute(e *Result, at *frontend.Frontend, r *l7.Simulator, owner string) {
	chosen := e.Request.Route
	for i := range at.Rules {
		rule := &at.Rules[i]
		if !sees(owner, rule.Owner) {
			continue
		}
		if i == chosen {
			e.Route = rule.Name
			e.Routes = append(e.Routes, Route{Name: rule.Name, Taken: true})
			for k, t := range rule.Targets {
				share := 1.0
				if rule.Split != nil {
					share = rule.Split.Shares()[k]
				}
				e.Targets = append(e.Targets, Share{t.Name(), share})
			}
			continue
		}
		if !r.Routed() {
			continue // a step has answered before
		}
		if len(e.Routes) >= mostRoutes || (len(at.Rules) > 10 || rule.Owner != at.Owner) && route.OtherHost(rule.Match, r.View()) {
			e.Other++
			continue
		}
		why := route.Why(rule.Match, at.HTTP.Paths, r.View())
		switch {
		case slices.Contains(e.Request.Guards, i):
			why = "another route takes the request, but the guards of this one apply too"
		case why != "":
		case chosen >= 0 && rule.Owner != at.Rules[chosen].Owner:
			why = "both match, and " + at.Rules[chosen].Name + " wins: " + ownersOrder
		case chosen < 0:
			why = "it matches, but a server could interpret the path as that of another route"
		case !sees(owner, at.Rules[chosen].Owner):
			why = "it matches, but another route comes first"
		default:
			why = "both match, and " + at.Rules[chosen].Name + " comes first"
		}
		e.Routes = append(e.Routes, Route{Name: rule.Name, Why: why})
	}
	if e.Route == "" && e.Request.Pool != "" {
		e.Targets = []Share{{e.Request.Pool, 1}}
	}
}

// unknownValues returns a note if a route's condition needs a value that only a real request has.
func unknownValues(rules []frontend.Rule) []string {
	for i := range rules {
		for _, w := range rules[i].Match.When {
			texts := strings.ToLower(fmt.Sprint(w.Text, w.Equals))
			for _, variable := range []string{"tls.", "certificate.", "http.version", "client.port", "request.id", "trace.id", "date."} {
				if strings.Contains(texts, "${"+variable) {
					return []string{fmt.Sprintf("a real request can take another route, since route %s tests %s: this explanation assumes HTTP/1.1, and has no values of TLS", rules[i].Name, w.Text)}
				}
			}
		}
	}
	return nil
}
