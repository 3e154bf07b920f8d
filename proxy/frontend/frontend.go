// Package frontend has the settings by which a listener handles requests: steps, routes and
// protocol options. The proxy makes a Frontend from a configuration, never changes it
// afterwards, and replaces it as a whole, so event loops read it without locks.
package frontend

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/proxy/limit/pace"
	"github.com/pharos-lb/pharos/proxy/limit/sources"
	"github.com/pharos-lb/pharos/proxy/loop"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/observe/tally"
	"github.com/pharos-lb/pharos/proxy/policy/route"
	"github.com/pharos-lb/pharos/proxy/policy/shed"
	"github.com/pharos-lb/pharos/proxy/pool"
	"github.com/pharos-lb/pharos/proxy/step"
	"github.com/pharos-lb/pharos/proxy/tls/revoked"
	"github.com/pharos-lb/pharos/proxy/wire/http1"
	"github.com/pharos-lb/pharos/proxy/wire/sni"
)

// Frontend has the settings of a listener from one configuration.
type Frontend struct {
	// Owner may see the connections, and the requests that no route takes. Empty: the platform.
	Owner string
	// HTTP3 says that the listener also serves HTTP/3.
	HTTP3 bool
	// Pool serves requests that match no route. If it is nil, they are answered with
	// 404.
	Pool *pool.Pool
	// Watched has the pools whose health the conditions of Rules test, by name.
	Watched map[string]*pool.Pool
	Table   *route.Table // nil: no routes
	Rules   []Rule       // by the index that Table gives
	Facts   *route.Facts // the conditions of Rules on header fields and cookies; nil: there are none
	// Secrets hides the platform's credentials from the conditions of other owners; nil: there is nothing to hide.
	Secrets step.Withholder

	// Steps process each request before a route is selected, and Unrouted process the
	// requests that match no route.
	Steps, Unrouted      []step.Step
	UnroutedChecks       *Checks // those of Unrouted; nil: there are none
	UnroutedRefusalIndex int     // as RefusalIndex of a Rule

	// Sources decides which clients are served; nil: all of them. For requests, it is also
	// one of the Steps.
	Sources *sources.Filter
	// Revoked has the certificates of clients that are no longer good; nil: all are. TLS and Steps
	// have it as well.
	Revoked *revoked.Lists

	// Clients limits the connections of one client; nil means no limit. The limit on
	// the rate of requests is checked by a step.
	Clients *shed.ClientLimiter
	// Examine verifies the certificate of a client after the handshake, as in tlsconn.Acceptor; nil means that TLS has done so.
	Examine func(tls.ConnectionState) ([][]*x509.Certificate, int)
	// Openings limits the rate of one client's new connections of HTTP; nil means no limit.
	Openings *shed.ClientLimiter
	// Bans has the clients that routes have banned; nil means that no route bans.
	Bans *shed.ClientLimiter
	// AcceptRates limit the rate of new connections of all clients together.
	AcceptRates shed.AcceptRates
	// Pacer slows down a client that makes the others wait; nil: no client is slowed down.
	Pacer *pace.Pacer

	// AcceptProxy lists the sources whose connections must begin with a PROXY protocol
	// header.
	AcceptProxy []netip.Prefix
	// RefusesDirect is true if only the proxies in front may connect: see Bypasses.
	RefusesDirect bool

	TLS *tls.Config // TLS settings for clients; nil: no TLS

	// Others serve the clients that speak TLS, HTTP or something else, in this order, if
	// another listener does. Sorted is true if there are any.
	Others [3]Accept
	Sorted bool
	// PortSteps are those of Steps that also see the requests of the other listeners' clients. None of them waits.
	// RatesRequests says that one of them checks the rate of Clients, which otherwise counts connections.
	PortSteps     []step.Step
	RatesRequests bool
	// ByName serves the clients that speak TLS, by the server name that they ask for; nil: the name
	// does not matter.
	ByName *sni.Names[Accept]
	// Takers names the listener that serves each server name at this port, which may be this one. It is nil if there are no
	// other listeners. QUIC clients cannot be handed over, so they get only the names that stay.
	Takers *sni.Names[string]
	// ByProtocol serves the clients of TLS that offer a protocol, and comes before ByName, which is not nil then.
	ByProtocol []ProtocolTaker
	// SpeakFirst is true if the first bytes choose among listeners or pools, and there is no listener for clients that wait for the server.
	SpeakFirst bool

	HTTP HTTP

	Stream Stream
}

// ProtocolTaker serves the clients that offer a protocol by ALPN.
type ProtocolTaker struct {
	Protocol string
	Listener string
	Accept   Accept
}

