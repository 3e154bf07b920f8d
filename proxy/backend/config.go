package backend

import (
	"fmt"
	"iter"
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/check"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/policy/health"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/tls"
)

// Config is the configuration of a pool: a set of servers over which load is balanced.
type Config struct {
	Name    string
	Owner   string // A pool keeps nothing of an earlier one with the same name and another owner.
	Balance balance.Config
	Limits  shed.Config // These limit the requests and connections in flight on this node.
	// Check is the health check for each server. If it is nil, no server is checked,
	// and each counts as healthy until requests to it fail. The proxy sets Check.TLS.
	// Checks begin with a PROXY header if connections for requests do.
	Check *check.Spec
	// CheckTLS is a separate TLS configuration for checks. If it is nil, checks use
	// TLS as requests do.
	CheckTLS *tls.ClientConfig
	Agent    *Agent // nil: servers have none
	Health   health.Config
	// FailClosed makes the pool refuse requests while no server is healthy. Otherwise
	// the pool then tries all servers except those that are draining or under
	// maintenance.
	FailClosed bool
	// HeedsRefusals limits failing open to the servers whose checks have failed without an answer.
	HeedsRefusals bool
	// AllBackups spreads the work over all usable backups. Otherwise, the first one gets all of it.
	AllBackups bool
	// Zone is the node's zone, whose servers it prefers. If it is empty, the node uses all servers alike.
	Zone string
	// Lingers lets UDP flows stay with a removed server for as long as it answers them.
	Lingers bool
	// Impatient limits how long an update waits for the first checks of new servers. It is for pools that change too often,
	// and are changed by too many people, to hold up the others.
	Impatient bool
	// Persistence uses a cookie to send an HTTP client to the same server each time,
	// as long as that server is healthy and not under maintenance. nil turns this
	// off.
	Persistence *sticky.Config
	// TLSSessions is the number of TLS sessions whose server the pool remembers; 0: none. Only listeners that forward TLS use it.
	TLSSessions int
	Servers     []Server

	// TLS configures TLS to the servers; nil means that connections are not
	// encrypted. Its ALPN is for TCP listeners; the proxy sets it for HTTP. Not with UDP.
	TLS *tls.ClientConfig
	// HTTP2 makes the proxy speak HTTP/2 with the servers. With TLS, it is negotiated
	// by ALPN, so a server may still choose HTTP/1.1. Without TLS, the proxy assumes
	// that the servers support it (prior knowledge). Requests to switch protocols
	// (WebSocket) always use HTTP/1.1. For HTTP listeners only.
	HTTP2 bool
	// SendProxy is the version of the PROXY header that begins each connection to a
	// server: "v1", "v2", "v2_tls", or empty for no header. With a header, a server connection
	// carries only the requests of one client connection. Not with HTTP2.
	SendProxy string
	Timeouts  Timeouts
}

// Server is the configuration of one server. Its name is unique in its pool.
type Server struct {
	ID           string // UUID from the configuration; may be empty
	Name         string
	Address      netip.AddrPort
	Host         string // the host name that has this address; TLS and HTTP checks name it if nothing else is configured. Empty: the address
	Weight       int    // 0 to 65,535; a server with weight 0 gets no new requests
	Backup       bool
	Zone         string     // empty: it is in all zones
	Unchecked    bool       // the pool's check leaves it out, and it counts as healthy
	CheckPort    uint16     // overrides the port of the pool's check, unless it is 0
	CheckAddress netip.Addr // overrides the address of the pool's check, unless it is zero
	AgentPort    uint16     // overrides the port of the pool's agent, unless it is 0
	State        health.Admin
	Created      time.Time // zero: not known
	MaxInFlight  int       // limit of concurrent requests or connections from this node; 0: no limit

	Connection *Connection // nil: as the pool says
}

// primary reports whether the server gets new work whenever it is healthy.
func (s Server) primary() bool { return s.State == health.InService && s.Weight > 0 && !s.Backup }

// Agent says how the agents of a pool's servers are asked. An agent is a program beside a server that says how much
// work the server wants: see [health.Advice].
type Agent struct {
	Port     uint16
	Interval time.Duration // also the timeout
	Send     string
}

// The values of Config.SendProxy.
const (
	ProxyV1    = "v1"
	ProxyV2    = "v2"
	ProxyV2TLS = "v2_tls" // it also describes the client's TLS connection
)

// Timeouts limit how long the proxy waits for a server. All are above 0.
type Timeouts struct {
	Connect  time.Duration // for connecting to one server, including the TLS handshake
	Response time.Duration // time without traffic while the proxy waits for the response's head. HTTP only
	// Idle is how long an unused connection is kept. It must be below the servers' own limit, and applies only to HTTP.
	Idle time.Duration
}

// Connection overrides the fields of the same names in a Config, for one server.
type Connection struct {
	TLS       *tls.ClientConfig
	HTTP2     bool
	SendProxy string
}

// with returns the pool as it is for the servers with a connection, which may be nil.
func (c Config) with(own *Connection) Config {
	if own != nil {
		c.TLS, c.HTTP2, c.SendProxy = own.TLS, own.HTTP2, own.SendProxy
	}
	return c
}

// serverGroup identifies the servers of a pool that have the same connection settings.
type serverGroup struct {
	pool string
	own  *Connection // nil: as the pool says
}

// connections yields nil for the pool's own settings with the index -1, and then each Connection with the index of
// its first server. The addresses of one host name share theirs.
func (c Config) connections() iter.Seq2[int, *Connection] {
	return func(yield func(int, *Connection) bool) {
		if !yield(-1, nil) {
			return
		}
		seen := map[*Connection]bool{}
		for i := range c.Servers {
			if own := c.Servers[i].Connection; own != nil && !seen[own] {
				if seen[own] = true; !yield(i, own) {
					return
				}
			}
		}
	}
}

// Validate builds what [Updater.Prepare] builds for the pool, and discards it. It passes each error to report, with the
// path of its field.
func (c Config) Validate(certificates *tls.Store, cookieKeys []sticky.Key, report func(field string, err error)) {
	options, err := c.connOptions(certificates)
	if err != nil {
		report("tls", err)
	} else if c.Check != nil {
		if _, err := newProber(c, certificates, options, ""); err != nil {
			report("check", err)
		}
	}
	for i, own := range c.connections() {
		if own == nil {
			continue
		}
		if _, err := c.with(own).connOptions(certificates); err != nil {
			report(fmt.Sprintf("servers[%d].connection.tls", i), err)
		}
	}
	if c.Persistence != nil {
		if _, err := sticky.New(*c.Persistence, c.Name, cookieKeys, new(nonces).fill); err != nil {
			report("persistence", err)
		}
	}
}
