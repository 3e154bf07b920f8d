package explain

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/l7"
	"github.com/pharos-lb/pharos/proxy/observe/sampler"
)

// Move is a request of the last hour that another configuration would send elsewhere.
type Move struct {
	sampler.Request
	Before, After Destination
	// Unsure says that this depends on a header field or a cookie that no route has looked at yet.
	Unsure bool
}

// Destination is where a request goes.
type Destination struct {
	Listener string // empty: there is none at the address
	Route    string // empty: none takes it
	Pools    string // with their shares if there are several; empty: the proxy answers itself
	Answer   string // This is the proxy's own answer, such as "301 https://example.com".
	Host     string // The server gets this host.
	Target   string // The server gets this request target.
	owner    string // of the route, or else of the listener
}

// elsewhere reports whether a client would notice that its request goes to o, and not to d.
func (d Destination) elsewhere(o Destination) bool {
	d.Listener, d.Route, d.owner = "", "", ""
	o.Listener, o.Route, o.owner = "", "", ""
	return d != o
}

// Routing is a listener of a configuration that need not be the served one.
type Routing struct {
	Name, Protocol string
	Owner          string
	Addresses      []netip.AddrPort
	// Build returns its frontend, with only what decides where requests go. There, each condition on a header or a cookie
	// tests for a header of its own (see [route.ByFacts]). facts has the names of these headers.
	Build func() (f *frontend.Frontend, facts []string, err error)
}

// Compare returns which requests another configuration would send elsewhere, and how many requests it
// looked at. It simulates each request with the routes, redirects, responses and rewrites of both configurations.
// Limits, users and the state of servers do not matter. With an owner, it looks only at the requests that this owner gets now.
func Compare(node, owner string, requests []sampler.Request, present, next []Routing) (moves []Move, looked uint64, err error) {
	before, after := simulation{node: node, of: present}, simulation{node: node, of: next}
	for _, r := range requests {
		i := slices.IndexFunc(present, func(l Routing) bool { return l.Name == r.Listener })
		if i < 0 {
			continue // the listener is gone already
		}
		vip := present[i].Addresses[0].Addr() // the record does not say which address the client connected to
		was, _, err := before.destination(i, r, vip, false)
		if err != nil {
			return nil, 0, err
		}
		if !sees(owner, was.owner) {
			continue
		}
		looked += r.Count
		k := successor(present[i], next)
		is, open, err := after.destination(k, r, vip, false)
		if err != nil {
			return nil, 0, err
		}
		if was.elsewhere(is) {
			moves = append(moves, Move{r, was, is.seenBy(owner), false})
		}
		if open {
			perhaps, _, err := after.destination(k, r, vip, true)
			if err != nil {
				return nil, 0, err
			}
			if is.elsewhere(perhaps) && was.elsewhere(perhaps) {
				moves = append(moves, Move{r, was, perhaps.seenBy(owner), true})
			}
		}
	}
	return moves, looked, nil
}

// successor returns the index of the listener that gets the clients of l; -1: there is none.
func successor(l Routing, all []Routing) int {
	for _, a := range l.Addresses {
		if i := slices.IndexFunc(all, func(o Routing) bool { return o.Protocol != "udp" && slices.Contains(o.Addresses, a) }); i >= 0 {
			return i
		}
	}
	return -1
}

// simulation simulates requests to the listeners of a configuration, which need not be the served one.
type simulation struct {
	node string
	of   []Routing
	set  map[int]*simulatedListener
}

// simulatedListener is one simulated listener.
type simulatedListener struct {
	*l7.Simulator
	frontend *frontend.Frontend
	facts    []string // the names of all conditions on header fields and cookies
}

// destination returns the destination of a request to a listener. The result open is true if the outcome of a route's
// condition is unknown; the parameter met then decides that condition.
func (s *simulation) destination(i int, r sampler.Request, vip netip.Addr, met bool) (to Destination, open bool, err error) {
	if i < 0 {
		return Destination{Answer: "no listener has the address"}, false, nil
	}
	l := s.of[i]
	if !isHTTP(l.Protocol) {
		return Destination{Listener: l.Name, Answer: "the listener speaks " + l.Protocol, owner: l.Owner}, false, nil
	}
	if s.set[i] == nil {
		built, facts, err := l.Build()
		if err != nil {
			return Destination{}, false, err
		}
		if s.set == nil {
			s.set = map[int]*simulatedListener{}
		}
		s.set[i] = &simulatedListener{l7.NewSimulator(s.node, l.Name, built), built, facts}
	}
	on := s.set[i]
	var head strings.Builder
	fmt.Fprintf(&head, "%s %s HTTP/1.1\r\nHost: %s\r\n", r.Method, r.Target, r.Host)
	for _, name := range on.facts {
		unknown := !slices.Contains(r.Known, name)
		open = open || unknown
		if unknown && met || slices.Contains(r.Met, name) {
			head.WriteString(name + ": 1\r\n")
		}
	}
	head.WriteString("\r\n")
	out := on.Simulate([]byte(head.String()), netip.AddrPortFrom(r.Client, 40000), vip)
	to = Destination{Listener: l.Name, Host: out.Host, Target: out.Target, owner: l.Owner}
	if out.Route >= 0 {
		to.Route, to.owner = on.frontend.Rules[out.Route].Name, on.frontend.Rules[out.Route].Owner
	}
	switch {
	case out.Pool != "":
		to.Pools = poolsOf(on.frontend, out)
	case out.Closed:
		to.Answer = "the connection is closed"
	default:
		to.Answer = strings.TrimSpace(fmt.Sprint(out.Status, " ", originOf(out.Location)))
	}
	return to, open, nil
}

// poolsOf names the pools of a request, with their shares if there are several.
func poolsOf(at *frontend.Frontend, out *l7.Simulation) string {
	if out.Route < 0 || at.Rules[out.Route].Split == nil {
		return out.Pool
	}
	var all []string
	rule := at.Rules[out.Route]
	for i, share := range rule.Split.Shares() {
		if share > 0 {
			all = append(all, fmt.Sprintf("%s %.3g %%", rule.Targets[i].Name(), 100*share))
		}
	}
	return strings.Join(all, ", ")
}

// originOf returns the part of an address before its path.
func originOf(address string) string {
	scheme, rest, found := strings.Cut(address, "://")
	if !found {
		return ""
	}
	host, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + host
}
