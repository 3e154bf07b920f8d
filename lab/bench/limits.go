package bench

import (
	"context"
	"fmt"
)

// limitCases returns the cases with a rate limit for each client, which no client reaches. A round of a second sees only
// new clients of the million; with --duration 60s, most of them come.
func limitCases() []benchCase {
	load := manyClients
	load.path = "/small"
	return []benchCase{
		{name: "limit-1000-clients", unit: "requests", cores: 2, load: load, prepare: writeClients(1000), configure: limited},
		{name: "limit-1000000-clients", unit: "requests", cores: 2, load: load, prepare: writeClients(1_000_000), configure: limited},
	}
}

// manyClients names a random client in a header, a cookie and the query of each request. It needs writeClients.
var manyClients = wrk{port: httpPort, path: ownPath + "small", connections: 64, script: "clients.lua"}

func writeClients(n int) func(context.Context, *box) error {
	return func(_ context.Context, b *box) error {
		_, err := b.file(manyClients.script, fmt.Sprintf(`local threads = 0
function setup(thread) threads = threads + 1; thread:set("number", threads) end
function init() math.randomseed(os.time() * 10 + number) end
function request()
  local id = math.random(%d)
  return "GET " .. wrk.path .. "?client=" .. id .. " HTTP/1.1\r\nHost: bench.example\r\nX-Client: " .. id .. "\r\nCookie: client=" .. id .. "\r\n\r\n"
end
`, n))
		return err
	}
}

// limited allows a burst that refills so slowly that each proxy has to remember all clients.
func limited(*box) (s settings) {
	s.pharos.routes = "      - {name: limited, path: /small, pool: p0, limits: [{key: header, name: X-Client, rate: 0.02, burst: 1000}]}\n"
	s.haproxy.frontend = "  stick-table type string len 16 size 1m expire 60s store http_req_rate(60s)\n  http-request track-sc0 req.hdr(x-client)\n" +
		"  http-request deny deny_status 429 if { sc_http_req_rate(0) gt 1000 }\n"
	s.nginx.http = "  limit_req_zone $http_x_client zone=clients:160m rate=1r/m;\n"
	s.nginx.server = "    limit_req zone=clients burst=1000 nodelay;\n"
	return s
}
