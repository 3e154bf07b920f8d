package config

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
	"github.com/pharos-lb/pharos/cluster/config/schema"
)

// Balance names a balancing algorithm.
type Balance string

// The algorithms.
const (
	BalanceRoundRobin Balance = "round_robin" // smooth weighted round robin, the default
	BalanceLeastConn  Balance = "least_conn"  // least connections: the server with the fewest requests in flight, relative to its weight
	BalanceSourceHash Balance = "source_hash" // a hash of the client's IP address (IP hash, source affinity); all clients behind one NAT, or behind a proxy that does not report their addresses, count as one and can overload a server: in that case, use persistence, or hash a cookie or a header
	BalanceURIHash    Balance = "uri_hash"    // a hash of the path and query
	BalanceHeaderHash Balance = "header_hash" // a hash of the header in hash.name
	BalanceCookieHash Balance = "cookie_hash" // a hash of the cookie in hash.name
	BalanceQueryHash  Balance = "query_hash"  // a hash of the query parameter in hash.name
	BalanceRandom     Balance = "random"      // the less loaded of two random servers (power of two choices)
	BalanceLatency    Balance = "latency"     // the faster of two random servers
	BalanceFirst      Balance = "first"       // the first available server in the list that is below its max_requests, regardless of weight; a request tries at most 16 servers
	// One server gets all traffic, and the others stand by, as for a database cluster with one writer. It needs a
	// health_check. If the active server fails or is drained, the first available server in the list takes over, and stays
	// active when the old one recovers. Backups are chosen last. The cluster's leader chooses for all nodes, and a failover
	// closes the connections to the previous server. A node that finds the active server down refuses clients.
	BalanceActivePassive Balance = "active_passive"
)

