package status

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/atomicfile"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/node/reconcile"
	"github.com/pharos-lb/pharos/node/status/timeseries"
	"github.com/pharos-lb/pharos/proxy"
	"github.com/pharos-lb/pharos/proxy/observe/meter"
	"github.com/pharos-lb/pharos/proxy/xdp/forward"
)

// historyFile keeps the node's activity of the last hour, from when its process stops until the next one starts.
const historyFile = "recent.json"

// History keeps the node's activity of the last hour.
type History struct {
	Dir        string // the data directory
	Self       nodefile.Config
	Reconciler *reconcile.Reconciler
	Proxy      *proxy.Proxy
	Forwarding *forward.Forwarding
	Started    time.Time

	load   sync.Once
	loaded *timeseries.Recorder
}

// Save writes the file. The readings are the last ones.
func (h *History) Save(last timeseries.Readings) {
	_ = atomicfile.WriteUnsynced(filepath.Join(h.Dir, historyFile), h.series().Save(time.Now(), last), 0o600) // The node can do without it.
}

// Run remembers what the node does, at each multiple of timeseries.Step.
func (h *History) Run(ctx context.Context) error {
	history := h.series()
	for {
		now := time.Now()
		select {
		case <-time.After(now.Round(timeseries.Step).Add(timeseries.Step).Sub(now)):
			history.Note(time.Now(), h.Readings())
		case <-ctx.Done():
			return nil
		}
	}
}

// Readings returns what the counters of the proxy and of the kernel say now.
func (h *History) Readings() timeseries.Readings {
	return h.readingsWith(h.Reconciler.RetiredWork().AddTo(h.Proxy.Status()), h.Proxy.Traffic())
}

func (h *History) readingsWith(ps proxy.Status, traffic proxy.Traffic) timeseries.Readings {
	v := h.Reconciler.View()
	kernel := h.Forwarding.Status()
	return readingsOf(h.Self.Name, reconcile.WithForwarded(ps, v.Config, kernel), traffic, v.Config, kernel)
}

// Activity implements host.Node.
func (h *History) Activity(request *pharosv1.ActivityRequest) *pharosv1.NodeActivityResponse {
	status, traffic := h.Proxy.Summary, h.Proxy.TrafficSummary
	query := timeseries.Query{Wants: wanted(request), Owner: request.GetOwner(), Last: request.GetLast().AsDuration(), History: request.GetHistory()}
	kind, self := activityKinds[request.GetKind()], timeseries.Key{Kind: timeseries.Node, Name: h.Self.Name}
	if query.Owner != config.Platform && (kind == timeseries.Node || kind == timeseries.Listener) {
		query.As = ownShare(h.Reconciler.View().Config.Index(), kind, self)
	}
	switch {
	case kind == timeseries.Server:
		status = h.Proxy.Status
	case kind == timeseries.Route || query.As != nil:
		traffic = h.Proxy.Traffic
	}
	answer := h.series().Ask(time.Now(), h.readingsWith(status(), traffic()), query)
	if len(answer.Activities) == 0 && query.Wants(self) { // The owner has no listener and no route yet.
		answer.Activities = []timeseries.Activity{{Key: self}}
	}
	return describeActivity(answer)
}

// ownShare returns a Query.As for one owner. To it, a shared listener is the sum of its routes there, and the node is the
// sum of these routes and its own listeners.
func ownShare(index *config.Index, kind timeseries.Kind, node timeseries.Key) func(timeseries.Key) timeseries.Key {
	return func(k timeseries.Key) timeseries.Key {
		if l := index.Listener(k.Of); k.Kind == timeseries.Route && l != nil && l.Owner == config.Platform {
			k = timeseries.Key{Kind: timeseries.Listener, Name: k.Of}
		}
		if k.Kind == timeseries.Listener && kind == timeseries.Node {
			return node
		}
		return k
	}
}

