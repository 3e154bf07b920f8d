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
	ProtocolTCP   Protocol = "tcp"
	ProtocolUDP   Protocol = "udp"
	ProtocolTLS   Protocol = "tls" // passed through, routed by the server name that the client asks for
	ProtocolHTTP  Protocol = "http"
	ProtocolHTTPS Protocol = "https"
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

// Listener accepts connections on one port of a VIP, on each of its addresses. Two listeners cannot share a
// port of a VIP, unless exactly one of them is udp.
type Listener struct {
	Name     string   `json:"name" required:"true" format:"name"`
	VIP      string   `json:"vip" required:"true" ref:"vips"`
	Port     uint16   `json:"port" required:"true" range:"1..65535"`
	Protocol Protocol `json:"protocol" required:"true" words:"tcp udp tls http https" role:"protocol"`
	// Pool gets the traffic that matches no route or server name. It is optional if the listener has routes,
	// server names or RedirectHTTPS. Without it, unmatched requests get 404, and unmatched connections on tls are
	// closed. On tls, it is also optional if Others handles encrypted connections.
	Pool        string       `json:"pool" ref:"pools"`
	ServerNames []ServerName `json:"server_names" for:"tls" max:"10000"`
	// ConnectionRoutes are tried in their order, before ServerNames, FirstBytes and Pool. Pool may be absent then.
	// They do not apply to the clients that Others hands to another listener.
	ConnectionRoutes []ConnectionRoute `json:"connection_routes" for:"tcp tls" max:"1000"`
	// WithoutTLS says what happens to clients that begin with another protocol, or send no complete ClientHello
	// for 10 s. With serve, Pool gets them, so that SSH or a VPN can share the port. The listeners in Others take
	// precedence.
	WithoutTLS WithoutTLS `json:"without_tls" default:"refuse" for:"tls" words:"refuse serve"`
	// FirstBytes chooses the pool by what a client sends first. Pool may be absent then.
	FirstBytes *FirstBytes `json:"first_bytes" for:"tcp"`
	// Datagrams ends flows after a number of datagrams. Without it, a flow lasts until timeouts.idle.
	Datagrams *Datagrams `json:"datagrams" for:"udp"`
	// TLS is required on https. On tcp, the nodes decrypt what clients send, and encrypt it again for servers
	// whose pool has tls. Clients must encrypt from their first byte, as those of Redis, MQTT and SMTP on port 465
	// do, and those of PostgreSQL 17 with sslnegotiation=direct (set alpn to postgresql). There is no STARTTLS, no
	// SSLRequest of PostgreSQL and no upgrade of MySQL. For such clients, leave tls out here and in the pool:
	// their encryption then passes through to the servers.
	TLS  *ListenerTLS `json:"tls" for:"tcp https"`
	HSTS *HSTS        `json:"hsts" for:"https"`
	// RedirectHTTPS redirects requests that match no route. It is used instead of Pool.
	RedirectHTTPS *RedirectHTTPS `json:"redirect_https" for:"http"`
	HTTP2         *bool          `json:"http2" default:"true" for:"http https"` // by ALPN on https, by prior knowledge on http (RFC 9113 3.3)
	// TrustedSources are proxies in front of this one that report the client's address, scheme, host and port. Their
	// X-Forwarded-*, Forwarded and X-Real-IP headers are trusted and passed to the servers; of X-Forwarded-Proto and -Host, only
	// the last value. Redirects, auth.forward, FastCGI, uwsgi and variables use the reported scheme, host and port. Routes match Host,
	// and a reported host is not used if it would lead to another route. From all other sources these headers are removed, except for
	// X-Forwarded-For: it is passed on, and always ends with the address that this node saw.
	TrustedSources []netip.Prefix `json:"trusted_sources" for:"http https" max:"1000"`
	// ClientAddressHeader is the header field in which trusted_sources report the client, such as X-Real-IP or
	// CF-Connecting-IP. The last address in it counts; without a valid one, the proxy itself is the client. By default,
	// the client is the last address in X-Forwarded-For that is not one of trusted_sources. Servers get the result in X-Real-IP.
	ClientAddressHeader string `json:"client_address_header" for:"http https" format:"token"`
	// RequestID gives each request an ID, which is sent as X-Request-ID to the server and the client, and logged
	// as fields.request_id. With new, the node generates the ID, unless one of trusted_sources sent one. With
	// keep, any client's ID is kept if it has at most 128 letters, digits and characters of -_.~+/=:@.
	RequestID   RequestID   `json:"request_id" for:"http https" words:"new keep"`
	Forwarded   bool        `json:"forwarded" for:"http https"`          // Forwarded (RFC 7239) is sent as well
	Via         string      `json:"via" for:"http https" format:"token"` // the pseudonym in Via (RFC 9110 7.6.3); absent: none is sent
	Underscores Underscores `json:"underscores" default:"drop" for:"http https" words:"drop keep refuse"`
	Limits      Limits      `json:"limits" for:"http https"`
	// HalfClose still sends the response to HTTP/1.1 clients that close their sending side after the request. A
	// client that has disconnected looks the same, so it then keeps its place in a queue and keeps its server
	// busy.
	HalfClose bool `json:"half_close" for:"http https"`
	// WaitForBody says which requests get a server only when their body has come, or 16 KiB of it. So clients that send
	// slowly keep no server busy. With known_length, bodies without Content-Length, calls of gRPC and requests with
	// "Expect: 100-continue" go on at once. With always, these wait too, which stops streams whose client waits for the server
	// in between. Tunnels that send a false length, such as RPC over HTTP, need never.
	WaitForBody WaitForBody `json:"wait_for_body" default:"known_length" for:"http https" words:"known_length always never"`
	// AddContentLength waits for the whole body of a request that has no length, and sends it with Content-Length, as nginx
	// does. Some servers, such as Django with WSGI, read a chunked body as empty. This applies whatever wait_for_body says, so turn it
	// off on routes whose clients stream. The body stays chunked for gRPC, if it has trailers, if it is longer than 16 MiB, or if
	// it is longer than 16 KiB while such bodies take their share of memory. The node logs the last two cases. A mirror's copy is
	// always chunked.
	AddContentLength bool `json:"add_content_length" for:"http https"`
	// GreedyClients says what happens to a client that suddenly sends most of the requests, and makes the other clients wait twice
	// as long as usual. With pace, its requests wait for their turn, and none is refused. With serve, it is served as fast as
	// possible. Proxies in accept_proxy or trusted_sources, and clients in client_limit.exempt, are never paced.
	GreedyClients GreedyClients `json:"greedy_clients" default:"pace" for:"http https" words:"pace serve"`
	// UTF8Targets accepts requests whose path or query has unencoded non-ASCII characters. Servers get them
	// percent-encoded, as the standard requires.
	UTF8Targets bool `json:"utf8_targets" for:"http https"`
	// Others are listeners that serve clients who speak another protocol on this port. They keep their own ports and
	// settings. The clients of this port pass its allow, deny, direct_clients, client_limit and accept_rates, and then those of
	// the other listener. To refuse only this listener's own clients, use connection_routes or routes.
	Others *Others `json:"others" for:"tcp tls http https"`
	// AcceptProxy are the sources that must begin with a PROXY protocol header.
	AcceptProxy []netip.Prefix `json:"accept_proxy" for:"tcp tls http https" max:"1000"`
	// DirectClients says what happens to clients that bypass the proxies in front. With refuse, only the sources in
	// accept_proxy may connect or, without that key, those in trusted_sources. All other new connections are reset.
	DirectClients DirectClients `json:"direct_clients" default:"serve" for:"tcp tls http https" words:"serve refuse"`
	// Allow are the networks whose clients are served; all others are refused then. With deny as well, the
	// smallest network that contains the client decides, so that each list can have exceptions from the other;
	// where both have the same network, deny wins. Behind proxies in accept_proxy or trusted_sources, the client
	// that they name is the one that counts.
	Allow []netip.Prefix `json:"allow" max:"10000"`
	// Deny are the networks whose clients are refused.
	Deny []netip.Prefix `json:"deny" max:"10000"`
	// AllowFiles are files on the nodes with more networks for allow, up to 5 million. They have one network per
	// line, such as 10.0.0.0/8, 192.0.2.7 or 192.0.2.1-192.0.2.9, and comments after # or ;. A change takes effect
	// within seconds. If a line is invalid, the nodes report it and keep the last good version.
	AllowFiles []string `json:"allow_files" format:"file" max:"16"`
	// DenyFiles are files with more networks for deny, in the same format as allow_files.
	DenyFiles   []string     `json:"deny_files" format:"file" max:"16"`
	ClientLimit *ClientLimit `json:"client_limit"`
	// AcceptRates delay new connections beyond a rate. A connection passes them in this order, so list the listener's own
	// rate before a zone that it shares.
	AcceptRates []AcceptRate `json:"accept_rates" for:"tcp tls http https" max:"4"`
	// Dataplane selects whether the process or the kernel carries the traffic to the servers. If the kernel does
	// not support a setting, kernel refuses the configuration, and auto falls back to user.
	Dataplane  Dataplane        `json:"dataplane" default:"user" for:"tcp udp" words:"user kernel auto"`
	Forward    Forward          `json:"forward" for:"tcp udp"` // works with dataplane kernel or auto
	Timeouts   ListenerTimeouts `json:"timeouts"`
	AccessLog  *bool            `json:"access_log"` // default true on http and https, false on others
	Tracing    *Traced          `json:"tracing" for:"http https"`
	Auth       *Auth            `json:"auth" for:"http https"`
	Compress   *Compress        `json:"compress" for:"http https"`
	WAF        *WAF             `json:"waf" for:"http https"`
	ErrorPages []ErrorPage      `json:"error_pages" for:"http https" max:"100"` // replace the errors that the proxy itself generates
	// FailureHeaders are added to the errors that the proxy itself generates, such as 401, 413, 429 and 502. That includes
	// respond and auth.forward with a status from 400 on. With the fields of CORS, scripts in a browser can read these statuses.
	// A field that the response already has stays as it is, such as Cache-Control. The values may have the variables of routes,
	// and $ is written as $$. A request that cannot be parsed gets none of these fields.
	FailureHeaders map[string]string `json:"failure_headers" for:"http https" keys:"response_header" max:"64"`
	// UnreachableStatus is the status that clients get if no connection to a server can be made. HAProxy answers
	// 503 then. Without it, the status is 502, or 504 after the pool's connect timeout, as in nginx.
	UnreachableStatus int `json:"unreachable_status" for:"http https" range:"502..504"`
	// PathNormalization says what happens to paths that servers interpret in different ways, such as //admin,
	// /a%2Fb and /a;b. Other percent-encodings and dot segments are always resolved before routes are compared,
	// and servers get the path without its dot segments. With strict, such a path gets 400 if
	// its interpretations match different routes. With the other values, one interpretation selects the route.
	// With any value, a path gets 400 if another interpretation is behind a guard that the request does not pass,
	// or matches no route and gets 404. It also gets 400 if it leads out of a route with rewrite.path, as /api/..;/a does.
	// Another pool or a redirect does not count as a protection. No value compares the bytes as they were sent, as
	// HAProxy does, since /%61dmin would then bypass a route that refuses /admin.
	PathNormalization PathNormalization `json:"path_normalization" default:"strict" for:"http https" words:"strict keep_slashes decode_slashes merge_slashes"`
	// RouteOrder says which one of several routes that match a request applies.
	RouteOrder RouteOrder `json:"route_order" default:"specific" for:"http https" words:"specific listed"`
	Routes     []Route    `json:"routes" for:"http https" max:"10000" role:"children"`
}