// Accept makes the handler of a connection that a loop has accepted. It is called on the loop.
type Accept = func(loop.Loop, loop.Conn) loop.Handler

// HTTP has the settings for HTTP with the clients of a listener.
type HTTP struct {
	// Secure is true if clients use TLS. A trusted source can report another scheme.
	Secure bool
	// NoHTTP2 restricts clients to HTTP/1.1. Otherwise they may also use HTTP/2, by
	// prior knowledge or by ALPN.
	NoHTTP2 bool
	// HalfClose allows an HTTP/1.1 client to close its sending side and still get its
	// response. Otherwise the proxy assumes that such a client has disconnected.
	HalfClose bool
	// WaitForBody says which requests go to a server only when their body has come; empty: none.
	WaitForBody Bodies
	// AddLength waits for the whole of a body that has no length, so that the server gets Content-Length.
	AddLength bool
	// Trusted lists the sources whose forwarding header fields are trusted.
	Trusted []netip.Prefix
	// AddressField is the field, in lower case, whose last address is the client of a trusted source. It may be empty.
	AddressField string
	// Identity names the header fields in which servers hear who the user is. They are removed from each request when it arrives.
	Identity []string
	// KeepID lets all clients name their requests by X-Request-ID, and not only trusted sources.
	KeepID bool
	// Unreachable is the status for a request to whose servers no connection can be made; 0: it depends on the cause.
	Unreachable int
	// Forwarded also sends the Forwarded field of RFC 7239 to servers.
	Forwarded bool
	// Via is the pseudonym to send in Via (RFC 9110 section 7.6.3); empty: none.
	Via         string
	Underscores Underscores
	Paths       route.Normalization // This is the same normalization that the frontend's Table uses.
	Limits      http1.Limits        // These limit the head of a request.
	MaxBody     int64               // maximum size of a request's body in bytes; 0: unlimited

	// HSTS is the value of Strict-Transport-Security (RFC 6797); empty: none.
	HSTS []byte
	// AltSvc is the value of Alt-Svc (RFC 7838); empty: none.
	AltSvc []byte
	// Pages replace the bodies of the proxy's own answers, by status.
	Pages map[int]step.Page
	// FailureHeaders are added to the proxy's own errors; nil: there are none.
	FailureHeaders *step.FailureHeaders

	Log bool // write to the access log
	// LogFormat is how the lines are written; nil: JSON with the usual fields. It needs Noted, which are parts of
	// each request that are not known any more at its end.
	LogFormat *accesslog.Format
	Noted     step.Text

	Header   time.Duration // limit from a request's first byte to the end of its head
	Idle     time.Duration // limit between two requests of a client
	Exchange time.Duration // limit without any traffic while a request is served
	Tunnel   time.Duration // limit without any traffic in an upgraded connection
}

// Bodies selects requests by their body.
type Bodies string

// The values of Bodies. All others select no request.
const (
	KnownLength Bodies = "known_length" // those with Content-Length that their client sends at once
	AllBodies   Bodies = "always"
)

// Underscores says how to handle header fields with an underscore in their name.
// Servers may confuse these with other fields, since CGI turns - into _.
type Underscores string

// The values of Underscores. The empty value means DropUnderscores.
const (
	DropUnderscores   Underscores = "drop"
	KeepUnderscores   Underscores = "keep"
	RefuseUnderscores Underscores = "refuse" // 400
)

// ErrorPool is a pool that answers in place of another one.
type ErrorPool struct {
	Pool *pool.Pool
	Path string // The pool gets a GET request for this path. If it is empty, the pool gets what the client asked for.
}

// Rule says how a route handles the requests that match it. They pass through the
// steps, and go to one of the targets if no step answers them.
type Rule struct {
	Name  string
	Owner string // It may see the requests. Empty: the platform.
	Index int    // its place in the frontend's Rules
	Match route.Rule
	// Traffic measures the requests. Routes of one name keep it when the configuration changes.
	Traffic      *meter.Meter
	Tally        *tally.Tally // counts during a trial, and is kept like Traffic
	Steps        []step.Step
	Checks       *Checks       // those of Steps; nil: there are none
	Rewrite      *step.Rewrite // that of Steps, or nil
	RefusalIndex int           // This many of the first Steps log and trace. They also see requests that a check refuses.
	LoginIndex   int           // This many come before the logins of other routes, since failed logins must count against the limits.
	Withholder   step.Step     // that of Steps, or nil
	Overrides
	// Identity is like that of [HTTP], for the routes of one owner in another one's listener.
	Identity []string

	Limits  []*shed.ClientLimiter // Some of the Steps check these limiters.
	RetryOn []int                 // the statuses of servers for which another server is asked
	// ErrorPools answer in place of the targets. The key is the status that the client would otherwise get. It may be nil.
	ErrorPools map[int]ErrorPool

	Targets []*pool.Pool // none, one, or as many as Split has weights
	Split   *route.Split // nil: at most one target
	Spares  []Spare      // the first one that is called for takes the place of Targets
	Mirror  *Mirror
}

