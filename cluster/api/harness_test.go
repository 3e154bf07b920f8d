//test:timed
package api

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/inquiry"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/cluster/security"
	"github.com/pharos-lb/pharos/lab/freeport"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const patience = 20 * time.Second // for an event that should happen at once

// beyondStall is for a limit that must outlast a stall of a busy machine, but that some test also
// waits for to its end.
const beyondStall = 4 * time.Second

// fakeRaft simulates Raft. It has one state that all nodes see at once, a leader that the test
// chooses, and errors that the test requests.
type fakeRaft struct {
	mu       sync.Mutex
	state    fsm.State
	changed  chan struct{} // closed at the next change
	leader   string
	address  map[string]string
	voters   map[string]string
	learners []string
	commands []fsm.Command
	behind   time.Duration // how much the leader's clock is behind
	// onSubmit and late, if set, run before and after the leader carries out a command. Submit
	// returns their errors.
	onSubmit, late func(fsm.Command) error
	fault          error // the reason that every node gives why it cannot elect a leader
	// lags has the nodes that show an old state until they were asked a number of times whether
	// they have the newest.
	lags  map[string]*lag
	terms map[string]uint64 // of each node's newest entry
}

type lag struct {
	old   fsm.State
	asked int
}

// fallBehind makes a node apply nothing from now on, until it was asked a number of times.
func (q *fakeRaft) fallBehind(name string, asked int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lags[name] = &lag{q.state, asked}
}

func newQuorum() *fakeRaft {
	return &fakeRaft{state: fsm.New(), changed: make(chan struct{}), address: map[string]string{}, voters: map[string]string{}, lags: map[string]*lag{}, terms: map[string]uint64{}}
}

// reach sets how far a node's log reaches.
func (q *fakeRaft) reach(name string, term uint64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.terms[name] = term
}

func (q *fakeRaft) lead(name string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.leader = name
}

func (q *fakeRaft) watch() (fsm.State, chan struct{}) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.state, q.changed
}

// submitted counts the commands that reached the leader.
func (q *fakeRaft) submitted() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.commands)
}

// fakeCluster is the Cluster of one node, which uses the simulated Raft.
type fakeCluster struct {
	*fakeRaft
	name string
}

func (s fakeCluster) Submit(_ context.Context, c fsm.Command) (fsm.Result, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != s.name {
		return fsm.Result{}, fmt.Errorf("raft: %w", apierr.ErrNotLeader)
	}
	s.commands = append(s.commands, c)
	if s.onSubmit != nil {
		if err := s.onSubmit(c); err != nil {
			return fsm.Result{}, err
		}
	}
	if c.At.IsZero() {
		c.At = time.Now().Add(-s.behind)
	}
	var result fsm.Result
	s.state, result = s.state.Apply(c)
	close(s.changed)
	s.changed = make(chan struct{})
	if s.late != nil {
		if err := s.late(c); err != nil {
			return fsm.Result{}, err
		}
	}
	return result, nil
}

func (s fakeCluster) State() fsm.State {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l := s.lags[s.name]; l != nil {
		return l.old
	}
	return s.state
}

func (s fakeCluster) Confirms(fsm.ActiveClaim) bool { return false }

func (s fakeCluster) ReadIndex(context.Context) (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != s.name {
		return 0, apierr.ErrNotLeader
	}
	return uint64(len(s.commands)), nil
}

func (s fakeCluster) Has(index uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := s.lags[s.name]
	if l != nil {
		if l.asked--; l.asked < 0 {
			delete(s.lags, s.name)
		}
	}
	return l == nil || index == 0
}

func (s fakeCluster) Replayed() bool { return true }

func (s fakeCluster) LastTerm() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.terms[s.name]
}

func (s fakeCluster) Ahead(term uint64) (ahead, certain bool) {
	return s.LastTerm() > term, s.LastTerm() > term+1000
}

func (s fakeCluster) Leader() (string, string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.leader, s.address[s.leader]
}

func (s fakeCluster) Fault() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.fault
}

