// Package proxy carries connections from a VIP's listeners to the servers of
// their pools.
package proxy

import (
	"net/netip"
	"time"

	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/frontend"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/policy/sticky"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/tls"
	"github.com/pharos-lb/pharos/proxy/tls/pairs"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
)

// Config is the complete configuration of the proxy. It is applied as a whole by one
// atomic swap, or not at all.
type Config struct {
	Listeners []Listener       // names are unique
	Pools     []backend.Config // names are unique

	Certificates []tls.Certificate // for listeners and pools that name them
	// CertificateFiles has those of the Certificates that are in files of the node, by name. Their Chain and Key
	// are empty.
	CertificateFiles map[string]pairs.Source
	// TicketKeys are the cluster's keys for TLS session tickets. Without keys, no TLS
	// session is resumed.
	TicketKeys []tls.TicketKey
	// CookieKeys are the cluster's keys for the cookies of pools with Persistence, at
	// most 8. The proxy makes new cookies with the first key, which is the newest,
	// and accepts cookies made with any of the keys. To add a key, append it to the
	// end of the list on every node before moving it to the front on any node. Signed
	// and hidden cookies need at least one key.
	CookieKeys []sticky.Key
	// Challenges are answers for certificate authorities that check domains at this moment.
	Challenges Challenges
}

// Challenges are answers for certificate authorities that check whether a domain is served here.
type Challenges struct {
	HTTP map[string]string // by token; listeners with Challenged send them
	TLS  []tls.Challenge   // all listeners with TLS send them
}

// Protocol is the protocol that a listener speaks with its clients.
type Protocol string

// The protocols.
const (
	TCP   Protocol = "tcp"
	UDP   Protocol = "udp"
	TLS   Protocol = "tls" // TLS is not terminated; the server name (SNI) selects the pool
	HTTP  Protocol = "http"
	HTTPS Protocol = "https"
)

// overQUIC is the protocol of the UDP sockets of a listener with HTTP3.
const overQUIC Protocol = "http3"

// web reports whether the protocol is HTTP, with or without TLS.
func (p Protocol) web() bool { return p == HTTP || p == HTTPS }

// Listener accepts connections on one or more addresses.
type Listener struct {
	Name      string
	Owner     string           // empty: the platform
	Addresses []netip.AddrPort // bound with IP_FREEBIND, so they need not be on an interface yet
	Protocol  Protocol
	// Pool is the name of the pool, in the same Config, that serves requests which
	// match no route. It may be empty if the listener has Routes; such requests are
	// then answered with 404. It may also be empty if the listener has ServerNames;
	// clients that ask for another name then get the TLS alert unrecognized_name.
	Pool string
	// ServerNames select the pool by the server name (SNI) that the client asks for.
	// TLS only.
	ServerNames []ServerName
	// ServesWithoutTLS gives Pool the clients that send no ClientHello, which are refused otherwise. TLS only.
	ServesWithoutTLS bool
	// ConnectionRoutes come before ServerNames, FirstBytes and Pool, which may be empty then. TCP and TLS only.
	ConnectionRoutes []ConnectionRoute
	// FirstBytes selects the pool by what the client sends first; Pool may be empty then. TCP only.
	FirstBytes *FirstBytes
	// Datagrams ends flows before they are idle. UDP only.
	Datagrams frontend.Datagrams
	// Idle is the time after which a connection or flow without traffic in either
	// direction is closed. TCP, TLS and UDP only.
	Idle time.Duration
	// Log writes each connection or flow to the access log when it ends. TCP, TLS and
	// UDP only; for HTTP, set HTTP.Log.
	Log bool
	// LogFormat is the format of those lines. TCP, TLS and UDP only.
	LogFormat *accesslog.Format

	Routes []Route // HTTP and HTTPS only
	// RoutesListed says that the first route that matches a request applies, and not the most
	// specific one.
	RoutesListed bool
	// Access says how the paths of requests are read, and which guards Routes have. HTTP and HTTPS only.
	Access route.Access
	// Steps process each request before a route is selected. Unrouted process the
	// requests that match no route, before they go to Pool. HTTP and HTTPS only.
	Steps, Unrouted []step.Step
	HTTP            frontend.HTTP // HTTP and HTTPS only. The proxy sets Secure and Paths
	// HTTP3 also serves HTTP/3, on the UDP ports of Addresses. HTTPS only.
	HTTP3 bool
	// Challenged makes the listener answer Challenges.HTTP, before any other step sees the request. HTTP
	// only.
	Challenged bool
	// Clients limits what one client may do; nil means no limit. For TCP, TLS and
	// UDP, a connection or flow counts as a request, and clients are distinguished
	// only by address.
	Clients *shed.ClientConfig
	// Openings limits the rate of a client's new connections; nil means no limit. HTTP and HTTPS only.
	Openings *shed.ClientConfig
	// AcceptRates delay new connections that the limits for each client have let through. Not with UDP.
	AcceptRates []shed.AcceptConfig
	// Pace slows down a client that makes the others wait. Proxies in AcceptProxy or HTTP.Trusted,
	// and clients that Clients exempts, are not slowed down. HTTP and HTTPS only.
	Pace bool
	// AcceptProxy lists the sources whose connections must begin with a PROXY
	// protocol header, version 1 or 2, within the time HTTP.Header. Connections from
	// these sources without the header are closed and counted as Unintroduced. The
	// source address in the header is then used as the client's address everywhere.
	// The header has no special meaning if it comes from a source that is not listed.
	AcceptProxy []netip.Prefix
	// RefusesDirect resets all connections that do not come from AcceptProxy or, if that is empty, from HTTP.Trusted.
	RefusesDirect bool
	// Sources are the networks whose clients are served, or refused. Behind a proxy in
	// AcceptProxy or HTTP.Trusted, this is about the client that the proxy names.
	Sources sources.Lists
	// Others are listeners for the clients that speak another protocol at this one. They have
	// the same AcceptProxy. Not with UDP.
	Others Others
	// TLS terminates the TLS of clients. It is for TCP, and for HTTPS, where it is required and
	// the proxy sets ALPN. The server of a TCP connection that uses TLS as well is offered
	// the protocol that was agreed on with the client.
	TLS *tls.ServerConfig
	// Revoked are the revocation lists of TLS.ClientCA.
	Revoked revoked.Config
}

