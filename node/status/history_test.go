package status

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/status/timeseries"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/backend"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

func TestWhatCountsAsAnErrorOrARefusal(t *testing.T) {
	var web, tcp meter.Counts
	web.Responses[meter.Get] = [meter.Classes]uint64{0: 2, 2: 100, 4: 7, 5: 3}
	web.Latency, web.Total.Buckets[2], web.Out = (&meter.Latencies{40: 110}).Pack(), 110, 5000
	web.Refused = 7
	var light meter.Light
	light.Request(0, &meter.Request{First: time.Millisecond, Out: 5000})
	tcp.Total.Buckets[9], tcp.In = 40, 300
	ps := proxy.Status{
		Connections: 9,
		Listeners: []proxy.ListenerStatus{
			{Name: "fast", Protocol: proxy.TCP, Accepted: 10, Requests: 8, Failed: 1, Connections: 2},
			{Name: "tcp", Protocol: proxy.TCP, Accepted: 50, Requests: 40},
			{Name: "web", Protocol: proxy.HTTP, Accepted: 30, Requests: 112},
		},
		Pools: []backend.PoolStatus{{Name: "app", Size: 1, Healthy: 1, Servers: []backend.ServerStatus{{Pool: "app", Name: "b1", Connections: 112, Responses: web.Responses[meter.Get], InFlight: 4, State: "HEALTHY", Traffic: &light}}}},
	}
	traffic := proxy.Traffic{
		Listeners: []proxy.ListenerTraffic{
			{Name: "tcp", Counts: tcp, Ended: map[string]uint64{"no-server": 4, "client-rate": 5, "client-gone": 6, "idle": 1}},
			{Name: "web", Counts: web, Ended: map[string]uint64{"no-server": 3, "unauthorized": 7, "client-gone": 2}, Routes: []proxy.RouteTraffic{{Name: "shop", Counts: web}}, Unrouted: &web},
		},
		Pools: []backend.PoolTraffic{{Name: "app", Counts: web, InFlight: 4}, {Name: "db", Counts: tcp}},
	}
	c := config.Config{Listeners: []config.Listener{{Name: "fast", Pool: "db"}}}
	kernel := forward.Status{Services: []forward.ServiceStatus{{Counts: forward.Counts{Flows: 10, Active: 2, Bytes: 700}}}}
	kernel.Services[0].Name = "fast"
	got := map[string]timeseries.Reading{}
	for r := range readingsOf("n1", ps, traffic, c, kernel) {
		got[activityName(r.Key)] = *r
	}
	type figures struct{ requests, errors, refusals, connections, in, out, timed, open uint64 }
	for name, want := range map[string]figures{
		"fast":       {8, 1, 0, 10, 700, 0, 0, 2},
		"tcp":        {40, 4, 5, 50, 300, 0, 0, 0},
		"web":        {112, 3, 7, 30, 0, 5000, 110, 0},
		"n1":         {160, 8, 12, 90, 1000, 5000, 110, 9},
		"web/shop":   {112, 3, 7, 0, 0, 5000, 110, 0},
		"web/(none)": {112, 3, 7, 0, 0, 5000, 110, 0},
		"app":        {112, 5, 7, 0, 0, 5000, 110, 4},
		"db":         {48, 0, 0, 0, 1000, 0, 0, 2},
		"app/b1":     {112, 5, 0, 0, 0, 5000, 1, 4},
	} {
		c := got[name].Counts
		var timed uint64
		for _, n := range got[name].Latency.All() {
			timed += n
		}
		is := figures{c[timeseries.Requests], c[timeseries.Errors], c[timeseries.Refusals], c[timeseries.Connections], c[timeseries.In], c[timeseries.Out], timed, uint64(got[name].Open)}
		if is != want {
			t.Errorf("%s: got %+v, want %+v", name, is, want)
		}
	}
	if app := got["app"]; app.Servers != 1 || app.Healthy != 1 || got["app/b1"].State != "HEALTHY" {
		t.Errorf("the pool is %+v, and its server %+v", app.Now, got["app/b1"].Now)
	}
	for _, name := range []string{"n1", "web", "web/shop", "web/(none)", "app", "app/b1"} {
		if n := new(answerBuckets).countsOf(got[name].Sample).GetClientErrors(); n != 7 {
			t.Errorf("%s has %d client errors", name, n)
		}
	}
	if len(got) != 9 {
		t.Errorf("there are %d things", len(got))
	}
}

func TestWhichActivityIsWanted(t *testing.T) {
	for _, tt := range []struct {
		kind, name string
		key        timeseries.Key
		want       bool
	}{
		{"", "", timeseries.Key{Kind: timeseries.Node, Name: "n1"}, true},
		{"node", "", timeseries.Key{Kind: timeseries.Listener, Name: "web"}, false},
		{"server", "app", timeseries.Key{Kind: timeseries.Server, Of: "app", Name: "b1"}, true},
		{"server", "app/b1", timeseries.Key{Kind: timeseries.Server, Of: "app", Name: "b1"}, true},
		{"server", "app/b2", timeseries.Key{Kind: timeseries.Server, Of: "app", Name: "b1"}, false},
		{"server", "b1", timeseries.Key{Kind: timeseries.Server, Of: "app", Name: "b1"}, false},
		{"of a later release", "", timeseries.Key{Kind: timeseries.Node, Name: "n1"}, false},
	} {
		r := &pharosv1.ActivityRequest{Kind: tt.kind}
		if tt.name != "" {
			r.Names = []string{tt.name}
		}
		if got := wanted(r)(tt.key); got != tt.want {
			t.Errorf("%v of %q %q: %v", tt.key, tt.kind, tt.name, got)
		}
	}
}

func TestTheHistoryOfANodeOutlivesItsProcess(t *testing.T) {
	dir, began := t.TempDir(), time.Now().Add(-time.Minute)
	web := timeseries.Reading{Key: timeseries.Key{Kind: timeseries.Listener, Name: "web"}, Sample: timeseries.Sample{Counts: timeseries.Counts{timeseries.Requests: 60}}}
	readings := func(yield func(*timeseries.Reading) bool) { yield(&web) }
	if err := os.WriteFile(filepath.Join(dir, historyFile), timeseries.New(began).Save(began.Add(30*time.Second), readings), 0o600); err != nil {
		t.Fatal(err)
	}
	web.Counts = timeseries.Counts{}
	answer := (&History{Dir: dir, Started: began.Add(time.Minute)}).series().Ask(began.Add(time.Minute), readings, timeseries.Query{Wants: func(timeseries.Key) bool { return true }, Last: time.Hour})
	if len(answer.Activities) != 1 || answer.Activities[0].Total.Counts[timeseries.Requests] != 60 {
		t.Errorf("%+v", answer)
	}
	if again := (&History{Dir: t.TempDir(), Started: began}).series().Ask(began, readings, timeseries.Query{Wants: func(timeseries.Key) bool { return true }, Last: time.Hour}); again.Activities[0].Total.Counts[timeseries.Requests] != 0 {
		t.Errorf("a node without the file begins with %+v", again)
	}
}
