package bench

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// proxy is one of the compared proxies.
type proxy struct {
	name   string
	start  func(ctx context.Context, b *box, c benchCase, cores string) (*Process, error)
	binary string // This is the path of the Pharos binary. It is empty for other proxies.
}

// beside is the name of the other build of Pharos, if one is measured.
const beside = "beside"

// proxies returns the proxies in the order of their turns.
func (o Options) proxies() []proxy {
	own := proxy{"pharos", startPharos(o.Pharos), o.Pharos}
	if o.Beside != "" {
		return []proxy{own, {beside, startPharos(o.Beside), o.Beside}}
	}
	return []proxy{own, {name: "haproxy", start: startHAProxy}, {name: "nginx", start: startNginx}}
}

// plain returns the same proxy without the case's own configuration.
func (p proxy) plain() proxy {
	return proxy{name: "plain", binary: p.binary, start: func(ctx context.Context, b *box, c benchCase, cores string) (*Process, error) {
		c.configure = nil
		return p.start(ctx, b, c, cores)
	}}
}

// These are the ports of the servers, on the loopback interface.
var (
	backends        = []int{9001, 9002, 9003}
	proxiedBackends = []int{9031, 9032, 9033} // These expect a PROXY header.
	grpcBackends    = []int{9011, 9012, 9013}
)

// servers starts the servers behind the proxies. They are nginx, which is fast enough not to
// delay the proxies.
func (b *box) servers(ctx context.Context) error {
	www := filepath.Join(b.dir, "www")
	if err := os.MkdirAll(www, 0o755); err != nil {
		return err
	}
	for name, size := range map[string]int{"16k": 16 << 10, "64k": 64 << 10, "1m": 1 << 20} {
		if err := os.WriteFile(filepath.Join(www, name), []byte(strings.Repeat("x", size)), 0o644); err != nil {
			return err
		}
	}
	if err := writeContent(www); err != nil {
		return err
	}
	var listens strings.Builder
	for _, port := range backends {
		fmt.Fprintf(&listens, "    listen 127.0.0.1:%d backlog=4096;\n", port)
	}
	for _, port := range proxiedBackends {
		fmt.Fprintf(&listens, "    listen 127.0.0.1:%d backlog=4096 proxy_protocol;\n", port)
	}
	return b.nginxServer(ctx, "servers", fmt.Sprintf("127.0.0.1:%d", backends[0]), fmt.Sprintf(`%[2]s    root %[1]s/www;
    location /page/ { add_header Cache-Control max-age=600; }
    location = /healthz { return 200; }
    location = /small { return 200 %[3]q; }
    location = /close { keepalive_timeout 0; return 200 %[3]q; }
    # A return would answer before the body has arrived.
    location = /upload { client_body_buffer_size 1m; proxy_pass_request_body off; proxy_set_header Content-Length ""; proxy_pass http://127.0.0.1:$server_port/small; }
    location = /route2/small { return 200 %[3]q; }
`, b.dir, listens.String(), strings.Repeat("x", 128)))
}

// nginxServer starts an nginx with the lines of one server block, and waits until it listens at an address.
func (b *box) nginxServer(ctx context.Context, name, address, lines string) error {
	config, err := b.file(name+".conf", fmt.Sprintf(`daemon off; master_process off; user root; pid %[1]s/%[2]s.pid; error_log %[1]s/%[2]s.err;
# Without multi_accept, a busy server leaves new connections in its queue for seconds.
events { worker_connections 16000; multi_accept on; }
http {
  access_log off; sendfile on; tcp_nopush off; open_file_cache max=10; keepalive_requests 1000000000; keepalive_timeout 75s;
  client_body_temp_path %[1]s/t1; proxy_temp_path %[1]s/t2; fastcgi_temp_path %[1]s/t3; uwsgi_temp_path %[1]s/t4; scgi_temp_path %[1]s/t5;
  server {
%[3]s  }
}
`, b.dir, name, lines))
	if err != nil {
		return err
	}
	return b.server(ctx, name, address, "nginx", "-c", config)
}

