package report

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/directive"
)

// unsaid returns what becomes of a directive that no part of the converter uses.
func unsaid(d *directive.Directive) (importer.Outcome, string) {
	name := d.Name()
	if module, rest, _ := strings.Cut(name, "_"); (module == "fastcgi" || module == "uwsgi") && !slices.Contains(Converted, name) {
		name = "proxy_" + rest // Most settings of these modules are those of proxy_pass.
	}
	if name == "proxy_pass_request_headers" && d.Arg(1) == "on" {
		return importer.NotNeeded, "it is the default"
	}
	if d.Arg(1) == "0" && strings.HasSuffix(name, "_rate") && NotPossible[name] != "" {
		return importer.NotNeeded, "0 means no limit"
	}
	if d.Arg(1) == "off" && NotPossible[name] != "" {
		return importer.NotNeeded, "this setting is turned off"
	}
	if strings.Contains(name, "_by_lua") || strings.HasPrefix(name, "lua_") || strings.HasPrefix(name, "js_") {
		return importer.Lost, "Pharos does not run scripts: move the logic to a backend server"
	}
	if name == "map" || name == "geo" || name == "split_clients" {
		return importer.NotNeeded, "no converted directive uses this variable"
	}
	if alternative, known := NotPossible[name]; known {
		return importer.Lost, alternative
	}
	if reason := WhyNotNeeded(name); reason != "" {
		return importer.NotNeeded, reason
	}
	if slices.Contains(Converted, name) {
		return importer.NotNeeded, "it has no effect here"
	}
	return importer.Lost, "the import does not know this directive"
}

// WhyNotNeeded returns the reason that notNeeded has for a directive, or "".
func WhyNotNeeded(name string) string {
	for _, group := range notNeeded {
		if slices.Contains(group.names, name) || slices.ContainsFunc(group.names, func(n string) bool {
			prefix, isPrefix := strings.CutSuffix(n, "*")
			return isPrefix && strings.HasPrefix(name, prefix)
		}) {
			return group.reason
		}
	}
	return ""
}

