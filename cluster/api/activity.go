package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/canary"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// These limit what one call of Activity asks for.
const (
	usualActivities = 20
	mostActivities  = 1000
	mostHistories   = 100
	oldestActivity  = time.Hour // nodes know no more
)

// Nodes know the last fineActivity for each activityStep, and what is older for each minute.
const (
	activityStep = 10 * time.Second
	fineActivity = 5 * time.Minute
)

var (
	activityKinds = []string{"cluster", "node", "listener", "route", "pool", "server"}
	// activityOrders has the ways to sort things. Those with the most come first.
	activityOrders = map[string]func(*pharosv1.ActivityFigures) float64{
		"requests": (*pharosv1.ActivityFigures).GetRequests, "errors": (*pharosv1.ActivityFigures).GetErrors, "refusals": (*pharosv1.ActivityFigures).GetRefusals,
		"connections": (*pharosv1.ActivityFigures).GetConnections, "latency": (*pharosv1.ActivityFigures).GetP95Ms,
		"bytes": func(f *pharosv1.ActivityFigures) float64 { return f.GetBytesIn() + f.GetBytesOut() },
		"name":  func(*pharosv1.ActivityFigures) float64 { return 0 },
	}
)

// Activity implements pharosv1.ControlServer. If the history is wanted, it asks the nodes twice. The first answers
// decide which objects rank highest, and the nodes then send only the history of those.
func (s *Server) Activity(ctx context.Context, request *pharosv1.ActivityRequest) (*pharosv1.ActivityResponse, error) {
	by, err := checkActivity(request)
	if err != nil {
		return nil, err
	}
	ask := func(names []string, history bool) (*pharosv1.ActivityResponse, error) {
		narrow := &pharosv1.ActivityRequest{Node: request.GetNode(), Kind: request.GetKind(), Names: names, Last: request.GetLast(), History: history}
		sums := newActivitySums(request)
		missing, err := askNodes(ctx, s, narrow, s.NodeActivity, pharosv1.PeerClient.NodeActivity, "which does not record its activity: upgrade it", sums.add)
		if err != nil {
			return nil, err
		}
		response := &pharosv1.ActivityResponse{Activities: sums.activities(), Unasked: missing}
		response.Activities = slices.DeleteFunc(response.Activities, func(a *pharosv1.Activity) bool { return !strings.Contains(a.GetName(), request.GetContains()) })
		response.All = uint32(len(response.GetActivities()))
		slices.SortFunc(response.Activities, func(a, b *pharosv1.Activity) int {
			return cmp.Or(cmp.Compare(by(b.GetFigures()), by(a.GetFigures())), compareNames(a.GetName(), b.GetName()))
		})
		response.Activities = response.Activities[:min(int(cmp.Or(request.GetLimit(), usualActivities)), len(response.Activities))]
		return response, nil
	}
	response, err := ask(request.GetNames(), false)
	if err == nil && response.GetAll() == 0 && len(response.GetUnasked()) == 0 {
		err = s.knownActivity(request)
	}
	if err != nil || !request.GetHistory() || len(response.GetActivities()) == 0 {
		return response, err
	}
	names := namesOf(response.GetActivities(), (*pharosv1.Activity).GetName)
	if names[0] == "" {
		names = nil // the cluster has none
	}
	all := response.GetAll()
	if response, err = ask(names, true); err != nil {
		return nil, err
	}
	response.All = all
	return response, nil
}

// NodeActivity implements pharosv1.PeerServer.
func (s *Server) NodeActivity(_ context.Context, request *pharosv1.ActivityRequest) (*pharosv1.NodeActivityResponse, error) {
	return s.node.Activity(request), nil
}