// All proxies have the same settings: ten routes to three pools of the three servers, health
// checks every 2 s, a cookie in one pool, X-Forwarded-For, and a log of every request.

func startHAProxy(_ context.Context, b *box, c benchCase, cores string) (*Process, error) {
	var s strings.Builder
	own := c.settings(b).haproxy
	fmt.Fprintf(&s, `global
  nbthread %d
  maxconn %d
  log stdout format raw local0
%sdefaults
  mode http
  log global
  option httplog
  option forwardfor
  timeout connect 2s
  timeout client 60s
  timeout server 60s
`, c.cores, max(7000, b.idle(c)+100), own.global)
	if c.splice {
		s.WriteString("  option splice-auto\n")
	}
	s.WriteString(own.sections)
	ports, backend := backends, own.backend
	if c.proxied {
		ports, backend = proxiedBackends, backend+"  default-server send-proxy-v2\n"
	}
	fmt.Fprintf(&s, "frontend http\n  bind %[1]s:%[2]d backlog 4096\n  bind %[1]s:%[3]d backlog 4096 ssl crt %[4]s curves %[5]s alpn h2,http/1.1 %[6]s\n", b.vip, httpPort, httpsPort, b.tls.both, c.curves(), own.bind)
	s.WriteString(own.frontend)
	for i := range 9 {
		fmt.Fprintf(&s, "  use_backend p%d if { path_beg /route%d/ }\n", i%3, i)
	}
	s.WriteString("  use_backend p1 if { hdr(host) other.example }\n  default_backend p0\n")
	for i := range 3 {
		fmt.Fprintf(&s, "backend p%d\n  balance roundrobin\n  option httpchk GET /healthz\n%s", i, backend)
		if i == 2 {
			s.WriteString("  cookie SERVERID insert indirect nocache\n")
		}
		for j, port := range ports {
			fmt.Fprintf(&s, "  server s%d 127.0.0.1:%d check inter 2s fall 3 rise 5 cookie s%d\n", j, port, j)
		}
	}
	fmt.Fprintf(&s, "frontend tcp\n  mode tcp\n  option tcplog\n  bind %[1]s:%[2]d backlog 4096\n  bind %[1]s:%[3]d backlog 4096 ssl crt %[4]s curves X25519:P-256\n  default_backend t\nbackend t\n  mode tcp\n  balance roundrobin\n", b.vip, tcpPort, tcpsPort, b.tls.both)
	for j, port := range backends {
		fmt.Fprintf(&s, "  server s%d 127.0.0.1:%d check inter 2s\n", j, port)
	}
	fmt.Fprintf(&s, "frontend grpc\n  bind %s:%d backlog 4096 proto h2\n  default_backend g\nbackend g\n  balance roundrobin\n", b.vip, grpcPort)
	for j, port := range grpcBackends {
		fmt.Fprintf(&s, "  server s%d 127.0.0.1:%d check inter 2s proto h2\n", j, port)
	}
	config, err := b.file("haproxy.cfg", s.String())
	if err != nil {
		return nil, err
	}
	return b.startPeer("haproxy", cores, "-db", "-f", config)
}

