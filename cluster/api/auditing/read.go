package auditing

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/admission"
	"github.com/pharos-lb/pharos/cluster/api/calls"
	"github.com/pharos-lb/pharos/cluster/api/listing"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/audit"
	"github.com/pharos-lb/pharos/cluster/security"
)

const (
	defaultRecords = 100
	maxRecords     = 1000
	maxAuditWait   = time.Minute
)

// AuditLog implements pharosv1.ControlServer. Any node can answer it, also without a quorum,
// from its own journal and its copies of the others. For the first page, it asks the live members
// for what it does not have yet.
func (s *Service) AuditLog(ctx context.Context, request *pharosv1.AuditLogRequest) (*pharosv1.AuditLogResponse, error) {
	query, err := s.auditQuery(request)
	if err != nil {
		return nil, err
	}
	wait, err := auditWait(request.GetWait())
	if err != nil {
		return nil, err
	}
	response := &pharosv1.AuditLogResponse{}
	if request.GetAfter() == "" {
		s.Audits.Collect()
		response.Incomplete = s.refresh(ctx)
	}
	page := s.Audits.Read(query)
	if len(page.Records) == 0 && wait > 0 {
		admission.Pause(ctx) // What follows reads only new records.
		query.After = page.Next
		page = s.Audits.AwaitRead(ctx, s.Stopping, query, wait)
	}
	for node, damage := range page.Damage {
		response.Incomplete = append(response.Incomplete, &pharosv1.Unasked{Node: node, Reason: damage})
	}
	for node, trouble := range s.Audits.Trouble() {
		response.Incomplete = append(response.Incomplete, &pharosv1.Unasked{Node: node, Reason: "its newest records are only in the memory of " + s.Identity.Name() + ": " + trouble})
	}
	for _, r := range page.Records {
		response.Records = append(response.Records, view.AuditRecord(r))
	}
	response.Next, response.More = page.Next.Text(), page.More
	return response, nil
}

// auditQuery checks a request.
func (s *Service) auditQuery(r *pharosv1.AuditLogRequest) (audit.Query, error) {
	q := audit.Query{Node: r.GetNode(), By: r.GetBy(), Owner: r.GetOwner(), Actions: r.GetActions(), Outcome: r.GetOutcome(), Limit: cmp.Or(int(r.GetLimit()), defaultRecords), Latest: r.GetLatest()}
	if r.GetSince() != nil {
		q.Since = r.GetSince().AsTime()
	}
	if granted := s.Cluster.State().Granted[q.Owner]; q.Since.Before(granted) {
		q.Since = granted
	}
	if q.Limit < 0 || q.Limit > maxRecords {
		return q, status.Errorf(codes.InvalidArgument, "the limit %d is invalid: it must be 1 to %d; use \"after\" to get the next records", q.Limit, maxRecords)
	}
	if outcomes := []string{"", audit.Done, audit.Refused, audit.Uncertain}; !slices.Contains(outcomes, q.Outcome) {
		return q, status.Errorf(codes.InvalidArgument, "the outcome %q is unknown: it must be %s, %s or %s", q.Outcome, audit.Done, audit.Refused, audit.Uncertain)
	}
	nodes := slices.AppendSeq(s.Peers.NodeNames(s.Cluster.State()), maps.Keys(s.Audits.Known())) // also former members
	if err := listing.Known("node", q.Node, nodes); err != nil {
		return q, err
	}
	var err error
	if q.After, err = audit.ParsePosition(r.GetAfter()); err != nil {
		return q, status.Errorf(codes.InvalidArgument, "after: %v", err)
	}
	return q, nil
}

func auditWait(asked *durationpb.Duration) (time.Duration, error) {
	wait := asked.AsDuration()
	if wait < 0 || wait > maxAuditWait {
		return 0, status.Errorf(codes.InvalidArgument, "the wait %v is invalid: it must be 0s to %v", wait, maxAuditWait)
	}
	return wait, nil
}

// drainHistory keeps the latest drains and undrains of the audit log, so that a client that polls the history
// does not make the node search all journals each time.
type drainHistory struct {
	mu      sync.Mutex
	next    audit.Position
	records []audit.Record // the newest first; at most maxRecords; replaced, never modified
}