// Pool is a group of backend servers that do the same work: a backend in HAProxy, or an upstream in nginx.
type Pool struct {
	Name string `json:"name" required:"true" format:"name"` // the name by which listeners, routes and commands refer to the pool
	// Owner is the owner of the pool, as `pharos get` shows it. Documents leave it out: `apply --owner` sets it.
	Owner       string       `json:"owner" ref:"owners"`
	Balance     Balance      `json:"balance" default:"round_robin" filled:"true" words:"round_robin least_conn source_hash uri_hash header_hash cookie_hash query_hash random latency first active_passive"` // the load balancing algorithm
	Hash        Hash         `json:"hash"`                                                                                                                                                                   // the settings for consistent hashing, with the hash algorithms of `balance`
	HealthCheck *HealthCheck `json:"health_check" null:"write {} for a TCP check with the defaults, or remove it for no check" switch:"absent"`                                                              // an active health check of each server; default: none, so servers count as healthy
	Agent       *Agent       `json:"agent"`                                                                                                                                                                  // an agent check, by which each server reports its own weight or state; default: none

	// MaxFails is a passive health check, as in nginx: after this many failed requests within fail_timeout, a server gets no
	// requests for fail_timeout. 0 turns it off.
	MaxFails    int            `json:"max_fails" range:"0..10000"`
	FailTimeout time.Duration  `json:"fail_timeout" range:"10ms..24h"`                   // the period in which max_fails counts failures, and for which the server is then skipped; default: 10s
	Outlier     *Outlier       `json:"outlier" switch:"absent"`                          // outlier detection (a circuit breaker), which ejects a server after consecutive failures; default: off
	SlowStart   *time.Duration `json:"slow_start" default:"5m" range:"1s..24h" off:"0s"` // the warm-up time over which a recovered or added server ramps up to its full weight; a pool with `services` has none unless it sets this key
	// FailOpen sends traffic to all servers while none is healthy (panic mode). With false, none gets traffic, and a change
	// that leaves only servers that were never checked waits up to 2s for their first check. If the key is not set and a
	// tcp, tls or udp listener uses the pool, failing open skips the servers that have answered their check with a refusal,
	// such as status 503, or may still do so in their first check. Default: false with active_passive or a check for the
	// role primary or master, otherwise true.
	FailOpen   *bool `json:"fail_open"`
	AllBackups bool  `json:"all_backups"` // spreads the traffic over all backup servers while no primary is available; with false, the first available backup gets all of it

	// MaxRequests limits the concurrent requests to the pool (on tcp, tls and udp, the connections) from all nodes together,
	// like maxconn in HAProxy. The nodes share the limit according to their demand. It holds on average, and for connections
	// that stay open. Short requests can exceed it for a moment, for example a limit of 5 by 2 or 3. With a limit below the
	// number of nodes, each node may have one. With `dataplane: kernel`, it applies to each node. 0 means no limit.
	MaxRequests          int           `json:"max_requests" range:"0..10000000"`
	MaxRequestsPerServer int           `json:"max_requests_per_server" range:"0..10000000"` // like max_requests, but for each server; 0 means no limit
	Queue                int           `json:"queue" range:"0..1000000"`                    // how many requests may wait when a limit is reached; the queue is fair, so one client cannot crowd out the others
	QueueTimeout         time.Duration `json:"queue_timeout" range:"1ms..10m"`              // how long a request may wait in `queue`; default: 1s
	Adaptive             *Adaptive     `json:"adaptive" switch:"absent"`                    // an adaptive concurrency limit, which follows the servers' latency; default: off

	Retry       Retry        `json:"retry"`       // the retry budget, which prevents retry storms
	Persistence *Persistence `json:"persistence"` // sticky sessions (session affinity): a cookie keeps each client on the same server; default: off
	// TLSSessions enables stickiness by TLS session ID: a client that resumes a session goes to the server that has it,
	// through any node. The value is how many sessions each node remembers at least, in up to 80 bytes each. It is for TLS
	// passthrough listeners, and for TLS 1.2 servers that issue no tickets, since TLS 1.3 has no such IDs. 0 turns it off.
	TLSSessions int      `json:"tls_sessions" range:"0..10000000"`
	TLS         *PoolTLS `json:"tls" switch:"absent"` // uses TLS to the servers (re-encryption), optionally with a client certificate (mTLS); default: plain text
	HTTP2       bool     `json:"http2"`               // uses HTTP/2 to the servers, as gRPC needs: by ALPN with TLS, and by prior knowledge (h2c, RFC 9113 3.3) without
	// SendProxy sends a PROXY protocol header of this version on each connection to a server, so that the server learns the
	// real client IP. v2_tls also describes the TLS connection that the listener terminated: its version, SNI, ALPN, and the
	// common name of the client certificate.
	SendProxy ProxyHeader  `json:"send_proxy" words:"v1 v2 v2_tls"`
	Timeouts  PoolTimeouts `json:"timeouts"`                                         // the server-side timeouts
	Servers   []Server     `json:"servers" always:"true" empty:"ok" role:"children"` // the backend servers
	// ServersFrom adds servers by service discovery, from DNS, a file or the registry. Commands treat all of them as one
	// server with the name `discovered`, so an operator drains them together.
	ServersFrom *ServersFrom `json:"servers_from" null:"say where the servers are from: {dns: _http._tcp.app.internal}"`
	// ServersByDNS adds servers by DNS discovery. Unlike servers_from, it takes several names, each with its own weight,
	// limit and backup setting.
	ServersByDNS []DNSServers `json:"servers_by_dns" max:"100"`
	// Services adds the servers of Kubernetes Services: their node ports, or their pods.
	Services []ServiceServers `json:"services" max:"16"`
	// Resolvers sets the DNS servers that resolve the host names of servers. Default: each node's system resolver.
	Resolvers *Resolvers `json:"resolvers" null:"write {} for the defaults, or remove it, which means the same"`
}

// Hash configures consistent hashing: what the hash algorithms hash, and how evenly they spread the load.
type Hash struct {
	Name string `json:"name" format:"token"` // the header, cookie or query parameter to hash, for header_hash, cookie_hash and query_hash
	// ByMachine identifies servers by their IP addresses only, without names and ports. Pools with the same machines on
	// other ports then choose the same machine for a client, as needed for FTP data connections, or for a site with HTTP and
	// HTTPS. The weights in these pools must be the same.
	ByMachine bool `json:"by_machine"`
	// IgnoreQuery makes uri_hash use only the path.
	IgnoreQuery bool `json:"ignore_query"`
	// Segments makes uri_hash use only the first segments of the path, and no query: with 1, all paths below
	// /albums go to the same server.
	Segments int `json:"segments" range:"1..100"`
	// Length makes uri_hash use only this many bytes of the path, and no query.
	Length int `json:"length" range:"1..65535"`
	// Bound enables bounded loads: it limits a server's requests in flight to this multiple of its fair share. Further
	// requests go to the next server of the hash. Default: no bound, so requests with the same hash go to the same server.
	Bound float64 `json:"bound" range:"1.01..10"`
}