func startNginx(_ context.Context, b *box, c benchCase, cores string) (*Process, error) {
	var s strings.Builder
	own := c.settings(b).nginx
	fmt.Fprintf(&s, `daemon off; user root; worker_processes %[2]d; pcre_jit on; pid %[1]s/nginx.pid; error_log %[1]s/nginx.err; 
load_module %[6]s/usr/lib/nginx/modules/ngx_stream_module.so;
%[8]sevents { worker_connections %[3]d; }
http {
  access_log %[1]s/nginx.access combined buffer=32k; client_body_buffer_size 1m; keepalive_requests 1000000000; keepalive_timeout 75s;
  client_body_temp_path %[1]s/n1; proxy_temp_path %[1]s/n2; fastcgi_temp_path %[1]s/n3; uwsgi_temp_path %[1]s/n4; scgi_temp_path %[1]s/n5;
  ssl_certificate %[4]s; ssl_certificate_key %[5]s; ssl_protocols TLSv1.2 TLSv1.3; ssl_ecdh_curve %[7]s; http2_max_requests 1000000000;
`, b.dir, c.cores, max(8000, c.idle+100), b.tls.chainFile, b.tls.keyFile, b.o.Peers, c.curves(), own.main)
	s.WriteString(own.http)
	for i := range 3 {
		fmt.Fprintf(&s, "  upstream p%d {\n", i)
		for _, port := range backends {
			fmt.Fprintf(&s, "    server 127.0.0.1:%d;\n", port)
		}
		fmt.Fprintf(&s, "    keepalive %d; keepalive_requests 1000000000;\n  }\n", c.idleServerConns())
	}
	fmt.Fprintf(&s, "  server {\n    listen %[1]s:%[2]d backlog=4096;\n    listen %[1]s:%[3]d backlog=4096 ssl http2;\n    proxy_http_version 1.1; proxy_set_header Connection \"\"; proxy_set_header Host $host; proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;\n", b.vip, httpPort, httpsPort)
	s.WriteString(own.server)
	for i := range 9 {
		fmt.Fprintf(&s, "    location /route%d/ { proxy_pass http://p%d; }\n", i, i%3)
	}
	s.WriteString("    location / { proxy_pass http://p0; }\n  }\n  upstream g {\n")
	for _, port := range grpcBackends {
		// Servers cancel the calls that the end of the warm-up interrupts. By default, nginx then gives those servers no calls for 10 s.
		fmt.Fprintf(&s, "    server 127.0.0.1:%d max_fails=0;\n", port)
	}
	fmt.Fprintf(&s, "    keepalive 256; keepalive_requests 1000000000;\n  }\n  server {\n    listen %s:%d backlog=4096 http2;\n    location / { grpc_pass grpc://g; }\n  }\n}\nstream {\n  upstream t {\n", b.vip, grpcPort)
	for _, port := range backends {
		fmt.Fprintf(&s, "    server 127.0.0.1:%d;\n", port)
	}
	fmt.Fprintf(&s, "  }\n  server { listen %[1]s:%[2]d backlog=4096; proxy_pass t; }\n  server { listen %[1]s:%[3]d backlog=4096 ssl; ssl_certificate %[4]s; ssl_certificate_key %[5]s; ssl_ecdh_curve X25519:prime256v1; proxy_pass t; }\n",
		b.vip, tcpPort, tcpsPort, b.tls.chainFile, b.tls.keyFile)
	_, udp := b.udpListeners(c)
	s.WriteString(udp + own.stream + "}\n")
	config, err := b.file("nginx.conf", s.String())
	if err != nil {
		return nil, err
	}
	return b.startPeer("nginx", cores, "-c", config)
}

// startPharos starts a build of Pharos.
func startPharos(binary string) func(context.Context, *box, benchCase, string) (*Process, error) {
	return func(ctx context.Context, b *box, c benchCase, cores string) (*Process, error) {
		p, dir, err := b.node(ctx, binary, cores, c.settings(b).pharos.node)
		if err != nil {
			return nil, err
		}
		config, err := b.file("cluster.yaml", b.pharosConfig(c))
		if err == nil {
			err = command(ctx, binary, dir, "apply", "-f", config, "--wait")
		}
		if err != nil {
			p.End()
			return nil, fmt.Errorf("%w: %s", err, p.Said())
		}
		return p, nil
	}
}

// nodeAddress is the next hop that the node tells its routers, none of which exists.
const nodeAddress = "192.0.2.1"

