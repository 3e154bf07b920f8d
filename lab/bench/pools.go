package bench

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"time"
)

// These are the path of a case's own pool, and the address of its server.
const (
	ownPath    = "/own/"
	ownPort    = 9101
	ownAddress = "127.0.0.1:9101"
)

// ownPool is a pool without health checks, which gets the requests below ownPath.
type ownPool struct {
	servers       []string
	pharos        string // further keys, each after a comma
	haproxy       string // lines of the backend
	nginxUpstream string
	nginxLocation string
	secure        bool // nginx needs this in proxy_pass.
}

func (p ownPool) settings() (s settings) {
	var pharos, haproxy, nginx strings.Builder
	for i, address := range p.servers {
		fmt.Fprintf(&pharos, "{name: s%d, address: %q},", i, address)
		fmt.Fprintf(&haproxy, "  server s%d %s\n", i, address)
		fmt.Fprintf(&nginx, "    server %s;\n", address)
	}
	s.pharos.routes = "      - {name: own, path: /own, pool: own}\n"
	s.pharos.pools = fmt.Sprintf("  - {name: own, servers: [%s]%s}\n", &pharos, p.pharos)
	s.haproxy.sections = "backend own\n" + p.haproxy + haproxy.String()
	s.haproxy.frontend = "  use_backend own if { path_beg /own/ }\n"
	s.nginx.http = fmt.Sprintf("  upstream own {\n    %s\n%s    keepalive %d; keepalive_requests 1000000000;\n  }\n", p.nginxUpstream, &nginx, 256+2*len(p.servers))
	scheme := "http"
	if p.secure {
		scheme = "https"
	}
	s.nginx.server = fmt.Sprintf("    location /own/ { proxy_pass %s://own; %s }\n", scheme, p.nginxLocation)
	return s
}

// serveHTTP serves a handler at ownAddress until the box ends.
func (b *box) serveHTTP(h http.Handler) error {
	l, err := net.Listen("tcp", ownAddress)
	if err != nil {
		return err
	}
	s := &http.Server{Handler: h, ReadHeaderTimeout: time.Minute}
	go func() { _ = s.Serve(l) }()
	b.stop = append(b.stop, func() { _ = s.Close() })
	return nil
}

// serveOwn starts an nginx at ownPort of all addresses, with options for listen. Below ownPath it has close, 1m and, for
// any other name, 128 bytes.
func serveOwn(listen string) func(context.Context, *box) error {
	return func(ctx context.Context, b *box) error {
		return b.nginxServer(ctx, "own", ownAddress, fmt.Sprintf(`    listen %d backlog=4096 %s; ssl_certificate %s; ssl_certificate_key %s; ssl_protocols TLSv1.3; ssl_ecdh_curve X25519;
    location = /own/close { keepalive_timeout 0; return 200 %[5]q; }
    location = /own/1m { alias %[6]s/www/1m; }
    location /own/ { return 200 %[5]q; }
`, ownPort, listen, b.tls.chainFile, b.tls.keyFile, strings.Repeat("x", 128), b.dir))
	}
}

// serverCases returns the cases with TLS and HTTP/2 between the proxies and the servers.
func serverCases() []benchCase {
	small := wrk{port: httpPort, path: ownPath + "small", connections: 64}
	large := wrk{port: httpPort, path: ownPath + "1m", connections: 16}
	closing := wrk{port: httpPort, path: ownPath + "close", connections: 16}
	return []benchCase{
		{name: "server-tls-small", unit: "requests", cores: 2, load: small, prepare: serveOwn("ssl"), configure: tlsToServers},
		{name: "server-tls-1m", unit: "requests", cores: 2, load: large, prepare: serveOwn("ssl"), configure: tlsToServers},
		{name: "server-tls-close", unit: "handshakes", cores: 2, load: closing, prepare: serveOwn("ssl"), configure: tlsToServers},
		{name: "server-http2-small", unit: "requests", cores: 2, load: small, prepare: serveOwn("http2"), configure: http2ToServers},
		{name: "server-http2-1m", unit: "requests", cores: 2, load: large, prepare: serveOwn("http2"), configure: http2ToServers},
	}
}

func tlsToServers(b *box) settings {
	return ownPool{
		servers: []string{ownAddress}, secure: true,
		pharos:        fmt.Sprintf(", tls: {server_name: bench.example, ca: %q}", b.tls.chain),
		haproxy:       fmt.Sprintf("  default-server ssl verify required ca-file %s sni str(bench.example)\n", b.tls.chainFile),
		nginxLocation: fmt.Sprintf("proxy_ssl_protocols TLSv1.3; proxy_ssl_verify on; proxy_ssl_trusted_certificate %s; proxy_ssl_name bench.example; proxy_ssl_server_name on;", b.tls.chainFile),
	}.settings()
}

// http2ToServers uses grpc_pass in an nginx of this machine, which may be older than proxy_http_version 2.
func http2ToServers(b *box) settings {
	s := ownPool{servers: []string{ownAddress}, pharos: ", http2: true", haproxy: "  default-server proto h2\n", nginxLocation: "proxy_http_version 2;"}.settings()
	if b.o.Peers == "" {
		s.nginx.server = "    location /own/ { grpc_pass grpc://own; }\n"
	}
	return s
}

// balanceCases returns a case for each balancing algorithm, with a small and a large pool. A peer that lacks an algorithm
// uses its most similar one.
func balanceCases() []benchCase {
	var all []benchCase
	const consistent = "\n  hash-type consistent"
	for _, a := range []struct{ pharos, haproxy, nginx string }{
		{"round_robin", "roundrobin", ""},
		{"least_conn", "leastconn", "least_conn;"},
		{"random", "random(2)", "random two;"},
		{"latency", "leastconn", "least_conn;"},
		{"first", "first\n  default-server maxconn 1000", "hash 0 consistent;"},
		{"active_passive, health_check: {interval: 1m}", "first\n  default-server maxconn 1000", "hash 0 consistent;"},
		{"source_hash", "source" + consistent, "hash $remote_addr consistent;"},
		{"uri_hash", "uri whole" + consistent, "hash $request_uri consistent;"},
		{"header_hash, hash: {name: X-Client}", "hdr(X-Client)" + consistent, "hash $http_x_client consistent;"},
		{"cookie_hash, hash: {name: client}", "hash req.cook(client)" + consistent, "hash $cookie_client consistent;"},
		{"query_hash, hash: {name: client}", "url_param client" + consistent, "hash $arg_client consistent;"},
	} {
		name, _, _ := strings.Cut(strings.ReplaceAll(a.pharos, "_", "-"), ",")
		for _, size := range []int{10, 1000} {
			p := ownPool{pharos: ", balance: " + a.pharos, haproxy: "  balance " + a.haproxy + "\n", nginxUpstream: a.nginx}
			for i := range size {
				p.servers = append(p.servers, fmt.Sprintf("127.1.%d.%d:%d", i/250, 1+i%250, ownPort))
			}
			all = append(all, benchCase{
				name: fmt.Sprintf("balance-%s-%d", name, size), unit: "requests", cores: 2, load: manyClients,
				prepare: func(ctx context.Context, b *box) error {
					if err := writeClients(1_000_000)(ctx, b); err != nil {
						return err
					}
					return serveOwn("")(ctx, b)
				},
				configure: func(*box) settings { return p.settings() },
			})
		}
	}
	return all
}