// Outlier is outlier detection, a passive health check: it ejects a server for a while after consecutive failures.
type Outlier struct {
	Consecutive5xx    int           `json:"consecutive_5xx" default:"5" range:"1..10000" off:"-1"`    // how many consecutive 5xx responses eject a server
	ConsecutiveErrors int           `json:"consecutive_errors" default:"5" range:"1..10000" off:"-1"` // how many consecutive failed connects, resets or timeouts eject a server
	BaseEjection      time.Duration `json:"base_ejection" default:"30s" range:"10ms..24h"`            // the duration of the first ejection; each further ejection is longer by this time
	MaxEjection       time.Duration `json:"max_ejection" default:"5m" range:"10ms..24h"`              // the longest duration of an ejection
	MaxShare          float64       `json:"max_share" default:"0.5" range:"(0..1"`                    // the fraction of the pool's servers that may be ejected at the same time
}

// Adaptive is an adaptive concurrency limit: it derives the limit of requests in flight from the servers' latency. It
// starts with the highest limit, and lowers it when requests queue at the servers. A node that restarts while they are
// overloaded starts near the limit that it had.
type Adaptive struct {
	Min       int     `json:"min" range:"1..10000000"`                // the lowest limit of requests in flight; default: 10, at most `max` and the pool's max_requests
	Max       int     `json:"max" range:"1..10000000"`                // the highest limit, which should be at least the servers' capacity; default: 1000, at least `min`
	Tolerance float64 `json:"tolerance" default:"1.5" range:"(1..10"` // the factor by which latency may rise before the limit falls
}

// Retry is the retry budget of a pool. It limits retries of requests that a server has already seen: a refused connect
// does not count.
type Retry struct {
	Budget       float64 `json:"budget" default:"0.2" range:"(0..1" off:"-1"` // the allowed retries, as a fraction of the requests of the last 10 s
	MinPerSecond int     `json:"min_per_second" range:"1..1000000"`           // retries per second that are always allowed; default 10
}

// Persistence is sticky sessions (session affinity): a cookie keeps each client on the same server.
type Persistence struct {
	Cookie   string       `json:"cookie" required:"true" format:"token" max:"64"`      // the name of the sticky session cookie that Pharos sets
	Format   CookieFormat `json:"format" default:"signed" words:"signed plain hidden"` // what the cookie contains
	Preserve bool         `json:"preserve"`                                            // leaves the cookie unchanged if the server itself sets one with this name
	// MaxIdle ends a session that was not used for this long. It needs a timestamp in the cookie, so it does not work with
	// `format: plain`.
	MaxIdle time.Duration `json:"max_idle" range:"1s..87600h" off:"0s"`
	// MaxLife ends a session that is this old. It does not work with `format: plain`.
	MaxLife  time.Duration `json:"max_life" range:"1s..87600h" off:"0s"`
	Secure   bool          `json:"secure"`                                          // marks the cookie Secure on HTTP listeners too, as behind a proxy that terminates TLS; on HTTPS it always is
	HTTPOnly *bool         `json:"http_only" default:"true"`                        // marks the cookie HttpOnly, so that scripts cannot read it
	SameSite SameSite      `json:"same_site" words:"lax strict none"`               // the cookie's SameSite attribute; default: the attribute is omitted
	Domain   string        `json:"domain" format:"host"`                            // the cookie's Domain attribute; default: the attribute is omitted
	Path     string        `json:"path" default:"/" format:"cookie_path" max:"255"` // the cookie's Path attribute
}

// CookieFormat is what a cookie's value shows.
type CookieFormat string

// The formats.
const (
	CookieSigned CookieFormat = "signed" // the server's name and timestamps, signed with a MAC
	CookiePlain  CookieFormat = "plain"  // the server's name
	CookieHidden CookieFormat = "hidden" // the same as signed, but encrypted
)

// SameSite is the cookie attribute of that name.
type SameSite string

// The values of SameSite.
const (
	SameSiteLax    SameSite = "lax"
	SameSiteStrict SameSite = "strict"
	SameSiteNone   SameSite = "none" // needs `secure: true`
)

