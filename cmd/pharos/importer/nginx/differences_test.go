package nginx

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
)

// The parts that many cases need are written as words in capitals.
var caseParts = strings.NewReplacer(
	"PASS", "proxy_pass http://192.0.2.9;",
	"CACHE", "proxy_cache a; location / { proxy_pass http://192.0.2.9; }",
	"PROXY", "location / { proxy_pass http://192.0.2.9; }",
	"PHP", `location ~ \.php$ { include fastcgi.conf; fastcgi_pass php:9000; }`,
	"SECURE", "listen 443 ssl; ssl_certificate a.crt; ssl_certificate_key a.key;",
)

func TestTheOutcomeDependsOnTheValueAndThePlace(t *testing.T) {
	const lost, kept, idle = importer.Lost, importer.Converted, importer.NotNeeded
	for _, tt := range []struct {
		name, line, rest string // The line stands in a server block, in front of the rest or in place of its LINE.
		want             importer.Outcome
		document         string // This must be in the document, or must not if it begins with an exclamation mark.
	}{
		{"a cache for each address", "proxy_cache_key $uri$remote_addr", "CACHE", lost, "!cache:"},
		{"a cache for all", "proxy_cache_key $host$request_uri", "CACHE", kept, "cache:"},
		{"a key without a cache", "proxy_cache_key $cookie_id", "PROXY", idle, ""},
		{"an exception by the response", "proxy_no_cache $upstream_http_x_private", "CACHE", lost, "!cache:"},
		{"the first lifetime counts", "proxy_cache_valid 200 1m", "proxy_cache_valid any 1h; CACHE", kept, "[200], ttl: 1m"},
		{"no lifetime for 200", "proxy_cache_valid 200 0", "proxy_cache_valid any 1h; CACHE", kept, "{status: [200]}"},
		{"a shorter lifetime for 404", "proxy_cache_valid 404 1m", "proxy_cache_valid 1h; CACHE", kept, "[404], ttl: 1m"},
		{"a longer lifetime for 301", "proxy_cache_valid 301 1d", "proxy_cache_valid 1h; CACHE", kept, "[200, 302], ttl: 1h"},
		{"cached POST", "proxy_cache_methods GET POST", "CACHE", lost, ""},
		{"cached GET", "proxy_cache_methods GET HEAD", "CACHE", idle, ""},
		{"purging", "proxy_cache_purge $arg_purge", "CACHE", lost, ""},
		{"a script that must exist", "try_files $uri =404", `root /srv; location ~ \.php$ { LINE fastcgi_pass php:9000; }`, kept, "local_root: /srv"},
		{"no source of a script is sent", "try_files $uri =404", `root /srv; location ~ \.py$ { LINE scgi_pass app:9000; }`, lost, "respond: {status: 502"},
		{"scripts by host", "fastcgi_param SCRIPT_FILENAME /srv/$host$fastcgi_script_name", "location / { fastcgi_pass php:9000; }", lost, "!fastcgi:"},
		{"a script by a header", "fastcgi_param SCRIPT_FILENAME /srv/$http_x_script", "location / { fastcgi_pass php:9000; }", lost, "!fastcgi:"},
		{"a field that a client could forge", "fastcgi_param HTTP_X_COUNTRY $geoip_country_code", "location / { fastcgi_pass php:9000; }", lost, `HTTP_X_COUNTRY: ""`},
		{"another length", "fastcgi_param CONTENT_LENGTH 0", "location / { fastcgi_pass php:9000; }", lost, "!parameters"},
		{"settings for PHP", `fastcgi_param PHP_VALUE "a=1\nb=2"`, "location / { fastcgi_pass php:9000; }", kept, "PHP_VALUE: |- a=1 b=2"},
		{"a time for FastCGI", "fastcgi_read_timeout 300", "PHP", kept, "response: 5m"},
		{"a time for another module", "fastcgi_read_timeout 300", "PROXY", idle, "!response: 5m"},
		{"a mistyped setting of FastCGI", "fastcgi_read_timout 300", "PHP", lost, ""},
		{"a plugin of uWSGI", "uwsgi_modifier1 5", "location / { uwsgi_pass unix:///run/app.sock; }", kept, "modifier: 5"},
		{"TLS to uWSGI", "uwsgi_pass suwsgi://app:3031", "location / { LINE }", kept, "insecure_skip_verify: true"},
		{"an index that no server runs", "index index.php", "root /srv;", kept, "index: none"},
		{"an index script for a server of HTTP", "index index.php", `root /srv; location ~ \.php$ { PASS }`, kept, "scripts:"},
		{"an index script beside another fallback", "index index.php", "root /srv; PHP location / { try_files $uri $uri/ @app; } location @app { PASS }", lost, "!scripts:"},
		{"index scripts of two pools", "index index.php", `root /srv; location ~ ^/old/.*\.php$ { fastcgi_pass old:9000; } PHP`, lost, "not: true"},
		{"an index script with a login", "index index.php", `root /srv; location ~ \.php$ { deny all; fastcgi_pass php:9000; }`, lost, ""},
		{"an index script that the server refuses", "index index.php", `root /srv; if ($uri ~ ^/admin/index\.php) { return 403; } PHP`, lost, "not: true"},
		{"an index script that the server rewrites", "index index.php", `root /srv; rewrite ^/a/index\.php$ /b.php last; PHP`, lost, "not: true"},
		{"a rewrite that leaves index scripts alone", "index index.php", `root /srv; rewrite ^/a$ /b redirect; PHP`, kept, "scripts:"},
		{"an exact location for one index script", "index index.php", `root /srv; location = /index.php { fastcgi_pass one:9000; } PHP`, lost, ""},
		{"an index script behind an if", "index index.php", `root /srv; location ~ \.php$ { if ($arg_a) { fastcgi_pass php:9000; } }`, lost, ""},
		{"the path of an index script", "fastcgi_param A $fastcgi_script_name", `root /srv; index index.php; location ~ \.php$ { LINE fastcgi_pass php:9000; }`, lost, ""},
		{"a script as an error page", "error_page 404 /404.php", `root /srv; location ~ \.php$ { try_files /none @php; } location @php { fastcgi_pass php:9000; }`, lost, "!not_found"},
		{"a script as a file", "try_files /index.php =404", "root /srv; location / { LINE } PHP", lost, "!first:"},
		{"an address from the environment", "proxy_pass $app", "location / { set $app ${APP_URL}; LINE }", lost, "set the environment variable APP_URL"},
		{"one server for two protocols", "fastcgi_pass 192.0.2.9:80", "location / { proxy_pass http://192.0.2.9:80; } location /a { LINE }", kept, "fastcgi:"},
		{"a server of HTTP for a failed script", "error_page 502 = @other", "location / { LINE fastcgi_pass php:9000; } location @other { PASS }", lost, "!backup"},
		{"a query without a path", "proxy_pass http://192.0.2.9$rest", "location / { set $rest ?$args; LINE }", kept, `path: "/?${query}"`},
		{"slices", "slice 1m", "CACHE", lost, ""},
		{"a loss behind a wildcard", "xslt_stylesheet a.xsl", "PROXY", lost, ""},
		{"stored files", "proxy_store on", "PROXY", lost, ""},
		{"an overridden setting", "proxy_store on", "location / { proxy_store off; PASS }", idle, ""},
		{"decompression", "gunzip On", "PROXY", lost, ""},
		{"nothing to decompress", "gunzip on", "root /srv;", idle, ""},
		{"compressed files only", "gzip_static always", "root /srv;", lost, ""},
		{"clients that leave", "proxy_ignore_client_abort on", "PROXY", lost, ""},
		{"HTTP/2 to servers", "proxy_http_version 2", "PROXY", kept, "http2: true"},
		{"a mirror without bodies", "mirror_request_body off", "location / { mirror /m; PASS } location = /m { internal; proxy_pass http://b$request_uri; }", lost, "!mirror: {"},
		{"a chain of error pages", "recursive_error_pages on", "location / { error_page 502 = @b; PASS } location @b { error_page 502 = @c; proxy_pass http://b; } location @c { proxy_pass http://c; }", lost, ""},
		{"errors of gRPC", "grpc_intercept_errors on", "location / { grpc_pass a:1; }", kept, ""},
		{"an address or a login", "satisfy any", "location / { allow 10.0.0.0/8; deny all; auth_request /a; PASS } location = /a { PASS }", lost, ""},
		{"X-Real-IP with rules", "real_ip_header X-Real-IP", "set_real_ip_from 10.0.0.1; allow 10.0.0.0/8; deny all; PROXY", kept, "client_address_header: x-real-ip"},
		{"a recursive field with rules", "real_ip_header X-Clients", "set_real_ip_from 10.0.0.1; real_ip_recursive on; allow 10.0.0.0/8; deny all; PROXY", lost, "!trusted_sources:"},
		{"X-Real-IP by default", "set_real_ip_from 10.0.0.1", "allow 10.0.0.0/8; deny all; PROXY", kept, "client_address_header: x-real-ip"},
		{"two fields at one port", "set_real_ip_from 10.0.0.1", "allow 10.0.0.0/8; deny all; PROXY } server { server_name b; set_real_ip_from 10.0.0.2; real_ip_header X-Client;", lost, `sources: ["10.0.0.1/32"], respond: {status: 403`},
		{"X-Real-IP without rules", "real_ip_header X-Real-IP", "set_real_ip_from 10.0.0.1; PROXY", kept, "trusted_sources:"},
		{"X-Forwarded-For with rules", "real_ip_header X-Forwarded-For", "set_real_ip_from 10.0.0.1; deny 10.1.0.0/16; PROXY", kept, "trusted_sources:"},
		{"a field of one location", "real_ip_header X-Client", "set_real_ip_from 10.0.0.1; location / { LINE PASS }", lost, ""},
		{"many header buffers", "large_client_header_buffers 8 8k", "PROXY", kept, "header_size: 65536"},
		{"many headers", "max_headers 500", "PROXY", kept, "header_fields: 500"},
		{"HTTP/3", "listen 443 quic reuseport", "listen [::]:443 quic; SECURE PROXY", kept, "http3: true"},
		{"HTTP/3 on one address", "listen 192.0.2.1:443 quic", "SECURE PROXY", kept, "http3: true"},
		{"HTTP/3 for the machine itself", "listen 127.0.0.1:443 quic", "SECURE PROXY", lost, "!http3: true"},
		{"HTTP/3 on another port", "listen 8443 quic", "SECURE PROXY", lost, "!http3: true"},
		{"HTTP/3 alone", "listen 443 quic", "PROXY } server { server_name a.example; SECURE PROXY", lost, "!http3: true"},
		{"HTTP/3 that is off", "listen 443 quic", "http3 off; SECURE PROXY", idle, "!http3: true"},
		{"Retry", "quic_retry on", "listen 443 quic; SECURE PROXY", idle, "http3: true"},
		{"Alt-Svc", `add_header Alt-Svc "h3=\":$server_port\"; ma=86400" always`, "listen 443 quic; SECURE PROXY", idle, "!Alt-Svc:"},
		{"Alt-Svc by a module", `more_set_headers "Alt-Svc: h3=\":443\""`, "listen 443 quic; SECURE PROXY", idle, "!Alt-Svc:"},
		{"Alt-Svc of another host", `add_header Alt-Svc "h3=\"b.example:443\""`, "SECURE PROXY", kept, "b.example:443"},
		{"no HTTP/2", "http2 off", "PROXY", kept, "http2: false"},
		{"no log", "access_log off", "PROXY", kept, "access_log: false"},
		{"a log for one location", "access_log off", "location / { access_log a.log; PASS }", kept, "!access_log:"},
		{"a name server", "resolver 10.0.0.2:8600 ns.example valid=2m ipv6=off", "location / { set $a app; proxy_pass http://$a; }", kept, "10.0.0.2:8600"},
		{"a name server that is not asked", "resolver 10.0.0.2", "location / { proxy_pass http://app; }", idle, "!resolvers"},
		{"a name server of an upstream", "resolver 10.0.0.2", "location / { proxy_pass http://u; } } upstream u { LINE server app resolve;", kept, "10.0.0.2:53"},
		{"servers in a file", "state /a", "PROXY } upstream u { LINE", lost, ""},
		{"a charset for servers", "charset utf-8", "PROXY", kept, "$1; charset=utf-8"},
		{"a charset for files and servers", "charset utf-8", "root /srv; location / { try_files $uri @a; } location @a { PASS }", kept, "$1; charset=utf-8"},
		{"a charset for a text", "charset utf-8", "return 200 a;", kept, "text/plain; charset=utf-8"},
		{"a charset for files", "charset koi8-r", "root /srv;", lost, ""},
		{"recoding", "charset utf-8", "source_charset koi8-r; PROXY", lost, "!charset="},
		{"pages as text", "text/plain html", "root /srv; types { LINE }", lost, "Content-Security-Policy: sandbox"},
		{"only pictures", "image/png png", "root /srv; location / { types { LINE } }", kept, "Content-Security-Policy: sandbox"},
		{"one more type", "text/javascript mjs", "root /srv; location / { include mime.types; types { LINE } }", kept, "!sandbox"},
		{"another type", "text/plain json", "root /srv; types { LINE }", lost, "!sandbox"},
		{"the type of a text", "text/calendar ics", "types { LINE } location = /a.ics { return 200 a; }", kept, "text/calendar"},
		{"files without extensions", "default_type application/json", "root /srv; location / { LINE }", kept, "default_type: application/json"},
		{"the type of an outer location", "default_type application/json", "root /srv; location / { LINE location /a { } return 404; }", kept, "default_type: application/json"},
		{"the type of a second location", "default_type text/html", "root /srv; location / { try_files $uri @b; } location @b { LINE try_files /page =404; }", lost, "!default_type: text"},
		{"the usual default type", "default_type application/octet-stream", "root /srv;", idle, ""},
		{"a listing for programs", "autoindex_format json", "root /srv; autoindex on;", lost, ""},
		{"no listing", "autoindex_format json", "root /srv;", idle, ""},
		{"named suites", "ssl_ciphers ECDHE-ECDSA-AES256-GCM-SHA384:DHE-RSA-AES128-SHA", "SECURE PROXY", kept, "[TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384]"},
		{"no handshake for unknown names", "ssl_reject_handshake on", "listen 443 ssl default_server; } server { server_name a.example; SECURE PROXY", kept, "strict_sni: true"},
		{"no handshake for one name", "ssl_reject_handshake on", "SECURE PROXY } server { listen 443 ssl; server_name a.example; LINE", lost, "!strict_sni: true"},
		{"rules for suites", "ssl_ciphers ECDHE-RSA-AES256-SHA:HIGH", "SECURE PROXY", kept, "!ciphers:"},
		{"a command for OpenSSL", "ssl_conf_command MinProtocol TLSv1.3", "SECURE PROXY", lost, ""},
		{"a key with a passphrase", "ssl_certificate_key parts/locked.txt", "listen 443 ssl; ssl_certificate a.crt; ssl_password_file p; PROXY", lost, ""},
		{"no intermediate CAs, and any issuer", "ssl_verify_depth 0", "SECURE ssl_verify_client optional_no_ca; ssl_client_certificate ca.crt; PROXY", lost, "! ignore_client_errors:"},
		{"any issuer", "ssl_verify_client optional_no_ca", "SECURE ssl_verify_client optional_no_ca; ssl_client_certificate ca.crt; PROXY", kept, "ignore_client_errors: [untrusted]"},
		{"no intermediate CAs", "ssl_verify_depth 0", "SECURE ssl_verify_client on; ssl_client_certificate ca.crt; PROXY", lost, "! client_ca:"},
		{"revocations without their CA", "ssl_crl /a.crl", "SECURE ssl_verify_client on; ssl_client_certificate missing.crt; PROXY", kept, "client_crl_files"},
		{"old TLS to servers", "proxy_ssl_protocols TLSv1", "location / { proxy_pass https://a; }", lost, ""},
		{"stream: ALPN", "ssl_alpn mqtt", "SECURE proxy_pass two;", kept, "alpn: [mqtt]"},
		{"stream: a dry run", "limit_conn open 1", "listen 25; limit_conn_dry_run on; proxy_pass two;", idle, "!client_limit"},
		{"stream: single datagrams", "proxy_requests 1", "listen 53 udp; proxy_pass two;", kept, "datagrams: {requests: 1}"},
		{"stream: no responses", "proxy_responses 0", "listen 514 udp; proxy_pass two;", kept, "datagrams: {responses: 0}"},
		{"stream: one response", "proxy_responses 1", "listen 53 udp; proxy_pass two;", kept, "datagrams: {responses: 1}"},
		{"stream: one server", "proxy_responses 0", "listen 514 udp; proxy_pass a:514;", kept, "datagrams: {responses: 0}"},
		{"stream: no datagrams", "proxy_responses 0", "listen 514; proxy_pass two;", idle, "!datagrams:"},
		{"stream: no number", "proxy_responses all", "listen 53 udp; proxy_pass two;", lost, "!datagrams:"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			frame, text := "http { proxy_cache_path /c keys_zone=a:1m;", caseParts.Replace(tt.rest)
			if strings.HasPrefix(tt.name, "stream:") {
				frame = "stream { limit_conn_zone $remote_addr zone=open:1m; upstream two { server a:1; server b:1; }"
			}
			if !strings.Contains(text, "LINE") {
				text = "LINE " + text
			}
			document, report := documentOf(t, frame+" server { "+strings.Replace(text, "LINE", tt.line+";", 1)+" } }")
			if !strings.Contains(report, tt.line+" "+string(tt.want)) {
				t.Errorf("%s is not reported as %q:\n%s", tt.line, tt.want, report)
			}
			part, absent := strings.CutPrefix(tt.document, "!")
			if strings.Contains(strings.Join(strings.Fields(document), " "), part) == absent {
				t.Errorf("the document does not match %q:\n%s", tt.document, document)
			}
			if _, err := config.Parse("document", []byte(document)); err != nil && !strings.Contains(document, "Not possible") {
				t.Errorf("nothing is lost, but the document is invalid: %v", err)
			}
		})
	}
}

