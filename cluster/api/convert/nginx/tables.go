package nginx

import (
	"slices"
	"strings"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/directive"
)

// unsaid returns what becomes of a directive that no part of the converter uses.
func (c *converter) unsaid(d *directive.Directive) (convert.Outcome, string) {
	name := d.Name()
	for _, group := range notNeeded {
		if slices.Contains(group.names, name) || slices.ContainsFunc(group.names, func(n string) bool {
			prefix, isPrefix := strings.CutSuffix(n, "*")
			return isPrefix && strings.HasPrefix(name, prefix)
		}) {
			return convert.NotNeeded, group.reason
		}
	}
	if name == "proxy_pass_request_headers" && d.Arg(1) == "on" {
		return convert.NotNeeded, "it is the default"
	}
	if d.Arg(1) == "0" && strings.HasSuffix(name, "_rate") && notPossible[name] != "" {
		return convert.NotNeeded, "0 means no limit"
	}
	if d.Arg(1) == "off" && notPossible[name] != "" {
		return convert.NotNeeded, "it is off"
	}
	if strings.Contains(name, "_by_lua") || strings.HasPrefix(name, "lua_") || strings.HasPrefix(name, "js_") {
		return convert.Lost, "no programs run in the proxy: have a server do it"
	}
	if name == "map" || name == "geo" {
		return convert.NotNeeded, "nothing that is converted uses its variable"
	}
	if alternative, known := notPossible[name]; known {
		return convert.Lost, alternative
	}
	if slices.Contains(converted, name) || c.answered["$"+name] {
		return convert.NotNeeded, "it has no effect here"
	}
	return convert.Lost, "the directive is not known here"
}

