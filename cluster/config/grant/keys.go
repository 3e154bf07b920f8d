// Package grant has what the rules for owners need apart from the model: the decision for each key whether an owner may
// use it, a walk over the keys that need a check, and sets of host names. The rules are in config/grant.go.
package grant

// Rule says on which condition an owner may use a key.
type Rule uint8

// The rules.
const (
	Closed      Rule = iota // never
	Open                    // always; a name of another object must be one of the same owner
	Address                 // an IP address in the grant's networks
	Server                  // the same, or a host name, whose addresses the nodes filter
	Resolver                // the same as Address, or a value that the platform uses for this key
	URL                     // a URL with an address in the grant's networks, or one that the platform uses for this key
	Directory               // a public ACME directory, or one that the platform uses
	Email                   // an e-mail address that the platform uses
	Domain                  // one of the grant's hosts
	Challenge               // not the node's acme_dns program
	Dataplane               // not the kernel
	Header                  // on a shared listener with HSTS, not that header
	SharedRoute             // on a shared listener, only if it neither weakens the listener nor affects other hosts
)

// Decisions are by the name of a type and its key. A key that has none is closed, and fails a test. Before you open one,
// ask whether it lets an owner reach a node, an address outside its networks, or what belongs to others.

// open has the keys that affect only the owner's own traffic, by type.
var open = map[string]string{
	"Certificate": "name owner chain key ocsp acme",
	"ACME":        "terms_agreed ca dns key_type renew_before",
	"ACMEDNS":     "zone key algorithm secret wait",

	"Listener": `name owner vip port protocol pool server_names connection_routes without_tls first_bytes datagrams tls hsts
		redirect_https http2 http3 trusted_sources client_address_header request_id forwarded via underscores limits half_close
		wait_for_body add_content_length greedy_clients utf8_targets others accept_proxy direct_clients allow deny client_limit
		accept_rates timeouts access_log auth compress waf error_pages failure_headers unreachable_status path_normalization
		route_order routes`,
	"ServerName":       "names pool",
	"ConnectionRoute":  "sources not_sources name_regex not_name_regex when pool close",
	"PoolHealth":       "pool servers not",
	"FirstBytes":       "wait rules",
	"FirstBytesRule":   "http paths path_prefixes path_regex headers header_regexes ignore_case hex offset alpn pool",
	"Datagrams":        "requests responses",
	"ListenerTLS":      "certificates strict_sni min_version ciphers alpn post_quantum client_auth client_ca client_crl ignore_client_errors",
	"HSTS":             "max_age include_subdomains preload",
	"RedirectHTTPS":    "port status",
	"Limits":           "header_fields header_line header_size body",
	"Others":           "tls server_names alpn http tcp",
	"OtherName":        "names listener",
	"OtherProtocol":    "protocols listener",
	"ClientLimit":      "key name without_key rate burst ban refusal_status connections connection_rate connection_burst ipv6_prefix exempt",
	"AcceptRate":       "zone rate burst timeout",
	"ListenerTimeouts": "header idle exchange tunnel",
	"Auth":             "enabled basic jwt forward certificate user_header",
	"BasicAuth":        "realm users",
	"JWTAuth":          "allow_http public_keys secrets cookie issuer audience claim claim_headers",
	"ForwardAuth":      "headers timeout request_headers server_headers client_headers sign_in",
	"CertificateAuth":  "common_names organizations names fingerprints",
	"Compress":         "enabled encodings types min_size",
	"WAF":              "enabled mode paranoia exclude applications responses max_body max_time beyond_limits",
	"WAFExclusion":     "rules tags parameter header cookie path",
	"ErrorPage":        "status content_type body new_status",

	"Route": `name owner path path_exact path_regex methods headers cookies query query_regex raw when sources pool split redirect
		respond files fastcgi uwsgi variables log_fields limits add_content_length bandwidth needs error_pages failure_pages
		failure_headers retry_on error_pools mirror rewrite compress cache`,
	"Condition":        "name value regex absent compare",
	"RawCondition":     "path_regex target_regex",
	"When":             "text equals regex percent pool servers not",
	"Share":            "pool weight",
	"Redirect":         "scheme host port path prefix status headers",
	"Respond":          "status content_type body headers close",
	"Files":            "content index other_indexes scripts fallback not_found endings first first_only list precompressed hidden default_type headers fallback_headers",
	"InlineFile":       "path body",
	"FastCGI":          "root prefix index path_info fallback parameters",
	"UWSGI":            "modifier parameters",
	"RouteLimit":       "zone key name per without_key rate burst status ban requests refusal_status ipv6_prefix",
	"Bandwidth":        "rate after",
	"Need":             "pool servers below spare_pool",
	"ErrorPool":        "status pool path",
	"Mirror":           "pool percent",
	"Rewrite":          "path host reverse title_case request_headers response_headers success_headers response_rules response_body",
	"ResponseRule":     "status headers unless replace",
	"FieldReplacement": "regex with",
	"BodyEdit":         "replace types",
	"Replacement":      "from to ignore_case once",
	"Cache":            "max_size max_object default_ttl status_ttls needs_validator max_ttl stale_if_error stale_while_revalidate key_headers key_cookies ignore",
	"StatusTTL":        "status ttl",

	"Pool": `name owner balance hash health_check agent max_fails fail_timeout outlier slow_start fail_open all_backups max_requests
		max_requests_per_server queue queue_timeout adaptive retry persistence tls_sessions tls http2 send_proxy timeouts servers
		servers_from servers_by_dns resolvers`,
	"Hash": "name by_machine ignore_query segments length bound",
	"HealthCheck": `http grpc postgres mysql redis smtp ldap dns dialogue method host headers send expect_status drain_on expect_headers
		body not_body keep_alive port tls interval timeout fall rise fast_interval down_interval on_down on_failback`,
	"PostgresCheck": "user password database role",
	"MySQLCheck":    "user role",
	"RedisCheck":    "role password",
	"SMTPCheck":     "hello",
	"DNSCheck":      "name type rcode",
	"CheckLine":     "send send_hex expect expect_hex",
	"CheckTLS":      "server_name insecure_skip_verify",
	"Agent":         "port interval send",
	"Outlier":       "consecutive_5xx consecutive_errors base_ejection max_ejection max_share",
	"Adaptive":      "min max tolerance",
	"Retry":         "budget min_per_second",
	"Persistence":   "cookie format preserve max_idle max_life secure http_only same_site domain path",
	"PoolTLS":       "server_name ca insecure_skip_verify certificate send_host alpn",
	"PoolTimeouts":  "connect response idle",
	"Server":        "name weight backup zone unchecked max_requests check_port agent_port connection",
	"Connection":    "tls http2 send_proxy",
	"ServersFrom":   "max",
	"DNSServers":    "name max weight backup zone unchecked max_requests connection",
	"Resolvers":     "family timeout min_ttl max_ttl hold_missing hold_failed",
}

