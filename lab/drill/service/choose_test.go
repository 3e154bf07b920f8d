package service

import (
	"cmp"
	"encoding/json"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/lab/traffic"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

const (
	redirect = `{"name": "http", "vip": "web", "port": 80, "protocol": "http", "redirect_https": {}}`
	https    = `{"name": "https", "vip": "web", "port": 443, "protocol": "https", "pool": "app", "tls": {"certificates": ["www"]}}`
	database = `{"name": "db", "vip": "web", "port": 5000, "protocol": "tcp", "pool": "patroni"}`
	pools    = `[
		{"name": "app", "health_check": {"http": "/healthz"}, "servers": [{"name": "a", "address": "10.0.0.1:8080"}]},
		{"name": "patroni", "health_check": {"http": "/primary", "port": 8008}, "servers": [{"name": "a", "address": "db.internal:5432"}]},
		{"name": "dns", "health_check": {"dns": {"name": "example.com"}}},
		{"name": "plain"}]`
)

// environment returns a cluster with these listeners. statuses are the answers by "METHOD path"; all
// others are 200. -1 is no answer, and -2 a page that is too large.
func env(t *testing.T, listeners string, statuses map[string]int) Cluster {
	t.Helper()
	s := Cluster{Names: map[string][]string{"www": {"*.example.com"}}, Source: func(netip.Addr) netip.Addr { return netip.MustParseAddr("192.0.2.7") }}
	if err := json.Unmarshal([]byte(`{"vips": [{"name": "gateway", "addresses": ["198.51.100.9"]}, {"name": "web", "addresses": ["198.51.100.1"]}],
		"listeners": [`+listeners+`], "pools": `+pools+`}`), &s.Config); err != nil {
		t.Fatal(err)
	}
	s.Explain = func(p Probe) (*pharosv1.PathExplanation, error) {
		l := s.Config.Listeners[slices.IndexFunc(s.Config.Listeners, func(l config.Listener) bool { return l.Name == p.Listener })]
		e, pool := &pharosv1.PathExplanation{}, l.Pool
		if i := slices.IndexFunc(l.Routes, func(r config.Route) bool { return strings.HasPrefix(p.Path, r.Path) }); i >= 0 {
			e.Route, pool = l.Routes[i].Name, l.Routes[i].Pool
		}
		if pool != "" {
			e.Pools = []*pharosv1.PathPool{{Pool: pool}}
		}
		return e, nil
	}
	s.Try = func(p Probe) (record.Probe, error) {
		status := cmp.Or(statuses[map[bool]string{false: "GET ", true: "HEAD "}[p.Head]+p.Path], 200)
		if p.Listener == "http" && len(p.Pools) == 0 {
			status = 308
		}
		switch {
		case status == -1:
			return record.Probe{Outcome: record.TimedOut}, nil
		case status == -2:
			return record.Probe{Outcome: record.WrongAnswer}, nil
		case status == p.Status || p.Exchange != traffic.HTTP:
			return record.Probe{Outcome: record.OK}, nil
		}
		return record.Probe{Outcome: record.WrongAnswer, Status: status}, nil
	}
	return s
}

func TestChoose(t *testing.T) {
	listener := func(rest string) string { return `{"name": "l", "vip": "web", ` + rest + `}` }
	all := func(status int) map[string]int {
		return map[string]int{"GET /healthz": status, "GET /": status, "HEAD /": status}
	}
	for _, tc := range []struct {
		name, listeners string
		wish            Wish
		statuses        map[string]int
		want, refused   string
		interval        time.Duration
	}{
		{name: "HTTPS behind a redirect", listeners: redirect + "," + https, want: "GET https://www.example.com/healthz on listener https, expecting status 200", interval: 20 * time.Millisecond},
		{name: "only a redirect", listeners: redirect, want: "expecting status 308, which the nodes answer without a server"},
		{name: "a redirect hides no outage", listeners: redirect + "," + https, statuses: all(503), refused: "healthy servers"},
		{name: "nor does a database", listeners: database + "," + https, statuses: all(503), refused: "healthy servers"},
		{name: "a site that wants a login is passed over", listeners: database + "," + https, statuses: all(401), want: "PostgreSQL"},
		{name: "or has to be named", listeners: https, statuses: all(401), refused: "--expect-status"},
		{name: "an expected status", listeners: https, statuses: all(401), wish: Wish{Request: Request{Status: 401}}, want: "expecting status 401"},
		{name: "a success before a redirect", listeners: https, statuses: map[string]int{"GET /healthz": 302, "GET /": 204}, want: "example.com/ on listener https, expecting status 204"},
		{name: "a large page", listeners: https, statuses: map[string]int{"GET /healthz": 404, "GET /": -2}, want: "HEAD https://www.example.com/ "},
		{name: "a name and a path", listeners: https, wish: Wish{Request: Request{Host: "shop.example.com", Path: "/up"}}, want: "GET https://shop.example.com/up "},
		{name: "port 80 as ever", listeners: https + "," + listener(`"port": 80, "protocol": "http", "pool": "app"`), want: "GET http://198.51.100.1:80/ ", interval: 2 * time.Millisecond},
		{name: "only routes", listeners: listener(`"port": 80, "protocol": "http", "routes": [{"name": "r", "hosts": ["api.example.com"], "path": "/v1", "pool": "app"}]`), want: "GET http://api.example.com/v1 "},
		{name: "a trap", listeners: listener(`"port": 80, "protocol": "http", "routes": [{"name": "r", "pool": "app", "ban": "1h"}]`), refused: "would ban this machine"},
		{name: "a rate limit", listeners: listener(`"port": 80, "protocol": "http", "pool": "app", "client_limit": {"rate": 200}`), want: "GET", interval: 10 * time.Millisecond},
		{name: "a low one", listeners: listener(`"port": 80, "protocol": "http", "pool": "app", "client_limit": {"rate": 5}`), refused: "exempt this machine"},
		{name: "an exemption", listeners: listener(`"port": 80, "protocol": "http", "pool": "app", "client_limit": {"rate": 5, "exempt": ["192.0.2.0/24"]}`), want: "GET", interval: 2 * time.Millisecond},
		{name: "PostgreSQL with an HTTP agent", listeners: database, want: "a PostgreSQL SSLRequest on listener db"},
		{name: "a port", listeners: https + "," + database, wish: Wish{Port: 5000}, want: "PostgreSQL"},
		{name: "no such port", listeners: https, wish: Wish{Port: 80}, refused: "listener https (https, port 443) does not have --port 80"},
		{name: "HTTP through TCP", listeners: listener(`"port": 81, "protocol": "tcp", "pool": "app"`), want: "GET http://198.51.100.1:81/healthz "},
		{name: "TLS that passes through", listeners: listener(`"port": 8443, "protocol": "tls", "server_names": [{"names": ["a.example.com"], "pool": "plain"}]`), want: "without data, with TLS"},
		{name: "SSH", listeners: listener(`"port": 22, "protocol": "tcp", "pool": "plain"`), refused: "--port 22"},
		{name: "DNS", listeners: listener(`"port": 5353, "protocol": "udp", "pool": "dns"`), want: "a DNS query for example.com"},
		{name: "unknown UDP", listeners: listener(`"port": 514, "protocol": "udp", "pool": "plain"`), statuses: map[string]int{"GET ": -1}, refused: "--send"},
		{name: "data", listeners: https + "," + listener(`"port": 7, "protocol": "udp", "pool": "plain"`), wish: Wish{Request: Request{Send: "ping"}}, want: "4 bytes over udp"},
		{name: "a flood", listeners: https, wish: Wish{PlainHTTP: true}, refused: "not plain HTTP"},
		{name: "HTTP/3", listeners: redirect + "," + listener(`"port": 443, "protocol": "https", "pool": "app", "http3": true, "tls": {}`), wish: Wish{HTTP3: true}, want: "over HTTP/3 on listener l", interval: 20 * time.Millisecond},
		{name: "no HTTP/3", listeners: https, wish: Wish{HTTP3: true}, refused: "set http3: true"},
		{name: "no listener", refused: "there is no listener"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p, err := env(t, tc.listeners, tc.statuses).Choose(tc.wish)
			if tc.refused != "" {
				if !errors.Is(err, ErrNoProbe) || !strings.Contains(err.Error(), tc.refused) {
					t.Errorf("%v, %v; want a refusal with %q", p, err, tc.refused)
				}
			} else if err != nil || !strings.Contains(p.String(), tc.want) || tc.interval != 0 && p.Interval() != tc.interval {
				t.Errorf("%v every %v, %v; want %q", p, p.Interval(), err, tc.want)
			}
		})
	}
}
