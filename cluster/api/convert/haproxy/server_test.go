package haproxy

import "testing"

func TestServersAndBindsMeanWhatTheyMeanToHAProxy(t *testing.T) {
	const own = "default_backend own\nbackend own\n"
	const sticky = own + "cookie S insert\nserver s 192.0.2.8:80 cookie one"
	const secure = "server s 192.0.2.8:443 ssl verify none"
	checkWays(t, []way{
		{name: "no cookie leads to a disabled server", rules: sticky + "\nserver t 192.0.2.9:80 cookie two disabled", has: "name: two-disabled"},
		{name: "clients stay with a server that is down", rules: sticky + " check\noption persist", lost: "get another one"},
		{name: "no server can be down", rules: sticky + "\noption persist"},
		{name: "one server of two redirects", rules: own + "server s 192.0.2.8:80\nserver t 192.0.2.9:80 redir http://a.example", lost: "or for none"},
		{name: "spares redirect", rules: "use_backend far if { nbsrv(rest) eq 0 }\nbackend far\nserver t 192.0.2.9:80 redir http://a.example", lost: "write backup"},
		{name: "servers of no backend", rules: "use_backend a if { nbsrv(none) lt 1 }", lost: "there is no backend none"},
		{name: "one server in clear", rules: own + secure + "\nserver t 192.0.2.9:80", has: `"192.0.2.9:80", weight: 1, connection: {}}`},
		{name: "a name for each server", rules: own + secure + " sni str(s.example)\nserver t 192.0.2.9:443 ssl verify none sni str(t.example)", has: "server_name: t.example"},
		{name: "one server is verified", rules: own + secure + "\nserver t 192.0.2.9:443 ssl ca-file @system-ca", has: "connection: {tls: {}}"},
		{name: "alpn is for TLS alone", rules: own + "default-server alpn h2\n" + secure + "\nserver t 192.0.2.9:80", has: "connection: {}"},
		{name: "a template with a header", rules: own + secure + "\nserver-template t 3 t.internal:80 send-proxy", has: "connection: {send_proxy: v1}"},
		{name: "spares keep their TLS", rules: "use_backend far if { nbsrv(rest) eq 0 }\nbackend far\n" + secure, has: "connection: {tls: {insecure_skip_verify: true}}"},
		{name: "two ways to one address", rules: own + secure + "\nserver t 192.0.2.8:443", lost: "one server at an address"},
		{name: "TLS for one check", rules: own + "server s 192.0.2.8:80 check\nserver t 192.0.2.9:80 check check-ssl", lost: "TLS of their own"},
		{name: "a header for each check", rules: own + secure + " check send-proxy check-send-proxy", has: "send_proxy: v1"},
		{name: "a header at another port", rules: own + secure + " check port 81 send-proxy check-send-proxy", lost: "a check has a PROXY header"},
		{name: "a check in clear", rules: own + secure + " check no-check-ssl", lost: "the TLS of its server"},
		{name: "an exception from backups", rules: own + "default-server backup\nserver s 192.0.2.8:80 no-backup", has: `"192.0.2.8:80", weight: 1}`},
		{name: "HTTP/2 with a header", rules: own + secure + " alpn h2 send-proxy", lost: "by HTTP/1.1"},
		{name: "protocols for bytes", rules: "listen bytes\nmode tcp\nbind :81\n" + secure + " alpn mqtt", has: "alpn: [mqtt]"},
		{name: "a method in lower case", rules: own + "option httpchk get /up\nserver s 192.0.2.8:80 check", has: `send: "get /up HTTP/1.0`},
		{name: "a bind with a name", rules: "bind lb.example:81", has: "port: 81"},
		{name: "an address with a mistake", rules: "bind 192.0.2.300:81", lost: "is no address"},
	})
}