// notNeeded has the directives that Pharos has no use for. A * stands for any end of a name.
var notNeeded = []struct {
	reason string
	names  []string
}{
	{"a setting of nginx's own process", []string{
		"user", "worker_*", "pid", "daemon", "master_process", "events", "multi_accept", "use", "accept_mutex*", "load_module", "pcre_jit", "lock_file", "env", "thread_pool",
		"timer_resolution", "debug_connection", "debug_points", "error_log", "sendfile*", "aio*", "directio*", "tcp_nopush", "tcp_nodelay", "reset_timedout_connection", "postpone_output",
		"server_names_hash_*", "types_hash_*", "variables_hash_*", "map_hash_*", "proxy_headers_hash_*", "open_file_cache*", "output_buffers", "read_ahead", "connection_pool_size",
		"request_pool_size", "lingering_*", "large_client_header_buffers", "client_header_buffer_size", "max_ranges", "http2_max_*", "http2_recv_*", "http2_chunk_size", "http2_idle_timeout",
		"http2_body_preread_size", "http2_pool_size", "http2_streams_index_size", "subrequest_output_buffer_size", "working_directory", "google_perftools_profiles", "acceptex_read", "post_acceptex",
		"epoll_events", "devpoll_*", "eventport_events", "kqueue_*", "iocp_threads", "send_lowat", "referer_hash_*", "proxy_socket_*", "proxy_send_lowat", "client_body_early_read", "max_errors", "max_headers", "ssl_object_cache_inheritable", "quic_*", "keepalive_requests", "keepalive_disable", "keepalive_time", "keepalive_min_timeout", "proxy_protocol_timeout", "preread_*",
	}},
	{"Pharos streams, and keeps no bodies on disk", []string{
		"proxy_buffer*", "proxy_busy_buffers_size", "proxy_max_temp_file_size", "proxy_temp_*", "proxy_request_buffering", "client_body_buffer_size", "client_body_temp_path",
		"client_body_in_*", "fastcgi_temp_path", "uwsgi_temp_path", "scgi_temp_path", "proxy_store*", "grpc_buffer_size", "proxy_downstream_buffer", "proxy_upstream_buffer",
	}},
	{"access_log of the configuration says what a line has, and the node file where it goes", []string{
		"log_format", "access_log", "log_not_found", "log_subrequest", "rewrite_log", "open_log_file_cache", "uninitialized_variable_warn",
	}},
	{"Pharos speaks HTTP/1.1 with servers, and keeps connections to them", []string{
		"proxy_http_version", "keepalive", "keepalive_requests", "keepalive_time", "proxy_socket_keepalive", "so_keepalive", "zone", "state", "chunked_transfer_encoding",
	}},
	{"TLS has good settings by itself", []string{
		"ssl", "ssl_session_*", "ssl_prefer_server_ciphers", "ssl_ciphers", "ssl_dhparam", "ssl_ecdh_curve", "ssl_buffer_size", "ssl_early_data", "ssl_conf_command",
		"ssl_verify_depth", "ssl_engine", "ssl_handshake_timeout", "proxy_ssl_protocols", "proxy_ssl_ciphers", "proxy_ssl_session_reuse", "proxy_ssl_verify_depth", "ssl_password_file",
		"ssl_certificate_c*", "ssl_ech_file", "ssl_ocsp_*", "ssl_alpn", "grpc_ssl_ciphers", "grpc_ssl_protocols", "grpc_ssl_session_reuse", "grpc_ssl_verify_depth", "grpc_ssl_certificate_cache",
	}},
	{"no client is asked for a certificate", []string{"ssl_crl"}},
	{"clients that ask for another name get a certificate that does not fit, and refuse it", []string{"ssl_reject_handshake"}},
	{"browsers do without; certificates.ocsp can have the response of an authority", []string{"ssl_stapling", "ssl_stapling_verify", "ssl_stapling_responder"}},
	{"HTTP/2 is offered anyway", []string{"http2", "http3*", "http2_push*"}},
	{"each node looks up the names of servers again by itself (pools.resolvers)", []string{"resolver*"}},
	{"Pharos knows the types of files", []string{"types", "default_type", "charset*", "override_charset", "source_charset"}},
	{"Pharos does it by itself", []string{
		"server_tokens", "etag", "if_modified_since", "absolute_redirect", "port_in_redirect", "server_name_in_redirect", "msie_*", "ignore_invalid_headers", "gzip_vary",
		"gzip_comp_level", "gzip_proxied", "gzip_buffers", "gzip_disable", "gzip_http_version", "gzip_hash", "gzip_no_buffer", "gzip_window", "brotli_comp_level", "brotli_window", "brotli_buffers", "brotli_min_length", "postpone_gzipping", "gunzip", "gunzip_buffers", "ancient_browser*", "modern_browser*", "grpc_socket_*", "grpc_next_upstream_*",
		"grpc_pass_header", "proxy_pass_trailers", "proxy_force_ranges", "grpc_intercept_errors", "mirror_request_body", "early_hints", "slice", "gzip", "recursive_error_pages", "real_ip_*", "disable_symlinks",
		"proxy_ignore_client_abort", "proxy_pass_header", "proxy_pass_request_body", "proxy_next_upstream_*", "proxy_responses", "proxy_requests", "proxy_half_close",
		"limit_req_log_level", "limit_conn_log_level", "limit_req_status", "limit_conn_status", "limit_req_dry_run", "limit_conn_dry_run", "stub_status", "http2_push_preload", "server_rewrite_log", "index",
		"proxy_intercept_errors", "satisfy", "internal",
	}},
	{"the cache keeps to what servers say (RFC 9111)", []string{"proxy_cache_*", "proxy_no_cache", "proxy_ignore_headers"}},
	{"there is no application by FastCGI, uwsgi or SCGI", []string{"fastcgi_*", "uwsgi_*", "scgi_*", "memcached_*"}},
	{"it belongs to autoindex, which is off", []string{"autoindex_*"}},
	{"pharos status and the metrics on port 9090 show what is going on", []string{"vhost_traffic_status*", "req_status*", "check_shm_size", "check_status"}},
	{"a file is sent as it is", []string{"mp4_*", "image_filter_*", "ssi_*", "xslt_*", "xml_entities", "min_delete_depth", "create_full_put_path", "dav_access"}},
}

const forCookies = "write rewrite.response_rules that replace Set-Cookie"