func (s fakeCluster) Voters() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	var names []string
	for name := range s.voters {
		names = append(names, name)
	}
	return names
}

func (s fakeCluster) Addresses() map[string]string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.voters)
}

func (s fakeCluster) Learners() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.learners
}

func (s fakeCluster) AddVoter(_ context.Context, name, address string) error {
	return s.change(func() { s.voters[name] = address })
}

func (s fakeCluster) RemoveVoter(_ context.Context, name string) error {
	return s.change(func() { delete(s.voters, name) })
}

func (s fakeCluster) change(do func()) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.leader != s.name {
		return apierr.ErrNotLeader
	}
	do()
	return nil
}

// fakeNode runs each version as soon as the quorum has it, unless told not to.
type fakeNode struct {
	drained func()        // It runs in each drain, with mu held. It may be nil.
	awaited atomic.Uint64 // the revision that it was last asked to wait for

	fakeCluster
	mu             sync.Mutex
	applyError     string
	ownerErrors    map[string]string
	listenerErrors map[string]string
	firewall       string
	stuck          bool // never runs anything
	status         *pharosv1.NodeStatusResponse
	routing        *pharosv1.NodeRoutingResponse
	drains         []time.Duration
	undrains       int
	served         []int // see serves
	purges         []*pharosv1.PurgeCacheRequest
	asked          func()                            // runs when its status is asked for
	awaiting       func()                            // runs when it is asked to wait for a revision
	tried          func(*pharosv1.NodeTrialResponse) // adds to what it says in a trial
}

func (n *fakeNode) Status(context.Context) *pharosv1.NodeStatusResponse {
	n.mu.Lock()
	answer, asked := n.status, n.asked
	n.mu.Unlock()
	if asked != nil {
		asked()
	}
	if answer == nil {
		answer = &pharosv1.NodeStatusResponse{Name: n.name}
	}
	return answer
}

func (n *fakeNode) BriefStatus(context.Context) *pharosv1.NodeStatusResponse {
	n.mu.Lock()
	defer n.mu.Unlock()
	return &pharosv1.NodeStatusResponse{Name: n.name, AppliedVersion: n.status.GetAppliedVersion(), ApplyError: n.status.GetApplyError(), Leaving: n.status.GetLeaving(), Connections: n.status.GetConnections()}
}

func (n *fakeNode) Certificates() []*pharosv1.CertificateStatus {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.status.GetCertificates()
}

func (n *fakeNode) Trial(id string) *pharosv1.NodeTrialResponse {
	state, _ := n.watch()
	n.mu.Lock()
	defer n.mu.Unlock()
	answer := &pharosv1.NodeTrialResponse{Runs: state.Trial != nil && (state.Trial.Canary == "" || state.Trial.Canary == n.name)}
	if n.tried != nil {
		n.tried(answer)
	}
	return answer
}

func (n *fakeNode) Changes() <-chan struct{} {
	_, changed := n.watch()
	return changed
}

// report changes the status of the node.
func (n *fakeNode) report(status *pharosv1.NodeStatusResponse) {
	n.mu.Lock()
	n.status = status
	n.mu.Unlock()
	n.fakeRaft.mu.Lock()
	defer n.fakeRaft.mu.Unlock()
	close(n.changed)
	n.changed = make(chan struct{})
}

func (n *fakeNode) Routing(context.Context, bool) ([]*pharosv1.SessionStatus, iter.Seq[*pharosv1.Announcement]) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.routing.GetSessions(), slices.Values(n.routing.GetAnnouncements())
}

func (n *fakeNode) WaitApplied(ctx context.Context, revision uint64) (uint64, string, error) {
	n.awaited.Store(revision)
	n.mu.Lock()
	awaiting := n.awaiting
	n.mu.Unlock()
	if awaiting != nil {
		awaiting()
	}
	for {
		n.mu.Lock()
		applyError, stuck := n.applyError, n.stuck
		n.mu.Unlock()
		state, changed := n.watch()
		if applyError != "" {
			return state.Revision - 1, applyError, nil
		}
		if !stuck && state.Revision >= revision {
			return state.Revision, "", nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return 0, "", ctx.Err()
		}
	}
}