// checkActivity returns how a request wants things sorted, or what is wrong with it.
func checkActivity(r *pharosv1.ActivityRequest) (by func(*pharosv1.ActivityFigures) float64, err error) {
	by = activityOrders[cmp.Or(r.GetBy(), "requests")]
	last := r.GetLast().AsDuration()
	switch {
	case r.GetKind() != "" && !slices.Contains(activityKinds, r.GetKind()):
		err = status.Errorf(codes.InvalidArgument, "the kind %q is unknown: it must be %s or server", r.GetKind(), strings.Join(activityKinds[:len(activityKinds)-1], ", "))
	case cmp.Or(r.GetKind(), "cluster") == "cluster" && (len(r.GetNames()) > 0 || r.GetContains() != ""):
		err = status.Error(codes.InvalidArgument, "filtering by name requires a kind: node, listener, route, pool or server")
	case by == nil:
		err = status.Errorf(codes.InvalidArgument, "the list cannot be sorted by %q: it must be requests, errors, refusals, connections, bytes, latency or name", r.GetBy())
	case last < 0 || last > oldestActivity:
		err = status.Errorf(codes.InvalidArgument, "last is %s: it must be 1h at most, because nodes keep only one hour of activity", last)
	case r.GetLimit() > mostActivities:
		err = status.Errorf(codes.InvalidArgument, "the limit is %d: it must be %d at most", r.GetLimit(), mostActivities)
	case r.GetLimit() > mostHistories && r.GetHistory():
		err = status.Errorf(codes.InvalidArgument, "the limit is %d: with history, it must be %d at most", r.GetLimit(), mostHistories)
	case len(r.GetNames()) > mostActivities:
		err = status.Errorf(codes.InvalidArgument, "the request has %d names: at most %d are allowed", len(r.GetNames()), mostActivities)
	}
	return by, err
}

// knownActivity returns an error if a request names a thing that does not exist. Without names, there is none of the
// kind.
func (s *Server) knownActivity(r *pharosv1.ActivityRequest) error {
	state := s.cluster.State()
	c := state.Snapshot.Config
	var names []string
	switch r.GetKind() {
	case "node":
		names = s.nodeNames(state)
	case "listener", "route":
		names = namesOf(c.Listeners, func(l registry.Listener) string { return l.Name })
	case "pool", "server":
		names = namesOf(c.Pools, func(p registry.Pool) string { return p.Name })
	}
	of := map[string]string{"route": "listener", "server": "pool"}
	for _, name := range r.GetNames() {
		parent, _, _ := strings.Cut(name, "/")
		if err := known(cmp.Or(of[r.GetKind()], r.GetKind()), parent, names); err != nil {
			return err
		}
	}
	return nil
}

// activitySums adds up what the nodes say.
type activitySums struct {
	cluster bool          // the nodes are one thing
	moment  time.Duration // the time that one element of a history is for
	all     map[string]*activitySum
}

type activitySum struct {
	total   activityTotal
	nodes   []*pharosv1.NodeFigures
	history map[int64]*activityTotal // by the time of its beginning
}

func newActivitySums(r *pharosv1.ActivityRequest) activitySums {
	s := activitySums{cluster: cmp.Or(r.GetKind(), "cluster") == "cluster", moment: activityStep, all: map[string]*activitySum{}}
	if r.GetLast().AsDuration() > fineActivity {
		s.moment = time.Minute
	}
	return s
}

// momentOf returns the beginning of the moment that a span belongs to, in seconds since 1970.
func (s activitySums) momentOf(span *pharosv1.ActivitySpan) int64 {
	// The nodes end their steps when their clocks show a multiple of 10 s, and a bit later if they are busy.
	return span.GetTime().AsTime().Round(activityStep).Truncate(s.moment).Unix()
}