// PoolTLS configures TLS to the servers (re-encryption). TLS starts with the first byte: there is no STARTTLS.
type PoolTLS struct {
	// ServerName is the server name (SNI) that is sent, and verified in the server's certificate. Without it, none is sent,
	// and the address is verified, or localhost for a unix socket.
	ServerName         string `json:"server_name" format:"host"`
	CA                 string `json:"ca" format:"certificates" max:"1048576"` // the CA certificates, in PEM, that verify the servers; default: the system's trust store
	InsecureSkipVerify bool   `json:"insecure_skip_verify"`                   // skips the verification of the servers' certificates, so that anybody on the path can impersonate them
	Certificate        string `json:"certificate" ref:"certificates"`         // the client certificate for servers that require one (mTLS); default: none
	// SendHost sends and verifies the name in the `Host` header that the server gets, instead of server_name. Use it for
	// servers with many sites, such as an ingress controller. Each name has its own connections. Health checks, and requests
	// for an IP address, still use server_name. Clients choose the name, so a failed handshake does not count against a
	// server: give the pool a health check. It works with HTTP and HTTPS listeners.
	SendHost bool `json:"send_host"`
	// ALPN lists the application protocols that are offered to the servers of TCP listeners (RFC 7301), in order of
	// preference. For example, PostgreSQL requires postgresql with direct TLS. With HTTP and HTTPS listeners, http2 decides
	// this. Default: the protocol that the listener negotiated with its client, if any.
	ALPN []string `json:"alpn" format:"alpn" max:"32"`
}

// ProxyHeader is a version of the PROXY protocol.
type ProxyHeader string

// The versions.
const (
	ProxyV1 ProxyHeader = "v1"
	ProxyV2 ProxyHeader = "v2"
)

// PoolTimeouts sets the server-side timeouts. Those for clients are in the listener.
type PoolTimeouts struct {
	Connect  time.Duration `json:"connect" default:"2s" range:"1ms..10m"`   // the connect timeout; it includes the TLS handshake, but not the time that the handshake waits for a busy node
	Response time.Duration `json:"response" default:"60s" range:"1ms..24h"` // how long a server may take to send the response headers, with HTTP and HTTPS listeners
	Idle     time.Duration `json:"idle" default:"4s" range:"1ms..24h"`      // how long an idle keep-alive connection to a server stays open, with HTTP and HTTPS listeners
}

// ResolveDefaults sets the defaults that depend on the algorithm, the health check and the limits.
func (p *Pool) ResolveDefaults() {
	if h := p.HealthCheck; h != nil {
		if h.wantsWriter() {
			orDefault(&h.OnDown, OnDownClose)
		}
		orDefault(&h.OnDown, OnDownKeep)
	}
	if p.FailOpen == nil {
		p.FailOpen = new(p.Balance != BalanceActivePassive && (p.HealthCheck == nil || !p.HealthCheck.wantsWriter()))
	}
	if p.MaxFails > 0 {
		orDefault(&p.FailTimeout, 10*time.Second)
	}
	if a := p.Adaptive; a != nil {
		orDefault(&a.Max, max(a.Min, 1000))
		least := min(a.Max, 10)
		if p.MaxRequests > 0 {
			least = min(least, p.MaxRequests)
		}
		orDefault(&a.Min, least)
	}
	if p.Queue > 0 {
		orDefault(&p.QueueTimeout, time.Second)
	}
}

// ResolveDefaults sets the minimum, if there is a budget.
func (r *Retry) ResolveDefaults() {
	if r.Budget > 0 {
		orDefault(&r.MinPerSecond, 10)
	}
}

// ActivePassive returns the names of the pools with balance active_passive.
func (c Config) ActivePassive() map[string]bool {
	pools := map[string]bool{}
	for i := range c.Pools {
		if p := &c.Pools[i]; p.Balance == BalanceActivePassive {
			pools[p.Name] = true
		}
	}
	return pools
}

func (b Balance) hashes() bool {
	switch b {
	case BalanceSourceHash, BalanceURIHash, BalanceHeaderHash, BalanceCookieHash, BalanceQueryHash:
		return true
	}
	return false
}

// uses checks that the settings of each pool have an effect for the listeners that send to it.
func (c relations) uses() {
	users := make(map[string][]*Listener, len(c.cfg.Pools))
	for i := range c.cfg.Listeners {
		l := &c.cfg.Listeners[i]
		for _, name := range l.Pools() {
			users[name] = append(users[name], l)
		}
		for k := range l.Routes {
			for _, name := range l.Routes[k].sidePools() {
				users[name] = append(users[name], l)
			}
		}
	}
	for i, p := range c.cfg.Pools {
		if c.Known["pools"][p.Name] == i && c.Sure(diag.Element("pools", i)+".name") {
			p.checkUsers(c.Checker, diag.Element("pools", i), users[p.Name])
		}
	}
	c.gatewayPools()
}