func (n *fakeNode) Drain(_ context.Context, deadline time.Duration, _ bool) (*pharosv1.DrainResponse, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.stuck {
		return nil, errors.New("another drain is under way")
	}
	n.drains = append(n.drains, deadline)
	if n.drained != nil {
		n.drained()
	}
	return &pharosv1.DrainResponse{Finished: 3, Cut: 1}, nil
}

func (n *fakeNode) Undrain(context.Context, bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.undrains++
	return nil
}

func (n *fakeNode) Running() config.Config { return n.State().Snapshot.Config }

func (n *fakeNode) Clients(string) []*pharosv1.ClientLoad {
	return []*pharosv1.ClientLoad{{Client: "192.0.2.1", Requests: 10, Bytes: 1}, {Client: "192.0.2.2", Requests: 1, Bytes: 10}}
}

func (n *fakeNode) Activity(r *pharosv1.ActivityRequest) *pharosv1.NodeActivityResponse {
	return nodeActivity(r)
}

func (n *fakeNode) ExplainPath(q inquiry.Request) *pharosv1.PathExplanation {
	return &pharosv1.PathExplanation{Listener: "web", Client: q.From.String(), Target: string(q.Head)}
}

func (n *fakeNode) CompareRequests(c config.Config, _ string) (moves []*pharosv1.RequestMove, requests uint64, err error) {
	for _, l := range c.Listeners {
		moves = append(moves, &pharosv1.RequestMove{Method: "GET", Host: "example.com", Path: "/" + n.name, Requests: 2, After: &pharosv1.RequestDestination{Listener: l.Name}})
	}
	return moves, 7, nil
}

func (n *fakeNode) Caches() []*pharosv1.CacheStatus {
	return []*pharosv1.CacheStatus{{Listener: "web", Route: "shop", Entries: 2}}
}

func (n *fakeNode) PurgeCache(request *pharosv1.PurgeCacheRequest) (entries, bytes int64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.purges = append(n.purges, request)
	return 2, 2048
}

// gossip is a Liveness whose members the test sets.
type gossip struct {
	mu   sync.Mutex
	list map[string]peers.Member
}

func (g *gossip) Members() []peers.Member {
	g.mu.Lock()
	defer g.mu.Unlock()
	var list []peers.Member
	for _, m := range g.list {
		list = append(list, m)
	}
	return list
}

func (g *gossip) set(m peers.Member) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.list[m.Name] = m
}

// logBuffer keeps what a node logs.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// member is one node of a test's cluster.
type member struct {
	log      *logBuffer
	dir      string
	identity *security.Identity
	address  string
	server   *Server
	node     *fakeNode
	faults   *fakeFaults
	stop     func() // stops the member, and waits until it has ended
}

// testCluster is a cluster of real servers, with real mutual TLS on loopback, but with a simulated
// quorum and simulated heartbeats.
type testCluster struct {
	*fakeRaft
	gossip  *gossip
	members map[string]*member
}

// newTestCluster creates a cluster with n1 as the leader. The other nodes join it with the real
// exchange.
func newTestCluster(t *testing.T, others ...string) *testCluster {
	t.Helper()
	h := &testCluster{fakeRaft: newQuorum(), gossip: &gossip{list: map[string]peers.Member{}}, members: map[string]*member{}}
	dir := filepath.Join(t.TempDir(), "n1")
	identity, err := security.Create(dir, "n1")
	if err != nil {
		t.Fatal(err)
	}
	h.lead("n1")
	first := h.start(t, dir, identity, "127.0.0.1:0")
	seat := fakeCluster{h.fakeRaft, "n1"}
	if _, err := seat.Submit(t.Context(), fsm.Command{PutMember: &fsm.PutMember{Name: "n1", Address: first.address}}); err != nil {
		t.Fatal(err)
	}
	_ = seat.AddVoter(t.Context(), "n1", first.address)
	for _, name := range others {
		h.join(t, name)
	}
	return h
}

