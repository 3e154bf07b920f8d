package hint

// Kind says where a guess applies.
type Kind uint8

const (
	Key      Kind = iota // a key at any level of the cluster's document
	Sibling              // a common word, which means this only next to the target, or at the place that a first word with [] names
	Value                // a value; the first of the words is its key
	NodeFile             // a key of either document, whose target is in the node file
)

// Guess maps the words of other load balancers to a key of Pharos.
type Guess struct {
	Kind   Kind
	Words  string // separated by spaces; case, hyphens, underscores and a plural s do not matter
	Target string // the path of the key, optionally with ": " and an example of its value
	Note   string // follows the target in the hint
}

// Guesses returns the table of guesses. It needs no row for another spelling of a key or value, or for a key at the wrong
// level. If several rows have a word, the hint names those that are nearest to the place of the guess.
func Guesses() []Guess {
	return []Guess{
		// Objects
		{Key, "pool backend upstream service cluster target_group server_group", "pools", ""},
		{Key, "listener frontend entrypoint listen virtual_server virtual_host vhost site", "listeners", ""},
		{Key, "vip virtual_ip virtual_ipaddress floating_ip vrrp_instance address_pool ip_address_pool", "vips", ""},
		{Key, "neighbor neighbour bgp bgp_peer router", "neighbors", "for BGP routers"},
		{Key, "peer", "neighbors", "for BGP routers (the other nodes are peers in the node file)"},
		{Key, "backend upstream real_server member endpoint target", "pools[].servers", ""},
		{Key, "location router rule acl use_backend handle match", "listeners[].routes", ""},
		{Sibling, "host node", "pools[].servers", ""},
		{Key, "server", "pools[].servers", "for backends, or listeners for the ports that clients connect to"},
		{NodeFile, "unicast_peer", "peers", "for the other nodes"},
		{NodeFile, "metrics prometheus stats", "metrics", ""},
		{NodeFile, "syslog", "access_log_syslog", ""},
		{NodeFile, "notify notify_master notify_backup notify_fault", "vip_hooks", ""},
		{NodeFile, "router_id", "addresses", "(the first IPv4 address is the router ID)"},
		{Key, "log logging log_format", "access_log", ""},

		// VIPs and BGP
		{Sibling, "ip cidr virtual_ip virtual_ipaddress", "vips[].addresses: [198.51.100.1]", ""},
		{Key, "vrrp virtual_router_id vrid advert_int l2 layer2 l2_advertisement", "vips[].mode: arp", "instead of VRRP or layer 2 settings"},
		{Sibling, "state", "vips[].arp", "with a priority for each of its nodes, instead of MASTER and BACKUP"},
		{Sibling, "vips[] port protocol pool server backend", "listeners", "for the ports of a VIP and their pools"},
		{Key, "dev iface", "vips[].arp.interface", ""},
		{Key, "nopreempt", "vips[].arp.preempt: false", ""},
		{Key, "track_script vrrp_script", "vips[].check", ""},
		{Key, "sync_group vrrp_sync_group", "vips[].group", ""},
		{Key, "peer_address", "neighbors[].address", ""},
		{Sibling, "ip host", "neighbors[].address", ""},
		{Key, "peer_asn peer_as remote_as remote_asn", "neighbors[].asn", ""},
		{Key, "my_asn my_as local_as", "neighbors[].local_asn", ""},
		{Key, "peer_port", "neighbors[].port", ""},
		{Key, "node_selector", "neighbors[].nodes: [n1, n2]", ""},
		{Key, "source_address update_source", "neighbors[].source", ""},
		{Key, "ebgp_multihop", "neighbors[].multihop: 2", ""},
		{Key, "bfd_profile", "neighbors[].bfd: {}", ""},
		{Key, "local_pref", "neighbors[].local_preference", ""},
		{Sibling, "keepalive keepalive_time", "neighbors[].hold_time", "(keepalives are sent at a third of it)"},

		// Listeners
		{Key, "bind", "listeners[].vip", "with the name of a VIP, and the key port"},
		{Sibling, "listen address ip", "listeners[].vip", "with the name of a VIP, and the key port"},
		{Sibling, "mode type proto scheme", "listeners[].protocol", ""},
		{Sibling, "backend default_backend upstream proxy_pass reverse_proxy service server target", "listeners[].pool", "with the name of a pool"},
		{Key, "default_backend proxy_pass reverse_proxy", "listeners[].pool", "with the name of a pool"},
		{Key, "trusted_proxies trusted_proxy trusted_ip real_ip set_real_ip_from forwarded_header", "listeners[].trusted_sources: [10.0.0.0/8]", ""},
		{Key, "real_ip_header client_ip_header", "listeners[].client_address_header: X-Real-IP", ""},
		{Key, "forwardfor x_forwarded_for xff", "listeners[].trusted_sources", "only behind another proxy: X-Forwarded-For is always sent"},
		{Key, "proxy_protocol", "listeners[].accept_proxy: [10.0.0.0/8]", "to receive the PROXY protocol"},
		{Key, "proxy_protocol send_proxy_v2", "pools[].send_proxy: v2", "to send the PROXY protocol"},
		{Key, "rate_limit rate_limiting limit_req throttle", "listeners[].client_limit: {rate: 100, burst: 200}", ""},
		{Key, "rate_limit rate_limiting limit_req throttle", "listeners[].routes[].limits: [{rate: 10}]", ""},
		{Sibling, "average rps requests_per_second", "listeners[].client_limit.rate", ""},
		{Key, "maxconn max_conn max_connection limit_conn", "listeners[].client_limit.connections", "for each client"},
		{Key, "whitelist allowlist ip_whitelist ip_allowlist source_range", "listeners[].allow: [10.0.0.0/8]", ""},
		{Key, "blacklist blocklist denylist", "listeners[].deny: [192.0.2.0/24]", ""},
		{Key, "client_max_body_size max_body_size max_request_body", "listeners[].limits.body: 10MiB", ""},
		{Key, "client_max_body_size max_body_size max_request_body", "listeners[].routes[].max_body: 10MiB", ""},
		{Key, "websocket ws upgrade timeout_tunnel", "listeners[].timeouts.tunnel", "only to change their idle timeout: WebSockets work by default"},
		{Key, "timeout", "listeners[].timeouts: {idle: 60s}", ""},
		{Key, "idle_timeout client_timeout timeout_client keepalive_timeout", "listeners[].timeouts.idle", ""},
		{Key, "force_https force_ssl ssl_redirect https_redirect", "listeners[].redirect_https: {}", "on the HTTP listener"},
		{Key, "gzip compression encode", "listeners[].compress: {}", ""},
		{Key, "basic_auth auth_basic", "listeners[].auth.basic", ""},
		{Key, "forward_auth auth_request", "listeners[].auth.forward", ""},
		{Key, "errorfile", "listeners[].error_pages", ""},
		{Key, "modsecurity coraza", "listeners[].waf: {}", ""},
		{Key, "sni passthrough ssl_preread", "listeners[].server_names", "with protocol: tls"},

		// TLS
		{Key, "ssl https", "listeners[].tls", "to terminate TLS"},
		{Key, "ssl https proxy_ssl", "pools[].tls: {}", "for TLS to the servers"},
		{Key, "cert crt cert_file ssl_certificate ssl_certificate_key key_file", "listeners[].tls.certificates", "with the names of top-level certificates"},
		{Sibling, "cert crt ssl tls", "certificates", "and name them in listeners[].tls.certificates"},
		{Sibling, "key", "listeners[].tls.certificates", "with the names of top-level certificates"},
		{Sibling, "listeners[] certificate", "listeners[].tls.certificates", ""},
		{Key, "cert crt cert_file fullchain pem ssl_certificate", "certificates[].files.chain", "for a file, or chain for PEM text"},
		{Key, "key_file private_key privkey ssl_certificate_key", "certificates[].files.key", "for a file, or key for PEM text"},
		{Key, "letsencrypt cert_resolver auto_https autocert", "certificates[].acme", ""},
		{Key, "mtls mutual_tls verify_client ssl_verify_client client_cert", "listeners[].tls.client_auth: require", "with client_ca"},
		{Sibling, "verify", "listeners[].tls.client_auth: require", "with client_ca"},
		{Sibling, "ca ca_file ssl_client_certificate", "listeners[].tls.client_ca", "with PEM text"},
		{Key, "ssl_protocol ssl_min_ver", "listeners[].tls.min_version: 1.3", ""},
		{Key, "mtls mutual_tls client_cert", "pools[].tls.certificate", "for a client certificate that the servers get"},
		{Key, "insecure skip_verify ssl_verify", "pools[].tls.insecure_skip_verify", ""},
		{Sibling, "verify", "pools[].tls.insecure_skip_verify", ""},
		{Sibling, "sni", "pools[].tls.server_name", ""},

		// Routes
		{Sibling, "backend use_backend upstream proxy_pass reverse_proxy service target to", "listeners[].routes[].pool", "with the name of a pool"},
		{Key, "domain hostname", "listeners[].routes[].hosts: [www.example.com]", ""},
		{Sibling, "server_name", "listeners[].routes[].hosts: [www.example.com]", ""},
		{Key, "path_prefix path_beg", "listeners[].routes[].path: /api", ""},
		{Sibling, "prefix location url uri", "listeners[].routes[].path: /api", ""},
		{Sibling, "match rule acl", "listeners[].routes[].path", "or hosts, methods and headers, directly in the route"},
		{Key, "strip_prefix", "listeners[].routes[].rewrite.path: /", ""},
		{Key, "proxy_set_header set_header header_up", "listeners[].routes[].rewrite.request_headers.set: {X-Name: value}", ""},
		{Key, "add_header header_down", "listeners[].routes[].rewrite.response_headers.add: {X-Name: value}", ""},
		{Key, "return maintenance", "listeners[].routes[].respond: {status: 503}", ""},
		{Key, "static file_server try_files", "listeners[].routes[].files: {root: /srv/www}", ""},
		{Key, "canary weighted blue_green", "listeners[].routes[].split", ""},
		{Key, "limit_rate", "listeners[].routes[].bandwidth: {rate: 1MiB}", ""},
		{Sibling, "code status_code", "listeners[].routes[].respond.status", ""},
		{Sibling, "code status_code permanent", "listeners[].routes[].redirect.status: 301", ""},
		{Sibling, "to url location", "listeners[].routes[].redirect.host", "with scheme and path"},
		{Sibling, "ttl", "listeners[].routes[].cache.default_ttl", ""},

		// Pools
		{Key, "algorithm lb_algo lb_policy lb_method load_balancing load_balancer balancer strategy scheduler", "pools[].balance", ""},
		{Sibling, "method policy", "pools[].balance", ""},
		{Key, "least_conn leastconn", "pools[].balance: least_conn", ""},
		{Key, "ip_hash persistence_timeout", "pools[].balance: source_hash", ""},
		{Key, "sticky sticky_session sticky_cookie stickiness affinity session_affinity stick_table", "pools[].persistence: {cookie: SERVERID}", "for sticky sessions, or balance: source_hash"},
		{Sibling, "name cookie_name", "pools[].persistence.cookie", ""},
		{Key, "health healthcheck httpchk http_check http_get tcp_check monitor", "pools[].health_check: {http: /healthz}", "({} is a TCP check)"},
		{Sibling, "check probe", "pools[].health_check: {http: /healthz}", "({} is a TCP check)"},
		{Sibling, "check", "pools[].servers[].unchecked", "only to exempt a server: pools[].health_check checks all of them"},
		{Sibling, "path uri url endpoint", "pools[].health_check.http: /healthz", ""},
		{Sibling, "type protocol tcp", "pools[].health_check.http: /healthz", "for an HTTP check; without it, the check is a TCP connect"},
		{Key, "inter check_interval health_interval period_seconds delay_loop", "pools[].health_check.interval", ""},
		{Sibling, "retries fail unhealthy_threshold failure_threshold", "pools[].health_check.fall", ""},
		{Sibling, "passes healthy_threshold success_threshold", "pools[].health_check.rise", ""},
		{Sibling, "status status_code expect expected_status", "pools[].health_check.expect_status: [200]", ""},
		{Key, "retries max_retries redispatch proxy_next_upstream", "pools[].retry: {budget: 0.2}", "to limit retries, which are on by default"},
		{Key, "retries max_retries proxy_next_upstream", "listeners[].routes[].retry_on: [502, 503]", "to retry after these statuses"},
		{Sibling, "attempt count max tries", "pools[].retry.budget", "(the share of requests that may be retried)"},
		{Key, "timeout", "pools[].timeouts: {connect: 2s, response: 60s}", ""},
		{Key, "connect_timeout timeout_connect proxy_connect_timeout dial_timeout", "pools[].timeouts.connect", ""},
		{Key, "read_timeout server_timeout timeout_server proxy_read_timeout response_timeout", "pools[].timeouts.response", ""},
		{Sibling, "server read", "pools[].timeouts.response", ""},
		{Sibling, "client keepalive", "listeners[].timeouts.idle", ""},
		{Sibling, "pools[] keepalive", "pools[].timeouts.idle", "only to change their idle timeout: connections are reused by default"},
		{Key, "maxconn max_conn max_connection", "pools[].max_requests_per_server", ""},
		{Key, "maxconn max_conn max_connection", "pools[].servers[].max_requests", ""},
		{Sibling, "limit", "pools[].max_requests", "for requests in flight, or listeners[].client_limit for a rate"},
		{Key, "circuit_breaker outlier_detection", "pools[].outlier: {}", ""},
		{Key, "quic h3 alt_svc", "listeners[].http3: true", ""},
		{Sibling, "grpc h2 h2c", "pools[].http2: true", ""},
		{Key, "discovery service_discovery server_template", "pools[].servers_from", ""},
		{Sibling, "host ip port url target", `pools[].servers[].address: "10.0.0.1:8080"`, ""},
		{Sibling, "port", "pools[].servers", "with a port in each address"},
		{Key, "lb_kind", "listeners[].forward.mode", "with dataplane: kernel"},

		// Values
		{Value, "balance rr wrr static-rr weighted weighted_round_robin", "pools[].balance: round_robin", ""},
		{Value, "balance lc wlc least_connection least_request", "pools[].balance: least_conn", ""},
		{Value, "balance ip_hash client_ip_hash source source_ip sh mh hash consistent_hash maglev", "pools[].balance: source_hash", ""},
		{Value, "balance uri url_hash", "pools[].balance: uri_hash", ""},
		{Value, "balance hdr header", "pools[].balance: header_hash", ""},
		{Value, "balance url_param query", "pools[].balance: query_hash", ""},
		{Value, "balance least_time ewma peak_ewma", "pools[].balance: latency", ""},
		{Value, "balance failover fo", "pools[].balance: active_passive", ""},
		{Value, "balance sticky cookie", "pools[].persistence: {cookie: SERVERID}", "for sticky sessions"},
		{Value, "protocol ws websocket h2c", "listeners[].protocol: http", ""},
		{Value, "protocol wss ssl h2 http2", "listeners[].protocol: https", ""},
		{Value, "protocol h3 http3 quic", "listeners[].http3: true", "with protocol https"},
		{Value, "protocol grpc", "pools[].http2: true", "with protocol https or http"},
		{Value, "protocol passthrough tls_passthrough sni", "listeners[].protocol: tls", ""},
		{Value, "mode l2 layer2 vrrp garp ndp", "vips[].mode: arp", ""},
		{Value, "mode l3 layer3 anycast ecmp", "vips[].mode: bgp", ""},
		{Value, "mode dr direct", "listeners[].forward.mode: dsr", ""},
		{Value, "mode tun ipip", "listeners[].forward.mode: tunnel", ""},
		{Value, "client_auth required on verify require_and_verify", "listeners[].tls.client_auth: require", ""},
		{Value, "client_auth request verify_if_given", "listeners[].tls.client_auth: optional", ""},
		{Value, "min_version TLSv1.2 tls1.2 VersionTLS12", "listeners[].tls.min_version: 1.2", ""},
		{Value, "min_version TLSv1.3 tls1.3 VersionTLS13", "listeners[].tls.min_version: 1.3", ""},
		{Value, "key ip src source client_ip remote_addr", "listeners[].client_limit.key: address", ""},
		{Value, "encodings brotli", "listeners[].compress.encodings: [br]", ""},
		{Value, "role master", "pools[].health_check.postgres.role: primary", ""},
		{Value, "role standby slave", "pools[].health_check.postgres.role: replica", ""},
	}
}
