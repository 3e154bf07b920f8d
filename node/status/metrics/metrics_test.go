package metrics

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus/testutil/promlint"

	"github.com/pharos-lb/pharos/bgp"
	"github.com/pharos-lb/pharos/bgp/bfd"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/lease/agent"
	"github.com/pharos-lb/pharos/cluster/member"
	"github.com/pharos-lb/pharos/cluster/store"
	"github.com/pharos-lb/pharos/node/holder"
	"github.com/pharos-lb/pharos/node/status/otlp"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/accesslog"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/policy/balance"
	"github.com/pharos-lb/pharos/proxy/step/cache"
	"github.com/pharos-lb/pharos/proxy/step/waf"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
	"github.com/pharos-lb/pharos/proxy/xdp/steer"
)

// sample is a node with one of everything.
func sample() Snapshot {
	return Snapshot{
		Kubernetes: []*pharosv1.KubernetesStatus{{Name: "prod", Current: true, Services: 12, Pending: 1}},
		Version:    "v1", Applied: 7, Failing: true, HasLeader: true,
		Ranks:    map[string]int{"web": 1},
		VIPs:     map[string]bool{"web": true, "dns": false},
		Sessions: []bgp.SessionStatus{{Neighbor: "tor1", Established: true, Flaps: 2, BFD: &bfd.Status{State: bfd.Up, Failures: 3}}},
		Sender:   bfd.Sender{Priority: bfd.RealTime, Lateness: [9]uint64{90, 7, 0, 2, 0, 0, 0, 0, 1}, Sum: 250 * time.Millisecond, Max: 130 * time.Millisecond, Unsent: 4, Refused: 5},
		Held:     []holder.Status{{VIP: "office", Held: true, Transitions: 3, Conflicts: 1}},
		Leases:   agent.Lateness{Count: 100, Sum: 50 * time.Millisecond, Max: 20 * time.Millisecond},
		Denied:   12,
		Steering: steer.Status{On: true, Nodes: []steer.NodeStatus{{Name: "n2", Works: true}}, Counts: steer.Counts{Handed: 1, Received: 2, Taken: 3, Unknown: 4, Awaited: 5, Strangers: 6, TooBig: 7, Failed: 8, Excess: 9}},
		Forwarding: forward.Status{On: true, Services: []forward.ServiceStatus{
			{Name: "mail", Refused: forward.Refused{Opening: 1, Server: 2, Ports: 3, Table: 4}}, {Name: "mail", Refused: forward.Refused{Opening: 10}},
		}},
		Tracing:   otlp.Status{Sent: 50, Refused: 3, Lost: 2, Dropped: 1},
		Firewalls: []Firewall{{Listener: "http", Route: "shop", Usage: waf.Usage{Checked: 90, Matched: 5, Blocked: 4, Cut: 2, Late: 1, Time: 150 * time.Millisecond}}},
		Caches:    []Cache{{Listener: "http", Route: "shop", Usage: cache.Usage{Entries: 2, Bytes: 4096, Hits: 7, Misses: 3}}},
		AccessLog: []accesslog.SinkStatus{{Sink: "file"}, {Sink: "syslog", Dropped: 12}},
		Raft:      store.Progress{Leads: true, Term: 3, Last: 40, Applied: 39, Silence: 1500 * time.Microsecond},
		Members:   []member.Member{{Meta: member.Meta{Name: "n1"}, Alive: true}, {Meta: member.Meta{Name: "n2"}, ClockKnown: true, ClockOffset: -20 * time.Millisecond}},
		Traffic: proxy.Traffic{
			Listeners: []proxy.ListenerTraffic{
				{
					Name: "http", Counts: counts(meter.Get, 200), Ended: map[string]uint64{"no-route": 3, "client-gone": 1}, Full: 10, Resumed: 30,
					Routes: []proxy.RouteTraffic{{Name: "shop", Counts: counts(meter.Post, 404)}},
				},
				{Name: "mail", Counts: streamed()},
			},
			Pools: []backend.PoolTraffic{{
				Name: "app", Counts: counts(meter.Other, 0), Retries: 2, ChecksPassed: 100, ChecksFailed: 5,
				InFlight: 7, Limit: 20, Waiting: 4, Waited: 9, WaitedFor: 3 * time.Second,
			}},
		},
		Proxy: proxy.Status{
			Connections: 5, InFlight: 3, Warnings: []string{"a certificate ends"},
			Certificates: []proxy.CertificateStatus{{Name: "shop", NotAfter: time.Unix(1_900_000_000, 0)}},
			Datagrams:    proxy.DatagramStatus{Forwarded: 60, Dropped: 2, Evicted: 1},
			Listeners:    []proxy.ListenerStatus{{Name: "http", Accepting: true, Connections: 5, Accepted: 50, Requests: 49, Failed: 4, Cached: 7, Paced: 3, Delayed: 9, Overflow: 2, Handshakes: 1, Refused: 6, Unintroduced: 8}},
			Pools: []backend.PoolStatus{{Name: "app", Healthy: 0, Tier: balance.FailOpen, Sessions: backend.SessionsStatus{Begun: 9, Moved: 3, Unusable: 2}, Servers: []backend.ServerStatus{{
				Name: "a", State: "UNHEALTHY", EffectiveWeight: 1.5, InFlight: 3, Connections: 45, Failures: 6, Responses: [meter.Classes]uint64{2, 0, 40, 0, 0, 3}, EjectedUntil: time.Now().Add(time.Hour),
				Traffic: served(10*time.Millisecond, 11*time.Millisecond, time.Second, time.Hour),
			}}}},
		},
	}
}