// join makes a node join at n1 and register.
func (h *testCluster) join(t *testing.T, name string) *member {
	t.Helper()
	address := freeport.Local(t).String()
	client := h.client(t, "n1", "n1")
	made, err := client.CreateToken(t.Context(), &pharosv1.CreateTokenRequest{})
	if err != nil {
		t.Fatal(err)
	}
	token, err := security.ParseToken(made.GetToken())
	if err != nil {
		t.Fatal(err)
	}
	dir := filepath.Join(t.TempDir(), name)
	joined, err := security.Join(t.Context(), security.JoinConfig{
		Server: made.GetAddress(), Token: token, Name: name, Address: address, Dir: dir,
	})
	if err != nil {
		t.Fatal(err)
	}
	m := h.start(t, dir, joined.Identity, address)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	if err := m.server.RegisterAt(ctx, address, func() []string { return []string{made.GetAddress()} }); err != nil {
		t.Fatal(err)
	}
	return m
}

// start runs a node's servers.
func (h *testCluster) start(t *testing.T, dir string, identity *security.Identity, address string) *member {
	t.Helper()
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	name := identity.Name()
	seat := fakeCluster{h.fakeRaft, name}
	m := &member{log: &logBuffer{}, dir: dir, identity: identity, address: listener.Addr().String(), node: &fakeNode{fakeCluster: seat}, faults: &fakeFaults{}}
	h.mu.Lock()
	h.address[name] = m.address
	h.mu.Unlock()
	m.server, err = NewServer(Config{
		Identity: identity, Cluster: seat, Node: m.node, Liveness: h.gossip, Faults: m.faults,
		LeaderWait: 2 * time.Second, ReadWait: beyondStall, Logger: slog.New(slog.NewTextHandler(m.log, nil)), Dir: dir,
	})
	if err != nil {
		t.Fatal(err)
	}
	mux := security.NewMux(security.MuxConfig{Listener: listener, Identity: identity, Refused: m.server.ConnectionRefused})
	joins := security.NewJoinServer(identity, m.server.Admitter(), nil)
	joins.Answered = m.server.Joined
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 4)
	go func() { done <- mux.Run(ctx) }()
	go func() { done <- m.server.Run(ctx, mux.GRPC()) }()
	go func() { done <- m.server.RunHTTP(ctx, mux.HTTP()) }()
	go func() { done <- joins.Run(ctx, mux.Join()) }()
	m.stop = sync.OnceFunc(func() {
		cancel()
		for range 4 {
			select {
			case err := <-done:
				if err != nil {
					t.Errorf("%s ended with %v", name, err)
				}
			case <-time.After(patience):
				t.Errorf("%s did not end", name)
				return
			}
		}
	})
	t.Cleanup(m.stop)
	h.members[name] = m
	h.gossip.set(peers.Member{Name: name, Control: m.address, Alive: true, Ready: true, Build: compat.OwnBuild()})
	return m
}

// runs makes a member's heartbeats name a build.
func (h *testCluster) runs(name string, build uint64) {
	h.gossip.set(peers.Member{Name: name, Control: h.members[name].address, Alive: true, Ready: true, Build: build})
}

// conn returns a bare gRPC connection to a member.
func (h *testCluster) conn(t *testing.T, as transport.Credentials, to string) *grpc.ClientConn {
	t.Helper()
	conn, err := transport.Dial(as, "", h.members[to].address, patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

// againFrom returns the context with which a client repeats a call that started at a version.
func againFrom(ctx context.Context, since string) context.Context {
	return metadata.AppendToOutgoingContext(ctx, transport.SinceHeader, since)
}

func codeOf(err error) codes.Code {
	if answer, ok := errors.AsType[*apiclient.Error](err); ok {
		return answer.Code
	}
	return codes.Unknown
}

const (
	nodeSilent = "the node does not answer"
	maxComment = 1000
)