// notNeeded has the directives that Pharos has no use for. A * stands for any end of a name. It is asked last:
// the values that matter in some places are converted there, or reported by the tables in differences.go.
var notNeeded = []struct {
	reason string
	names  []string
}{
	{"this setting applies only to the nginx process", []string{
		"user", "worker_*", "pid", "daemon", "master_process", "events", "multi_accept", "use", "accept_mutex*", "load_module", "pcre_jit", "lock_file", "env", "thread_pool",
		"timer_resolution", "debug_connection", "debug_points", "error_log", "sendfile*", "aio*", "directio*", "tcp_nopush", "tcp_nodelay", "reset_timedout_connection", "postpone_output",
		"server_names_hash_*", "types_hash_*", "variables_hash_*", "map_hash_*", "proxy_headers_hash_*", "open_file_cache*", "output_buffers", "read_ahead", "connection_pool_size",
		"request_pool_size", "lingering_*", "client_header_buffer_size", "max_ranges", "http2_max_*", "http2_recv_*", "http2_chunk_size", "http2_idle_timeout",
		"http2_body_preread_size", "http2_pool_size", "http2_streams_index_size", "subrequest_output_buffer_size", "working_directory", "google_perftools_profiles", "acceptex_read", "post_acceptex",
		"epoll_events", "devpoll_*", "eventport_events", "kqueue_*", "iocp_threads", "send_lowat", "referer_hash_*", "proxy_socket_*", "proxy_send_lowat", "client_body_early_read", "max_errors", "ssl_object_cache_inheritable", "keepalive_requests", "keepalive_disable", "keepalive_time", "keepalive_min_timeout", "proxy_protocol_timeout", "preread_*",
	}},
	{"Pharos streams bodies and does not store them on disk", []string{
		"proxy_buffer*", "proxy_busy_buffers_size", "proxy_max_temp_file_size", "proxy_temp_*", "proxy_request_buffering", "client_body_buffer_size", "client_body_temp_path",
		"client_body_in_*", "scgi_temp_path", "grpc_buffer_size", "proxy_downstream_buffer", "proxy_upstream_buffer",
	}},
	{"access_log in the document sets the log content, and the node file sets the destination", []string{
		"log_format", "access_log", "status_zone", "log_not_found", "log_subrequest", "rewrite_log", "open_log_file_cache", "uninitialized_variable_warn",
	}},
	{"Pharos uses HTTP/1.1 with keep-alive for server connections", []string{
		"proxy_http_version", "keepalive", "keepalive_requests", "check_keepalive_requests", "keepalive_time", "proxy_socket_keepalive", "so_keepalive", "zone", "chunked_transfer_encoding",
	}},
	{"Pharos detects NTLM and Negotiate logins, and keeps such a server connection for its client alone", []string{"ntlm", "ntlm_timeout"}},
	{"Pharos uses secure TLS defaults", []string{
		"ssl", "ssl_session_*", "ssl_prefer_server_ciphers", "ssl_ciphers", "ssl_dhparam", "ssl_ecdh_curve", "ssl_buffer_size", "ssl_early_data", "ssl_conf_command",
		"ssl_verify_depth", "ssl_engine", "ssl_handshake_timeout", "proxy_ssl_protocols", "proxy_ssl_ciphers", "proxy_ssl_session_reuse", "proxy_ssl_verify_depth",
		"ssl_certificate_c*", "ssl_ocsp_*", "grpc_ssl_ciphers", "grpc_ssl_protocols", "grpc_ssl_session_reuse", "grpc_ssl_verify_depth", "grpc_ssl_certificate_cache",
	}},
	{"ModSecurity inspects no request for servers or files here", []string{"modsecurity", "modsecurity_rules*"}},
	{"the waf gives each blocked request an id, and has its own report", []string{"modsecurity_transaction_id", "modsecurity_use_error_log"}},
	{"no client is asked for a certificate", []string{"ssl_crl"}},
	{"it refuses no handshake here", []string{"ssl_reject_handshake"}},
	{"browsers do not require OCSP stapling; to staple a response, use certificates.ocsp", []string{"ssl_stapling", "ssl_stapling_verify", "ssl_stapling_responder"}},
	{"Pharos offers HTTP/2 by default", []string{"http2"}},
	{"the word quic in listen decides whether the listener gets http3", []string{"http3"}},
	{"Pharos has no server push, and clients work without it", []string{"http2_push*", "http3_push*"}},
	{"Pharos has no HTTP/0.9 over QUIC, which only interoperability tests use", []string{"http3_hq"}},
	{importer.OwnQUIC, []string{"quic_*", "http3_max_*", "http3_stream_buffer_size"}},
	{"each node re-resolves server names automatically (see pools.resolvers)", []string{"resolver*"}},
	{"Pharos has built-in content types for files", []string{"types", "default_type", "charset*", "override_charset", "source_charset"}},
	{"Pharos handles this automatically", []string{
		"server_tokens", "etag", "if_modified_since", "absolute_redirect", "port_in_redirect", "server_name_in_redirect", "msie_*", "ignore_invalid_headers", "gzip_vary",
		"gzip_comp_level", "gzip_proxied", "gzip_buffers", "gzip_disable", "gzip_http_version", "gzip_hash", "gzip_no_buffer", "gzip_window", "brotli_comp_level", "brotli_window", "brotli_buffers", "brotli_min_length", "postpone_gzipping", "gunzip_buffers", "ancient_browser*", "modern_browser*", "grpc_socket_*", "grpc_next_upstream_*",
		"grpc_pass_header", "proxy_pass_trailers", "early_hints",
		"proxy_pass_header", "proxy_next_upstream_*", "proxy_half_close",
		"limit_req_log_level", "limit_conn_log_level", "limit_req_status", "limit_conn_status", "stub_status", "server_rewrite_log", "index",
		"internal",
	}},
	{"with this value and in this place, it changes nothing", []string{
		"proxy_store*", "ssl_ech_file", "ssl_alpn", "gunzip", "grpc_intercept_errors", "mirror_request_body", "slice", "gzip", "recursive_error_pages", "real_ip_*", "disable_symlinks",
		"proxy_ignore_client_abort", "proxy_pass_request_body", "proxy_responses", "proxy_requests", "limit_req_dry_run", "limit_conn_dry_run", "proxy_intercept_errors", "satisfy", "proxy_force_ranges", "max_headers", "large_client_header_buffers",
	}},
	{"it matters only for encrypted keys, which are reported at their own lines", []string{"ssl_password_file", "proxy_ssl_password_file", "grpc_ssl_password_file"}},
	{"the cache follows the servers' headers (RFC 9111)", []string{"proxy_cache_*", "proxy_no_cache", "proxy_ignore_headers"}},
	{"Pharos does not use SCGI or memcached", []string{"scgi_*", "memcached_*"}},
	{"this setting affects only how a directory listing looks", []string{"autoindex_*"}},
	{"use pharos status, or the metrics on port 9090 of each node", []string{"vhost_traffic_status*", "req_status*", "check_shm_size", "check_status"}},
	{"Pharos sends static files unchanged", []string{"mp4_*", "image_filter_*", "ssi_*", "xslt_*", "xml_entities", "min_delete_depth", "create_full_put_path", "dav_access"}},
}