func describeActivity(answer timeseries.Answer) *pharosv1.NodeActivityResponse {
	buckets := bucketsFor(answer.Activities)
	out := &pharosv1.NodeActivityResponse{Lasted: durationpb.New(answer.Lasted), Bounds: buckets.bounds}
	for _, s := range answer.Spans {
		out.Spans = append(out.Spans, &pharosv1.ActivitySpan{Time: timestamppb.New(s.From), Lasted: durationpb.New(s.Lasted)})
	}
	for i := range answer.Activities {
		one := &answer.Activities[i]
		counted := &pharosv1.NodeActivity{
			Name: activityName(one.Key), Total: buckets.countsOf(one.Total),
			Open: int64(one.Open), State: one.State, Healthy: uint32(one.Healthy), Servers: uint32(one.Servers),
		}
		for j := range one.History {
			counted.History = append(counted.History, buckets.countsOf(one.History[j]))
		}
		out.Activities = append(out.Activities, counted)
	}
	return out
}

// activityKinds has the kinds by their names in the API. All nodes together are the cluster.
var activityKinds = map[string]timeseries.Kind{
	"": timeseries.Node, "cluster": timeseries.Node, "node": timeseries.Node, "listener": timeseries.Listener, "route": timeseries.Route, "pool": timeseries.Pool, "server": timeseries.Server,
}

// activityName returns the name of a thing in the API. Names have no slash, so it is unique.
func activityName(k timeseries.Key) string {
	if k.Of == "" {
		return k.Name
	}
	return k.Of + "/" + k.Name
}

// wanted returns which things a request asks for.
func wanted(r *pharosv1.ActivityRequest) func(timeseries.Key) bool {
	kind, known := activityKinds[r.GetKind()]
	return func(k timeseries.Key) bool {
		if !known || k.Kind != kind {
			return false // the API refuses unknown kinds; a newer node may know more
		}
		names := r.GetNames()
		return len(names) == 0 || slices.Contains(names, activityName(k)) || k.Of != "" && slices.Contains(names, k.Of)
	}
}

// answerBuckets are the buckets of latencies in one answer. Adjacent fine buckets that are empty in all of it are merged,
// which keeps an answer about 10,000 objects small.
type answerBuckets struct {
	bounds []*durationpb.Duration
	index  [meter.Buckets]int // of each fine bucket in the answer
}

func bucketsFor(all []timeseries.Activity) *answerBuckets {
	var used meter.Latencies
	for i := range all {
		used.Add(all[i].Total.Latency) // it includes the history
	}
	b := new(answerBuckets)
	for i := range used {
		b.index[i] = len(b.bounds)
		if i+1 < len(used) && (used[i] > 0 || used[i+1] > 0) {
			_, to := meter.Range(i)
			b.bounds = append(b.bounds, durationpb.New(to))
		}
	}
	return b
}

func (b *answerBuckets) countsOf(s timeseries.Sample) *pharosv1.ActivityCounts {
	var latency meter.Latencies
	length := 0
	for bucket, n := range s.Latency.All() {
		latency[b.index[bucket]], length = n, b.index[bucket]+1
	}
	c := &s.Counts
	return &pharosv1.ActivityCounts{
		Requests: c[timeseries.Requests], Errors: c[timeseries.Errors], ClientErrors: c[timeseries.ClientErrors], Refusals: c[timeseries.Refusals],
		Connections: c[timeseries.Connections], BytesIn: c[timeseries.In], BytesOut: c[timeseries.Out], Latency: append([]uint64(nil), latency[:length]...),
	}
}

// series returns the time series. The first call reads what the last process has left, up to 40 MB.
func (h *History) series() *timeseries.Recorder {
	h.load.Do(func() {
		data, _ := os.ReadFile(filepath.Join(h.Dir, historyFile)) // without it, the history begins now
		h.loaded = timeseries.Load(data, h.Started)
	})
	return h.loaded
}
