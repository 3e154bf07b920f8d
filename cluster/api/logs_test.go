package api

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
)

func logTime(second int) *timestamppb.Timestamp {
	return &timestamppb.Timestamp{Seconds: 4e9 + int64(second)}
}

// serves gives the node requests that ended in these seconds.
func (n *fakeNode) serves(seconds ...int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.served = append(n.served, seconds...)
}

// Logs has a gap before the first request. A position is a number of requests.
func (n *fakeNode) Logs(f filter.Filter) *pharosv1.NodeLogsResponse {
	n.mu.Lock()
	defer n.mu.Unlock()
	out := &pharosv1.NodeLogsResponse{}
	from, _ := strconv.Atoi(f.GetAfter())
	out.More = len(n.served)-from > f.Limit
	if f.GetAfter() == "" && len(n.served) > 0 {
		from = max(len(n.served)-f.Limit, 0)
		out.Gaps = []*pharosv1.LogGap{{Kind: filter.GapErrors, Reason: "evicted", Until: logTime(n.served[0] - 1)}}
	}
	to := min(from+f.Limit, len(n.served))
	for _, second := range n.served[from:to] {
		out.Entries = append(out.Entries, &pharosv1.LogEntry{Time: logTime(second), Target: "/" + strconv.Itoa(second) + "?key=1"})
	}
	out.Next = strconv.Itoa(to)
	return out
}

func logged(r *pharosv1.LogsResponse) string {
	return strings.Join(listing.Names(r.GetEntries(), func(e *pharosv1.LogEntry) string { return e.GetNode() + e.GetTarget() }), " ")
}

func TestLogsAreMergedAndSayWhatTheyLack(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	h.members["n1"].node.serves(1, 3, 6)
	h.members["n2"].node.serves(5, 7)
	h.members["n3"].stop()
	answer, err := h.operatorAs(t, "view", "n1").Logs(t.Context(), &pharosv1.LogsRequest{Limit: 4})
	if err != nil {
		t.Fatal(err)
	}
	if got := logged(answer); got != "n1/3?*** n2/5?*** n1/6?*** n2/7?***" || !answer.GetMore() {
		t.Errorf("got %s, more %v", got, answer.GetMore())
	}
	// The gap of n1 is before the first entry.
	if gaps := answer.GetGaps(); len(gaps) != 1 || !strings.HasPrefix(gaps[0].GetMessage(), "n2 has evicted errors from before 2096-") {
		t.Errorf("gaps: %v", gaps)
	}
	if missing := answer.GetUnasked(); len(missing) != 1 || missing[0].GetNode() != "n3" {
		t.Errorf("not asked: %v", missing)
	}
	admin := h.operatorAs(t, "admin", "n1")
	if answer, err = admin.Logs(t.Context(), &pharosv1.LogsRequest{Node: "n2"}); err != nil || logged(answer) != "n2/5?key=1 n2/7?key=1" || answer.GetMore() {
		t.Errorf("an administrator gets %v, %v", answer, err)
	}
	for _, bad := range []*pharosv1.LogsRequest{{After: "x"}, {After: "e30"}, {Wait: durationpb.New(time.Hour)}, {Status: "bad"}} {
		if _, err := admin.Logs(t.Context(), bad); codeOf(err) != codes.InvalidArgument {
			t.Errorf("%v: %v", bad, err)
		}
	}
}

func TestLogsContinueOnAnyNode(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.members["n1"].node.serves(1)
	answer, err := h.operatorAs(t, "view", "n1").Logs(t.Context(), &pharosv1.LogsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		h.members["n2"].node.serves(2, 4)
		h.members["n1"].node.serves(3)
	}()
	var got []string
	for other := h.operatorAs(t, "view", "n2"); len(got) < 3; {
		answer, err = other.Logs(t.Context(), &pharosv1.LogsRequest{After: answer.GetNext(), Limit: 1, Wait: durationpb.New(time.Minute)})
		if err != nil || len(answer.GetEntries()) != 1 {
			t.Fatalf("after %v: %v, %v", got, answer, err)
		}
		got = append(got, logged(answer))
	}
	if slices.Sort(got); !slices.Equal(got, []string{"n1/3?***", "n2/2?***", "n2/4?***"}) {
		t.Errorf("got %v", got)
	}
}

func TestATokenThatIsRevokedWhileItWaitsGetsNoAnswer(t *testing.T) {
	h := newTestCluster(t)
	wait := durationpb.New(time.Minute)
	for method, request := range map[string]any{
		pharosv1.Control_Logs_FullMethodName:     &pharosv1.LogsRequest{Wait: wait},
		pharosv1.Control_AuditLog_FullMethodName: &pharosv1.AuditLogRequest{Wait: wait},
	} {
		ctx := metadata.NewIncomingContext(t.Context(), metadata.Pairs(transport.AuthorizationHeader, "Bearer "+h.issue(t, "ci", "view")))
		answer, err := h.members["n1"].server.admit(ctx, request, &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) {
			_, err := h.client(t, "n1", "n1").RevokeAPIToken(t.Context(), &pharosv1.RevokeAPITokenRequest{Name: "ci"})
			return "news", err
		})
		if answer != nil || status.Code(err) != codes.Unauthenticated || !strings.Contains(err.Error(), "no longer authorized") {
			t.Errorf("%s: got %v, %v", method, answer, err)
		}
	}
}