// counts is one request that took 30 ms.
func counts(m meter.Method, status int) meter.Counts {
	var one meter.Meter
	r := meter.Request{Method: m, Status: status, First: 20 * time.Millisecond, Total: 30 * time.Millisecond, In: 10, Out: 1000}
	one.Request(0, &r)
	c, _ := one.Counts()
	return c
}

// served is a server whose responses began after these times, and ended 5 ms later.
func served(first ...time.Duration) *meter.Light {
	var l meter.Light
	for _, d := range first {
		l.Request(0, &meter.Request{First: d, Total: d + 5*time.Millisecond, In: 10, Out: 1000})
	}
	return &l
}

// streamed is one connection of an hour.
func streamed() meter.Counts {
	var one meter.Meter
	one.Stream(0, time.Hour, 5, 6)
	c, _ := one.Counts()
	return c
}

func newPageOf(s Snapshot) *page {
	c := newPage()
	c.node(&s)
	return c
}

func textOf(s Snapshot) []byte {
	return bytes.Join(newPageOf(s).texts, nil)
}

func TestWhatIsCollected(t *testing.T) {
	const golden = "testdata/sample.prom"
	got := textOf(sample())
	if os.Getenv("UPDATE_GOLDEN") != "" {
		if err := os.WriteFile(golden, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), string(got)); diff != "" {
		t.Errorf("UPDATE_GOLDEN=1 writes the file anew (-want +got):\n%s", diff)
	}
	for i, text := range newPageOf(sample()).texts {
		if len(text) == 0 {
			t.Errorf("the sample has no %s", catalogue[i].name)
		}
	}
	if faults, err := promlint.New(bytes.NewReader(got)).Lint(); err != nil || len(faults) > 0 {
		t.Errorf("names: %v, %v", faults, err)
	}
}

func TestServe(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	quiet := slog.New(slog.DiscardHandler)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	taken := l.Addr().String()
	if err := Serve(ctx, taken, Access{}, sample, quiet); err == nil || !strings.Contains(err.Error(), `set metrics in the node file to another address, or to "off"`) {
		t.Errorf("with the port taken: %v", err)
	}
	_ = l.Close()
	ended := make(chan error, 1)
	go func() { ended <- Serve(ctx, taken, Access{}, sample, quiet) }()
	stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestHandler(t *testing.T) {
	s := httptest.NewServer(Handler(sample))
	defer s.Close()
	res, err := http.Get(s.URL + Path)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = res.Body.Close() }()
	b, err := io.ReadAll(res.Body)
	if err != nil || res.StatusCode != 200 {
		t.Fatalf("%s, %v", res.Status, err)
	}
	for _, series := range []string{`pharos_pool_tier{pool="app",tier="fail-open"} 1`, "go_goroutines ", "process_open_fds "} {
		if !strings.Contains(string(b), "\n"+series) {
			t.Errorf("no %s", series)
		}
	}
	for path, want := range map[string]int{"/": 404, Path: 405} {
		res, err := http.Post(s.URL+path, "text/plain", nil)
		if err != nil {
			t.Fatal(err)
		}
		_ = res.Body.Close()
		if diff := cmp.Diff(want, res.StatusCode); diff != "" {
			t.Errorf("POST %s (-want +got):\n%s", path, diff)
		}
	}
}

// A certificate of a directory has the name of its file, which may have been written in Latin-1.
func TestAPageIsTextWhateverFilesAreCalled(t *testing.T) {
	s := sample()
	s.Proxy.Certificates = []proxy.CertificateStatus{{Name: "sites/m\xfcller.pem"}}
	if page := scrape(t, Handler(func() Snapshot { return s }), "").Body.String(); !utf8.ValidString(page) || !strings.Contains(page, "sites/m\uFFFDller.pem") {
		t.Error("the page is not UTF-8, or lacks the certificate")
	}
}
