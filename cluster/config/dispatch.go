package config

import (
	"encoding/hex"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/pharos-lb/pharos/cluster/config/diag"
)

// Others shares one port among several protocols (multiplexing): it passes some kinds of clients to other listeners,
// based on the first bytes that they send.
type Others struct {
	// TLS is the listener for clients that start a TLS handshake. Its protocol must be https, tls, or tcp with tls. This
	// excludes clients whose SNI is in server_names, here or in this listener.
	TLS string `json:"tls" ref:"listeners"`
	// ServerNames select a listener by the server name (SNI) of a TLS connection. So one port can use TLS passthrough for
	// some names, and terminate TLS for others. As in the listener's own server_names, which also count, an exact name takes
	// precedence over wildcards, and a longer wildcard over a shorter one.
	ServerNames []OtherName `json:"server_names" max:"10000"`
	// ALPN selects a listener by a protocol that a TLS client offers (RFC 7301), such as acme-tls/1. The first entry that
	// matches applies, and takes precedence over all server names.
	ALPN []OtherProtocol `json:"alpn" max:"32"`
	HTTP string          `json:"http" ref:"listeners"` // the HTTP listener for clients that start with a request such as GET /
	// TCP is the TCP listener for all other clients. That includes clients that send nothing for 1 s because they wait for
	// the server.
	TCP string `json:"tcp" ref:"listeners"`
}

// OtherName selects a listener by SNI.
type OtherName struct {
	Names    []string `json:"names" required:"true" format:"server_name" least:"have at least one name" max:"1000"` // the server names (SNI), or wildcards such as *.example.com
	Listener string   `json:"listener" required:"true" ref:"listeners"`                                             // the listener that gets these clients; its protocol must be https, tls, or tcp with tls
}

// OtherProtocol selects a listener by ALPN.
type OtherProtocol struct {
	Protocols []string `json:"protocols" required:"true" format:"alpn" least:"have at least one protocol" max:"32"` // the ALPN protocols, of which the client must offer one
	Listener  string   `json:"listener" required:"true" ref:"listeners"`                                            // the listener that gets these clients; its protocol must be https, tls, or tcp with tls
}

// takesTLS reports whether other listeners serve clients that begin with TLS. o may be nil.
func (o *Others) takesTLS() bool {
	return o != nil && (o.TLS != "" || len(o.ServerNames)+len(o.ALPN) > 0)
}

// ServerName is SNI routing for TLS passthrough: it selects the pool by the server name that the client requests.
type ServerName struct {
	Names []string `json:"names" required:"true" format:"server_name" least:"have at least one name" max:"1000"` // the server names (SNI), or wildcards such as *.example.com
	Pool  string   `json:"pool" required:"true" ref:"pools"`                                                     // the pool that gets these connections
}

// checkServerNames refuses a name that a listener has for two pools or other listeners.
func (l Listener) checkServerNames(c *Checker, path string) {
	places := map[string]string{}
	add := func(key string, i int, names []string) {
		place := fmt.Sprintf("number %d of %s", i+1, key)
		for j, name := range names {
			if first, ok := places[name]; ok && first != place {
				c.Add(diag.Element(diag.Element(path+"."+key, i)+".names", j), "%s is in %s already", diag.Quote(name), first)
				continue
			}
			places[name] = place
		}
	}
	for i, s := range l.ServerNames {
		add("server_names", i, s.Names)
	}
	if l.Others != nil {
		for i, s := range l.Others.ServerNames {
			add("others.server_names", i, s.Names)
		}
	}
}

// handoff is a listener that Others names, together with the kind of listener that is required there.
type handoff struct {
	key, name, what string
	fits            func(Listener) bool
}

func (o Others) handoffs() []handoff {
	withTLS := func(key, name string) handoff {
		return handoff{key, name, "https, of tls, or of tcp with tls", func(l Listener) bool {
			return l.Protocol == ProtocolHTTPS || l.Protocol == ProtocolTLS || l.Protocol == ProtocolTCP && l.TLS != nil
		}}
	}
	all := []handoff{
		withTLS("tls", o.TLS),
		{"http", o.HTTP, "http", func(l Listener) bool { return l.Protocol == ProtocolHTTP }},
		{"tcp", o.TCP, "tcp without tls", func(l Listener) bool { return l.Protocol == ProtocolTCP && l.TLS == nil }},
	}
	for i, n := range o.ServerNames {
		all = append(all, withTLS(diag.Element("server_names", i)+".listener", n.Listener))
	}
	for i, n := range o.ALPN {
		all = append(all, withTLS(diag.Element("alpn", i)+".listener", n.Listener))
	}
	return all
}