// notPossible has the directives without a counterpart, with the nearest alternative.
var notPossible = map[string]string{
	"userid": "persistence.cookie of a pool has a cookie of its own; have a server set others", "xslt_stylesheet": "have a server do it", "proxy_limit_rate": "nothing slows a response down",
	"geoip_city": "have the server look the address up", "geoip_org": "have the server look the address up", "valid_referers": "write a condition on the header field Referer",
	"tunnel_pass": "Pharos is not a forward proxy", "grpc_bind": "servers see the address of the node",
	"mail":            "write a listener of tcp for each port of the mail servers",
	"add_before_body": "have the server write it", "add_after_body": "have the server write it", "ssi": "have the server put the parts together", "image_filter": "have a server do it",
	"ssl_stapling_file":          "add it as certificates.ocsp",
	"proxy_bind":                 "servers see the address of the node; send_proxy tells them that of the client",
	"proxy_method":               "servers get the method of the client",
	"proxy_pass_request_headers": "take fields out by rewrite.request_headers",
	"proxy_ssl_crl":              "certificates of servers are verified, but not whether they were revoked",
	"proxy_download_rate":        "nothing slows a connection down", "proxy_upload_rate": "nothing slows a connection down",
	"ssl_ocsp":   "whether a client's certificate was revoked is known from tls.client_crl_files",
	"limit_rate": "nothing slows a response down", "limit_rate_after": "nothing slows a response down",
	"proxy_cookie_path": forCookies, "proxy_cookie_domain": forCookies, "proxy_cookie_flags": forCookies,
	"proxy_redirect": "rewrite.reverse changes Location", "proxy_set_body": "have the client send it", "mirror": "write mirror for the route, with a pool",
	"split_clients": "write split for a route", "geoip_country": "write the networks of countries into a file for deny_files",
	"geoip2":      "write the networks of countries into a file for deny_files",
	"modsecurity": "have a firewall for applications before or behind Pharos", "modsecurity_rules_file": "see modsecurity", "perl_modules": "have a server do it", "js_import": "have a server do it",
	"secure_link": "have the server check it", "secure_link_md5": "have the server check it", "auth_jwt": "write auth.jwt, with the address of the keys", "auth_jwt_key_file": "write auth.jwt, with the address of the keys",
	"add_trailer": "have the server send it", "random_index": "have a server do it", "health_check": "write health_check for the pool", "match": "write health_check for the pool",
	"more_clear_input_headers": "write request_headers of the route", "more_set_input_headers": "write request_headers of the route",
	"check": "write health_check for the pool", "proxy_headers": "write request_headers",
}

// blocks has those of the converted directives that have braces.
var blocks = []string{"http", "stream", "server", "location", "upstream", "if", "limit_except"}

// converted has the directives that are converted where they have an effect.
var converted = []string{
	"merge_slashes", "set", "server", "listen", "server_name", "location", "upstream", "root", "alias", "try_files", "return", "rewrite", "if", "limit_except", "break", "include", "ssl_certificate", "ssl_certificate_key", "ssl_protocols",
	"ssl_verify_client", "ssl_client_certificate", "ssl_trusted_certificate", "proxy_pass", "proxy_set_header", "proxy_hide_header", "proxy_connect_timeout", "proxy_read_timeout", "proxy_send_timeout",
	"proxy_timeout", "proxy_next_upstream", "proxy_ssl_*", "proxy_ssl_server_name", "proxy_ssl_name", "proxy_ssl_verify", "proxy_ssl_trusted_certificate", "proxy_ssl_certificate", "proxy_ssl_certificate_key",
	"add_header", "expires", "client_max_body_size", "client_body_timeout", "client_header_timeout", "send_timeout", "keepalive_timeout", "limit_req", "limit_conn", "limit_req_zone", "limit_conn_zone",
	"proxy_cache", "proxy_cache_path", "auth_basic", "auth_basic_user_file", "auth_request", "auth_request_set", "allow", "deny", "set_real_ip_from", "underscores_in_headers", "autoindex", "gzip_types",
	"gzip_min_length", "gzip_static", "brotli_static", "brotli", "brotli_types", "more_set_headers", "more_clear_headers", "error_page", "sub_filter", "sub_filter_once", "sub_filter_types", "sub_filter_last_modified", "proxy_protocol", "proxy_ssl", "ssl_preread", "grpc_pass", "grpc_set_header", "grpc_connect_timeout", "grpc_read_timeout",
	"grpc_send_timeout", "grpc_hide_header", "grpc_next_upstream", "grpc_ssl_verify", "grpc_ssl_name", "grpc_ssl_server_name", "grpc_ssl_trusted_certificate", "grpc_ssl_certificate", "grpc_ssl_certificate_key", "stream", "http",
}
