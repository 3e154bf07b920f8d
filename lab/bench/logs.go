package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
)

// logCases returns a case for each format of the access log, with a short and a long line, and the cases with traces.
func logCases() []benchCase {
	short := wrk{port: httpPort, path: "/small", connections: 64}
	long := wrk{
		port: httpPort, path: "/small?" + strings.Repeat("utm_content=a%20b&", 40), connections: 64,
		agent: browser, headers: []string{"Referer: https://shop.example/" + strings.Repeat("items/", 40)},
	}
	var all []benchCase
	for _, f := range []struct{ name, pharos, haproxy, nginx string }{
		{
			"json", "json",
			`%{+json}o %(time)tr %(listener)f %(client)ci %(protocol)HV %(method)HM %(host)[capture.req.hdr(0)] %(target)HU %(agent)[capture.req.hdr(1)] %(status)ST %(pool)b %(server)s %(bytes_out)B %(connect_ms)Tc %(first_ms)Tr %(total_ms)Ta`,
			`escape=json '{"time":"$time_iso8601","listener":"$server_port","client":"$remote_addr:$remote_port","protocol":"$server_protocol","method":"$request_method","host":"$host","target":"$request_uri","agent":"$http_user_agent",` +
				`"status":$status,"pool":"$proxy_host","server":"$upstream_addr","bytes_out":$body_bytes_sent,"connect":$upstream_connect_time,"first":$upstream_header_time,"total":$request_time}'`,
		},
		{
			"combined", "combined",
			`%ci - - [%trg] %{+Q}r %ST %B %{+Q}[capture.req.hdr(2)] %{+Q}[capture.req.hdr(1)]`,
			`'$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" "$http_user_agent"'`,
		},
		{
			"template", "${client.address} ${status} ${total_ms} ${target} ${header.Referer}",
			`%ci %ST %Ta %HU %[capture.req.hdr(2)]`,
			`'$remote_addr $status $request_time $request_uri $http_referer'`,
		},
	} {
		configure := func(b *box) (s settings) {
			s.pharos.top = fmt.Sprintf("access_log: {format: %q}\n", f.pharos)
			s.haproxy.frontend = "  no log\n  log stdout len 4096 format raw local0\n  capture request header Host len 256\n  capture request header User-Agent len 256\n" +
				"  capture request header Referer len 512\n  log-format " + strconv.Quote(f.haproxy) + "\n"
			s.nginx.http = "  log_format own " + f.nginx + ";\n"
			s.nginx.server = "    access_log " + b.dir + "/nginx.own own buffer=32k;\n"
			return s
		}
		c := benchCase{name: "log-" + f.name, unit: "requests", cores: 2, load: short, configure: configure}
		all = append(all, c)
		c.name, c.load = c.name+"-long", long
		all = append(all, c)
	}
	return append(all,
		benchCase{name: "traces-1-percent", unit: "requests", cores: 2, load: short, prepare: collectTraces, configure: traced(0.01), againstPlain: true},
		benchCase{name: "traces-all", unit: "requests", cores: 2, load: short, prepare: collectTraces, configure: traced(1), againstPlain: true},
	)
}

func traced(sample float64) func(*box) settings {
	return func(*box) (s settings) {
		s.pharos.top = fmt.Sprintf("tracing: {otlp: \"http://%s\", sample: %v}\n", ownAddress, sample)
		return s
	}
}

// collectTraces starts an OTLP collector that discards all spans.
func collectTraces(_ context.Context, b *box) error {
	return b.serveHTTP(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Content-Type", "application/x-protobuf")
	}))
}
