package bench

import (
	"context"
	"slices"
	"strings"
	"time"
)

// benchCase is one comparison.
type benchCase struct {
	name  string
	unit  string // name of the unit, in the plural
	cores int    // cores for the proxy; the load and the servers have the other one, or share both
	load  load
	// limit is the most CPU time per unit that Pharos may take, as a ratio to that of the
	// better of the other proxies. If it is 0, there is no limit.
	limit   float64
	half    bool     // send half of the highest rate that HAProxy can handle
	p50     float64  // It is like limit, but for the median latency.
	p99     float64  // It is like limit, but for the 99th percentile of the latency.
	splice  bool     // use splicing in HAProxy, which is better for large TCP transfers
	rsa     bool     // The certificate has a key of RSA-2048 instead of ECDSA P-256.
	proxied bool     // The servers of HTTP get a PROXY header.
	only    []string // proxies to measure; nil: all
	idle    int      // number of idle connections whose memory is measured; 0: none
	stalled bool     // These connections stop reading in the middle of a download.

	// prepare writes the case's files (box.file; the servers' root is www) and starts its own servers (box.server, or a
	// function in box.stop). It runs once, before the first round. It may be nil.
	prepare func(ctx context.Context, b *box) error
	// configure returns what the case adds to each proxy's configuration. Each proxy has its own b.vip. It may be nil.
	configure      func(b *box) settings
	installedPeers bool // The case needs a module that only the machine's own HAProxy or nginx has.

	// These are for cases that measure how cost grows with the configuration: see sized.
	pools     int           // The configuration has this many pools. It is 0 in all other cases.
	operation string        // one of operations
	most      time.Duration // the most CPU time for each unit; 0: no limit
	within    time.Duration // This is the limit for the median time of a unit. 0 means no limit.
	tail      time.Duration // This is the limit for the 99th percentile. 0 means no limit.
	peak      int64         // the most memory that the node may use at any time, in bytes; 0: no limit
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

// memoryGoal returns the goal for the memory of each of the case's idle connections in Pharos, in bytes.
func (c benchCase) memoryGoal() int64 {
	if c.stalled {
		return 96 << 10
	}
	return 8 << 10
}

// These are values of benchCase.only.
var (
	withoutHAProxy = []string{"pharos", "nginx"}
	withoutNginx   = []string{"pharos", "haproxy"}
)

// cases returns all cases with the goals for Pharos. These are the project's own, beside the
// newest HAProxy and nginx.
func cases() []benchCase {
	small := wrk{port: httpPort, path: "/small", connections: 64}
	single := wrk{port: httpPort, path: "/small", connections: 1}
	large := wrk{port: httpPort, path: "/16k", connections: 64}
	overTLS := func(w wrk) wrk { w.port, w.secure = httpsPort, true; return w }
	all := []benchCase{
		{name: "http-small", unit: "requests", cores: 2, load: small, limit: 0.80},
		{name: "http-16k", unit: "requests", cores: 2, load: large, limit: 0.65},
		{name: "http-small-1core", unit: "requests", cores: 1, load: small, limit: 0.80},
		{name: "http-16k-1core", unit: "requests", cores: 1, load: large, limit: 0.65},
		{name: "http-cookie", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/route2/small", connections: 64, cookie: "SERVERID=s0"}, limit: 0.9, only: withoutNginx},
		{name: "http-1m", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/1m", connections: 16}, limit: 0.80, splice: true},
		{name: "http-many", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 2000}},
		{name: "http-send-proxy", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 1000}, proxied: true, only: withoutNginx},
		{name: "http-upload", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/upload", connections: 32, http1: true, body: "64k"}},
		{name: "http-upload-1m", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/upload", connections: 16, http1: true, body: "1m"}, splice: true},
		{name: "http-server-close", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/close", connections: 64}},
		{name: "http-fields", unit: "requests", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 64, agent: browser, cookie: "session=" + strings.Repeat("x", 3000)}},
		{name: "http-single", unit: "requests", cores: 2, load: single, p50: 1.25},
		{name: "http-half", unit: "requests", cores: 2, load: h2load{port: httpPort, path: "/small", connections: 32, http1: true}, half: true, p99: 1},
		{name: "http-connect", unit: "connections", cores: 2, load: wrk{port: httpPort, path: "/small", connections: 64, close: true}, limit: 0.85},
		{name: "https-small", unit: "requests", cores: 2, load: overTLS(small), limit: 0.70},
		{name: "https-16k", unit: "requests", cores: 2, load: overTLS(large), limit: 0.65},
		{name: "https-mixed", unit: "MiB", cores: 1, load: mixed{wrk{port: httpsPort, path: "/1m", connections: 100, secure: true}, single}},
		{name: "https-mixed-64k", unit: "requests", cores: 1, load: mixed{wrk{port: httpsPort, path: "/64k", connections: 100, secure: true}, single}},
		{name: "http2-mixed", unit: "MiB", cores: 1, load: mixed{h2load{port: httpsPort, path: "/1m", connections: 25, streams: 4, secure: true}, single}},
		{name: "https-connect", unit: "handshakes", cores: 2, load: handshakes{}, limit: 0.70},
		{name: "https-connect-hybrid", unit: "handshakes", cores: 2, load: handshakes{hybrid: true}},
		{name: "https-connect-rsa", unit: "handshakes", cores: 2, load: handshakes{}, rsa: true},
		{name: "https-resumed", unit: "handshakes", cores: 2, load: handshakes{resume: true}, limit: 0.70},
		{name: "https-resumed-1.2", unit: "handshakes", cores: 2, load: handshakes{resume: true, old: true}, limit: 0.70},
		{name: "http2-small", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/small", connections: 16, streams: 8, secure: true}, limit: 0.65},
		{name: "http2-16k", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/16k", connections: 16, streams: 8, secure: true}, limit: 0.65},
		{name: "http2-1m", unit: "requests", cores: 2, load: h2load{port: httpsPort, path: "/1m", connections: 8, streams: 8, secure: true}},
		{name: "grpc-unary", unit: "calls", cores: 2, load: calls{}, limit: 0.45},
		{name: "tcp-small", unit: "exchanges", cores: 2, load: wrk{port: tcpPort, path: "/small", connections: 64}, limit: 0.80},
		{name: "tcp-1m", unit: "MiB", cores: 2, load: wrk{port: tcpPort, path: "/1m", connections: 16}, limit: 0.65, splice: true},
		{name: "tcp-tls-small", unit: "exchanges", cores: 2, load: wrk{port: tcpsPort, path: "/small", connections: 64, secure: true}, limit: 0.80},
		{name: "tcp-tls-1m", unit: "MiB", cores: 2, load: wrk{port: tcpsPort, path: "/1m", connections: 16, secure: true}, limit: 0.80},
		{name: "udp-small", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 1}, only: withoutHAProxy},
		{name: "udp-single", unit: "exchanges", cores: 2, load: datagrams{clients: 1, ports: 1}, only: withoutHAProxy},
		{name: "udp-ports", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 32}, only: withoutHAProxy},
		{name: "udp-queries", unit: "exchanges", cores: 2, load: datagrams{clients: 64, ports: 1, queries: true}, only: withoutHAProxy},
		{name: "http-idle", unit: "connections", cores: 2, idle: 20_000},
		{name: "http-stalled", unit: "connections", cores: 2, idle: 500, stalled: true},
	}
	for i := range all {
		if all[i].limit > 0 { // where the cost has a goal, the tail of the latency has one as well
			all[i].p99 = 1
		}
	}
	return slices.Concat(
		all,
		contentCases(),
		forwardAuthCases(),
		bodyCases(),
		jwtCases(),
		sizedCases(),
	)
}