// add is called for one node after the other.
func (s activitySums) add(node string, answer *pharosv1.NodeActivityResponse) {
	bounds := make([]time.Duration, 0, len(answer.GetBounds()))
	for _, b := range answer.GetBounds() {
		bounds = append(bounds, b.AsDuration())
	}
	// A node that has restarted has several spans in one moment. Its rate is that of all of them together.
	lasted := make(map[int64]time.Duration, len(answer.GetSpans()))
	for _, span := range answer.GetSpans() {
		lasted[s.momentOf(span)] += span.GetLasted().AsDuration()
	}
	for _, one := range answer.GetActivities() {
		name := one.GetName()
		if s.cluster {
			name = ""
		}
		sum := s.all[name]
		if sum == nil {
			sum = &activitySum{history: map[int64]*activityTotal{}}
			s.all[name] = sum
		}
		var here activityTotal
		for _, to := range []*activityTotal{&here, &sum.total} {
			to.add(one.GetTotal(), answer.GetLasted().AsDuration(), bounds)
			to.figures.Open += one.GetOpen()
		}
		sum.nodes = append(sum.nodes, &pharosv1.NodeFigures{
			Node: node, Figures: here.done(), State: one.GetState(), Servers: one.GetServers(), Healthy: one.GetHealthy(),
		})
		for i, counts := range one.GetHistory()[:min(len(one.GetHistory()), len(answer.GetSpans()))] {
			at := s.momentOf(answer.GetSpans()[i])
			if sum.history[at] == nil {
				sum.history[at] = new(activityTotal)
			}
			sum.history[at].add(counts, lasted[at], bounds)
		}
	}
}

func (s activitySums) activities() []*pharosv1.Activity {
	all := make([]*pharosv1.Activity, 0, len(s.all))
	for name, sum := range s.all {
		one := &pharosv1.Activity{Name: name, Figures: sum.total.done(), Nodes: sum.nodes}
		for at, total := range sum.history {
			one.History = append(one.History, &pharosv1.ActivityMoment{Time: &timestamppb.Timestamp{Seconds: at}, Figures: total.done()})
		}
		slices.SortFunc(one.History, func(a, b *pharosv1.ActivityMoment) int {
			return cmp.Compare(a.GetTime().GetSeconds(), b.GetTime().GetSeconds())
		})
		all = append(all, one)
	}
	return all
}

// activityTotal is the sum of what was counted on some nodes.
type activityTotal struct {
	figures pharosv1.ActivityFigures
	latency []canary.Bucket
}

// add adds the counts of one node for a time.
func (t *activityTotal) add(c *pharosv1.ActivityCounts, lasted time.Duration, bounds []time.Duration) {
	rate := func(n uint64) float64 { return float64(n) / max(lasted.Seconds(), 0.001) }
	f := &t.figures
	f.Requests += rate(c.GetRequests())
	f.Errors += rate(c.GetErrors())
	f.Refusals += rate(c.GetRefusals())
	f.Connections += rate(c.GetConnections())
	f.BytesIn += rate(c.GetBytesIn())
	f.BytesOut += rate(c.GetBytesOut())
	var from time.Duration
	for i, n := range c.GetLatency() {
		to := from // nobody knows how long the slowest took
		if i < len(bounds) {
			to = bounds[i]
		}
		if n > 0 {
			t.note(canary.Bucket{From: from, To: to, Count: n})
		}
		from = to
	}
}

// note adds a bucket to those of other nodes.
func (t *activityTotal) note(b canary.Bucket) {
	i, there := slices.BinarySearchFunc(t.latency, b, func(a, b canary.Bucket) int { return cmp.Or(cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To)) })
	if !there {
		t.latency = slices.Insert(t.latency, i, b)
		return
	}
	t.latency[i].Count += b.Count
}

// done returns the figures.
func (t *activityTotal) done() *pharosv1.ActivityFigures {
	c := canary.Counts{Latency: t.latency}
	within := func(share float64) float64 { return float64(c.Quantile(share).Microseconds()) / 1000 }
	t.figures.MedianMs, t.figures.P95Ms, t.figures.P99Ms = within(0.5), within(0.95), within(0.99)
	return &t.figures
}
