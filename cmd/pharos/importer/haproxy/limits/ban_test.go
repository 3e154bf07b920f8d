package limits_test

import (
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy/haproxytest"
)

func TestBans(t *testing.T) {
	const (
		table   = "stick-table type ip size 1k expire 10m store gpc0,gpt0,conn_cur,conn_rate(3s),http_req_rate(10s),http_err_rate(10s)\n"
		start   = table + "tcp-request connection track-sc0 src\nacl fast src_http_req_rate(web) gt 30\nacl flag src_inc_gpc0(web) gt 0\n"
		refuses = "tcp-request connection reject if { src_get_gpc0(web) gt 0 }\n"
		raises  = "http-request deny if fast flag\n"
		banned  = "client_limit: {rate: 3, burst: 30, ban: 10m, refusal_status: 403}"
		limited = "client_limit: {rate: 3, burst: 30, refusal_status: 403}"
		behind  = "backend c\nserver s 192.0.2.4:80\ntcp-request content reject if { src_http_req_rate(web) gt 30 } { src_inc_gpc0(web) }\n"
	)
	arrays := strings.Replace(start, "gpc0,gpt0", "gpc(2),gpt(1)", 1)
	haproxytest.CheckCases(t, []haproxytest.Case{
		{Name: "a sample raises the counter", Rules: start + refuses + raises, Has: banned, Note: "the ban is part of the limit", Goes: map[string]string{"h/": "rest"}},
		{Name: "an action raises it", Rules: start + "http-request sc-inc-gpc0(0) if fast\nhttp-request deny deny_status 503 if { sc_get_gpc0(0) ge 1 }", Has: "ban: 10m, refusal_status: 503}"},
		{Name: "an action sets a tag", Rules: start + "http-request sc-set-gpt0(0) 1 if fast\ntcp-request connection reject if { sc0_get_gpt0 eq 1 }", Has: "{rate: 3, burst: 30, ban: 10m}"},
		{Name: "entries do not expire", Rules: strings.Replace(start, "expire 10m ", "", 1) + refuses + raises, Has: "ban: 168h"},
		{Name: "errors are counted", Rules: start + refuses + "http-request deny if { sc0_http_err_rate gt 5 } flag", Has: `status: ["400-499"], ban: 10m`},
		{Name: "some networks are left out", Rules: start + refuses + "http-request deny if !{ src 10.0.0.0/8 } fast flag", Has: "ban: 10m"},
		{Name: "the only backend raises it", Rules: start + refuses + "default_backend c\n" + behind, Has: ", rate: 3, burst: 30, ban: 10m}]"},
		{Name: "two frontends share the table", Rules: start + refuses + raises + "frontend two\nbind :81\ndefault_backend a\n" + strings.Replace(start[len(table):], "src\n", "src table web\n", 1) + refuses + raises, Has: banned},
		{Name: "a backend refuses the client", Rules: start + refuses + "use_backend c if fast flag\nbackend c\nhttp-request deny", Has: banned},
		{Name: "a backend refuses banned clients", Rules: start + raises + "use_backend c if { sc0_get_gpc0 gt 0 }\nbackend c\nhttp-request deny", Has: banned},
		{Name: "the backend has the status", Rules: start + "http-request sc-inc-gpc0(0) if fast\nuse_backend c if { sc0_get_gpc0 gt 0 }\nbackend c\nhttp-request deny", Has: banned},
		{Name: "banned clients still reach a backend", Rules: start + raises + "use_backend a if { path /a }\nuse_backend c if { sc0_get_gpc0 gt 0 }\nbackend c\nhttp-request deny", Lost: "cannot match on sc0_get_gpc0"},
		{Name: "a rate or a path raises it", Rules: start + refuses + "http-request sc-inc-gpc0(0) if fast || { path /trap }", Lost: "also bans for another reason"},
		{Name: "a tag in an array", Rules: arrays + "http-request sc-set-gpt(0,0) 1 if fast\nhttp-request deny if { sc_get_gpt(0,0) eq 1 }", Has: banned},
		{Name: "a counter in an array", Rules: arrays + "http-request sc-inc-gpc(1,0) if fast\nhttp-request deny if { src_get_gpc(1) gt 0 }", Has: banned},
		{Name: "another element of the array", Rules: arrays + "http-request sc-inc-gpc(1,0) if fast\nhttp-request deny if { src_get_gpc(0) gt 0 }", Lost: "cannot match on src_get_gpc0"},
		{Name: "a rate or open connections raise it", Rules: start + refuses + "http-request sc-inc-gpc0(0) if fast || { src_conn_cur gt 4 }", Has: "ban: 10m", Lost: "only some limits of line"},
		{Name: "nothing reads the counter", Rules: start + raises, Has: limited},
		{Name: "nothing reads what an action raises", Rules: start + "http-request sc-inc-gpc0(0) if fast", Has: "pool: rest\n    underscores: keep\n    limits: {header_line: 16384}\n    unreachable_status"},

		{Name: "one of several backends raises it", Rules: start + refuses + "use_backend c if { path /c }\n" + behind, Has: "ban: 10m", Lost: "applies only to the requests that its limit covers"},
		{Name: "another frontend only reads it", Rules: start + refuses + raises + "frontend two\nbind :81\ndefault_backend a\n" + refuses, Has: banned, Lost: "applies only to the requests that its limit covers"},
		{Name: "one path raises it", Rules: start + refuses + "http-request deny if { path /a } fast flag", Has: "ban: 10m", Lost: "applies only to the requests that its limit covers"},
		{Name: "a trap raises it as well", Rules: start + refuses + raises + "http-request sc-inc-gpc0(0) if { path /trap }", Has: "pool: rest, ban: 10m", Note: "routes with ban replace"},
		{Name: "a trap refuses its request", Rules: start + "http-request sc-set-gpt0(0) 1 if { path /trap }\nhttp-request deny deny_status 404 if { sc0_get_gpt0 eq 1 }", Has: "ban: 10m", Goes: map[string]string{"h/": "rest", "h/trap": "404"}},
		{Name: "a trap behind the refusal", Rules: start + "http-request deny if { sc0_get_gpt0 eq 1 }\nhttp-request sc-set-gpt0(0) 1 if { path /trap }", Has: "ban: 10m", Goes: map[string]string{"h/trap": "rest"}},
		{Name: "a trap raises it by a sample", Rules: start + refuses + "http-request deny if { path /trap } flag", Has: "ban: 10m", Goes: map[string]string{"h/": "rest", "h/trap": "403"}},
		{Name: "a trap spares who is not tracked", Rules: table + "http-request track-sc0 src unless { src 0.0.0.0/0 }\nhttp-request deny if { path /trap } { sc0_inc_gpc0 gt 0 }\n" + refuses, Has: "ban: 10m", Goes: map[string]string{"h/trap": "rest"}},
		{Name: "only another frontend refuses after a trap", Rules: start + "http-request sc-inc-gpc0(0) if { path /trap }\nfrontend two\nbind :81\ndefault_backend a\n" + refuses, Lost: "cannot match on src_get_gpc0"},
		{
			Name: "a trap that cannot be converted", Rules: start + refuses + "http-request sc-inc-gpc0(0) if { cpu_calls gt 1 }",
			Lost: "cpu_calls",
		},
		{Name: "a response raises it as well", Rules: start + refuses + raises + "http-response sc-inc-gpc0(0) if { status 401 }", Has: banned, Lost: "the ban in line 18 is not converted"},
		{Name: "open connections raise it", Rules: start + refuses + "http-request deny if { src_conn_cur gt 4 } flag", Has: "{connections: 4}", Lost: "Pharos bans only for a request rate per address"},
		{Name: "new connections raise it", Rules: start + refuses + "tcp-request connection reject if { src_conn_rate gt 9 } flag", Has: "connection_burst: 9}", Lost: "Pharos bans only for a request rate per address"},
		{Name: "it is read before the tracking", Rules: "tcp-request connection reject if { sc0_get_gpc0 gt 0 }\n" + start + raises, Has: limited, Lost: "cannot match on sc0_get_gpc0"},
		{Name: "it is raised for each request", Rules: start + refuses + "http-request deny if flag fast", Lost: "cannot match on src_inc_gpc0"},
		{Name: "it is raised for the others", Rules: start + refuses + "http-request deny if fast || flag", Lost: "cannot match on src_inc_gpc0"},
		{Name: "the ban comes at the fifth time", Rules: start + strings.Replace(refuses, "gt 0", "gt 4", 1) + raises, Has: limited, Lost: "cannot match on src_get_gpc0"},
		{Name: "banned clients get another backend", Rules: start + refuses + raises + "use_backend a if { src_get_gpc0 gt 0 }", Lost: "cannot match on src_get_gpc0"},
		{Name: "the counter belongs to a field", Rules: table + "http-request track-sc0 hdr(x-key)\nhttp-request deny if { sc0_get_gpc0 gt 0 }\nhttp-request sc-inc-gpc0(0) if { sc0_http_req_rate gt 9 }", Lost: "cannot match on sc0_get_gpc0"},
	})
	haproxytest.CheckConversion(t, "listen db\nbind :5432\nserver s 192.0.2.1:5432\n"+table+"tcp-request connection track-sc0 src\ntcp-request connection reject if { sc0_get_gpc0 gt 0 }\n"+
		"tcp-request connection sc-inc-gpc0(0) if { sc0_conn_rate gt 9 }\n", "client_limit: {rate: 3, burst: 9, ban: 10m}", "")
}
