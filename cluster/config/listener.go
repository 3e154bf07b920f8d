package config

import (
	"net/netip"
	"strings"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Protocol is the protocol between a listener and its clients.
type Protocol string

// The protocols.
const (
	ProtocolTCP   Protocol = "tcp"   // a TCP proxy, which can also terminate TLS
	ProtocolUDP   Protocol = "udp"   // a UDP proxy
	ProtocolTLS   Protocol = "tls"   // TLS passthrough, routed by the server name (SNI)
	ProtocolHTTP  Protocol = "http"  // an HTTP reverse proxy, also for WebSockets and gRPC
	ProtocolHTTPS Protocol = "https" // the same with TLS termination
)

// HTTP reports whether the proxy reads HTTP requests, and not only bytes.
func (p Protocol) HTTP() bool { return p == ProtocolHTTP || p == ProtocolHTTPS }

// known reports whether a protocol is one of the above.
func (p Protocol) known() bool {
	switch p {
	case ProtocolTCP, ProtocolUDP, ProtocolTLS, ProtocolHTTP, ProtocolHTTPS:
		return true
	}
	return false
}

// Listener is a frontend: it accepts connections on one port of a VIP, on each of its addresses. Two listeners cannot
// share a port of a VIP, unless exactly one of them is udp and the other has no http3.
type Listener struct {
	Name string `json:"name" required:"true" format:"name"` // the listener's name in commands, logs and metrics
	// Owner is the owner of the listener, as `pharos get` shows it. Documents leave it out: `apply --owner` sets it.
	Owner    string   `json:"owner" ref:"owners"`
	VIP      string   `json:"vip" required:"true" ref:"vips"`                                          // the VIP to listen on
	Port     uint16   `json:"port" required:"true" range:"1..65535"`                                   // the port to listen on
	Protocol Protocol `json:"protocol" required:"true" words:"tcp udp tls http https" role:"protocol"` // the protocol that clients use
	// Pool is the default pool (default backend), for traffic that matches no route or server name. It is optional if the
	// listener has routes, server_names or redirect_https, or is shared with an owner.
	// Without it, unmatched requests get 404, and unmatched connections
	// on tls are closed. On tls, it is also optional if `others` handles TLS connections.
	Pool        string       `json:"pool" ref:"pools"`
	ServerNames []ServerName `json:"server_names" for:"tls" max:"10000"` // SNI routing: selects the pool by the server name that the client requests
	// ConnectionRoutes select the pool by the client's address, by SNI or by the health of pools. They are tried in order,
	// before server_names, first_bytes and `pool`, which is then optional. They do not apply to the clients that `others`
	// passes to another listener.
	ConnectionRoutes []ConnectionRoute `json:"connection_routes" for:"tcp tls" max:"1000"`
	// WithoutTLS is what happens to clients that start with another protocol than TLS, or send no complete ClientHello for
	// 10 s. With serve, they go to `pool`, so that SSH or a VPN can share the port. The listeners in `others` take
	// precedence.
	WithoutTLS WithoutTLS `json:"without_tls" default:"refuse" for:"tls" words:"refuse serve"`
	// FirstBytes selects the pool by the first bytes that a client sends (protocol detection). `pool` is then optional.
	FirstBytes *FirstBytes `json:"first_bytes" for:"tcp"`
	// Datagrams ends UDP flows after a number of datagrams. Without it, a flow lasts until timeouts.idle.
	Datagrams *Datagrams `json:"datagrams" for:"udp"`
	// TLS configures TLS termination (SSL offloading), and is required on https. On tcp, the nodes decrypt what clients
	// send, and encrypt it again if the pool has tls. Clients must use TLS from their first byte, as do those of Redis,
	// MQTT, SMTP on port 465, and PostgreSQL 17 with sslnegotiation=direct (set alpn to postgresql). STARTTLS, PostgreSQL's
	// SSLRequest and MySQL's TLS upgrade are not supported. For such clients, omit tls here and in the pool: their TLS then
	// passes through to the servers.
	TLS  *ListenerTLS `json:"tls" for:"tcp https"`
	HSTS *HSTS        `json:"hsts" for:"https" switch:"absent"` // adds the Strict-Transport-Security (HSTS) header to responses
	// RedirectHTTPS redirects requests that match no route from HTTP to HTTPS. It is used instead of `pool`.
	RedirectHTTPS *RedirectHTTPS `json:"redirect_https" for:"http" switch:"absent"`
	HTTP2         *bool          `json:"http2" default:"true" for:"http https"` // accepts HTTP/2: by ALPN on https, and by prior knowledge (h2c, RFC 9113 3.3) on http
	// HTTP3 also serves HTTP/3 (QUIC) on the same port number over UDP, and advertises it in the `Alt-Svc` header. QUIC
	// always uses TLS 1.3, and has no PROXY protocol.
	HTTP3 bool `json:"http3" for:"https"`
	// TrustedSources are the trusted proxies in front of this one, such as a CDN, which report the real client IP, scheme,
	// host and port. Their X-Forwarded-*, Forwarded and X-Real-IP headers are trusted and passed to the servers; of
	// X-Forwarded-Proto and -Host, only the last value. Redirects, auth.forward, FastCGI, uwsgi and variables use the
	// reported scheme, host and port. Routes match the `Host` header, and a reported host is not used if it would select
	// another route. From all other sources, these headers are removed, except for X-Forwarded-For: it is forwarded, and
	// always ends with the address that this node saw.
	TrustedSources []netip.Prefix `json:"trusted_sources" for:"http https" max:"1000"`
	// ClientAddressHeader is the header in which trusted_sources report the real client IP, such as X-Real-IP or
	// CF-Connecting-IP. The last address in it counts; without a valid one, the proxy itself is the client. Servers get the
	// result in X-Real-IP. Default: the last address in X-Forwarded-For that is not in trusted_sources.
	ClientAddressHeader string `json:"client_address_header" for:"http https" format:"token"`
	// RequestID gives each request a request ID (correlation ID), which is sent as X-Request-ID to the server and the
	// client, and logged as fields.request_id. With new, the node generates the ID, unless one of trusted_sources sent one.
	// With keep, any client's ID is kept if it has at most 128 letters, digits and characters of `-_.~+/=:@`.
	RequestID RequestID `json:"request_id" for:"http https" words:"new keep"`
	Forwarded bool      `json:"forwarded" for:"http https"`          // sends the Forwarded header (RFC 7239) to servers, in addition to X-Forwarded-For
	Via       string    `json:"via" for:"http https" format:"token"` // the proxy's name (pseudonym) in the Via header (RFC 9110 7.6.3); default: no Via header is added
	// Underscores is what happens to a request header whose name has an underscore, a dot or any other punctuation but
	// hyphens. Servers that turn header names into variables cannot distinguish those characters from a hyphen.
	Underscores Underscores `json:"underscores" default:"drop" for:"http https" words:"drop keep refuse"`
	Limits      Limits      `json:"limits" for:"http https"` // the maximum size of request headers and bodies
	// HalfClose still sends the response to HTTP/1.1 clients that close their sending side after the request. A client that
	// has disconnected looks the same, so it then keeps its place in a queue and keeps its server busy.
	HalfClose bool `json:"half_close" for:"http https"`
	// WaitForBody is request buffering: it selects the requests that go to a server only after their body, or 16 KiB of it,
	// has arrived. So slow clients do not keep a server busy. With known_length, bodies without Content-Length, gRPC calls
	// and requests with "Expect: 100-continue" are forwarded at once. With always, these wait too, which stalls streams
	// whose client waits for the server in between. Tunnels that send a false length, such as RPC over HTTP, need `never`.
	WaitForBody WaitForBody `json:"wait_for_body" default:"known_length" for:"http https" words:"known_length always never"`
	// AddContentLength buffers the whole body of a request that has no length, and sends it with Content-Length, as nginx
	// does. Some servers, such as Django with WSGI, read a chunked body as empty. This applies regardless of wait_for_body,
	// so turn it off on routes whose clients stream. The body stays chunked for gRPC, if it has trailers, if it is larger
	// than 16 MiB, or if it is larger than 16 KiB while such bodies already use their share of memory. The node logs the
	// last two cases. A mirror's copy is always chunked.
	AddContentLength bool `json:"add_content_length" for:"http https"`
	// GreedyClients is what happens to a client that suddenly sends most of the requests, and makes the other clients wait
	// twice as long as usual. With pace, its requests are throttled, but none is refused. With serve, it is served as fast
	// as possible. Proxies in accept_proxy or trusted_sources, and clients in client_limit.exempt, are never throttled.
	GreedyClients GreedyClients `json:"greedy_clients" default:"pace" for:"http https" words:"pace serve"`
	// UTF8Targets accepts requests whose path or query has unencoded non-ASCII characters. Servers get them
	// percent-encoded, as the standard requires.
	UTF8Targets bool `json:"utf8_targets" for:"http https"`
	// Others passes clients that use another protocol on this port to other listeners (port sharing). Those keep their own
	// ports and settings. The clients of this port must pass its `allow`, `deny`, direct_clients, client_limit and
	// accept_rates, and then those of the other listener. To refuse only this listener's own clients, use connection_routes
	// or `routes`.
	Others *Others `json:"others" for:"tcp tls http https"`
	// AcceptProxy accepts the PROXY protocol from these networks, whose connections must then start with a PROXY header.
	AcceptProxy []netip.Prefix `json:"accept_proxy" for:"tcp tls http https" max:"1000"`
	// DirectClients is what happens to clients that bypass the proxies in front. With refuse, only the sources in
	// accept_proxy may connect or, without that key, those in trusted_sources. All other new connections are reset.
	DirectClients DirectClients `json:"direct_clients" default:"serve" for:"tcp tls http https" words:"serve refuse"`
	// Allow is an IP allowlist (ACL): clients in these networks are served, and all others are refused. Together with
	// `deny`, the smallest network that contains the client decides, so each list can have exceptions to the other. If both
	// have the same network, `deny` wins. Behind proxies in accept_proxy or trusted_sources, the client address that they
	// report is checked.
	Allow []netip.Prefix `json:"allow" max:"10000"`
	// Deny is an IP denylist (blocklist): clients in these networks are refused.
	Deny []netip.Prefix `json:"deny" max:"10000"`
	// AllowFiles are files on the nodes with more networks for `allow`, up to 5 million. They have one network per line,
	// such as 10.0.0.0/8, 192.0.2.7 or 192.0.2.1-192.0.2.9, and comments after `#` or `;`. A changed file is reloaded within
	// seconds. If a line is invalid, the nodes report it and keep the last good version.
	AllowFiles []string `json:"allow_files" format:"file" max:"16"`
	// DenyFiles are files with more networks for `deny`, in the same format as allow_files.
	DenyFiles   []string     `json:"deny_files" format:"file" max:"16"`
	ClientLimit *ClientLimit `json:"client_limit"` // a rate limit or connection limit for each client, across all nodes
	// AcceptRates throttle new connections from all clients together. A connection passes them in this order, so list the
	// listener's own rate before a zone that it shares.
	AcceptRates []AcceptRate `json:"accept_rates" for:"tcp tls http https" max:"4"`
	// Dataplane selects whether the user-space proxy or the kernel carries the traffic to the servers. If kernel forwarding
	// does not support a setting, `kernel` rejects the configuration, and `auto` falls back to `user`.
	Dataplane  Dataplane        `json:"dataplane" default:"user" for:"tcp udp" words:"user kernel auto"`
	Forward    Forward          `json:"forward" for:"tcp udp"`                     // the settings for kernel forwarding (NAT, DSR or tunnel); it needs `dataplane: kernel` or `auto`
	Timeouts   ListenerTimeouts `json:"timeouts"`                                  // the client-side timeouts
	AccessLog  *bool            `json:"access_log"`                                // writes this listener's requests or connections to the access log; default: true on http and https, otherwise false
	Tracing    *Traced          `json:"tracing" for:"http https" switch:"enabled"` // overrides the cluster's tracing for this listener
	Auth       *Auth            `json:"auth" for:"http https" switch:"absent"`     // requires authentication: basic, JWT, forward auth or client certificates (mTLS)
	Compress   *Compress        `json:"compress" for:"http https" switch:"absent"` // compresses responses with gzip, Brotli or zstd
	WAF        *WAF             `json:"waf" for:"http https" switch:"absent"`      // the web application firewall, with the OWASP Core Rule Set
	ErrorPages []ErrorPage      `json:"error_pages" for:"http https" max:"100"`    // custom error pages for the errors that the proxy itself generates
	// FailureHeaders are headers to add to the errors that the proxy itself generates, such as 401, 413, 429 and 502. That
	// includes `respond` and auth.forward with a status of 400 or above. With CORS headers, scripts in a browser can read
	// these statuses. A header that the response already has, such as Cache-Control, stays unchanged. The values can use
	// variables, and `$` is written as `$$`. A request that cannot be parsed gets none of these headers.
	FailureHeaders map[string]string `json:"failure_headers" for:"http https" keys:"response_header" max:"64"`
	// UnreachableStatus is the status that clients get if no connection to a server can be made. HAProxy uses 503. Default:
	// 502, or 504 after the pool's connect timeout, as in nginx.
	UnreachableStatus int `json:"unreachable_status" for:"http https" range:"502..504"`
	// PathNormalization is what happens to paths that servers interpret in different ways, such as //admin, /a%2Fb and /a;b.
	// Other percent-encodings and dot segments are always resolved before routes are matched, and servers get the path
	// without its dot segments. With strict, such a path gets 400 if its interpretations match different routes. With the
	// other values, one interpretation selects the route. With any value, a path gets 400 if another interpretation is
	// behind a guard that the request does not pass, or matches no route and would get 404. It also gets 400 if it escapes
	// from a route with rewrite.path, as /api/..;/a does. Another pool or a redirect does not count as a guard. No value
	// compares the raw bytes, as HAProxy does, since /%61dmin would then bypass a route that refuses /admin.
	PathNormalization PathNormalization `json:"path_normalization" default:"strict" for:"http https" words:"strict keep_slashes decode_slashes merge_slashes"`
	// RouteOrder is the route precedence: which route wins if several match a request.
	RouteOrder RouteOrder `json:"route_order" default:"specific" for:"http https" words:"specific listed"`
	Routes     []Route    `json:"routes" for:"http https" max:"10000" role:"children"` // the routing rules, which match requests by host, path, headers and more
}

// Datagrams sets when a UDP flow (session) is complete. The client's next datagram then starts a new flow, which may go
// to another server.
type Datagrams struct {
	// Requests is how many datagrams from the client belong to one flow. With 1, each datagram is balanced separately.
	// Default: no limit.
	Requests int `json:"requests" range:"1..1000000000"`
	// Responses is how many datagrams a server sends for each one that it gets: 1 for DNS and NTP, and 0 for syslog. A flow
	// ends when it has all its requests and responses. Later responses are lost. With 0, a flow does not wait for an ICMP
	// error either, so the pool needs a health check.
	Responses *int `json:"responses" range:"0..1000"`
}

// WithoutTLS says what a listener for TLS does with clients that do not speak it.
type WithoutTLS string

// The values of WithoutTLS.
const (
	WithoutTLSRefuse WithoutTLS = "refuse"
	WithoutTLSServe  WithoutTLS = "serve"
)

// DirectClients says what happens to clients that bypass the proxies in front of a listener.
type DirectClients string

// DirectClientsRefuse resets the connections of such clients.
const DirectClientsRefuse DirectClients = "refuse"

// RouteOrder says which one of several routes that match a request applies.
type RouteOrder string

// The values of RouteOrder.
const (
	RouteOrderSpecific RouteOrder = "specific" // the most specific route wins, wherever it is in the document; the guards of the other matching routes apply too, unless it lies entirely inside them
	RouteOrderListed   RouteOrder = "listed"   // the first matching route in the document wins, as in HAProxy
)

// PathNormalization says which interpretation of a path selects its route.
type PathNormalization string

// The values of PathNormalization.
const (
	PathsStrict        PathNormalization = "strict"         // all interpretations must match the same route
	PathsKeepSlashes   PathNormalization = "keep_slashes"   // //a and /a%2Fb differ from /a and /a/b, as in HAProxy
	PathsDecodeSlashes PathNormalization = "decode_slashes" // %2F is a slash, also in files and in the parts of a path that rewrite and redirect copy, which are encoded again; /../a gets 400
	PathsMergeSlashes  PathNormalization = "merge_slashes"  // like decode_slashes, and consecutive slashes count as one, as in nginx
)

// Underscores says what happens to a header field whose name has an underscore, a dot, or other punctuation than
// hyphens. Servers that turn names into variables cannot distinguish those from a hyphen.
type Underscores string

// The values of Underscores.
const (
	UnderscoresDrop   Underscores = "drop"   // the header is removed
	UnderscoresKeep   Underscores = "keep"   // the header is forwarded, although many servers read a client's X_Real_IP as X-Real-IP; only the headers in which auth passes the user are removed in both spellings
	UnderscoresRefuse Underscores = "refuse" // the request is refused with 400
)

// WaitForBody says which requests get a server only when their body has come.
type WaitForBody string

// GreedyClients says what happens to a client that makes the others wait.
type GreedyClients string

// GreedyClientsPace makes the requests of such a client wait for their turn.
const GreedyClientsPace GreedyClients = "pace"

// GreedyClientsServe serves them like all other clients.
const GreedyClientsServe GreedyClients = "serve"

// RequestID says where the IDs of requests come from.
type RequestID string

// The values of RequestID. Without one, no ID is sent.
const (
	RequestIDNew  RequestID = "new"
	RequestIDKeep RequestID = "keep"
)

// ListenerTLS configures TLS termination on a listener, and client certificates (mTLS).
type ListenerTLS struct {
	// Certificates are the certificates to present, which are selected by SNI. The first is the default, for clients that
	// send no name, or a name that matches no certificate.
	Certificates []string `json:"certificates" required:"true" ref:"certificates" least:"name at least one certificate" max:"1000"`
	// StrictSNI fails the handshake of clients whose server name matches no certificate, so that a scan of the VIP
	// reveals none. Only the DNS names among a certificate's subject alternative names count. Clients that connect by IP address
	// send no name, so they are refused.
	StrictSNI  bool       `json:"strict_sni"`
	MinVersion TLSVersion `json:"min_version" default:"1.2" words:"1.2 1.3"` // the minimum TLS version
	// Ciphers are the cipher suites for TLS 1.2, by their IANA names. The suites of TLS 1.3 are not configurable. Default:
	// Go's default suites.
	Ciphers []string `json:"ciphers" format:"cipher" max:"32"`
	// ALPN lists the application protocols that clients may negotiate (RFC 7301), in order of preference, such as mqtt or
	// postgresql. A client that offers only other protocols is refused. Servers with TLS are offered the negotiated one.
	// Default: none.
	ALPN        []string   `json:"alpn" for:"tcp" format:"alpn" max:"32"`
	PostQuantum *bool      `json:"post_quantum" default:"true"`                              // offers the post-quantum key exchange X25519MLKEM768
	ClientAuth  ClientAuth `json:"client_auth" default:"none" words:"none optional require"` // whether clients must present a certificate (mutual TLS, mTLS)
	ClientCA    string     `json:"client_ca" format:"certificates" max:"1048576"`            // the CA certificates, in PEM, that verify client certificates (mTLS); it needs client_auth
	// ClientCRL has certificate revocation lists (CRLs, RFC 5280 5) in PEM. Once it is set, each CA in client_ca that issues
	// client certificates needs one, or its clients are refused. A CRL applies to new connections, resumed sessions, and
	// requests on existing connections. A CRL whose next update is overdue stays in use, and `pharos status` warns of it.
	ClientCRL string `json:"client_crl" max:"1048576"`
	// ClientCRLFiles are files on the nodes with more CRLs, in PEM or DER. They are reloaded when they change. While one
	// cannot be read, its last good version stays in use.
	ClientCRLFiles []string `json:"client_crl_files" format:"file" max:"100"`
	// IgnoreClientErrors are the errors in a client certificate that do not fail the handshake. A route can then explain the
	// error, or a server can verify the certificate itself. auth.certificate refuses such a client, and `send_proxy: v2_tls`
	// reports that it has no certificate. But the variables describe its certificate, and with untrusted, anybody can forge
	// one: trust ${certificate.subject} only if ${certificate.status} is SUCCESS. With untrusted, client_ca is optional. If
	// a certificate is revoked after the handshake, requests on that connection always get 403.
	IgnoreClientErrors []ClientError `json:"ignore_client_errors" words:"expired not_yet_valid revoked untrusted" max:"4"`
}

// ClientError is a kind of error in the certificate of a client.
type ClientError string

// The values of ClientError.
const (
	ClientErrorExpired     ClientError = "expired"
	ClientErrorNotYetValid ClientError = "not_yet_valid"
	ClientErrorRevoked     ClientError = "revoked"
	ClientErrorUntrusted   ClientError = "untrusted" // any other error, such as an issuer that client_ca does not have
)

// TLSVersion is a version of TLS.
type TLSVersion string

// The versions.
const (
	TLS12 TLSVersion = "1.2"
	TLS13 TLSVersion = "1.3"
)

// ClientAuth says whether clients must show a certificate.
type ClientAuth string

// The values of ClientAuth.
const (
	ClientAuthNone     ClientAuth = "none"     // clients are not asked for a certificate
	ClientAuthOptional ClientAuth = "optional" // a client needs no certificate, but Pharos verifies one that it presents; see ignore_client_errors
	ClientAuthRequire  ClientAuth = "require"  // the handshake fails without a valid certificate
)

// HSTS sets the Strict-Transport-Security header of responses (RFC 6797 6.1).
type HSTS struct {
	MaxAge            *time.Duration `json:"max_age" default:"8760h" range:"0s..87600h" whole:"true"` // how long browsers use only HTTPS for the host, in whole seconds; 0s tells them to forget the policy
	IncludeSubdomains bool           `json:"include_subdomains"`                                      // applies the policy to all subdomains too
	Preload           bool           `json:"preload"`                                                 // adds the preload directive; the browsers' preload lists require a max_age of a year and include_subdomains
}

// RedirectHTTPS redirects HTTP requests to the same host and path with HTTPS.
type RedirectHTTPS struct {
	Port   uint16 `json:"port" default:"443" range:"1..65535"`          // the HTTPS port to redirect to
	Status int    `json:"status" default:"308" words:"301 302 307 308"` // the status of the redirect
}

// Limits sets the maximum size of requests. Headers that exceed a limit get 431, and a body gets 413.
type Limits struct {
	HeaderFields int   `json:"header_fields" default:"100" range:"1..1000"`                  // the maximum number of headers in a request
	HeaderLine   int   `json:"header_line" default:"8192" range:"256..65536" unit:"bytes"`   // the maximum size of one header line, and of the request line with its URL
	HeaderSize   int   `json:"header_size" default:"16384" range:"256..131072" unit:"bytes"` // the maximum size of all header lines together
	Body         int64 `json:"body" range:"0..1099511627776" unit:"bytes"`                   // the maximum request body size (upload limit), like client_max_body_size in nginx; 0 means no limit
}

// ListenerTimeouts sets the client-side timeouts. Those for servers are in the pool.
type ListenerTimeouts struct {
	Header time.Duration `json:"header" default:"10s" for:"http https" range:"10ms..1h"` // how long a client may take to send the request line and all headers, which protects against Slowloris
	// Idle is the idle or keep-alive timeout: how long a connection waits for its next request, and on tcp, tls and udp, how
	// long it may carry no data. Default: 60s on http and https, 1h on tcp and tls, 30s on udp.
	Idle     time.Duration `json:"idle" range:"10ms..168h"`
	Exchange time.Duration `json:"exchange" default:"60s" for:"http https" range:"10ms..168h"` // the read and write timeout: how long a request or response may make no progress
	Tunnel   time.Duration `json:"tunnel" default:"1h" for:"http https" range:"10ms..168h"`    // how long a WebSocket or another upgraded connection may carry no data
}

// ResolveDefaults sets the defaults that depend on the protocol and the dataplane.
func (l *Listener) ResolveDefaults() {
	idle := time.Minute
	switch l.Protocol {
	case ProtocolTCP, ProtocolTLS:
		idle = time.Hour
	case ProtocolUDP:
		idle = 30 * time.Second
	}
	orDefault(&l.Timeouts.Idle, idle)
	switch {
	case !l.InKernel():
		l.Forward = Forward{}
	case l.Protocol == ProtocolUDP:
		orDefault(&l.Forward.ServerDown, ServerDownMove)
	default:
		orDefault(&l.Forward.ServerDown, ServerDownKeep)
	}
	if l.AccessLog == nil {
		l.AccessLog = new(l.Protocol.HTTP())
	}
}

// check checks the rules for several fields of a listener together.
func (l Listener) check(c *Checker, path string) {
	if c.Extensions && l.Extends() {
		l.checkExtension(c, path)
		return
	}
	switch {
	case l.Extends() && len(l.Routes) > 0 && c.Source != nil && len(c.Source.Errors) == 0:
		c.Add(path+".name", "has routes, but no vip, port and protocol: if this is an owner's document, add --owner")
	case c.Has(path, "redirect_https", l) && l.Protocol == ProtocolHTTP:
		if c.Has(path, "pool", l) {
			c.Add(path+".pool", "cannot be used with redirect_https, which handles all requests that match no route")
		}
	case c.Has(path, "routes", l) && l.Protocol.HTTP(), c.Has(path, "server_names", l) && l.Protocol == ProtocolTLS:
	case l.Others.takesTLS() && l.Protocol == ProtocolTLS, l.FirstBytes != nil && l.Protocol == ProtocolTCP:
	case len(l.ConnectionRoutes) > 0:
	case l.Protocol.HTTP() && c.granted[l.Name]:
	case !c.Has(path, "pool", l):
		c.Add(path+".pool", "is required")
	}
	if l.Protocol == ProtocolHTTPS && !c.Has(path, "tls", l) {
		c.Add(path+".tls", "is required with https")
	}
	if t := l.TLS; t != nil && (t.ClientAuth == "" || t.ClientAuth == ClientAuthNone) && c.Sure(path+".tls.client_auth") {
		c.Useless(path+".tls", *t, "client_auth optional or require only", "client_crl", "client_crl_files")
	}
	if h := l.HSTS; h != nil && h.Preload && (!h.IncludeSubdomains || h.MaxAge != nil && *h.MaxAge < 365*24*time.Hour) {
		c.Add(path+".hsts.preload", "needs include_subdomains and a max_age of at least 8760h: the browsers' preload lists require both")
	}
	if l.WithoutTLS == WithoutTLSServe && !c.Has(path, "pool", l) {
		c.Add(path+".without_tls", "is serve, but the listener has no pool for these clients")
	}
	if l.ClientAddressHeader != "" && l.Protocol.HTTP() && !c.Has(path, "trusted_sources", l) {
		c.Add(path+".client_address_header", "needs trusted_sources: list the proxies that set this header")
	} else if strings.EqualFold(l.ClientAddressHeader, "Forwarded") {
		c.Add(path+".client_address_header", "is Forwarded, which has more than addresses: use a header such as X-Real-IP")
	}
	if l.DirectClients == DirectClientsRefuse && l.Protocol != ProtocolUDP && !c.Has(path, "accept_proxy", l) && !c.Has(path, "trusted_sources", l) {
		c.Add(path+".direct_clients", "is refuse, so nobody could connect: list the proxies in front in accept_proxy or, with HTTP, in trusted_sources")
	}
	switch {
	case !l.servesQUIC():
	case l.DirectClients == DirectClientsRefuse && len(l.AcceptProxy) > 0:
		c.Add(path+".http3", "cannot be used with accept_proxy and direct_clients: refuse, since QUIC has no PROXY protocol: remove it, or serve direct clients")
	case l.Others != nil && l.Others.TLS != "":
		c.Add(path+".http3", "cannot be used with others.tls, which passes this port's TLS clients to another listener: remove it, or pass on only some names with others.server_names")
	}
	if l.ClientLimit != nil {
		l.ClientLimit.check(c, path+".client_limit", l.Protocol, l.Bans())
	}
	l.checkServerNames(c, path)
	l.checkFirstBytes(c, path)
	l.checkConnectionRoutes(c, path)
	checkErrorPages(c, path+".error_pages", l.ErrorPages)
	templateChecker{Checker: c}.fields(path+".failure_headers", l.FailureHeaders, unrouted)
	l.Auth.check(c, path+".auth", authOwner{listener: l.Name})
	l.checkCertificateAuth(c, path)
	l.WAF.check(c, path+".waf")
	for i := range l.Routes {
		if !c.Passed(i) { // checksAlike must compare each setting that the check of a route depends on.
			l.Routes[i].check(c, diag.Element(path+".routes", i), l.Name, l.PathNormalization)
		}
	}
}

// ports refuses a listener whose port is used by another listener. UDP has ports of its own. No two
// VIPs have an address in common, so the listeners of one VIP can be compared by their port alone.
func (c relations) ports() {
	type socket struct {
		vip  string
		port uint16
		udp  bool
	}
	users := map[socket]*Listener{}
	for i := range c.cfg.Listeners {
		l, path := &c.cfg.Listeners[i], diag.Element("listeners", i)
		vip, known := c.Known["vips"][l.VIP]
		if !known || l.Port == 0 || !l.Protocol.known() || !c.Sure(path+".port") {
			continue
		}
		for _, udp := range [2]bool{false, true} {
			if !l.Uses(udp) {
				continue
			}
			s := socket{l.VIP, l.Port, udp}
			if first, taken := users[s]; !taken {
				users[s] = l
			} else if addresses := c.cfg.VIPs[vip].Addresses; len(addresses) > 0 {
				c.portTaken(path, l, first, netip.AddrPortFrom(addresses[0], l.Port), udp)
				break
			}
		}
	}
}

// portTaken reports that the listener at a path needs a port of an earlier one.
func (c relations) portTaken(path string, l, first *Listener, at netip.AddrPort, udp bool) {
	user := diag.Quote(first.Name)
	if first.Owner != l.Owner {
		user += " of " + OwnerName(first.Owner) + ", so " + OwnerName(l.Owner) + " cannot have it"
	} else {
		user += " already"
	}
	switch {
	case udp && l.servesQUIC():
		c.Add(path+".http3", "needs UDP port %s, which is used by listener %s: remove http3, or give one of them another port", at, user)
	case udp && first.servesQUIC():
		c.Add(path+".port", "UDP port %s is used for HTTP/3 by listener %s: remove http3 there, or give one of them another port", at, user)
	default:
		c.Add(path+".port", "%s is used by listener %s: give one of them another port", at, user)
	}
}

// servesQUIC is false if http3 is set with another protocol than https, which is an error of its own.
func (l *Listener) servesQUIC() bool { return l.HTTP3 && l.Protocol == ProtocolHTTPS }

// Uses reports whether the listener uses its port with UDP or, if udp is false, with TCP. With HTTP/3, it uses both.
func (l *Listener) Uses(udp bool) bool { return udp == (l.Protocol == ProtocolUDP) || l.servesQUIC() }

// Label returns the protocol as tables show it.
func (p Protocol) Label(http3 bool) string {
	if http3 {
		return string(p) + "+h3"
	}
	return string(p)
}

// Lowers reports whether a route's max_body, which may be nil, is below the listener's limit.
func (l *Listener) Lowers(maxBody *int64) bool {
	return maxBody != nil && *maxBody > 0 && (l.Limits.Body == 0 || *maxBody < l.Limits.Body)
}

// Bans reports whether a route of the listener has a ban.
func (l *Listener) Bans() bool {
	for i := range l.Routes {
		if l.Routes[i].Ban > 0 {
			return true
		}
	}
	return false
}
