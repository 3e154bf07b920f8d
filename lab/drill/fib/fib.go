// Package fib reads the forwarding table of a Linux router. Its input is the output of "ip -j
// route show" and of "ip -ts -o monitor route" (iproute2). From that, it follows the next
// hops of one prefix. The package is pure: it does not run ip itself.
package fib

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/lab/drill/monitor"
)

// Errors about text that ip would not print wrap ErrFormat.
var ErrFormat = monitor.ErrFormat

// NextHop is one next hop of a route: a gateway, or only a device. It is comparable.
type NextHop struct {
	Gateway netip.Addr // not valid for a route on the link itself
	Device  string
	// Extra is by how much its weight in ECMP exceeds 1, which is how the kernel stores it.
	Extra int
}

func (n NextHop) String() string {
	switch {
	case n.Gateway.IsValid() && n.Gateway.IsLinkLocalUnicast():
		return n.Gateway.String() + "%" + n.Device
	case n.Gateway.IsValid():
		return n.Gateway.String()
	}
	return n.Device
}

// Event is one line of ip monitor: a route that was added or deleted. An added route replaces
// the whole route with the same prefix and metric.
type Event struct {
	At      time.Time // time when ip has read the change, in the time zone in which ip runs
	Deleted bool
	Prefix  netip.Prefix
	Metric  int
	Table   string    // empty: main
	Type    string    // empty: unicast; blackhole, unreachable, prohibit, local, ...
	Hops    []NextHop // none for blackhole and similar types
}

// routeTypes are the words that may come before a prefix (ip-route(8)).
var routeTypes = []string{"unicast", "unreachable", "blackhole", "prohibit", "local", "broadcast", "throw", "nat", "anycast", "multicast"}

// ParseMonitor reads one line of "ip -ts -o monitor route". zone is the time zone in which ip
// runs, which the line does not contain. The error wraps ErrFormat.
func ParseMonitor(line string, zone *time.Location) (Event, error) {
	l, err := monitor.Parse(line, "[ROUTE]", zone)
	if err != nil {
		return Event{}, err
	}
	e, words := Event{At: l.At, Deleted: l.Deleted}, l.Words
	if len(words) > 0 && slices.Contains(routeTypes, words[0]) {
		e.Type, words = words[0], words[1:]
		if e.Type == "unicast" {
			e.Type = ""
		}
	}
	if len(words) == 0 {
		return Event{}, fmt.Errorf("%w: no prefix in %q", ErrFormat, line)
	}
	if e.Prefix, err = parsePrefix(words[0]); err != nil {
		return Event{}, err
	}
	if err := e.attributes(words[1:]); err != nil {
		return Event{}, fmt.Errorf("%w: %q", err, line)
	}
	return e, nil
}

// attributes reads the rest of the line after the prefix. It has pairs of a key and its
// value, of which only some matter. If there are several next hops, each starts with
// "nexthop".
func (e *Event) attributes(words []string) error {
	var hop NextHop
	seen := false
	flush := func() {
		if seen {
			e.Hops = append(e.Hops, hop)
		}
		hop, seen = NextHop{}, false
	}
	for i := 0; i < len(words); i++ {
		value := monitor.Value(words, i)
		switch words[i] {
		case "nexthop":
			flush()
		case "via":
			if value == "inet" || value == "inet6" { // RFC 5549: the gateway is of the other address family
				i++
				value = monitor.Value(words, i)
			}
			gateway, err := netip.ParseAddr(value)
			if err != nil {
				return fmt.Errorf("%w: gateway: %w", ErrFormat, err)
			}
			hop.Gateway, seen = gateway, true
			i++
		case "dev":
			if value == "" {
				return fmt.Errorf("%w: dev without a device", ErrFormat)
			}
			hop.Device, seen = value, true
			i++
		case "weight":
			weight, err := strconv.ParseUint(value, 10, 16)
			if err != nil {
				return fmt.Errorf("%w: weight: %w", ErrFormat, err)
			}
			hop.Extra = max(int(weight)-1, 0)
			i++
		case "metric":
			metric, err := strconv.ParseUint(value, 10, 32)
			if err != nil {
				return fmt.Errorf("%w: metric: %w", ErrFormat, err)
			}
			e.Metric = int(metric)
			i++
		case "table":
			if value != "main" {
				e.Table = value
			}
			i++
		}
	}
	flush()
	return nil
}