// node makes a node without a configuration, and starts it with further keys in its node file. It also returns the node's directory.
func (b *box) node(ctx context.Context, binary, cores, keys string) (p *Process, dir string, err error) {
	if dir, err = os.MkdirTemp(b.dir, "pharos-"); err != nil {
		return nil, "", err
	}
	if err := command(ctx, binary, dir, "init", "--name", "n1", "--address", b.control, "--node-address", nodeAddress); err != nil {
		return nil, "", err
	}
	if b.o.Engine != "" {
		keys += "engine: " + b.o.Engine + "\n"
	}
	if err := appendTo(filepath.Join(dir, "pharos.yaml"), keys); err != nil {
		return nil, "", err
	}
	p, err = b.serve(ctx, binary, cores, dir)
	return p, dir, err
}

// serve starts the node in a directory.
func (b *box) serve(ctx context.Context, binary, cores, dir string) (*Process, error) {
	p, err := StartNode(b.dir, "pharos-"+b.control, binary, dir, "taskset", "-c", cores)
	if err != nil {
		return nil, err
	}
	if err := p.Listening(ctx, b.control+":7443"); err != nil {
		p.End()
		return nil, err
	}
	return p, nil
}

// command runs a command of Pharos for the node in a directory.
func command(ctx context.Context, binary, dir string, args ...string) error {
	if out, err := exec.CommandContext(ctx, binary, append(args, "--dir", dir)...).CombinedOutput(); err != nil {
		return fmt.Errorf("pharos %s: %w: %s", args[0], err, out)
	}
	return nil
}

func (b *box) pharosConfig(c benchCase) string {
	var s strings.Builder
	own := c.settings(b).pharos
	fmt.Fprintf(&s, "vips:\n  - {name: bench, addresses: [%s]}\n", b.vip)
	fmt.Fprintf(&s, "certificates:\n  - {name: bench, chain: %q, key: %q}\nlisteners:\n", b.tls.chain, b.tls.key)
	fmt.Fprintf(&s, "  - name: http\n    vip: bench\n    port: %d\n    protocol: http\n%s", httpPort, own.listener+pharosRoutes()+own.routes)
	fmt.Fprintf(&s, "  - name: https\n    vip: bench\n    port: %d\n    protocol: https\n    tls:\n      certificates: [bench]\n%s", httpsPort, own.tls+own.https+own.listener+pharosRoutes()+own.routes)
	fmt.Fprintf(&s, "  - {name: grpc, vip: bench, port: %d, protocol: http, pool: g}\n", grpcPort)
	udp, _ := b.udpListeners(c)
	s.WriteString(udp + own.listeners)
	fmt.Fprintf(&s, "  - {name: tcps, vip: bench, port: %d, protocol: tcp, pool: t, access_log: true, tls: {certificates: [bench]}}\n", tcpsPort)
	fmt.Fprintf(&s, "  - {name: tcp, vip: bench, port: %d, protocol: tcp, pool: t, access_log: true}\npools:\n", tcpPort)
	pool := func(name, options string, ports []int) {
		fmt.Fprintf(&s, "  - name: %s\n%s    servers:\n", name, options)
		for j, port := range ports {
			fmt.Fprintf(&s, "      - {name: s%d, address: \"127.0.0.1:%d\"}\n", j, port)
		}
	}
	asked, ports := "    health_check: {http: /healthz, interval: 2s}\n", backends
	if c.proxied {
		asked, ports = asked+"    send_proxy: v2\n", proxiedBackends
	}
	pool("p0", asked, ports)
	pool("p1", asked, ports)
	pool("p2", asked+"    persistence: {cookie: SERVERID, format: plain}\n", ports)
	pool("g", "    health_check: {interval: 2s}\n    http2: true\n", grpcBackends)
	pool("t", "    health_check: {interval: 2s}\n", backends)
	s.WriteString(own.pools + own.top)
	return s.String()
}

// pharosRoutes returns the routes of one listener.
func pharosRoutes() string {
	var s strings.Builder
	s.WriteString("    pool: p0\n    routes:\n")
	for i := range 9 {
		fmt.Fprintf(&s, "      - {name: route%[1]d, path: /route%[1]d, pool: p%[2]d}\n", i, i%3)
	}
	s.WriteString("      - {name: other, hosts: [other.example], pool: p1}\n")
	return s.String()
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