const forCookies = "this cookie rewrite is not converted: use rewrite.response_rules to change Set-Cookie"

// NotPossible has the directives without a counterpart, with the nearest alternative.
var NotPossible = map[string]string{
	"userid": "Pharos does not generate user ID cookies: use the pool's persistence.cookie for session persistence, or make a server set the cookie", "xslt_stylesheet": "Pharos does not have this feature: move it to a backend server", "proxy_limit_rate": "Pharos limits only how fast clients get a response: set the route's bandwidth",
	"geoip_city": "Pharos has no GeoIP lookup: look up the address on the backend server", "geoip_org": "Pharos has no GeoIP lookup: look up the address on the backend server", "valid_referers": NoReferers,
	"tunnel_pass": "Pharos is not a forward proxy", "grpc_bind": "Pharos cannot choose the source address: servers see the node's address",
	"mail":            "Pharos is not a mail proxy: write a tcp listener for each port of the mail servers",
	"add_before_body": "Pharos cannot add content before or after a body: make the server add it", "add_after_body": "Pharos cannot add content before or after a body: make the server add it", "ssi": "Pharos does not support server-side includes: process them on the backend server", "image_filter": "Pharos does not have this feature: move it to a backend server",
	"ssl_stapling_file":          "the OCSP response is not imported: add it as certificates.ocsp",
	"proxy_bind":                 "Pharos cannot choose the source address: use send_proxy to tell servers the client's address",
	"proxy_method":               "Pharos cannot change the request method",
	"proxy_pass_request_headers": "Pharos forwards the client's headers: remove individual headers with rewrite.request_headers",
	"proxy_ssl_crl":              "Pharos does not check server certificates for revocation",
	"proxy_download_rate":        "Pharos cannot limit the bandwidth of a connection", "proxy_upload_rate": "Pharos cannot limit the bandwidth of a connection",
	"ssl_ocsp":          "Pharos does not check client certificates with OCSP: use tls.client_crl_files",
	"proxy_cookie_path": forCookies, "proxy_cookie_domain": forCookies, "proxy_cookie_flags": forCookies,
	"proxy_redirect": "this proxy_redirect is not converted: use rewrite.reverse to change Location", "proxy_set_body": "Pharos cannot replace the request body: the client must send it", "mirror": "this mirror is not converted: set mirror on the route, with a pool",
	"geoip_country": "Pharos has no GeoIP lookup: to block countries, list their networks in a file for deny_files",
	"geoip2":        "Pharos has no GeoIP lookup: to block countries, list their networks in a file for deny_files",
	"perl_modules":  "Pharos does not have this feature: move it to a backend server", "js_import": "Pharos does not have this feature: move it to a backend server",
	"secure_link": "Pharos cannot verify signed links: verify them on the backend server", "secure_link_md5": "Pharos cannot verify signed links: verify them on the backend server", "auth_jwt": "auth_jwt is not converted: set auth.jwt.keys to the URL of the keys", "auth_jwt_key_file": "auth_jwt is not converted: set auth.jwt.keys to the URL of the keys",
	"add_trailer": "Pharos cannot add trailers: make the server send them", "random_index": "Pharos does not have this feature: move it to a backend server", "health_check": "this health check is not converted: set health_check on the pool", "match": "this health check is not converted: set health_check on the pool",
	"more_clear_input_headers": "this directive is not converted: use the route's rewrite.request_headers", "more_set_input_headers": "this directive is not converted: use the route's rewrite.request_headers",
	"check": "this health check is not converted: set health_check on the pool", "proxy_headers": "this directive is not converted: use the route's rewrite.request_headers",

	"proxy_cache_purge": "a request cannot purge the cache, and is handled like any other: use pharos cache purge",
	"state":             "the servers in this file are not imported: add them to the pool",
}

