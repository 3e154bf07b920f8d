package bench

import (
	"fmt"
	"strings"
)

// forwardAuthCases returns the cases in which another server must allow each request. HAProxy would need a Lua script.
func forwardAuthCases() []benchCase {
	small := wrk{port: httpPort, path: "/small", connections: 64}
	large := small
	large.agent, large.cookie = browser, "session="+strings.Repeat("x", 3000)
	for i := range 12 {
		large.headers = append(large.headers, fmt.Sprintf("X-Client-Hint-%d: %s", i, strings.Repeat("y", 40)))
	}
	return []benchCase{
		{name: "http-forward-auth", unit: "requests", cores: 2, load: small, configure: forwardAuth, only: withoutHAProxy},
		{name: "http-forward-auth-fields", unit: "requests", cores: 2, load: large, configure: forwardAuth, only: withoutHAProxy},
	}
}

// forwardAuth asks one of the servers, over kept connections. nginx sends the four headers that such servers need, and
// Pharos always sends eight.
func forwardAuth(*box) (s settings) {
	s.pharos.listener = fmt.Sprintf("    auth: {forward: {url: \"http://127.0.0.1:%d/healthz\"}}\n", backends[0])
	s.nginx.http = fmt.Sprintf("  upstream auth { server 127.0.0.1:%d; keepalive 256; keepalive_requests 1000000000; }\n", backends[0])
	s.nginx.server = `    auth_request /auth;
    location = /auth {
      internal; proxy_pass http://auth/healthz; proxy_pass_request_body off;
      proxy_set_header Connection ""; proxy_set_header Content-Length "";
      proxy_set_header X-Original-Method $request_method; proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
      proxy_set_header X-Forwarded-Proto $scheme; proxy_set_header X-Forwarded-For $remote_addr;
    }
`
	return s
}