// checkUsers checks a pool against the listeners that send to it.
func (p Pool) checkUsers(c *Checker, path string, users []*Listener) {
	refuse := func(at, key string, used bool, by ...Protocol) {
		if i := slices.IndexFunc(users, func(l *Listener) bool { return slices.Contains(by, l.Protocol) }); i >= 0 && used {
			c.Add(diag.Join(at, key), "cannot be used by listener %s, which is %s: give that listener its own pool", diag.Quote(users[i].Name), users[i].Protocol)
		}
	}
	refuse(path, "persistence", p.Persistence != nil, ProtocolUDP)
	refuse(path, "tls_sessions", p.TLSSessions > 0, ProtocolUDP, ProtocolTCP, ProtocolHTTP, ProtocolHTTPS)
	for at, way := range p.connections(path) {
		refuse(at, "http2", way.HTTP2, ProtocolUDP, ProtocolTLS, ProtocolTCP)
		refuse(at, "tls", way.TLS != nil, ProtocolUDP, ProtocolTLS)
		if way.TLS != nil && way.TLS.SendHost {
			refuse(at+".tls", "send_host", true, ProtocolTCP)
		}
		refuse(at, "send_proxy", way.SendProxy != "", ProtocolUDP)
		if i := slices.IndexFunc(users, func(l *Listener) bool { return l.Protocol.HTTP() }); i >= 0 && way.TLS != nil && c.Has(at+".tls", "alpn", *way.TLS) {
			c.Add(at+".tls.alpn", "is for tcp listeners, and %s is %s: http2 says whether the servers are asked for HTTP/2", diag.Quote(users[i].Name), users[i].Protocol)
		}
	}
	p.checkDatagrams(c, path, users)
	if len(users) == 0 || slices.ContainsFunc(users, func(l *Listener) bool { return l.Protocol.HTTP() }) {
		return
	}
	if slices.ContainsFunc(users, func(l *Listener) bool { return !l.Protocol.known() }) {
		return
	}
	var names []string
	for _, l := range users[:min(len(users), 3)] {
		names = append(names, fmt.Sprintf("%s (%s)", l.Name, l.Protocol))
	}
	why := "http and https listeners only, but the listeners of this pool are " + strings.Join(names, ", ")
	if users[0].Protocol != ProtocolUDP {
		c.Useless(path, p, why, "persistence")
	}
	switch p.Balance {
	case BalanceURIHash, BalanceHeaderHash, BalanceCookieHash, BalanceQueryHash:
		c.Add(path+".balance", "is %s, which works with %s", p.Balance, why)
	}
}

// check checks the rules for several fields of a pool together.
func (p Pool) check(c *Checker, path string) {
	p.checkServers(c, path+".servers")
	p.checkSockets(c, path)
	p.checkDiscovery(c, path)
	p.checkServices(c, path)
	if p.HealthCheck != nil {
		p.HealthCheck.check(c, path+".health_check")
		p.HealthCheck.checkPassword(c, path+".health_check", poolCheckPurpose(p.Name))
	}
	p.checkHash(c, path)
	if p.Balance == BalanceActivePassive {
		if p.HealthCheck == nil && c.Sure(path+".health_check") {
			c.Add(path+".health_check", "is required with balance %s, since only a check finds out that the active server has failed", p.Balance)
		}
		c.Useless(path, p, "several servers at a time only, but balance is "+string(p.Balance), "all_backups", "persistence", "tls_sessions")
	}
	if p.MaxFails == 0 && c.Sure(path+".max_fails") {
		c.Useless(path, p, "max_fails only", "fail_timeout")
	}
	if p.Outlier != nil {
		e := effective(p.Outlier)
		if e.BaseEjection > e.MaxEjection {
			c.Add(path+".outlier.base_ejection", "is %s, above max_ejection, which is %s", schema.FormatDuration(e.BaseEjection), schema.FormatDuration(e.MaxEjection))
		}
		if e.Consecutive5xx == -1 && e.ConsecutiveErrors == -1 {
			c.Add(path+".outlier", "ejects nothing: both counts are off")
		}
	}
	if p.HealthCheck == nil && c.Sure(path+".health_check") {
		for i, s := range p.Servers {
			if c.Passed(i) {
				continue
			}
			if s.Unchecked {
				c.Useless(diag.Element(path+".servers", i), s, "health_check only", "unchecked")
			}
			c.Useless(diag.Element(path+".servers", i), s, "health_check only", "check_port", "check_address", "check_host")
		}
	}
	for i := range p.Servers {
		if p.Agent == nil && p.Servers[i].AgentPort != 0 && c.Sure(path+".agent") {
			c.Useless(diag.Element(path+".servers", i), p.Servers[i], "agent only", "agent_port")
		}
	}
	p.checkLimits(c, path)
	if p.Retry.Budget == -1 {
		c.Useless(path+".retry", p.Retry, "a retry budget only, but budget is off", "min_per_second")
	}
	if p.Persistence != nil {
		p.Persistence.check(c, path+".persistence")
	}
	for at, way := range p.connections(path) {
		if way.HTTP2 {
			c.Useless(at, way, "connections of one client only, and HTTP/2 shares them", "send_proxy")
		}
	}
}

