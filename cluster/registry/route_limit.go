package registry

import (
	"math"
	"time"
)

// RouteLimit limits each client of a route across all nodes (see ClientLimit): its rate, its requests in
// flight, or both. Further requests are refused. All routes together may have 1000 limits, each of which takes
// about 1 MB of memory.
type RouteLimit struct {
	// Key says how a client is identified, as in ClientLimit. token is what the client sends in Authorization.
	Key  RouteKey `json:"key" default:"address" words:"address header cookie token query header_address"`
	Name string   `json:"name" format:"token"` // the name of the header field, cookie or parameter
	// WithoutKey says what happens to a request that lacks the header field, the cookie, the parameter or the token, or has an empty one. Default: by_address.
	WithoutKey WithoutKey `json:"without_key" words:"by_address unlimited"`
	Rate       float64    `json:"rate" range:"0.001..1000000" off:"0"` // requests a second; 0: off
	// Burst is how many requests may arrive at once. Default: rate, rounded up.
	Burst int `json:"burst" range:"1..10000000"`
	// Status makes the rate count only requests that end with one of these statuses, such as failed logins: [401,
	// 403], or all errors of clients: ["400-499"]. A client that has used up its burst is refused at the route,
	// until the rate allows it another request. Requests that are already in flight are counted afterwards, up to
	// eight times the burst. Requests that the listener's auth refuses do not reach a route, and are not counted.
	Status []int `json:"status" statuses:"true"`
	// Ban is how long the route refuses a client once it has exceeded the rate, as in ClientLimit. There is room for 5,000 bans.
	Ban      time.Duration `json:"ban" range:"1s..168h"`
	Requests int           `json:"requests" range:"0..1000000"` // the maximum number of requests in flight; 0: off
	// RefusalStatus is the status for clients that exceed the limit. Default: 429.
	RefusalStatus int `json:"refusal_status" range:"403..599"`
	// IPv6Prefix is the length of the prefix that counts as one client, since a client can use any address in its prefix.
	IPv6Prefix int `json:"ipv6_prefix" default:"64" range:"16..128"`
}

// RouteKey says how a route identifies a client.
type RouteKey string

// The keys.
const (
	RouteKeyAddress RouteKey = "address"
	RouteKeyHeader  RouteKey = "header"
	RouteKeyCookie  RouteKey = "cookie"
	RouteKeyQuery   RouteKey = "query"
	RouteKeyToken   RouteKey = "token" // what the client sends in Authorization
)

func (l *RouteLimit) resolve() {
	if l.Rate > 0 {
		orDefault(&l.Burst, max(int(math.Ceil(l.Rate)), 1))
	}
}

// maxRouteLimits bounds how many limits all routes have, since each takes about 1 MB of a node's
// memory.
const maxRouteLimits = 1000

// routeLimits counts the limits of all routes.
func (c Config) routeLimits() (n int) {
	for _, l := range c.Listeners {
		for i := range l.Routes {
			n += len(l.Routes[i].Limits)
		}
	}
	return n
}

// routeLimit checks the rules for several fields of a limit together.
func (c *checker) routeLimit(p string, l RouteLimit) {
	if c.clients++; c.clients == maxRouteLimits+1 {
		c.add(p, "is one more than the %d limits that all routes may have together: each takes about 1 MB of memory", maxRouteLimits)
	}
	switch byName := ClientKey(l.Key).named(); {
	case byName && !c.has(p, "name", l):
		c.add(p+".name", "is required with key %s", l.Key)
	case !byName && c.sure(p+".key"):
		c.useless(p, l, "a key other than address or token only", "name")
	}
	if (l.Key == "" || l.Key == RouteKeyAddress) && c.sure(p+".key") {
		c.useless(p, l, "a key other than address only", "without_key")
	}
	if l.Rate == 0 && c.sure(p+".rate") {
		c.useless(p, l, "rate only", "status")
	}
	c.clientRate(p, l, l.Rate, l.Burst, "requests", l.Requests)
}
