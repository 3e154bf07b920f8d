//test:norace
package report_test

import (
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/haproxytest"
)

func TestTheReportSaysWhatALineReallyDoes(t *testing.T) {
	const own = "default_backend own\nbackend own\nserver s 192.0.2.8:80 maxconn 5\n"
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "no such rate", Rules: "rate-limit sessions 0", Note: "0 means no limit"},
		{Name: "a relay for syslog", Rules: "log-forward logs\ndgram-bind :514", Lost: "write a udp or tcp listener"},
		{Name: "the Data Plane API", Rules: "program api\ncommand /usr/bin/dataplaneapi --port 5555", Note: "only manages HAProxy"},
		{Name: "another program", Rules: "program agent\ncommand /usr/bin/agent", Lost: "as a service of its own"},
		{Name: "no shared connections", Rules: own + "http-reuse never", Lost: "clients share idle server connections"},
		{Name: "shared connections", Rules: own + "http-reuse safe", Note: "except those with an NTLM or Negotiate login"},
		{Name: "a marked packet", Rules: "http-response set-tos 8", Lost: "does not mark packets"},
		{Name: "a priority in a queue", Rules: own + "http-request set-priority-class int(1)", Lost: "has no priorities"},
		{Name: "a priority without a queue", Rules: "http-request set-priority-class int(1)", Note: "no request waits"},
		{Name: "a normalised path", Rules: "http-request normalize-uri path-strip-dot", Note: "as the client has sent them"},
		{Name: "a rule that is not needed", Rules: "http-request disable-l7-retry", Note: "safe to send twice"},
		{Name: "an address in another header", Rules: "http-request set-src hdr(x-real-ip) if { src 10.0.0.1 }", Has: "client_address_header: x-real-ip"},
		{Name: "an address before the last", Rules: "http-request set-src hdr(x-forwarded-for,-2)", Lost: "only from the end of a header"},
		{Name: "addresses in two headers", Rules: "http-request set-src hdr(x-real-ip) if { src 10.0.0.1 }\nhttp-request set-src hdr(x-client) if { src 10.0.0.2 }", Lost: "only one header"},
		{Name: "invalid requests", Rules: "option accept-invalid-http-request", Has: "utf8_targets: true"},
		{Name: "capital letters", Rules: own + "option h1-case-adjust-bogus-server\nglobal\nh1-case-adjust host Host", Has: "title_case: true"},
		{Name: "compressed requests", Rules: "compression direction both", Lost: "only responses"},
		{Name: "several lines for compression", Rules: "compression algo deflate\ncompression type text/css\ncompression type text/html", Has: `text/css`, Note: "in place of deflate"},
		{Name: "no page for a refusal", Rules: "errorfile 403 /dev/null\nhttp-request deny if { path /a }", Has: "respond: {status: 403, close: true}"},
		{Name: "no page for a refusal with a field", Rules: "errorfile 403 /dev/null\nhttp-request deny hdr X-A 1 if { path /a }", Has: "close: true"},
		{Name: "no page for a slow client", Rules: "errorfile 408 /dev/null", Note: "its own answer"},
		{Name: "no page for servers that fail", Rules: "errorfile 503 /dev/null", Lost: "HAProxy closes the connection"},
		{Name: "no page in place of a response", Rules: "errorfile 403 /dev/null\nhttp-response deny deny_status 403 if { status 404 }", Lost: "cannot close the connection"},
		{Name: "a server name has no port", Rules: "http-request set-header X-A %[ssl_fc_sni]", Has: `X-A: "${host}"`},
		{Name: "a new Host in lower case", Rules: "http-request set-header Host b.example\nhttp-request set-header X-A %[hdr(host),lower]", Has: "X-A: b.example"},
		{Name: "only HTTP/2", Rules: "bind :81 proto h2", Note: "also accepts HTTP/1.1"},
		{Name: "a backend's line in a frontend", Rules: "stick on src", Note: "also ignores this line in a frontend"},
		{Name: "a frontend's line in a backend", Rules: own + "rate-limit sessions 5", Note: "also ignores this line in a backend"},
	})
}

func TestRulesThatReplaceAResponse(t *testing.T) {
	const page = "http-response return status 404 content-type text/plain string gone "
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "by a named condition", Rules: "acl gone status 404\n" + page + "if gone", Has: "status: [404]"},
		{Name: "for some clients", Rules: page + "if { src 10.0.0.0/8 } { status 404 }", Has: "10.0.0.0/8"},
		{Name: "for all other statuses", Rules: page + "if ! { status 404 }", Lost: "only the statuses 400 to 599"},
		{Name: "with another status", Rules: page + "if { status 403 }", Has: "new_status: 404"},
		{Name: "twice for one status", Rules: page + "if { status 404 }\nhttp-response deny deny_status 404 if { status 404 }", Has: "gone"},
		{Name: "by a redirect", Rules: "http-response redirect location /login code 303 if { status 401 }", Has: "new_status: 303, headers: {Location: /login}"},
		{Name: "by a redirect with a cookie", Rules: "http-response redirect location /login clear-cookie A= if { status 401 }", Lost: "only to a fixed location"},
		{Name: "by the standard page", Rules: "http-response return status 500 default-errorfiles if { status 500 }", Has: "500 Internal Server Error"},
		{Name: "by a header", Rules: "http-response deny if { res.hdr(x-a) -m found }", Lost: "based only on its status"},
	})
}

func TestTheReportNamesOptionsWithoutEffect(t *testing.T) {
	const backend = "use_backend c\nbackend c\n"
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "of a bind", Rules: "bind :81 accept-proxy maxconn 9 mss 1200", Note: "in front of Pharos; the import leaves out maxconn, mss, so"},
		{Name: "of a server", Rules: backend + "server s 192.0.2.1:443 ssl verify none ssl-min-ver TLSv1.3", Note: "leaves out ssl-min-ver"},
		{Name: "of a check", Rules: backend + "option httpchk\nhttp-check send-state\nserver s 192.0.2.1:80 check", Note: "leaves out send-state"},
		{Name: "of a resolver", Rules: backend + "server s app:80 resolvers r\nresolvers r\nresolve_retries 3", Note: "has its own rule"},
	})
}