// others checks the listeners that serve some clients of another one's port.
func (c relations) others() {
	for i, l := range c.cfg.Listeners {
		if l.Others == nil {
			continue
		}
		path := diag.Element("listeners", i) + ".others"
		o := *l.Others
		if !o.takesTLS() && o.HTTP == "" && o.TCP == "" && c.Sure(path+".tls") && c.Sure(path+".server_names") && c.Sure(path+".alpn") && c.Sure(path+".http") && c.Sure(path+".tcp") {
			c.Add(path, "has no effect: name a listener")
		}
		for _, by := range o.handoffs() {
			at, known := c.Known["listeners"][by.name]
			if !known {
				continue // reported before, or none is named
			}
			to := c.cfg.Listeners[at]
			switch {
			case at == i:
				c.Add(path+"."+by.key, "is this listener itself: its clients stay on it anyway")
			case !by.fits(to):
				c.Add(path+"."+by.key, "is %s, which has protocol %s: it must be a listener of %s", diag.Quote(to.Name), to.Protocol, by.what)
			case to.Dataplane == DataplaneKernel:
				c.Add(path+"."+by.key, "is %s, which has dataplane kernel: the user-space proxy handles the clients of this port", diag.Quote(to.Name))
			case !slices.Equal(to.AcceptProxy, l.AcceptProxy):
				c.Add(path+"."+by.key, "is %s, which has a different accept_proxy: both listeners read the same header, so give them the same value", diag.Quote(to.Name))
			case to.servesQUIC() && to.VIP != l.VIP:
				c.Add(path+"."+by.key, "is %s, which has http3 and another VIP, so its Alt-Svc header would name a wrong port: remove http3 there, or use one VIP", diag.Quote(to.Name))
			case to.servesQUIC() && l.Port < 1024 && to.Port >= 1024:
				c.Add(path+"."+by.key, "is %s, which has http3 on port %d, but browsers do not follow Alt-Svc from port %d to a port above 1023: "+
					"remove http3 there, or swap the ports and move others to that listener", diag.Quote(to.Name), to.Port, l.Port)
			}
		}
	}
}

// FirstBytes is protocol detection: it selects the pool of a connection by the first bytes that the client sends. With
// `tls`, these are the decrypted bytes. The servers get them unchanged.
type FirstBytes struct {
	// Wait is how long to wait for enough bytes (the inspect delay). After that, the bytes received so far decide. Clients
	// that wait for the server to speak first are delayed by this time.
	Wait time.Duration `json:"wait" default:"5s" range:"10ms..1h"`
	// Rules are tried in order. Clients that match none go to the listener's pool. Without that pool, their connections are
	// closed.
	Rules []FirstBytesRule `json:"rules" required:"true" least:"have at least one rule" max:"100"`
}

// FirstBytesRule matches a client if any one of its conditions does: `http`, `paths`, `path_prefixes`, `path_regex`,
// `headers` together with `header_regexes`, `hex` or `alpn`.
type FirstBytesRule struct {
	HTTP bool `json:"http"` // matches any HTTP/1 request, or the HTTP/2 preface
	// Paths are exact paths for the first HTTP/1 request, as it was sent and without its query. Later requests on the
	// connection go to the same server, so this is not access control.
	Paths        []string `json:"paths" format:"path" max:"100"`
	PathPrefixes []string `json:"path_prefixes" format:"path" max:"100"` // like `paths`, but for the start of the path
	PathRegex    string   `json:"path_regex" format:"regexp"`            // like `paths`, but a regular expression that must match the whole path
	// Headers matches if the first HTTP/1 request has all of these headers in its first 16 KiB. Each value must be one of
	// the header's comma-separated values. Later requests on the connection go to the same server.
	Headers map[string]string `json:"headers" keys:"token" format:"header_value" max:"16"`
	// HeaderRegexes are like `headers`, with regular expressions that must match the whole value. All entries of both keys
	// must match.
	HeaderRegexes map[string]string `json:"header_regexes" keys:"token" format:"regexp" max:"16"`
	IgnoreCase    bool              `json:"ignore_case"`                      // ignores case in paths, path_prefixes and the values of headers
	Hex           []string          `json:"hex" max:"100"`                    // byte sequences in hexadecimal, of 1 to 256 bytes each, such as "0300" for RDP
	Offset        int               `json:"offset" range:"0..4096"`           // how many bytes come before those of `hex`
	ALPN          []string          `json:"alpn" format:"alpn" max:"32"`      // matches, without any wait, if the client negotiated one of these protocols from the listener's tls.alpn
	Pool          string            `json:"pool" required:"true" ref:"pools"` // the pool that gets the matching connections
}