// Datagrams says when a UDP flow is complete. The client's next datagram then begins a new flow, which may get another server.
type Datagrams struct {
	// Requests is how many datagrams of a client one flow takes. With 1, each datagram is balanced on its own. By default, there is no limit.
	Requests int `json:"requests" range:"1..1000000000"`
	// Responses is how many datagrams a server sends for each one that it gets: 1 for DNS and NTP, and 0 for syslog. A flow ends
	// when it has taken its requests, and all responses have come. Later ones are lost. With 0, a flow does not wait for an
	// ICMP error either, so the pool needs a health check.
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
	RouteOrderSpecific RouteOrder = "specific" // the most specific one, wherever it is in the document; the guards of the others apply too, unless it lies entirely inside them
	RouteOrderListed   RouteOrder = "listed"   // the first one in the document, as in HAProxy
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
	UnderscoresDrop   Underscores = "drop"
	UnderscoresKeep   Underscores = "keep"   // many servers read a client's X_Real_IP as X-Real-IP; only the fields in which auth names the user are removed in both spellings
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

// ListenerTLS is how a listener speaks TLS.
type ListenerTLS struct {
	// Certificates are chosen by the server name that the client asks for. The first is for clients that send no
	// name, or a name that matches no certificate.
	Certificates []string `json:"certificates" required:"true" ref:"certificates" least:"name at least one certificate" max:"1000"`
	// StrictSNI fails the handshake of clients whose server name matches no certificate, so that a scan of the VIP
	// reveals none. Only the DNS names among a certificate's subject alternative names count. Clients that connect by IP address
	// send no name, so they are refused.
	StrictSNI  bool       `json:"strict_sni"`
	MinVersion TLSVersion `json:"min_version" default:"1.2" words:"1.2 1.3"`
	// Ciphers are the cipher suites for TLS 1.2, by their IANA names. The suites of TLS 1.3 cannot be chosen.
	// Absent: Go's own choice.
	Ciphers []string `json:"ciphers" format:"cipher" max:"32"`
	// ALPN are the protocols within TLS that clients may ask for (RFC 7301), in order of
	// preference: mqtt or postgresql, for example. A client that asks for others only is
	// refused. Servers with TLS are offered the one that was chosen. Absent: none.
	ALPN        []string   `json:"alpn" for:"tcp" format:"alpn" max:"32"`
	PostQuantum *bool      `json:"post_quantum" default:"true"` // X25519MLKEM768 is offered
	ClientAuth  ClientAuth `json:"client_auth" default:"none" words:"none optional require"`
	ClientCA    string     `json:"client_ca" format:"certificates" max:"1048576"` // PEM; with client_auth
	// ClientCRL are revocation lists (RFC 5280 5) in PEM. Each authority of client_ca that has issued certificates
	// of clients needs one: else these are refused. A list applies to new connections, resumed sessions, and
	// requests on existing connections. A list whose next update is overdue stays in use, and pharos status warns
	// of it.
	ClientCRL string `json:"client_crl" max:"1048576"`
	// ClientCRLFiles are files on the nodes with more such lists, in PEM or DER. They are read again when
	// they change; while one cannot be read, its last good version stays in use.
	ClientCRLFiles []string `json:"client_crl_files" format:"file" max:"100"`
	// IgnoreClientErrors are errors in a client's certificate that do not end the handshake. A route can then explain the error, or a server can verify the
	// certificate by itself. auth.certificate refuses such a client, and send_proxy v2_tls says that it has no certificate. But the variables describe its
	// certificate, and with untrusted, anybody can invent one: trust ${certificate.subject} only if ${certificate.status} is SUCCESS.
	// With untrusted, client_ca may be absent. If a certificate is revoked after the handshake, requests on that connection get 403 in any case.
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
	ClientAuthNone     ClientAuth = "none"
	ClientAuthOptional ClientAuth = "optional" // a client needs no certificate, but Pharos verifies one that it shows; see ignore_client_errors
	ClientAuthRequire  ClientAuth = "require"
)

// HSTS is the Strict-Transport-Security field of responses (RFC 6797 6.1).
type HSTS struct {
	MaxAge            *time.Duration `json:"max_age" default:"8760h" range:"0s..87600h" whole:"true"` // 0s tells browsers to forget the policy
	IncludeSubdomains bool           `json:"include_subdomains"`
	Preload           bool           `json:"preload"` // the browsers' preload lists require a max_age of a year and include_subdomains
}

// RedirectHTTPS answers with a redirect to the same host and path by https.
type RedirectHTTPS struct {
	Port   uint16 `json:"port" default:"443" range:"1..65535"`
	Status int    `json:"status" default:"308" words:"301 302 307 308"`
}

// Limits sets the maximum size of requests. Headers that exceed a limit get 431, and a body gets 413.
type Limits struct {
	HeaderFields int   `json:"header_fields" default:"100" range:"1..1000"`
	HeaderLine   int   `json:"header_line" default:"8192" range:"256..65536" unit:"bytes"`   // bytes
	HeaderSize   int   `json:"header_size" default:"16384" range:"256..131072" unit:"bytes"` // bytes in all header lines together
	Body         int64 `json:"body" range:"0..1099511627776" unit:"bytes"`                   // bytes; 0: unlimited
}

// ListenerTimeouts sets how long the listener waits for a client.
type ListenerTimeouts struct {
	Header time.Duration `json:"header" default:"10s" for:"http https" range:"10ms..1h"` // the time to receive the whole head of a request
	// Idle is how long a connection waits for its next request, and on tcp, tls and udp how long it may carry no
	// data. Default: 60s on http and https, 1h on tcp and tls, 30s on udp.
	Idle     time.Duration `json:"idle" range:"10ms..168h"`
	Exchange time.Duration `json:"exchange" default:"60s" for:"http https" range:"10ms..168h"` // how long a request or response may make no progress
	Tunnel   time.Duration `json:"tunnel" default:"1h" for:"http https" range:"10ms..168h"`    // how long an upgraded connection may carry no data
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
	switch {
	case c.Has(path, "redirect_https", l) && l.Protocol == ProtocolHTTP:
		if c.Has(path, "pool", l) {
			c.Add(path+".pool", "cannot be used with redirect_https, which handles all requests that match no route")
		}
	case c.Has(path, "routes", l) && l.Protocol.HTTP(), c.Has(path, "server_names", l) && l.Protocol == ProtocolTLS:
	case l.Others.takesTLS() && l.Protocol == ProtocolTLS, l.FirstBytes != nil && l.Protocol == ProtocolTCP:
	case len(l.ConnectionRoutes) > 0:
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
	owners := map[socket]string{}
	for i, l := range c.cfg.Listeners {
		path := diag.Element("listeners", i)
		vip, known := c.Known["vips"][l.VIP]
		if !known || l.Port == 0 || !l.Protocol.known() || !c.Sure(path+".port") {
			continue
		}
		s := socket{l.VIP, l.Port, l.Protocol == ProtocolUDP}
		if owner, taken := owners[s]; !taken {
			owners[s] = l.Name
		} else if addresses := c.cfg.VIPs[vip].Addresses; len(addresses) > 0 {
			c.Add(path+".port", "%s is used by listener %s already: give one of them another port", netip.AddrPortFrom(addresses[0], l.Port), diag.Quote(owner))
		}
	}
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
