// Package logs answers queries for the recent requests of all nodes.
package logs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/host"
	"github.com/pharos-lb/pharos/cluster/api/logs/filter"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/redact"
)

const (
	maxWait = time.Minute
	// poll is how often a call that waits asks the nodes again. Being woken would cost the event loops time for each request.
	poll = 250 * time.Millisecond
)

// Service implements Logs and NodeLogs.
type Service struct {
	host.Host
	Peers    *peers.Group
	Stopping <-chan struct{} // ends the calls that wait
}

// Logs implements pharosv1.ControlServer. Any node can answer it, also without a quorum.
func (s *Service) Logs(ctx context.Context, request *pharosv1.LogsRequest) (*pharosv1.LogsResponse, error) {
	f, err := filter.Of(request)
	if err != nil {
		return nil, err
	}
	if f.Client.IsValid() && !s.Cluster.State().Snapshot.Config.EffectiveAccessLog().ShowsClient() {
		return nil, status.Error(codes.FailedPrecondition, "the nodes do not keep clients' addresses, since the configuration's access_log omits them: add the field client there")
	}
	wait := request.GetWait().AsDuration()
	if wait < 0 || wait > maxWait {
		return nil, status.Errorf(codes.InvalidArgument, "the wait %v is invalid: it must be 0s to %v", wait, maxWait)
	}
	at, err := parseCursor(request.GetAfter())
	if err != nil {
		return nil, err
	}
	for over := time.After(wait); ; {
		response, news, err := s.round(ctx, request, f.Limit, at)
		if err != nil || news || wait == 0 || request.GetAfter() == "" {
			return response, err
		}
		admission.Pause(ctx)
		select {
		case <-time.After(poll):
			if admission.Resume(ctx) == nil {
				continue
			}
		case <-over:
		case <-s.Stopping:
		case <-ctx.Done():
		}
		return response, nil
	}
}

// round asks the nodes once, and advances the cursor. news says whether there is anything to tell a caller that waits.
func (s *Service) round(ctx context.Context, request *pharosv1.LogsRequest, limit int, at *cursor) (_ *pharosv1.LogsResponse, news bool, _ error) {
	names, err := s.Peers.SelectedNodes(request.GetNode())
	if err != nil {
		return nil, false, err
	}
	follows := request.GetAfter() != ""
	// AsRead forgets which nodes were silent in the last round.
	answers, unasked := peers.AskNamed(peers.AsRead(ctx), s.Peers, names, func(ctx context.Context, m peers.Member) (*pharosv1.NodeLogsResponse, error) {
		own := proto.CloneOf(request)
		if follows {
			own.Limit = int32(max(limit/len(names), 1))
			at.continueAt(m.Name, own)
		}
		answer, err := peers.Question(s.Peers, own, s.NodeLogs, pharosv1.PeerClient.NodeLogs)(ctx, m)
		if status.Code(err) == codes.Unimplemented {
			err = status.Error(codes.Unimplemented, "it runs an earlier release, which keeps no requests: upgrade it")
		}
		return answer, err
	})
	response := &pharosv1.LogsResponse{Unasked: unasked}
	for _, name := range names {
		answer, answered := answers[name]
		if !answered {
			continue
		}
		if follows && len(response.Entries)+len(answer.GetEntries()) > limit { // The limit is below the number of nodes.
			response.More = true
			continue
		}
		if at.Nodes[name] = answer.GetNext(); !follows {
			at.First = append(at.First, name)
		}
		response.Entries, response.Gaps = append(response.Entries, answer.GetEntries()...), append(response.Gaps, answer.GetGaps()...)
		response.More = response.More || answer.GetMore()
	}
	slices.SortStableFunc(response.Entries, func(a, b *pharosv1.LogEntry) int { return compare(a.GetTime(), b.GetTime()) })
	if excess := len(response.Entries) - limit; excess > 0 {
		response.Entries, response.More = response.Entries[excess:], true
	}
	if response.More && !follows { // What is missing before the first entry would not have been returned anyway.
		first := response.Entries[0].GetTime()
		response.Gaps = slices.DeleteFunc(response.Gaps, func(g *pharosv1.LogGap) bool { return compare(g.GetUntil(), first) < 0 })
	}
	if !redact.SeesSecrets(ctx) {
		for _, e := range response.Entries {
			if path, _, has := strings.Cut(e.GetTarget(), "?"); has {
				e.Target = path + "?" + redact.Hidden
			}
		}
	}
	news = at.noteSilent(unasked) || len(response.Entries) > 0 || len(response.Gaps) > 0
	response.Next = at.text()
	return response, news, nil
}

func compare(a, b *timestamppb.Timestamp) int { return a.AsTime().Compare(b.AsTime()) }

// NodeLogs implements pharosv1.PeerServer.
func (s *Service) NodeLogs(_ context.Context, request *pharosv1.LogsRequest) (*pharosv1.NodeLogsResponse, error) {
	f, err := filter.Of(request)
	if err != nil {
		return nil, err
	}
	if granted := s.Cluster.State().Granted[request.GetOwner()]; !granted.IsZero() && f.GetSince().AsTime().Before(granted) {
		f.Since = timestamppb.New(granted)
	}
	answer, node := s.Node.Logs(f), s.Identity.Name()
	for _, e := range answer.GetEntries() {
		e.Node = node
	}
	for _, g := range answer.GetGaps() {
		g.Node = node
		g.Message = describe(g)
	}
	return answer, nil
}

func describe(g *pharosv1.LogGap) string {
	until := g.GetUntil().AsTime().Add(time.Millisecond - 1).Format("2006-01-02T15:04:05.000Z")
	switch g.GetKind() {
	case filter.GapErrors:
		return fmt.Sprintf("%s has evicted errors from before %s to make room", g.GetNode(), until)
	case filter.GapOthers:
		return fmt.Sprintf("%s has evicted entries other than errors from before %s to make room", g.GetNode(), until)
	}
	return fmt.Sprintf("%s lacks entries from before %s, since it was started or upgraded", g.GetNode(), until)
}