func TestFieldsThatTheComparisonsWithNginxIgnore(t *testing.T) {
	const pass = " location / { proxy_pass http://192.0.2.9; }"
	checkConversions(t, []conversion{
		{name: "versions are hidden", server: "server_tokens off;" + pass, want: []string{"remove: [Server]"}},
		{name: "the server's name is passed", server: "server_tokens off; proxy_pass_header Server;" + pass, never: "remove:"},
		{name: "a host without its port", server: "listen 8080; proxy_set_header X-Forwarded-Host $host;" + pass, want: []string{`X-Forwarded-Host: "${host}"`}},
		// nginx then sends a length only if the whole body happens to be there.
		{name: "streamed uploads", server: "proxy_request_buffering off; proxy_http_version 1.1;" + pass, never: "add_content_length"},
		{name: "a field of the server", server: "add_header X-From $upstream_addr always;" + pass, never: "failure_headers", note: "the variables of servers are empty"},
		{name: "the index of a subdirectory", server: `root /srv; location ~ \.html$ { expires -1; }`, note: "gets its index file without the header fields"},
		{name: "a host at the usual port", server: "proxy_set_header X-Forwarded-Host $host;" + pass, never: "X-Forwarded-Host:"},
	})
}

func TestHeaderChangesOfAnErrorLocation(t *testing.T) {
	for _, intercept := range []string{"on", "off"} { // The servers become an error pool, or backups.
		with := func(line string) string {
			return "location / { proxy_pass http://192.0.2.8; proxy_set_header X-A 1; proxy_intercept_errors " + intercept +
				"; error_page 502 = @b; } location @b { proxy_pass http://192.0.2.9; " + line + " }"
		}
		checkConversions(t, []conversion{
			{name: "the same", server: with("proxy_set_header x-a 1; proxy_set_header X-Real-IP $remote_addr;")},
			{name: "none", server: with(""), note: "get this X-A too"},
			{name: "another value", server: with("proxy_set_header X-A 2;"), lost: "copy this line there"},
			{name: "a removed password", server: with(`proxy_set_header Authorization "";`), lost: "copy this line there"},
			{name: "a field of the response", server: with("add_header X-Spare 1;"), lost: "copy this line there"},
		})
	}
}

func TestAMissingAliasWithAnExtensionMayBeAFileOrADirectory(t *testing.T) {
	checkConversions(t, []conversion{{
		name: "its neighbors stay private", server: "location /a.example { alias /missing/a.example; }",
		want: []string{"path_exact: /a.example, files: {root: /missing}", "path: /a.example, files: {root: /missing/a.example}", `.*", respond: {status: 404`},
	}})
}

// The listener's fields apply before a route is chosen, so they reach the clients of all hosts.
func TestHSTSOfOneSiteStaysOutOfTheListenersFailureHeaders(t *testing.T) {
	const hsts = "add_header Strict-Transport-Security max-age=60 always; "
	for other, shared := range map[string]bool{"": false, hsts: true} {
		document, _ := documentOf(t, caseParts.Replace("http { server { server_name a.example; "+hsts+"location /a { PASS } location /b { PASS } PROXY }"+
			" server { server_name b.example; add_header X-B 1 always; "+other+"PROXY } }"))
		if got := strings.Contains(document, "\n    failure_headers: {Strict"); got != shared {
			t.Errorf("the listener has HSTS: %v, want %v\n%s", got, shared, document)
		}
	}
}
