package haproxy

import "testing"

func TestLessUsualSpellings(t *testing.T) {
	checkWays(t, []way{
		{
			name: "a prefix is taken away in any case", rules: "http-request set-path %[path,regsub(^/old/,/new/,gi)] if { path_beg /old/ }",
			goes: map[string]string{"h/old/old/x": "rest /new/old/x", "h/OLD/x": "rest"},
		},
		{name: "the condition leaves the case open", rules: "http-request set-path %[path,regsub(^/old/,/new/,i)]", lost: "in any case"},
		{name: "each of several places is replaced", rules: "http-request set-path %[path,regsub(old,new,g)]", lost: "cannot be changed"},
		{name: "settings of sockets and of the process", rules: "backlog 4096\nglobal\nstrict-limits\nfd-hard-limit 5000"},
		{
			name: "a limit that answers by return", has: "burst: 30",
			rules: "stick-table type ip size 1k store http_req_rate(10s)\nhttp-request track-sc0 src\nhttp-request return status 429 if { sc_http_req_rate(0) gt 30 }",
		},
		{
			name:  "ports of a frontend for bytes",
			rules: "frontend raw\nmode tcp\nbind :5001-5002\nuse_backend one if { dst_port 5001 }\nuse_backend two if { dst_port 5002 }\nbackend one\nmode tcp\nserver s 192.0.2.8:1\nbackend two\nmode tcp\nserver s 192.0.2.9:1",
			has:   "port: 5002\n    protocol: tcp\n    pool: two",
		},
		{name: "a timeout for some requests", rules: "http-request set-timeout server 10m if { path_beg /export }", lost: "a pool of its own"},
		{name: "a timeout for all requests of a backend", rules: "default_backend own\nbackend own\ntimeout server 5s\nhttp-request set-timeout server 10m\nserver s 192.0.2.9:80", has: "response: 10m"},
		{
			name: "a timeout that some requests go past", has: "response: 5s", lost: "a pool of its own",
			rules: "default_backend own\nbackend own\ntimeout server 5s\nhttp-request allow if { path /a }\nhttp-request set-timeout server 10m\nserver s 192.0.2.9:80",
		},
		{name: "answers from a cache", rules: "http-request cache-use small", lost: "has no max-age"},
		{name: "responses for a cache", rules: "http-response cache-store small", lost: "has no max-age"},
		{name: "the section of a cache", rules: "cache small\ntotal-max-size 4", lost: "has no max-age"},
		{name: "a limit for all clients together", rules: "rate-limit sessions 100", lost: "max_requests"},
		{name: "a client that may reach a server that is down", rules: "force-persist if { src 192.0.2.7 }", lost: "without a health check"},
		{name: "a variable without quotes", rules: "bind :$OTHER_PORT", lost: "the environment variable OTHER_PORT is not set"},
	})
}

func TestMonitorURI(t *testing.T) {
	const stats = "listen stats\nbind :8404\nstats enable\nstats uri /\n"
	for _, tt := range []struct{ name, text, up, old, lost string }{
		{name: "beside the statistics", text: stats + "monitor-uri /up", up: "200", old: "503"},
		{name: "from the defaults", text: "monitor-uri /up\n" + stats, up: "200", old: "503"},
		{name: "before a password", text: stats + "stats auth a:b\nmonitor-uri /up", up: "200", old: "503"},
		{name: "it depends on servers", text: stats + "monitor-uri /up\nmonitor fail if { nbsrv(a) lt 1 }", up: "200", old: "503", lost: "does not depend on servers"},
		{name: "the last one counts", text: "monitor-uri /old\nfrontend web\nbind :80\nmonitor-uri /up\ndefault_backend a", up: "200", old: "a"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			document, draft := checkConversion(t, "defaults\nmode http\n"+tt.text+"\nbackend a\nserver s 192.0.2.1:80\n", "", tt.lost)
			if len(draft.Listeners) != 1 || fate(draft.Listeners[0], "h/up") != tt.up || fate(draft.Listeners[0], "h/old") != tt.old {
				t.Errorf("want one listener with %s for /up and %s for /old:\n%s", tt.up, tt.old, document)
			}
		})
	}
}