// limited has the keys that depend on the grant or on the shared listener.
var limited = map[Rule]string{
	Address:     "HealthCheck.address Server.check_address ACMEDNS.server",
	Server:      "Server.address Server.check_host ServersFrom.dns DNSServers.dns",
	Resolver:    "Resolvers.addresses Resolvers.names",
	URL:         "JWTAuth.keys ForwardAuth.url",
	Directory:   "ACME.directory",
	Email:       "ACME.email",
	Domain:      "ACME.domains",
	Challenge:   "ACME.challenge",
	Dataplane:   "Listener.dataplane",
	Header:      "HeaderEdit.set HeaderEdit.add HeaderEdit.remove ResponseRule.set ResponseRule.add ResponseRule.remove FieldReplacement.field ErrorPage.headers",
	SharedRoute: "Route.hosts Route.host_regex Route.ban Route.max_body Route.auth Route.waf Need.respond",
}

// closed has the keys that only the platform may use, with the cause and the remedy. The keys below them need no decision.
var closed = map[string]string{
	"Certificate.files":            "it reads files on the nodes: write chain and key, or acme",
	"ACME.account":                 "it binds the account that the whole cluster has with the CA: remove it",
	"Listener.allow_files":         "it reads files on the nodes: list the networks in allow",
	"Listener.deny_files":          "it reads files on the nodes: list the networks in deny",
	"Listener.forward":             "all listeners share the kernel's tables: remove it",
	"Listener.tracing":             "the collector and the sampling rate are the platform's: remove it",
	"Route.tracing":                "the collector and the sampling rate are the platform's: remove it",
	"ListenerTLS.client_crl_files": "it reads files on the nodes: put the lists in client_crl",
	"WAF.rules":                    "custom rules are programs that run on the nodes: use paranoia and exclude",
	"WAF.rules_files":              "it reads files on the nodes: use paranoia and exclude",
	"Files.root":                   "it reads files on the nodes: put small files in content, or serve them from a pool",
	"FastCGI.local_root":           "it reads directories on the nodes: remove it",
	"FastCGI.real_path":            "it reads directories on the nodes: remove it",
	"HealthCheck.command":          "it runs a program on the nodes: use another kind of check, such as http or dialogue",
	"Pool.services":                "it reaches the Services of all namespaces: list the servers, or use dns",
	"ServersFrom.file":             "it reads a file on the nodes: list the servers, or use dns",
	"ServersFrom.rows":             "it reads the platform's database: list the servers, or use dns",
	"ServersFrom.table":            "it reads the platform's database: list the servers, or use dns",
}
