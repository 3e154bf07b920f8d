package config

import (
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// ClientLimit is a rate limit or connection limit for each client, across all nodes. It limits the request rate, the
// open connections, the rate of new connections, or several of these. The nodes exchange the counts of clients that are
// near a limit, with a delay of a few milliseconds. If a client exceeds the limit through several nodes during that
// delay, the excess is deducted afterwards. A node that cannot reach half of the others or more enforces its share of
// the limit.
type ClientLimit struct {
	// Key is what identifies a client: its IP address, or the header, cookie or query parameter in `name`. With
	// header_address, it is the last address in a header, such as the CF-Connecting-IP of a proxy in front. For
	// X-Forwarded-For, trusted_sources is safer, since other clients cannot spoof an address then.
	Key  ClientKey `json:"key" default:"address" words:"address header cookie query header_address"`
	Name string    `json:"name" format:"token"` // the name of the header, cookie or query parameter for `key`
	// WithoutKey is how a request is limited if the header, cookie or parameter is missing or empty. Default: by_address.
	WithoutKey WithoutKey `json:"without_key" words:"by_address unlimited"`
	Rate       float64    `json:"rate" range:"0.001..1000000" off:"0"` // the rate limit, in requests per second, or connections per second on tcp, tls and udp
	Burst      int        `json:"burst" range:"1..10000000"`           // how many requests or connections may arrive at once; default: `rate`, rounded up
	// Ban is how long all nodes refuse a client once it has exceeded the rate, even if it slows down meanwhile. Without it,
	// a client is served again as soon as the rate allows. Bans survive restarts and upgrades. All bans end when this key is
	// shortened or removed.
	Ban time.Duration `json:"ban" range:"1s..168h"`
	// RefusalStatus is the HTTP status for clients that exceed the rate. Default: 429.
	RefusalStatus int `json:"refusal_status" for:"http https" range:"403..599"`
	// Connections is the maximum number of concurrent connections of a client, always counted by IP address. 0 means no
	// limit.
	Connections int `json:"connections" range:"0..1000000"`
	// ConnectionRate is how many connections per second a client may open to an HTTP or HTTPS listener, always counted by IP
	// address. Further ones are closed before the TLS handshake, without a response.
	ConnectionRate  float64 `json:"connection_rate" range:"0.001..1000000" off:"0"`
	ConnectionBurst int     `json:"connection_burst" range:"1..10000000"` // how many connections may be opened at once; default: connection_rate, rounded up
	// IPv6Prefix is the length of the IPv6 prefix that counts as one client, since a client can use any address in its
	// prefix.
	IPv6Prefix int `json:"ipv6_prefix" default:"64" range:"16..128"`
	// Exempt are the networks whose clients have no limit, such as your own monitoring.
	Exempt []netip.Prefix `json:"exempt" max:"1000"`
}

// ClientKey says how a client is identified.
type ClientKey string

// The keys.
const (
	ClientKeyAddress       ClientKey = "address"
	ClientKeyHeader        ClientKey = "header"
	ClientKeyCookie        ClientKey = "cookie"
	ClientKeyQuery         ClientKey = "query"
	ClientKeyHeaderAddress ClientKey = "header_address"
)

// named reports whether a key needs a name.
func (k ClientKey) named() bool {
	return k == ClientKeyHeader || k == ClientKeyCookie || k == ClientKeyQuery || k == ClientKeyHeaderAddress
}

// WithoutKey says how a limit counts requests that lack its key.
type WithoutKey string

// The values of WithoutKey.
const (
	WithoutKeyByAddress WithoutKey = "by_address" // the request is counted by the client's IP address
	WithoutKeyUnlimited WithoutKey = "unlimited"  // the request is not limited, as in HAProxy and nginx
)

// ResolveDefaults sets the bursts, from their rates.
func (c *ClientLimit) ResolveDefaults() {
	if c.Rate > 0 {
		orDefault(&c.Burst, max(int(math.Ceil(c.Rate)), 1))
	}
	if c.ConnectionRate > 0 {
		orDefault(&c.ConnectionBurst, max(int(math.Ceil(c.ConnectionRate)), 1))
	}
}

// check checks the limit of a listener. If a route bans clients, the limit may serve only to say who is exempt.
func (l ClientLimit) check(c *Checker, path string, protocol Protocol, bans bool) {
	byName := l.Key.named()
	switch {
	case byName && protocol.known() && !protocol.HTTP():
		c.Add(path+".key", "is %s, must be address: a %s listener sees no requests", l.Key, protocol)
	case byName && !c.Has(path, "name", l):
		c.Add(path+".name", "is required with key %s", l.Key)
	case byName && l.Rate == 0 && c.Sure(path+".rate"):
		c.Add(path+".key", "works with rate only: connections are counted by address")
	case !byName && c.Sure(path+".key"):
		c.Useless(path, l, "a key other than address only", "name", "without_key")
	}
	if l.Rate == 0 && c.Sure(path+".rate") {
		c.Useless(path, l, "rate only", "refusal_status") // Connections beyond the other limits are closed without an answer.
	}
	most := l.Connections
	if bans {
		most = 1
	}
	switch {
	case !c.Sure(path + ".connection_rate"):
		most = 1 // its error was reported before; do not also report that it limits nothing
	case l.ConnectionRate == 0:
		c.Useless(path, l, "connection_rate only", "connection_burst")
	case protocol.known() && !protocol.HTTP():
		c.Add(path+".connection_rate", "works with http and https only: write rate, which counts the connections of a %s listener", protocol)
		most = 1
	default:
		checkRefill(c, path+".connection_burst", l.ConnectionRate, l.ConnectionBurst)
		most = 1
	}
	checkClientRate(c, path, l, l.Rate, l.Burst, "connections", most)
}

// checkClientRate checks the rate of a client limit. most is the value of its other limit, and key is the name of
// that limit.
func checkClientRate(c *Checker, p string, limit any, rate float64, burst int, key string, most int) {
	checkRefill(c, p+".burst", rate, burst)
	if rate == 0 && c.Sure(p+".rate") {
		c.Useless(p, limit, "rate only", "burst", "ban")
		if most == 0 && c.Sure(diag.Join(p, key)) {
			c.Add(p, "limits nothing: give it a rate, %s or both", key)
		}
	}
}

// checkRefill refuses a burst that would take too long to refill at the given rate.
func checkRefill(c *Checker, p string, rate float64, burst int) {
	if rate > 0 && float64(burst)/rate > 24*60*60 {
		c.Add(p, "is %d, which takes more than a day to refill at a rate of %v", burst, rate)
	}
}

// AcceptRate throttles the new connections that a node serves, from all clients together. Connections beyond the rate
// wait before their TLS handshake. Each node counts separately. Connections that `allow`, `deny` or `client_limit`
// refuse do not count.
type AcceptRate struct {
	// Zone is a name under which several listeners share one rate. All rates of a zone must be equal, so change them
	// together with `pharos apply` or `pharos edit`.
	Zone  string  `json:"zone" format:"name"`
	Rate  float64 `json:"rate" required:"true" range:"0.001..1000000"` // the number of new connections per second
	Burst int     `json:"burst" range:"1..10000000"`                   // how many connections are served at once after an idle period; default: `rate`, rounded up
	// Timeout is the longest wait. A connection is closed at once if it would have to wait longer, or if 10,000 others are
	// waiting.
	Timeout time.Duration `json:"timeout" default:"10s" range:"10ms..10m"`
}

// ResolveDefaults sets the burst, from the rate.
func (a *AcceptRate) ResolveDefaults() { orDefault(&a.Burst, int(math.Ceil(a.Rate))) }

// acceptZones checks that the rates of each zone are equal.
func (c relations) acceptZones() {
	type member struct {
		AcceptRate
		path, owner string
	}
	zones := map[string]member{}
	for i := range c.cfg.Listeners {
		rates, owner := c.cfg.Listeners[i].AcceptRates, c.cfg.Listeners[i].Owner
		for j, a := range rates {
			if a.Zone == "" {
				continue
			}
			schema.FillInAll(&a)
			path := fmt.Sprintf("listeners[%d].accept_rates[%d]", i, j)
			switch first, known := zones[a.Zone]; {
			case !known:
				zones[a.Zone] = member{a, path, owner}
			case first.owner != owner:
				c.Add(path+".zone", "%s", foreignZone(a.Zone, first.owner, owner))
			case slices.ContainsFunc(rates[:j], func(other AcceptRate) bool { return other.Zone == a.Zone }):
				c.Add(path+".zone", "is %s, which this listener has already: remove one of the rates, or give it another zone", diag.Quote(a.Zone))
			case a != first.AcceptRate:
				c.Add(path+".zone", "is %s, but %s has other settings for this zone: make both equal, or use another zone", diag.Quote(a.Zone), first.path)
			}
		}
	}
}
