package config

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// RouteLimit is a rate limit, a concurrency limit or both, for each client of a route. Like a listener's client_limit,
// it holds across all nodes. Requests beyond it are refused. All routes together may have 1000 limits, each of which
// takes about 1 MB of memory. All limits of a zone count as one.
type RouteLimit struct {
	// Zone is a name under which several routes share one limit, also in different listeners. All limits of a zone must be
	// equal, except for refusal_status, so change them together with `pharos apply` or `pharos edit`. Without a zone, each
	// route counts separately.
	Zone string `json:"zone" format:"name"`
	// Key is what identifies a client, as in a listener's client_limit.
	Key  RouteKey `json:"key" default:"address" words:"address header cookie token query header_address all"`
	Name string   `json:"name" format:"token"` // the name of the header, cookie or query parameter for `key`
	// Per makes the limit count separately for each host, each path, each query, or each combination of those listed.
	// A client gets the whole limit for each path or query that it invents.
	Per []RequestComponent `json:"per" words:"host path query" max:"3"`
	// WithoutKey is how a request is limited if the header, cookie, parameter or token is missing or empty. Default:
	// by_address.
	WithoutKey WithoutKey `json:"without_key" words:"by_address unlimited"`
	Rate       float64    `json:"rate" range:"0.001..1000000" off:"0"` // the rate limit, in requests per second
	// Burst is how many requests may arrive at once. Default: `rate`, rounded up.
	Burst int `json:"burst" range:"1..10000000"`
	// Status makes the rate count only requests that end with one of these statuses: [401, 403] for failed logins (brute
	// force protection), or ["400-499"] for all client errors. This includes requests that the route's or the listener's
	// auth refuses. A client that has used up its burst is refused on the route until the rate allows another request.
	// Requests that are already in flight are counted afterwards, up to eight times the burst.
	Status []int `json:"status" statuses:"true"`
	// Ban is how long the route refuses a client once it has exceeded the rate, as in a listener's client_limit.
	Ban      time.Duration `json:"ban" range:"1s..168h"`
	Requests int           `json:"requests" range:"0..1000000"` // the maximum number of concurrent requests of a client; 0 means no limit
	// RefusalStatus is the HTTP status for clients that exceed the limit. Default: 429.
	RefusalStatus int `json:"refusal_status" range:"403..599"`
	// IPv6Prefix is the length of the IPv6 prefix that counts as one client, since a client can use any address in its
	// prefix.
	IPv6Prefix int `json:"ipv6_prefix" default:"64" range:"16..128"`
}

// RouteKey says how a route identifies a client.
type RouteKey string

// The keys.
const (
	RouteKeyAddress RouteKey = "address" // the client's IP address
	RouteKeyHeader  RouteKey = "header"  // the value of the header in `name`, such as an API key
	RouteKeyCookie  RouteKey = "cookie"  // the value of the cookie in `name`
	RouteKeyQuery   RouteKey = "query"   // the value of the query parameter in `name`
	RouteKeyToken   RouteKey = "token"   // the value of the Authorization header
	RouteKeyAll     RouteKey = "all"     // all clients count as one
)

// RequestComponent is a part of a request for whose values a limit counts separately.
type RequestComponent string

// The parts.
const (
	ComponentHost  RequestComponent = "host"  // in lower case, without the port
	ComponentPath  RequestComponent = "path"  // decoded and without dot segments, as routes read it
	ComponentQuery RequestComponent = "query" // as the client has sent it
)

// ResolveDefaults sets the burst, from the rate.
func (l *RouteLimit) ResolveDefaults() {
	if l.Key == RouteKeyAll {
		l.IPv6Prefix = 0 // Its default has no effect here.
	}
	if l.Rate > 0 {
		orDefault(&l.Burst, max(int(math.Ceil(l.Rate)), 1))
	}
}

// MaxRouteLimits bounds how many limits all routes have, since each takes about 1 MB of a node's
// memory.
const MaxRouteLimits = 1000