// Blocks has those of the converted directives that have braces.
var Blocks = []string{"http", "stream", "server", "location", "upstream", "if", "limit_except"}

// Converted has the directives that are converted where they have an effect.
var Converted = []string{
	"merge_slashes", "set", "server", "listen", "server_name", "location", "upstream", "root", "alias", "try_files", "return", "rewrite", "if", "limit_except", "break", "include", "ssl_certificate", "ssl_certificate_key", "ssl_protocols",
	"ssl_verify_client", "ssl_client_certificate", "ssl_trusted_certificate", "proxy_pass", "proxy_set_header", "proxy_hide_header", "proxy_connect_timeout", "proxy_read_timeout", "proxy_send_timeout",
	"proxy_timeout", "proxy_next_upstream", "proxy_ssl_*", "proxy_ssl_server_name", "proxy_ssl_name", "proxy_ssl_verify", "proxy_ssl_trusted_certificate", "proxy_ssl_certificate", "proxy_ssl_certificate_key",
	"add_header", "expires", "limit_rate", "limit_rate_after", "client_max_body_size", "client_body_timeout", "client_header_timeout", "send_timeout", "keepalive_timeout", "limit_req", "limit_conn", "limit_req_zone", "limit_conn_zone",
	"proxy_cache", "proxy_cache_path", "auth_basic", "auth_basic_user_file", "auth_request", "auth_request_set", "allow", "deny", "set_real_ip_from", "underscores_in_headers", "autoindex", "gzip_types",
	"gzip_min_length", "gzip_static", "brotli_static", "brotli", "brotli_types", "more_set_headers", "more_clear_headers", "error_page", "sub_filter", "sub_filter_once", "sub_filter_types", "sub_filter_last_modified", "proxy_protocol", "proxy_ssl", "ssl_preread", "grpc_pass", "grpc_set_header", "grpc_connect_timeout", "grpc_read_timeout",
	"grpc_send_timeout", "grpc_hide_header", "grpc_next_upstream", "grpc_ssl_verify", "grpc_ssl_name", "grpc_ssl_server_name", "grpc_ssl_trusted_certificate", "grpc_ssl_certificate", "grpc_ssl_certificate_key", "stream", "http",
	"fastcgi_param", "fastcgi_index", "fastcgi_split_path_info", "fastcgi_keep_conn", "fastcgi_catch_stderr", "uwsgi_param", "uwsgi_modifier1", "uwsgi_modifier2", "uwsgi_string", "check_http_send", "check_http_expect_alive",
}

// NoReferers is the note for a lost valid_referers.
const NoReferers = "this valid_referers is not converted: write a route condition on the Referer header"

// NoAnswerForMissing is the note for a response that nginx sends only if a file is missing.
const NoAnswerForMissing = "the fallback for a missing file must be 404, a file or a server; until you change it, all requests get this response"