// checkFirstBytes refuses rules that could match no client.
func (l Listener) checkFirstBytes(c *Checker, path string) {
	at, f := path+".first_bytes", l.FirstBytes
	if f == nil {
		return
	}
	for i, r := range f.Rules {
		at := diag.Element(at+".rules", i)
		texts := c.Has(at, "paths", r) || c.Has(at, "path_prefixes", r) || c.Has(at, "headers", r)
		c.anchored(at+".path_regex", r.PathRegex)
		for _, name := range slices.Sorted(maps.Keys(r.HeaderRegexes)) {
			c.anchored(diag.Join(at+".header_regexes", name), r.HeaderRegexes[name])
		}
		regexes := c.Has(at, "path_regex", r) || c.Has(at, "header_regexes", r)
		if !texts && !regexes && !c.Has(at, "http", r) && !c.Has(at, "hex", r) && !c.Has(at, "alpn", r) {
			c.Add(at, "matches no client: write http, paths, path_prefixes, path_regex, headers, header_regexes, hex or alpn")
		}
		if !texts {
			c.Useless(at, r, "paths, path_prefixes or headers only", "ignore_case")
		}
		if !c.Has(at, "hex", r) {
			c.Useless(at, r, "hex only", "offset")
		}
		for j, name := range r.ALPN {
			if (l.TLS == nil || !slices.Contains(l.TLS.ALPN, name)) && c.Sure(path+".tls") && c.Sure(path+".tls.alpn") {
				c.Add(diag.Element(at+".alpn", j), "is %s, which no client can negotiate: add it to tls.alpn of the listener", diag.Quote(name))
			}
		}
		for j, digits := range r.Hex {
			if b, err := hex.DecodeString(digits); err != nil || len(b) == 0 || len(b) > 256 {
				c.Add(diag.Element(at+".hex", j), "is %s, must be 1 to 256 pairs of hexadecimal digits", diag.Quote(digits))
			}
		}
	}
}

// ConnectionRoute selects the pool of a connection by the client's address, by its server name (SNI), and by the health
// of pools. All of its conditions must match. Set either `pool` or `close`.
type ConnectionRoute struct {
	Sources    []netip.Prefix `json:"sources" max:"1000"`     // the client must be in one of these networks; with accept_proxy, the address in the PROXY header counts
	NotSources []netip.Prefix `json:"not_sources" max:"1000"` // the client must be in none of these networks
	// NameRegex must match the whole server name (SNI), without a final dot and ignoring case. It never matches a client
	// that sends no name. It needs the protocol tls, or tcp with tls.
	NameRegex    string       `json:"name_regex" format:"regexp"`
	NotNameRegex string       `json:"not_name_regex" format:"regexp"` // like name_regex, but it must not match; so clients without a name meet this condition
	When         []PoolHealth `json:"when" max:"16"`                  // conditions on the health of pools
	Pool         string       `json:"pool" ref:"pools"`               // the pool that gets the connection
	Close        bool         `json:"close"`                          // resets the connection, which counts as refused
}

// PoolHealth is true while enough servers of a pool are available, counted as in the `needs` of a route. Each node uses
// its own health checks. The pool need not get any connections: its check can ask servers about another one, as with
// Redis Sentinel. Open connections stay where they are when the result changes.
type PoolHealth struct {
	Pool    string `json:"pool" required:"true" ref:"pools"`    // the pool whose servers are counted
	Servers int    `json:"servers" default:"1" range:"1..1000"` // how many of its servers must be available
	Not     bool   `json:"not"`                                 // inverts the condition
}

// checkConnectionRoutes refuses routes without a condition or a target, and names that the listener cannot read.
func (l Listener) checkConnectionRoutes(c *Checker, path string) {
	for i, r := range l.ConnectionRoutes {
		at := diag.Element(path+".connection_routes", i)
		c.anchored(at+".name_regex", r.NameRegex)
		c.anchored(at+".not_name_regex", r.NotNameRegex)
		if l.Protocol == ProtocolTCP && !c.Has(path, "tls", l) {
			c.Useless(at, r, "the protocol tls or the key tls only", "name_regex", "not_name_regex")
		}
		byName := c.Has(at, "name_regex", r) || c.Has(at, "not_name_regex", r)
		if !byName && len(r.Sources)+len(r.NotSources)+len(r.When) == 0 && c.Sure(at+".sources") && c.Sure(at+".not_sources") && c.Sure(at+".when") {
			c.Add(at, "has no condition: write sources, not_sources, name_regex, not_name_regex or when, or use the listener's pool")
		}
		if c.Has(at, "pool", r) == r.Close && c.Sure(at+".close") {
			c.Add(at, "must have either pool or close: true")
		}
	}
}