// Counting returns the settings in which all limits of a zone must agree, as a text that can be compared.
func (l RouteLimit) Counting() string {
	l.Zone, l.RefusalStatus = "", 0
	l.Per, l.Status = slices.Sorted(slices.Values(l.Per)), slices.Sorted(slices.Values(l.Status))
	if l.WithoutKey == WithoutKeyByAddress {
		l.WithoutKey = ""
	}
	schema.FillInAll(&l)
	return schema.Encode(reflect.ValueOf(l)).Flow()
}

// CountsLike reports whether two limits tell the same clients and requests apart.
func (l RouteLimit) CountsLike(other RouteLimit) bool {
	return cmp.Or(l.Key, RouteKeyAddress) == cmp.Or(other.Key, RouteKeyAddress) && strings.EqualFold(l.Name, other.Name) &&
		slices.Equal(slices.Sorted(slices.Values(l.Per)), slices.Sorted(slices.Values(other.Per)))
}

// Lifted returns a limit that replaces this one, with the highest values that there are.
func (l RouteLimit) Lifted() RouteLimit {
	lifted := RouteLimit{Key: l.Key, Name: l.Name, Per: l.Per, Status: l.Status}
	if l.Rate > 0 {
		lifted.Rate = 1_000_000
	}
	if l.Requests > 0 {
		lifted.Requests = 1_000_000
	}
	return lifted
}

// allLimits checks the zones, and the number of limits in all routes.
func (c relations) allLimits() {
	type member struct {
		*RouteLimit
		path, owner string
	}
	count, zones := 0, map[string]member{}
	for i := range c.cfg.Listeners {
		for j := range c.cfg.Listeners[i].Routes {
			limits, owner := c.cfg.Listeners[i].Routes[j].Limits, c.cfg.Listeners[i].Routes[j].Owner
			for k := range limits {
				l := &limits[k]
				path := func() string { return fmt.Sprintf("listeners[%d].routes[%d].limits[%d]", i, j, k) }
				switch first, known := zones[l.Zone]; {
				case !known:
					if l.Zone != "" {
						zones[l.Zone] = member{l, path(), owner}
					}
					if count++; count == MaxRouteLimits+1 {
						c.Add(path(), "is one more than the %d limits that all routes may have together: each takes about 1 MB of memory, so let routes share a zone", MaxRouteLimits)
					}
				case first.owner != owner:
					c.Add(path()+".zone", "%s", foreignZone(l.Zone, first.owner, owner))
				case slices.ContainsFunc(limits[:k], func(other RouteLimit) bool { return other.Zone == l.Zone }):
					c.Add(path()+".zone", "is %s, which this route has already: remove one of the limits, or give it another zone", diag.Quote(l.Zone))
				case !reflect.DeepEqual(l, first.RouteLimit) && l.Counting() != first.Counting():
					c.Add(path()+".zone", "is %s, but %s has other settings for this zone: make both equal, or use another zone", diag.Quote(l.Zone), first.path)
				}
			}
		}
	}
}

// check checks the rules for several fields of a limit together.
func (l RouteLimit) check(c *Checker, path string) {
	switch byName := ClientKey(l.Key).named(); {
	case byName && !c.Has(path, "name", l):
		c.Add(path+".name", "is required with key %s", l.Key)
	case !byName && c.Sure(path+".key"):
		c.Useless(path, l, "a key other than address, token or all only", "name")
	}
	if (l.Key == "" || l.Key == RouteKeyAddress) && c.Sure(path+".key") {
		c.Useless(path, l, "a key other than address only", "without_key")
	}
	if l.Key == RouteKeyAll {
		c.Useless(path, l, "a key other than all only", "without_key", "ban", "ipv6_prefix")
	}
	if l.Rate == 0 && c.Sure(path+".rate") {
		c.Useless(path, l, "rate only", "status")
	}
	checkClientRate(c, path, l, l.Rate, l.Burst, "requests", l.Requests)
}