// Drains returns the drains and undrains that were not refused, as far as this node knows them.
func (s *Service) Drains() []audit.Record {
	d := &s.drains
	d.mu.Lock()
	defer d.mu.Unlock()
	page := s.Audits.Read(audit.Query{Actions: calls.HistoryActions(), After: d.next, Limit: math.MaxInt})
	d.next = page.Next
	if fresh := slices.DeleteFunc(page.Records, func(r audit.Record) bool { return r.Outcome == audit.Refused }); len(fresh) > 0 {
		slices.Reverse(fresh)
		all := append(fresh, d.records...)
		slices.SortStableFunc(all, func(a, b audit.Record) int { return b.Time.Compare(a.Time) })
		d.records = slices.Clone(all[:min(len(all), maxRecords)])
	}
	return d.records
}

// Log returns the audit log, for events that are not calls.
func (s *Service) Log() *audit.Log { return s.Audits }

// spreadLimit is how long a call waits for the other nodes to copy its record.
const spreadLimit = time.Second

// Start writes and copies records until ctx ends. It continues to write until the returned function is called, so
// that the last calls are recorded too.
func (s *Service) Start(ctx context.Context) (end func()) {
	writing, finish := context.WithCancel(context.WithoutCancel(ctx))
	copying, stop := context.WithCancel(ctx)
	var tasks sync.WaitGroup
	tasks.Go(func() { s.Audits.Run(writing) })
	tasks.Go(func() { s.copier().Run(copying) })
	return func() {
		stop()
		finish()
		tasks.Wait()
	}
}

func (s *Service) copier() audit.Copier {
	return audit.Copier{Log: s.Audits, Others: s.otherNames, Fetch: s.fetch}
}

// otherNames returns the names of the live members except this node.
func (s *Service) otherNames() []string {
	return listing.Names(s.Peers.Others(), func(m peers.Member) string { return m.Name })
}

// fetch asks a member for records: see audit.Copier.
func (s *Service) fetch(ctx context.Context, name string, after audit.Position, wait time.Duration) (map[string][]byte, audit.Position, error) {
	live, _ := s.Peers.Reachable([]string{name})
	if len(live) == 0 {
		return nil, nil, peers.ErrDown
	}
	conn, err := s.Peers.Conn(name, live[0].Control)
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.Peers.Timeout()+wait)
	defer cancel()
	answer, err := pharosv1.NewPeerClient(conn).NodeAudit(ctx, &pharosv1.NodeAuditRequest{After: after, Wait: durationpb.New(wait)}, grpc.WaitForReady(true))
	return answer.GetLines(), answer.GetLast(), err
}

// refresh copies the newest records of the live members. It returns the members that did
// not answer.
func (s *Service) refresh(ctx context.Context) []*pharosv1.Unasked {
	_, missing := peers.AskNamed(ctx, s.Peers, s.Peers.NodeNames(s.Cluster.State()), func(ctx context.Context, m peers.Member) (struct{}, error) {
		if m.Name == s.Identity.Name() {
			return struct{}{}, nil
		}
		return struct{}{}, s.copier().Copy(ctx, m.Name, 0)
	})
	return missing
}

// spread waits until the live members have copied this node's records, for spreadLimit at most.
func (s *Service) spread(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, spreadLimit)
	defer cancel()
	s.Audits.AwaitCopies(ctx, s.otherNames())
}

// NodeAudit implements pharosv1.PeerServer.
func (s *Service) NodeAudit(ctx context.Context, request *pharosv1.NodeAuditRequest) (*pharosv1.NodeAuditResponse, error) {
	wait, err := auditWait(request.GetWait())
	if err != nil {
		return nil, err
	}
	if from, err := security.CallerOf(ctx); err == nil {
		s.Audits.Copied(from.Name, request.GetAfter()[s.Identity.Name()])
	}
	lines, last := s.Audits.AwaitLines(ctx, s.Stopping, request.GetAfter(), wait)
	return &pharosv1.NodeAuditResponse{Lines: lines, Last: last}, nil
}
