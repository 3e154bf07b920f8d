package limits_test

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/haproxytest"
)

func TestWhatIsCounted(t *testing.T) {
	const (
		table   = "stick-table type ip size 1k store gpc0,gpt0,conn_cur,http_req_rate(10s)\n"
		track   = "http-request track-sc0 src"
		deny    = "\nhttp-request deny if { src_http_req_rate gt 30 }"
		byField = "http-request track-sc0 hdr(k) if { hdr(k) -m found }\n"
		banned  = "\nhttp-request deny if { sc0_get_gpc0 gt 0 }"
		exceeds = " if { sc_http_req_rate(0) gt 30 }"
		limit   = "\nhttp-request deny" + exceeds

		opened   = "stick-table type ip size 1k store conn_rate(3s),sess_rate(3s),conn_cur\n"
		connects = "tcp-request connection track-sc0 src"
		reject   = "\ntcp-request connection reject if { sc0_conn_rate gt 9 }"
	)
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "a counter that stays 0", Rules: table + track + banned + "\ntcp-request connection reject if { src_get_gpt0 eq 1 }", Goes: map[string]string{"h/": "rest"}},
		{Name: "an action raises it", Rules: table + track + banned + "\nhttp-request sc-inc-gpc0(0) if { path /trap }", Has: "ban: 168h"},
		{Name: "a sample raises it", Rules: table + track + banned + "\nacl flag src_inc_gpc0 gt 0\nhttp-request deny if { path /trap } flag", Has: "ban: 168h"},
		{Name: "no rule names that sample", Rules: table + track + banned + "\nacl flag src_inc_gpc0 gt 0", Goes: map[string]string{"h/": "rest"}},
		{Name: "the status of deny", Rules: table + track + limit, Has: "{rate: 3, burst: 30, refusal_status: 403}"},
		{Name: "the last forwarded address", Rules: table + "http-request track-sc0 req.hdr_ip(X-Forwarded-For,-1)" + limit, Has: "key: header_address\n      name: X-Forwarded-For"},
		{Name: "the last forwarded value", Rules: table + "http-request track-sc0 hdr(x-forwarded-for)" + limit, Has: "key: header_address"},
		{Name: "the first forwarded address", Rules: table + "http-request track-sc0 hdr_ip(x-forwarded-for,1)" + limit, Lost: "but not by hdr_ip"},
		{Name: "a field, or else the address", Rules: table + byField + track + " if !{ hdr(k) -m found }" + limit, Has: "client_limit: {key: header, name: k, rate: 3"},
		{Name: "a field, or else some addresses", Rules: table + byField + track + " if { path /a }" + limit, Lost: "several directives"},
		{Name: "all clients in a table for IPv6", Rules: strings.Replace(table, "ip", "ipv6", 1) + "http-request track-sc0 int(1)" + limit, Has: "key: all, rate: 3"},
		{Name: "a parameter", Rules: table + "http-request track-sc0 url_param(token)" + limit, Has: "key: query, name: token"},
		{Name: "the usual status", Rules: table + track + "\nhttp-request deny deny_status 429" + exceeds, Has: "{rate: 3, burst: 30}"},
		{Name: "an answer of its own", Rules: table + track + "\nhttp-request return status 503 content-type text/plain string wait" + exceeds, Has: "refusal_status: 503}", Note: "with the listener's error page, not with the body or the headers of this rule"},
		{Name: "a status that asks for a password", Rules: table + track + "\nhttp-request deny deny_status 401" + exceeds, Has: "{rate: 3, burst: 30}", Note: "get status 429"},
		{Name: "networks are allowed before", Rules: table + track + "\nhttp-request allow if { src 10.0.0.0/8 }" + limit, Has: `refusal_status: 403, exempt: ["10.0.0.0/8"]}`},
		{Name: "networks are not tracked", Rules: table + "tcp-request connection accept if { src 10.0.0.0/8 }\n" + connects + limit, Has: `403, exempt: ["10.0.0.0/8"]}`},
		{Name: "such networks and others", Rules: table + "tcp-request connection accept if { src 10.0.0.0/8 }\n" + connects + deny + " !{ src 11.0.0.0/8 }", Has: `exempt: ["10.0.0.0/8", "11.0.0.0/8"]}`},
		{Name: "such networks at a route", Rules: table + "tcp-request connection accept if { src 10.0.0.0/8 }\n" + connects + limit +
			" { path /a }", Has: `sources: ["10.0.0.0/8"], pool: rest, limits: []}`},
		{Name: "the limit comes before the tracking", Rules: table + limit + "\n" + track, Has: "keep\n    limits: {header_line: 16384}\n    unreachable_status", Note: "it limits no client"},
		{Name: "connections come before requests", Rules: opened + track + reject, Has: "keep\n    limits: {header_line: 16384}\n    unreachable_status", Note: "it limits no client"},
		{Name: "a monitor is answered before", Rules: table + track + limit + "\nmonitor-uri /up", Has: "burst: 30", Note: "add monitoring systems to exempt"},
		{Name: "by a field", Rules: table + "http-request track-sc0 hdr(x-key)" + limit, Has: "name: x-key, without_key: unlimited, rate"},
		{Name: "by a field, or else by the address", Rules: table + "http-request track-sc0 hdr(x-key)\n" + track + limit, Has: "name: x-key, rate"},
		{Name: "equal rates by a field and by the address", Rules: table + "http-request track-sc1 hdr(x-key)\n" + track + limit + "\nhttp-request deny if { sc1_http_req_rate gt 30 }", Has: ", key: header, name: x-key"},
		{Name: "networks are allowed later", Rules: table + track + limit + "\nhttp-request allow if { src 10.0.0.0/8 }", Has: "refusal_status: 403}"},
		{
			Name: "a path is allowed before", Rules: table + track + "\nhttp-request allow if { path /up }" + limit,
			Has: "path_exact: /up, pool: rest, limits: []}\n      - {name: rest-2, pool: rest, limits: [",
		},
		{Name: "new connections of networks that are allowed", Rules: opened + connects + "\nhttp-request allow if { src 10.0.0.0/8 }\nhttp-request deny if { sc0_conn_rate gt 9 }", Has: "connection_burst: 9, exempt: ["},
		{Name: "a peer may raise it", Rules: strings.Replace(table, "store", "peers all store", 1) + track + banned, Lost: "cannot match on sc0_get_gpc0"},
		{Name: "0 needs a client that is tracked", Rules: table + "http-request deny if { sc0_get_gpc0 eq 0 }", Lost: "cannot match on sc0_get_gpc0"},
		{Name: "networks of IPv6", Rules: table + track + ",ipmask(32,56)" + limit, Has: "ipv6_prefix: 56"},
		{Name: "single addresses of IPv6", Rules: strings.Replace(table, "ip", "ipv6", 1) + track + limit, Has: "ipv6_prefix: 128"},
		{Name: "a table for IPv4 alone", Rules: "bind :::80\n" + table + track + limit, Has: `exempt: ["::/0"]`},
		{Name: "such a table for a route", Rules: "bind [::]:80\n" + table + track + limit + " { path /a }", Has: `sources: ["0.0.0.0/0"]`},
		{Name: "each request that is tracked counts as a connection", Rules: opened + track + "\nhttp-request deny if { sc0_conn_rate gt 9 }", Has: "{rate: 3, burst: 9, refusal_status: 403}"},
		{Name: "such requests keep connections out", Rules: opened + track + strings.Replace(reject, "sc0_", "src_", 1), Lost: "set client_limit.connection_rate"},
		{Name: "such requests are no sessions", Rules: opened + track + "\nhttp-request deny if { sc0_sess_rate gt 9 }", Note: "HAProxy limits no client by it", Goes: map[string]string{"h/": "rest"}},
		{Name: "another frontend counts the sessions", Rules: opened + track + "\nhttp-request deny if { sc0_sess_rate gt 9 }\nfrontend other\nbind :81\ndefault_backend a\n" + connects + " table web", Lost: "set client_limit.connection_rate"},
		{Name: "new connections", Rules: opened + connects + reject, Has: "{connection_rate: 3, connection_burst: 9}"},
		{Name: "new connections of the proxy in front", Rules: "bind :81 accept-proxy\n" + opened + connects + reject, Lost: "connections of the proxy in front"},
		{Name: "the stricter of two limits comes first", Rules: opened + connects + reject + strings.Replace(reject, "gt 9", "gt 30", 1), Has: "{connection_rate: 3, connection_burst: 9}"},
		{Name: "the stricter of two limits comes last", Rules: opened + connects + strings.Replace(reject, "gt 9", "gt 30", 1) + reject, Has: "{connection_rate: 3, connection_burst: 9}"},
		{Name: "new connections of its clients", Rules: "bind :81 accept-proxy\n" + opened + strings.ReplaceAll(connects+reject, "connection", "session"), Has: "{connection_rate: 3, connection_burst: 9"},
		{Name: "new and open connections", Rules: opened + connects + reject + " || { src_conn_cur gt 4 }", Has: "{connections: 4, connection_rate: 3, connection_burst: 9}"},
		{Name: "new connections of most networks", Rules: opened + connects + "\nhttp-request deny if { sc0_conn_rate gt 9 } !{ src 10.0.0.0/8 }", Has: "connection_burst: 9, exempt: ["},
		{Name: "new connections for one path", Rules: opened + connects + "\nhttp-request deny if { sc0_conn_rate gt 9 } { path /a }", Lost: "set client_limit.connection_rate"},
		{Name: "a limit or a path", Rules: table + track + limit + " || { src_conn_cur gt 4 } || { path /a }", Has: "connections: 4}", Goes: map[string]string{"h/a": "403", "h/b": "rest"}},
		{Name: "two limits at once", Rules: table + track + limit + " { src_conn_cur gt 4 }", Lost: "write a separate rule for each limit that refuses the clients that exceed it"},
		{Name: "a backend that holds clients", Rules: table + track + "\nuse_backend slow" + exceeds + "\nbackend slow\ntimeout tarpit 9s\nhttp-request tarpit", Has: "client_limit: {rate: 3, burst: 30, refusal_status: 500}"},
		{Name: "a table of another file", Rules: track + " table other\nhttp-request deny if { sc0_conn_cnt gt 9 }", Lost: "cannot match on sc0_conn_cnt"},
		{Name: "a number with a leading zero", Rules: table + track + "\nhttp-request deny if { sc_http_req_rate(00) gt 9 }", Lost: "no directive tracks clients"},
		{Name: "a track-sc with a leading zero", Rules: table + "http-request track-sc00 src" + limit, Lost: "no directive tracks clients"},
		{Name: "only the rates of an array", Rules: "stick-table type ip size 1k store gpc_rate(2,9s)\n" + track + "\nhttp-request sc-inc-gpc(0,0)\nhttp-request deny if { sc_gpc_rate(0,0) gt 1 }", Lost: "cannot match on sc_gpc_rate"},
		{Name: "counters from the environment", Rules: "stick-table type ip size 1k store \"$UNSET\"\n" + track + "\nhttp-request deny if { sc0_conn_cur gt 4 }", Has: "connections: 4}", Lost: "UNSET"},
		{Name: "a counter without its number", Rules: table + track + "\nhttp-request deny if { sc_http_req_rate(10s) gt 9 }", Lost: "no directive tracks clients"},
		{Name: "an earlier backend takes some", Rules: table + track + "\nuse_backend a if { path /a }\nuse_backend slow" + exceeds + "\nbackend slow", Has: "burst: 30", Lost: "HAProxy also counts the requests"},
		{Name: "allowed before a refusing backend", Rules: table + "http-request allow if { src 10.0.0.0/8 }\n" + track + "\nuse_backend slow" + exceeds + "\nbackend slow", Lost: "without passing a track-sc"},
		{Name: "allowed before the only backend", Rules: table + "http-request allow if { src 10.0.0.0/8 }\n" + track + "\ndefault_backend own\nbackend own" + limit, Lost: "no directive tracks clients"},
		{Name: "tracked behind the only backend", Rules: table + "http-response track-sc0 src\ndefault_backend own\nbackend own" + limit, Lost: "no directive tracks clients"},
		{Name: "a backend with servers", Rules: table + track + "\nuse_backend a" + exceeds, Lost: "this backend does not refuse all"},
		{Name: "a converter looks into the table", Rules: table + track + "\nhttp-request deny if { src,table_http_req_rate(web) gt 30 }", Has: "burst: 30"},
		{Name: "all but those below the limit", Rules: table + track + "\nhttp-request deny unless { sc_http_req_rate(0) le 30 }", Has: "burst: 30"},
		{Name: "networks of IPv4", Rules: table + track + ",ipmask(24,56)" + limit, Lost: "but not by src,ipmask(24,56)"},
		{Name: "by the address", Rules: table + track + deny, Has: "burst: 30"},
		{Name: "those that are counted are refused", Rules: table + track + " if { path /a }" + deny + " { path /a }", Has: "burst: 30"},
		{Name: "others are refused too", Rules: table + track + " if { path /a }" + deny, Lost: "a limit can refuse only the requests that it counts"},
	})
	if document, _ := haproxytest.CheckConversion(t, "listen web\nmode http\nbind :80\nserver s 192.0.2.1:80\n"+table+deny, "", ""); strings.Contains(document, "burst") {
		t.Errorf("clients are limited, though nothing counts them:\n%s", document)
	}
}