func (p Pool) checkHash(c *Checker, path string) {
	if !c.Sure(path + ".balance") {
		return
	}
	named := p.Balance == BalanceHeaderHash || p.Balance == BalanceCookieHash || p.Balance == BalanceQueryHash
	if p.Balance.hashes() && p.Balance != BalanceURIHash {
		c.Useless(path+".hash", p.Hash, "balance uri_hash only", "ignore_query", "segments", "length")
	}
	switch {
	case named && !c.Has(path+".hash", "name", p.Hash):
		c.Add(path+".hash.name", "is required with balance %s", p.Balance)
	case !named && p.Balance.hashes():
		c.Useless(path+".hash", p.Hash, "balance header_hash, cookie_hash and query_hash only", "name")
	case !named:
		c.Useless(path, p, "a hash algorithm in balance only", "hash")
	}
}

func (p Pool) checkLimits(c *Checker, path string) {
	if a := p.Adaptive; a != nil {
		if a.Max > 0 && a.Min > a.Max {
			c.Add(path+".adaptive.min", "is %d, above max, which is %d", a.Min, a.Max)
		}
		if p.MaxRequests > 0 && a.Min > p.MaxRequests {
			c.Add(path+".adaptive.min", "is %d, above max_requests, which is %d", a.Min, p.MaxRequests)
		}
	}
	if p.Queue == 0 {
		if c.Sure(path + ".queue") {
			c.Useless(path, p, "queue only", "queue_timeout")
		}
		return
	}
	limited := p.MaxRequests > 0 || p.MaxRequestsPerServer > 0 || p.Adaptive != nil || p.Agent != nil
	for _, s := range p.Servers {
		limited = limited || s.MaxRequests > 0
	}
	for _, d := range p.ServersByDNS {
		limited = limited || d.MaxRequests > 0
	}
	if !limited && c.Sure(path+".max_requests") && c.Sure(path+".max_requests_per_server") && c.Sure(path+".adaptive") && c.Sure(path+".agent") && c.Sure(path+".servers") {
		c.Add(path+".queue", "works with a limit only: max_requests, max_requests_per_server, adaptive or a server's max_requests")
	}
}

func (p Persistence) check(c *Checker, path string) {
	if p.Format == CookiePlain {
		const why = "needs a date in the cookie, which format plain does not have: write signed or hidden"
		if p.MaxIdle > 0 {
			c.Add(path+".max_idle", why)
		}
		if p.MaxLife > 0 {
			c.Add(path+".max_life", why)
		}
	}
	if p.MaxLife > 0 && p.MaxIdle > p.MaxLife {
		c.Add(path+".max_idle", "is %s, above max_life, which is %s", schema.FormatDuration(p.MaxIdle), schema.FormatDuration(p.MaxLife))
	}
	if p.SameSite == SameSiteNone && !p.Secure && c.Sure(path+".secure") {
		c.Add(path+".same_site", "is none, which needs secure: true: otherwise browsers drop the cookie")
	}
	// Browsers drop a cookie with one of these prefixes if it lacks certain attributes (RFC
	// 6265bis 4.1.3).
	host := strings.HasPrefix(strings.ToLower(p.Cookie), "__host-")
	if (host || strings.HasPrefix(strings.ToLower(p.Cookie), "__secure-")) && !p.Secure && c.Sure(path+".secure") {
		c.Add(path+".cookie", "is %s, whose prefix needs secure: true", diag.Quote(p.Cookie))
	}
	if host && (p.Domain != "" || p.Path != "" && p.Path != "/") {
		c.Add(path+".cookie", "is %s, whose prefix allows no domain, and no path other than /", diag.Quote(p.Cookie))
	}
}