// Others has the names of listeners in the same Config for clients that begin with TLS, with an
// HTTP request, or with something else. Clients that send nothing for a second, since they wait for
// the server, count as something else. If the name for a kind of client is empty, these clients
// stay with the first listener.
type Others struct {
	TLS, HTTP, TCP string
	// ServerNames choose a listener by the server name that a TLS client asks for. They are matched together with
	// the listener's own ServerNames, and by the same rules. The field TLS applies to all other names.
	ServerNames []OtherName
	// ALPN chooses a listener by a protocol that a TLS client offers. Its entries are tried in order, before all server names.
	ALPN []OtherProtocol
}

// OtherProtocol assigns application protocols of TLS to a listener.
type OtherProtocol struct {
	Protocols []string
	Listener  string
}

// OtherName assigns TLS server names to a listener.
type OtherName struct {
	Names    []string
	Listener string
}

func (o Others) any() bool { return o.names() != [3]string{} || len(o.ServerNames)+len(o.ALPN) > 0 }

func (o Others) names() [3]string {
	return [3]string{speaksTLS: o.TLS, speaksHTTP: o.HTTP, speaksElse: o.TCP}
}

// ServerName assigns TLS server names to a pool. A name is a host name or a wildcard
// such as *.example.com, which matches one or more labels. An exact name takes
// precedence over wildcards, and a longer wildcard over a shorter one.
type ServerName struct {
	Names []string
	Pool  string
}

// Route says how to handle the requests that Match matches. They pass through the
// steps in order and go to one of the targets if no step answers them. Package route
// decides which route applies if several match.
type Route struct {
	Name  string // unique in its listener
	Owner string // empty: the platform
	Match route.Rule
	frontend.Overrides
	Identity []string // see frontend.Rule
	// ForGuests is the route's login for the requests that a route of another owner takes, or nil.
	ForGuests step.Step
	// Limits apply to each client separately. Here, Connections limits the requests in flight, and counts them by Key.
	Limits  []shed.ClientConfig
	Ban     time.Duration // The listener refuses a client of this route for this long; 0: it does not.
	Steps   []step.Step
	Targets []Target // empty if a step always answers
	Mirror  *Mirror  // with Targets only
	// RetryOn are the statuses for which a request goes to another server, if it can be sent
	// again and the pool's retry budget allows it.
	RetryOn []int
	// ErrorPools answer in place of the targets. The status that the client would otherwise get selects the pool.
	ErrorPools []ErrorPool
	Needs      []Need // The first one that is not met says what becomes of requests.
}

// Need is how many servers of a pool must work.
type Need struct {
	Pool    string
	Servers int
	Below   bool // It inverts the need, which is then met only while fewer servers work.
	// While the need is not met, the pool Spare gets the requests, or Respond answers them. Without both, they get 503.
	Spare   string
	Respond *step.Respond
}

// ErrorPool is a pool that gets a request again after certain statuses.
type ErrorPool struct {
	Status []int
	Pool   string
	Path   string // This replaces the path of the request. If it is empty, the path stays the same.
}

// Mirror sends copies of requests to another pool and discards its answers.
type Mirror struct {
	Pool    string
	Percent float64 // This share of the requests is copied. It is above 0 and at most 100.
}

// Target is a pool to which a route sends requests.
type Target struct {
	Pool   string
	Weight int // 0 to 256; with several targets, at least one weight must be above 0
}

// neededServers returns the highest number of working servers that a route's [Need] or condition names, by pool.
func neededServers(listeners []Listener) map[string]int {
	most := map[string]int{}
	for _, l := range listeners {
		for _, r := range l.ConnectionRoutes {
			for _, w := range r.When {
				most[w.Pool] = max(most[w.Pool], w.Servers)
			}
		}
		for i := range l.Routes {
			for _, w := range l.Routes[i].Match.When {
				if w.Pool != "" {
					most[w.Pool] = max(most[w.Pool], w.Servers)
				}
			}
			for _, n := range l.Routes[i].Needs {
				most[n.Pool] = max(most[n.Pool], n.Servers)
			}
		}
	}
	return most
}