// Overrides are the settings of a route that replace those in [HTTP]. Where one is nil, the listener's applies.
type Overrides struct {
	MaxBody        *int64
	AddLength      *bool
	FailureHeaders *step.FailureHeaders
}

// Spare is a pool that gets the requests of a rule while fewer than Least servers of Needed work.
type Spare struct {
	Needed *pool.Pool
	Least  int
	Below  bool // The rule is for that time itself, and the pool gets its requests otherwise.
	Pool   *pool.Pool
}

// Spare returns the pool that takes the place of the rule's targets now, or nil.
func (r *Rule) Spare() *pool.Pool {
	for _, s := range r.Spares {
		if (s.Needed.Working() < s.Least) != s.Below {
			return s.Pool
		}
	}
	return nil
}

// Uses reports whether a pool may answer the requests of a rule. r is nil for the requests that match no route.
func (s *Frontend) Uses(r *Rule, p *pool.Pool) bool {
	if r == nil {
		return p == s.Pool
	}
	for _, e := range r.ErrorPools {
		if e.Pool == p {
			return true
		}
	}
	return slices.Contains(r.Targets, p) || slices.ContainsFunc(r.Spares, func(spare Spare) bool { return spare.Pool == p })
}

// Mirror sends copies of requests to another pool and discards its answers.
type Mirror struct {
	Pool    *pool.Pool
	Percent float64 // This share of the requests is copied. It is above 0 and at most 100.
}

// Introduces reports whether connections from a source begin with a PROXY
// protocol header.
func (s *Frontend) Introduces(source netip.Addr) bool {
	if len(s.AcceptProxy) == 0 {
		return false
	}
	source = source.Unmap().WithZone("") // no prefix contains an address with a zone
	for _, p := range s.AcceptProxy {
		if p.Contains(source) {
			return true
		}
	}
	return false
}

// Bypasses reports whether a source must be refused because it is none of the proxies in front. With a PROXY header,
// the trusted sources are further away, and may not connect directly.
func (s *Frontend) Bypasses(source netip.Addr) bool {
	switch {
	case !s.RefusesDirect:
		return false
	case len(s.AcceptProxy) > 0:
		return !s.Introduces(source)
	}
	return !s.HTTP.Trusts(source.Unmap())
}

// Trusts reports whether the forwarding fields of a source are trusted.
func (h *HTTP) Trusts(source netip.Addr) bool {
	for _, p := range h.Trusted {
		if p.Contains(source) {
			return true
		}
	}
	return false
}

// ClientOf returns the client of a request from peer. If peer is trusted, that is the last untrusted address in
// X-Forwarded-For, since the client can forge all addresses before it. Otherwise it is peer itself.
// If the listener names a field for the address, only that field counts.
func (h *HTTP) ClientOf(req *http1.Request, peer netip.Addr) netip.Addr {
	if len(h.Trusted) == 0 || !h.Trusts(peer) {
		return peer
	}
	if h.AddressField != "" {
		if a, ok := http1.LastAddress(req.Fields, h.AddressField); ok {
			return a
		}
		return peer
	}
	client := peer
	for i := len(req.Fields) - 1; i >= 0; i-- {
		f := &req.Fields[i]
		if f.Kind != http1.ForwardedFor {
			continue
		}
		for rest := f.Value; len(rest) > 0; {
			last := rest
			if c := bytes.LastIndexByte(rest, ','); c >= 0 {
				last, rest = rest[c+1:], rest[:c]
			} else {
				rest = nil
			}
			a, ok := http1.ParseAddress(bytes.Trim(last, " \t"))
			if !ok {
				return client
			}
			if client = a; !h.Trusts(a) {
				return client
			}
		}
	}
	return client
}

// AllowsPeer reports whether the listener's lists allow connections from an address. Clients behind a trusted proxy are
// checked later, for each request.
func (s *Frontend) AllowsPeer(peer netip.Addr) bool {
	return s.Sources == nil || s.HTTP.Trusts(peer) || s.Sources.Admits(peer)
}