// ParseRoutes reads the output of "ip -j route show PREFIX", or "ip -6 -j ...",
// as events at the given time. The error wraps ErrFormat.
func ParseRoutes(out []byte, at time.Time) ([]Event, error) {
	type hop struct {
		Gateway, Dev string
		Weight       int
		Via          *struct{ Host string }
	}
	var routes []struct {
		hop
		Type, Dst, Table string
		Metric           int
		NextHops         []hop
	}
	if len(strings.TrimSpace(string(out))) == 0 { // older versions print nothing for no route
		return nil, nil
	}
	if err := json.Unmarshal(out, &routes); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	var events []Event
	for _, r := range routes {
		if r.Dst == "default" {
			continue // the default route, of IPv4 or IPv6, is not the route of a VIP
		}
		prefix, err := parsePrefix(r.Dst)
		if err != nil {
			return nil, err
		}
		e := Event{At: at, Prefix: prefix, Metric: r.Metric, Table: r.Table}
		if r.Type != "unicast" {
			e.Type = r.Type
		}
		if r.Table == "main" {
			e.Table = ""
		}
		if r.hop != (hop{}) {
			r.NextHops = slices.Insert(r.NextHops, 0, r.hop)
		}
		for _, h := range r.NextHops {
			if h.Via != nil {
				h.Gateway = h.Via.Host
			}
			gateway, err := netip.ParseAddr(h.Gateway)
			if err != nil && h.Gateway != "" {
				return nil, fmt.Errorf("%w: gateway: %w", ErrFormat, err)
			}
			e.Hops = append(e.Hops, NextHop{gateway, h.Dev, max(h.Weight-1, 0)})
		}
		events = append(events, e)
	}
	return events, nil
}

func parsePrefix(s string) (netip.Prefix, error) {
	if s == "default" {
		return netip.PrefixFrom(netip.IPv4Unspecified(), 0), nil
	}
	if strings.Contains(s, "/") {
		p, err := netip.ParsePrefix(s)
		if err != nil {
			return netip.Prefix{}, fmt.Errorf("%w: %w", ErrFormat, err)
		}
		return p, nil
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		return netip.Prefix{}, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	return netip.PrefixFrom(a.WithZone(""), a.BitLen()), nil
}

// Change has the next hops of a prefix since a certain time.
type Change struct {
	At   time.Time
	Hops []NextHop // sorted by text; empty: there is no route, or it discards packets
}

// Table follows the next hops of one prefix. A Table with only a Prefix is ready for use, and
// has no routes yet.
type Table struct {
	Prefix netip.Prefix
	// routes by metric: the kernel uses the lowest.
	routes map[int][]NextHop
}

// Apply applies an event. It returns the new next hops, and whether they have changed. It
// ignores events of other prefixes, and of tables other than main.
func (t *Table) Apply(e Event) (Change, bool) {
	if e.Prefix != t.Prefix || e.Table != "" || e.Type == "local" {
		return Change{}, false
	}
	before := t.Hops()
	if t.routes == nil {
		t.routes = make(map[int][]NextHop)
	}
	switch {
	case !e.Deleted:
		t.routes[e.Metric] = slices.Clone(e.Hops)
	case len(e.Hops) == 0:
		delete(t.routes, e.Metric)
	default:
		// For IPv6, the kernel deletes single next hops of a route, with one event for each.
		left := slices.DeleteFunc(slices.Clone(t.routes[e.Metric]), func(h NextHop) bool {
			return slices.ContainsFunc(e.Hops, func(gone NextHop) bool { return gone.Gateway == h.Gateway && gone.Device == h.Device })
		})
		if t.routes[e.Metric] = left; len(left) == 0 {
			delete(t.routes, e.Metric)
		}
	}
	after := t.Hops()
	return Change{At: e.At, Hops: after}, !slices.Equal(before, after)
}

// Hops returns the current next hops, sorted by text.
func (t *Table) Hops() []NextHop {
	if len(t.routes) == 0 {
		return nil
	}
	hops := slices.Clone(t.routes[slices.Min(slices.Collect(maps.Keys(t.routes)))])
	slices.SortFunc(hops, func(a, b NextHop) int { return strings.Compare(a.String(), b.String()) })
	return hops
}
