package bench

import (
	"context"
	"slices"
	"strings"
)

// benchCase is one comparison.
type benchCase struct {
	name    string
	unit    string // name of the unit, in the plural
	cores   int    // cores for the proxy; the load and the servers have the other one, or share both
	load    load
	half    bool       // send half of the highest rate that HAProxy can handle
	splice  bool       // use splicing in HAProxy, which is better for large TCP transfers
	rsa     bool       // The certificate has a key of RSA-2048 instead of ECDSA P-256.
	proxied bool       // The servers of HTTP get a PROXY header.
	only    []string   // proxies to measure; nil: all
	idle    int        // number of idle connections whose memory is measured; 0: none
	client  idleClient // opens these connections

	// prepare writes the case's files (box.file; the servers' root is www) and starts its own servers (box.server, or a
	// function in box.stop). It runs once, before the first round. It may be nil.
	prepare func(ctx context.Context, b *box) error
	// configure returns what the case adds to each proxy's configuration. Each proxy has its own b.vip. It may be nil.
	configure      func(b *box) settings
	installedPeers bool // The case needs a module that only the machine's own HAProxy or nginx has.
	againstPlain   bool // No peer has the feature, so Pharos is compared with itself without configure.

	// These are for cases that measure how cost grows with the configuration: see sized.
	pools     int    // The configuration has this many pools. It is 0 in all other cases.
	operation string // one of operations
}

func (c benchCase) fits(proxy string) bool {
	return c.only == nil || slices.Contains(c.only, proxy) || proxy == beside && slices.Contains(c.only, "pharos")
}

// hybrid reports whether the case needs a post-quantum key exchange, which the peers have from OpenSSL 3.5 on.
func (c benchCase) hybrid() bool {
	h, ok := c.load.(handshakes)
	return ok && h.hybrid
}

// curves returns the key exchanges of the peers, as OpenSSL names them.
func (c benchCase) curves() string {
	if c.hybrid() {
		return "X25519MLKEM768"
	}
	return "X25519:prime256v1"
}

// idleServerConns returns how many idle connections a worker of nginx may keep to a pool. It needs one for each client.
func (c benchCase) idleServerConns() int {
	w, _ := c.load.(wrk)
	return max(256, w.connections)
}

// These are values of benchCase.only.
var (
	withoutHAProxy = []string{"pharos", "nginx"}
	withoutNginx   = []string{"pharos", "haproxy"}
)

// cases returns all cases. Their goals are in goal/ratios.txt.
func cases() []benchCase {
	small := wrk{port: httpPort, path: "/small", connections: 64}
	single := wrk{port: httpPort, path: "/small", connections: 1}
	large := wrk{port: httpPort, path: "/16k", connections: 64}
	overTLS := func(w wrk) wrk { w.port, w.secure = httpsPort, true; return w }
	all := []benchCase{
		{name: "http-small", unit: "requests", cores: 2, load: small},
		{name: "http-16k", unit: "requests", cores: 2, load: large},
		{name: "http-small-1core", unit: "requests", cores: 1, load: small},
		{name: "http-16k-1core", unit: "requests", cores: 1, load: large},
		{name: "http-cookie", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/route2/small", connections: 64, cookie: "SERVERID=s0"}, only: withoutNginx},
		{name: "http-1m", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/1m", connections: 16}, splice: true},
		{name: "http-many", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 2000}},
		{name: "http-send-proxy", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 1000}, proxied: true, only: withoutNginx},
		{name: "http-upload", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/upload", connections: 32, http1: true, body: "64k"}},
		{name: "http-upload-1m", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/upload", connections: 16, http1: true, body: "1m"}, splice: true},
		{name: "http-server-close", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/close", connections: 64}},
		{name: "http-fields", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 64, agent: browser, cookie: "session=" + strings.Repeat("x", 3000)}},
		{name: "http-single", unit: "requests", cores: 2, load: single},
		{name: "http-half", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/small", connections: 32, http1: true}, half: true},
		{name: "http-connect", unit: "connections", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 64, close: true}},
		{name: "https-small", unit: "requests", cores: 2, load: overTLS(small)},
		{name: "https-16k", unit: "requests", cores: 2, load: overTLS(large)},
		{name: "https-mixed", unit: "MiB", cores: 1, load: mixed{wrk{port: httpsPort, path: "/1m", connections: 100, secure: true}, single}},
		{name: "https-mixed-64k", unit: "requests", cores: 1, load: mixed{wrk{port: httpsPort, path: "/64k", connections: 100, secure: true}, single}},
		{name: "http2-mixed", unit: "MiB", cores: 1, load: mixed{h2load{port: httpsPort, path: "/1m", connections: 25, streams: 4, secure: true}, single}},
		{name: "https-connect", unit: "handshakes", cores: 2, load: handshakes{}},
		{name: "https-connect-hybrid", unit: "handshakes", cores: 2, load: handshakes{hybrid: true}},
		{name: "https-connect-rsa", unit: "handshakes", cores: 2, load: handshakes{}, rsa: true},
		{name: "https-resumed", unit: "handshakes", cores: 2, load: handshakes{resume: true}},
		{name: "https-resumed-1.2", unit: "handshakes", cores: 2, load: handshakes{resume: true, old: true}},
		{name: "http2-small", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/small", connections: 16, streams: 8, secure: true}},
		{name: "http2-16k", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/16k", connections: 16, streams: 8, secure: true}},
		{name: "http2-1m", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/1m", connections: 8, streams: 8, secure: true}},
		{name: "grpc-unary", unit: "calls", cores: 2, load: calls{}},
		{name: "tcp-small", unit: "exchanges", cores: 2, load: wrk{port: tcpPort, path: "/small", connections: 64}},
		{name: "tcp-1m", unit: "MiB", cores: 2, load: wrk{port: tcpPort, path: "/1m", connections: 16}, splice: true},
		{name: "tcp-tls-small", unit: "exchanges", cores: 2, load: wrk{port: tcpsPort, path: "/small", connections: 64, secure: true}},
		{name: "tcp-tls-1m", unit: "MiB", cores: 2, load: wrk{port: tcpsPort, path: "/1m", connections: 16, secure: true}},
		{name: "udp-small", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 1}, only: withoutHAProxy},
		{name: "udp-single", unit: "exchanges", cores: 2, load: datagrams{clients: 1, ports: 1}, only: withoutHAProxy},
		{name: "udp-ports", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 32}, only: withoutHAProxy},
		{name: "udp-queries", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 1, queries: true}, only: withoutHAProxy},
	}
	return slices.Concat(
		all,
		contentCases(),
		forwardAuthCases(),
		bodyCases(),
		jwtCases(),
		streamCases(),
		http3Cases(),
		mtlsCases(),
		serverCases(),
		logCases(),
		limitCases(),
		balanceCases(),
		idleCases(),
		wafCases(),
		sizedCases(),
	)
}
