package api

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/pharos-lb/pharos/cluster/api/apierr"
	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/config/yamldoc"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/lab/freeport"
)

const document = `vips:
  - {name: web, addresses: [198.51.100.1]}
listeners:
  - {name: http, vip: web, port: 80, protocol: http, pool: web}
pools:
  - name: web
    servers:
      - {name: b1, address: "10.0.21.2:8080", weight: 1}
`

func apply(text string) *pharosv1.ApplyRequest {
	return &pharosv1.ApplyRequest{File: "cluster.yaml", Document: []byte(text)}
}

// failed asserts that an error is an *Error with this code.
func failed(t *testing.T, err error, code codes.Code, words ...string) *apiclient.Error {
	t.Helper()
	var e *apiclient.Error
	if !errors.As(err, &e) {
		t.Fatalf("got %v, want an *Error", err)
	}
	if e.Code != code {
		t.Fatalf("got %v: %v, want %v", e.Code, err, code)
	}
	for _, word := range words {
		if !strings.Contains(e.Message, word) {
			t.Errorf("the message %q does not say %q", e.Message, word)
		}
	}
	return e
}

func TestApplyOnAnyNode(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	for i, name := range []string{"n1", "n2", "n3"} {
		text := strings.Replace(document, "weight: 1", fmt.Sprintf("weight: %d", i+2), 1)
		request := apply(text)
		request.Wait = true
		answer, err := h.client(t, "n2", name).Apply(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		if want := uint64(i + 1); answer.GetVersion() != want {
			t.Errorf("on %s: version %d, want %d", name, answer.GetVersion(), want)
		}
		var nodes []string
		for _, n := range answer.GetNodes() {
			nodes = append(nodes, fmt.Sprintf("%s:%v:%s", n.GetNode(), n.GetApplied(), n.GetReason()))
		}
		if got := strings.Join(nodes, " "); got != "n1:true: n2:true: n3:true:" {
			t.Errorf("on %s: nodes %q", name, got)
		}
		if i > 0 && (len(answer.GetChanges()) != 1 || answer.GetChanges()[0].GetName() != "web/b1") {
			t.Errorf("on %s: changes %v", name, answer.GetChanges())
		}
	}
	for _, c := range h.commands {
		if c.ApplyConfig != nil && c.By != "n2" {
			t.Errorf("a change is logged as by %q", c.By)
		}
	}
}

// inOrder returns a document whose pool prefers its servers in the given order, before some more.
func inOrder(first, second string, more int) string {
	var text strings.Builder
	fmt.Fprintf(&text, "pools:\n  - name: web\n    balance: first\n    servers:\n")
	for _, name := range []string{first, second} {
		fmt.Fprintf(&text, "      - {name: %s, address: \"%[1]s.internal:80\"}\n", name)
	}
	for i := range more {
		fmt.Fprintf(&text, "      - {name: s%d, address: \"10.0.0.1:%d\"}\n", i, i+1)
	}
	return text.String()
}

func TestAnotherOrderOfServersIsApplied(t *testing.T) {
	for _, more := range []int{0, 500} { // The log has only patches of the larger pool.
		t.Run(fmt.Sprint(more, " more servers"), func(t *testing.T) {
			h := newTestCluster(t, "n2")
			client := h.client(t, "n1", "n2")
			has := func(version uint64, first string, changes []*pharosv1.Change) {
				t.Helper()
				if now := h.replicated().Snapshot; now.Version != version || now.Config.Pools[0].Servers[0].Name != first {
					t.Fatalf("version %d begins with %s, want version %d with %s", now.Version, now.Config.Pools[0].Servers[0].Name, version, first)
				}
				if len(changes) != 1 || !strings.Contains(changes[0].String(), "order of servers") {
					t.Errorf("version %d has the changes %v", version, changes)
				}
			}
			mustApply(t, client, apply(inOrder("a", "b", more)))
			has(2, "b", mustApply(t, client, apply(inOrder("b", "a", more))).GetChanges())
			mustApply(t, client, apply(inOrder("b", "a", more))) // This changes nothing.
			has(3, "a", mustApply(t, client, &pharosv1.ApplyRequest{OfVersion: new(uint64(1))}).GetChanges())

			if _, err := client.BeginTrial(t.Context(), &pharosv1.BeginTrialRequest{Document: []byte(inOrder("b", "a", more)), For: durationpb.New(time.Hour)}); err != nil {
				t.Fatal(err)
			}
			if _, err := client.EndTrial(t.Context(), &pharosv1.EndTrialRequest{Keep: true}); err != nil {
				t.Fatal(err)
			}
			history, err := client.History(t.Context(), &pharosv1.HistoryRequest{})
			if err != nil {
				t.Fatal(err)
			}
			has(4, "b", history.GetRecords()[0].GetChanges())
		})
	}
}

func TestApplySame(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	for range 2 {
		answer, err := client.Apply(t.Context(), apply(document))
		if err != nil || answer.GetVersion() != 1 {
			t.Fatalf("version %d, %v", answer.GetVersion(), err)
		}
	}
}

// A new cluster stores the shared keys before the first configuration, and no node runs keys
// alone.
func TestApplyOfNothingToANewClusterWaitsForNobody(t *testing.T) {
	h := newTestCluster(t)
	_, err := fakeCluster{h.fakeRaft, "n1"}.Submit(t.Context(), fsm.Command{PutKeys: &fsm.PutKeys{Kind: fsm.CookieKeys, Keys: []fsm.Key{{ID: "k", Sealed: "sealed:v1:QQ=="}}}})
	if err != nil {
		t.Fatal(err)
	}
	h.members["n1"].node.stuck = true
	request := apply("")
	request.Wait, request.WaitTimeout, request.AllowEmpty = true, durationpb.New(patience), true
	answer, err := h.client(t, "n1", "n1").Apply(t.Context(), request)
	if err != nil || answer.GetVersion() != 0 || len(answer.GetNodes()) != 0 {
		t.Errorf("%v, %v", answer, err)
	}
}

// A command that failed writes an empty document.
func TestApplyOfNothingIsRefused(t *testing.T) {
	h := newTestCluster(t, "n2")
	client := h.client(t, "n1", "n2")
	if _, err := client.Apply(t.Context(), apply(document)); err != nil {
		t.Fatal(err)
	}
	before := h.submitted()
	for _, text := range []string{"", "\n", "---\n", "--- {}\n", "{}", "vips:", "vips: []\npools: []\n", "# all of it\n", "\uFEFF", "steering: {enabled: false}\n", "...\n"} {
		for _, dryRun := range []bool{false, true} {
			request := apply(text)
			request.DryRun = dryRun
			_, err := client.Apply(t.Context(), request)
			failed(t, err, codes.InvalidArgument, "cluster.yaml has no VIP", "nothing was changed", "--allow-empty")
		}
	}
	if h.submitted() != before {
		t.Error("an empty configuration was submitted")
	}
	request := apply("{}")
	request.AllowEmpty = true
	answer, err := client.Apply(t.Context(), request)
	if err != nil || answer.GetVersion() != 2 || len(answer.GetChanges()) != 4 {
		t.Errorf("with allow_empty: %v, %v", answer, err)
	}
}

func TestApplyFaultsReplicateNothing(t *testing.T) {
	h := newTestCluster(t, "n2")
	before := h.submitted()
	_, err := h.client(t, "n1", "n2").Apply(t.Context(), apply(strings.Replace(strings.Replace(document, "vip: web", "vip: wbe", 1), "weight: 1", "weigth: 1", 1)))
	e := failed(t, err, codes.InvalidArgument, "nothing was changed")
	if len(e.FieldErrors) != 2 {
		t.Fatalf("faults: %v", e.FieldErrors)
	}
	for i, want := range []string{"listeners[0].vip", "pools[0].servers[0]"} {
		f := e.FieldErrors[i]
		if f.File != "cluster.yaml" || f.Line == 0 || f.Column == 0 || !strings.HasPrefix(f.Path, want) || f.Message == "" {
			t.Errorf("fault %d: %+v, want it at %s", i, f, want)
		}
	}
	if h.submitted() != before {
		t.Error("a configuration with faults was submitted")
	}
}

func TestApplyMalformedRequests(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	for name, change := range map[string]func(*pharosv1.ApplyRequest){
		"negative wait": func(r *pharosv1.ApplyRequest) { r.WaitTimeout = durationpb.New(-1) },
		"endless wait":  func(r *pharosv1.ApplyRequest) { r.WaitTimeout = durationpb.New(time.Hour) },
		"too large":     func(r *pharosv1.ApplyRequest) { r.Document = make([]byte, yamldoc.MaxDocument+1) },
		"not text":      func(r *pharosv1.ApplyRequest) { r.Document = []byte{0xff, 0xfe, 0x00} },
	} {
		t.Run(name, func(t *testing.T) {
			request := apply(document)
			change(request)
			_, err := client.Apply(t.Context(), request)
			failed(t, err, codes.InvalidArgument)
		})
	}
}

func TestApplyDryRun(t *testing.T) {
	h := newTestCluster(t)
	before := h.submitted()
	request := apply(document)
	request.DryRun = true
	answer, err := h.client(t, "n1", "n1").Apply(t.Context(), request)
	if err != nil || len(answer.GetChanges()) != 4 || answer.GetVersion() != 0 || h.submitted() != before {
		t.Errorf("answer %v, %v, %d commands", answer, err, h.submitted()-before)
	}
}

func TestApplyOnABase(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	request := apply(document)
	request.Base = proto.Uint64(0)
	if _, err := client.Apply(t.Context(), request); err != nil {
		t.Fatal(err)
	}
	_, err := client.Apply(t.Context(), request)
	failed(t, err, codes.FailedPrecondition, fsm.ErrConflict.Error())
}

func TestApplyWithoutALeader(t *testing.T) {
	h := newTestCluster(t, "n2")
	if _, err := h.client(t, "n1", "n1").Apply(t.Context(), apply(document)); err != nil {
		t.Fatal(err)
	}
	h.lead("")
	_, err := h.client(t, "n1", "n2").Apply(t.Context(), apply(document))
	failed(t, err, codes.Unavailable, "no leader", "a majority of the members must be up", "version 1")
}

func TestApplyNamesALeaderThatIsOutOfReach(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.mu.Lock()
	h.address["n1"] = freeport.Local(t).String()
	h.mu.Unlock()
	_, err := h.client(t, "n2", "n2").Apply(t.Context(), apply(document))
	failed(t, err, codes.Unavailable, "n1 is the leader, but this node cannot connect to it", "nothing was changed")
}

// A node that cannot write its log names this as the cause, and does not blame a missing
// majority.
func TestApplyWithoutALeaderNamesTheNodesOwnFault(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.lead("")
	h.mu.Lock()
	h.fault = errors.New("cannot write raft.db: no space left on device")
	h.mu.Unlock()
	_, err := h.client(t, "n1", "n2").Apply(t.Context(), apply(document))
	failed(t, err, codes.Unavailable, "no leader", "no space left on device", "version 0")
}

func TestApplyOverAnElection(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.lead("")
	done := make(chan error, 1)
	client := h.client(t, "n1", "n2")
	go func() {
		_, err := client.Apply(t.Context(), apply(document))
		done <- err
	}()
	h.lead("n1") // before or after the first try: both must do
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// A leader fails after it has committed a change. The node finds the change in the history, and
// the caller learns that it was made. A second try could undo what others have changed meanwhile.
func TestApplyAfterAnAmbiguousOutcome(t *testing.T) {
	h := newTestCluster(t, "n2")
	failures := 1
	h.late = func(c fsm.Command) error {
		if c.ApplyConfig != nil && failures > 0 {
			failures--
			return fmt.Errorf("leadership lost: %w", apierr.ErrUncertain)
		}
		return nil
	}
	for _, node := range []string{"n1", "n2"} {
		failures = 1
		before := h.submitted()
		answer, err := h.client(t, "n1", node).Apply(t.Context(), apply(strings.Replace(document, "weight: 1", "weight: 1"+node[1:], 1)))
		if err != nil {
			t.Fatal(err)
		}
		if want := map[string]uint64{"n1": 1, "n2": 2}[node]; answer.GetVersion() != want || h.submitted() != before+1 {
			t.Errorf("on %s: version %d after %d tries", node, answer.GetVersion(), h.submitted()-before)
		}
	}
	// With a base, a second try would be refused because of the first.
	failures = 1
	before := h.submitted()
	request := apply(document)
	request.Base = proto.Uint64(2)
	_, err := h.client(t, "n1", "n2").Apply(t.Context(), request)
	failed(t, err, codes.Unknown, apierr.ErrUncertain.Error())
	if h.submitted() != before+1 {
		t.Errorf("a conditional change was tried %d times", h.submitted()-before)
	}
}

// A leader loses its majority in the middle of a change, and no other one is elected. The
// operator learns what is missing, and that the outcome is unknown.
func TestApplyThatLosesTheMajority(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.late = func(fsm.Command) error {
		h.leader = "" // Submit holds the lock
		return fmt.Errorf("leadership lost: %w", apierr.ErrUncertain)
	}
	_, err := h.client(t, "n1", "n1").Apply(t.Context(), apply(document))
	failed(t, err, codes.Unknown, apierr.ErrUncertain.Error(), "a majority of the members must be up", "pharos get")
}

func TestApplyOnAFullDisk(t *testing.T) {
	h := newTestCluster(t, "n2")
	h.onSubmit = func(fsm.Command) error { return errors.New("cannot write the log: no space left") }
	for _, node := range []string{"n1", "n2"} {
		before := h.submitted()
		_, err := h.client(t, "n1", node).Apply(t.Context(), apply(document))
		failed(t, err, codes.Internal, "no space left")
		if h.submitted() != before+1 {
			t.Errorf("on %s: a definite failure was tried %d times", node, h.submitted()-before)
		}
	}
}

func TestApplyWaitSaysWhoDoesNotRunIt(t *testing.T) {
	h := newTestCluster(t, "n2", "n3", "n4")
	h.members["n2"].node.applyError = "listener http: port 80 is taken"
	h.members["n3"].node.stuck = true
	h.gossip.set(peers.Member{Name: "n4"}) // dead, so the call does not wait for it
	// The call waits only for the node that never answers. The connections to the others must
	// be open already.
	for _, name := range []string{"n2", "n3"} {
		if _, err := h.members["n1"].server.peersService.Ready(t.Context(), name, h.members[name].address); err != nil {
			t.Fatal(err)
		}
	}
	request := apply(document)
	request.Wait, request.WaitTimeout = true, durationpb.New(beyondStall)
	answer, err := h.client(t, "n1", "n1").Apply(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, n := range answer.GetNodes() {
		got[n.GetNode()] = n.GetReason()
	}
	if len(got) != 3 || got["n1"] != "" || got["n2"] != "listener http: port 80 is taken" || !strings.Contains(got["n3"], "in time") {
		t.Errorf("nodes: %q", got)
	}
}

// If a node dies, the call stops waiting for it.
func TestApplyWaitForANodeThatDies(t *testing.T) {
	h := newTestCluster(t, "n2")
	n2 := h.members["n2"].node
	n2.mu.Lock()
	n2.stuck = true
	// It dies only once it was asked, since the call leaves out a node that is dead already.
	n2.awaiting = func() { h.gossip.set(peers.Member{Name: "n2"}) }
	n2.mu.Unlock()
	request := apply(document)
	request.Wait, request.WaitTimeout = true, durationpb.New(5*time.Minute)
	answer, err := h.client(t, "n1", "n1").Apply(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	if n := answer.GetNodes()[1]; n.GetApplied() || n.GetReason() != peers.NodeDown {
		t.Errorf("n2: %v", n)
	}
}

func (n *fakeNode) OwnerErrors() map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ownerErrors
}

func (n *fakeNode) FirewallWarning(context.Context, string) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.firewall
}

func (n *fakeNode) ListenerErrors() map[string]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.listenerErrors
}
