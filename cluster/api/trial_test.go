package api

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

func try(text string, last time.Duration) *pharosv1.BeginTrialRequest {
	return &pharosv1.BeginTrialRequest{File: "cluster.yaml", Document: []byte(text), For: durationpb.New(last), Comment: "more power"}
}

func canaryOf(text string, last time.Duration) *pharosv1.BeginTrialRequest {
	request := try(text, last)
	request.Canary = true
	return request
}

// ended waits until no trial runs, and returns what became of the last one.
func (h *testCluster) ended(t *testing.T) fsm.State {
	t.Helper()
	late := time.After(patience)
	for {
		state, changed := h.watch()
		if state.Trial == nil && state.LastTrial != nil {
			return state
		}
		select {
		case <-changed:
		case <-late:
			t.Fatalf("the trial has not ended: %+v", state.Trial)
		}
	}
}

func begin(t *testing.T, client *apiclient.Client, request *pharosv1.BeginTrialRequest) *pharosv1.BeginTrialResponse {
	t.Helper()
	answer, err := client.BeginTrial(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func TestACanaryThatDoesWorseGoesBack(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	n1, n3 := h.client(t, "n1", "n1"), h.client(t, "n3", "n3")
	mustApply(t, n1, apply(document))
	answer := begin(t, n3, canaryOf(weighted(5), time.Hour))
	on := answer.GetTrial().GetCanary()
	if on == "n1" || len(answer.GetNodes()) != 1 || answer.GetNodes()[0].GetNode() != on || answer.GetTrial().GetVersion() != 2 || len(answer.GetChanges()) != 1 {
		t.Fatalf("it began with %v", answer)
	}
	if _, err := n1.Apply(t.Context(), apply(weighted(7))); codeOf(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "n3 is testing it on "+on) || !strings.Contains(err.Error(), "pharos trial abort") {
		t.Errorf("a change meanwhile: %v", err)
	}
	if _, err := n1.OperateServers(t.Context(), &pharosv1.OperateServersRequest{Servers: []string{"web/b1"}, State: view.StateDraining}); err != nil {
		t.Errorf("a drain meanwhile: %v", err)
	}
	if status, err := n1.Status(t.Context(), &pharosv1.StatusRequest{}); err != nil || status.GetTrial().GetCanary() != on || status.GetVersion() != 1 {
		t.Errorf("the status is %v, %v", status, err)
	}
	node := h.members[on].node
	node.mu.Lock()
	node.tried = func(r *pharosv1.NodeTrialResponse) {
		r.Troubles = append(r.Troubles, &pharosv1.TrialTrouble{What: "server web/b1", Reason: "connection refused"})
		r.Counts = append(r.Counts, &pharosv1.TrialCounts{Kind: "pool", Name: "web", Requests: 10, Errors: 4})
	}
	node.mu.Unlock()
	state := h.ended(t)
	if l := state.LastTrial; l.Kept || l.Reason != on+" does worse than the others: server web/b1: connection refused" || state.Snapshot.Version != 1 || l.Figures[0].Canary.Errors != 4 {
		t.Errorf("version %d, ended with %+v", state.Snapshot.Version, l)
	}
	got, err := n1.GetTrial(t.Context(), &pharosv1.GetTrialRequest{})
	if err != nil || got.GetTrial().GetState() != view.TrialRolledBack || got.GetTrial().GetFigures()[0].GetCanary().GetRequests() != 10 {
		t.Errorf("the trial is %v, %v", got, err)
	}
	if _, err := n1.EndTrial(t.Context(), &pharosv1.EndTrialRequest{Keep: true}); err == nil || !strings.Contains(err.Error(), "does worse") {
		t.Errorf("it is confirmed too late: %v", err)
	}
}

// The leader that began to judge may not be the one that ends.
func TestACanaryThatDoesNoWorseIsKept(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	ann := h.operator(t, "n1")
	mustApply(t, ann, apply(document))
	// The leader changes with the command itself. Any later, n1 could have ended so short a trial.
	h.mu.Lock()
	h.late = func(c fsm.Command) error {
		if c.BeginTrial != nil {
			h.leader = "n2" // Submit holds the lock
		}
		return nil
	}
	h.mu.Unlock()
	for _, m := range h.members {
		m.node.mu.Lock()
		m.node.tried = func(r *pharosv1.NodeTrialResponse) {
			r.Counts = append(r.Counts, &pharosv1.TrialCounts{Kind: "pool", Name: "web", Requests: 100})
		}
		m.node.mu.Unlock()
	}
	begin(t, ann, canaryOf(weighted(5), time.Second))
	state := h.ended(t)
	if l := state.LastTrial; !l.Kept || !strings.Contains(l.Reason, "did no worse than the others in 1s") || state.Snapshot.Version != 2 {
		t.Errorf("version %d, ended with %+v", state.Snapshot.Version, l)
	}
	if r := state.History[len(state.History)-1]; r.By != "operator ann" || r.Comment != "more power" || r.Size == 0 {
		t.Errorf("the history has %+v", r)
	}
	for action, want := range map[string]string{
		"begin-trial": "n1|operator ann|begin-trial|change server web/b1|done", "end-trial": "n2|n2|end-trial|kept: the change of operator ann|done",
	} {
		records := h.auditOf(t, "n2", &pharosv1.AuditLogRequest{Actions: []string{action}, Wait: durationpb.New(patience)}).GetRecords()
		if got := told(records); len(got) != 1 || got[0] != want {
			t.Errorf("the audit log has %q, want %q", got, want)
		}
	}
}

func TestACanaryWithoutRequestsIsUndecided(t *testing.T) {
	h := newTestCluster(t, "n2")
	n1 := h.client(t, "n1", "n1")
	mustApply(t, n1, apply(document))
	begin(t, n1, canaryOf(weighted(5), time.Second))
	if state := h.ended(t); state.LastTrial.Kept || state.Snapshot.Version != 1 {
		t.Errorf("version %d, ended with %+v", state.Snapshot.Version, state.LastTrial)
	}
	// The CLI of the previous release takes any state but taken_back for a success.
	got, err := n1.GetTrial(t.Context(), &pharosv1.GetTrialRequest{})
	if trial := got.GetTrial(); err != nil || !trial.GetUndecided() || trial.GetState() != view.TrialRolledBack || !strings.Contains(trial.GetReason(), "pool web got 0 of the 20 needed") {
		t.Errorf("the trial is %v, %v", got, err)
	}
}

func TestAChangeThatWaitsToBeConfirmed(t *testing.T) {
	h := newTestCluster(t, "n2")
	n1, n2 := h.client(t, "n1", "n1"), h.client(t, "n2", "n2")
	mustApply(t, n1, apply(document))
	if answer := begin(t, n2, try(weighted(5), time.Hour)); len(answer.GetNodes()) != 2 || !answer.GetNodes()[1].GetApplied() {
		t.Errorf("it runs on %v", answer.GetNodes())
	}
	if _, err := n2.BeginTrial(t.Context(), try(weighted(6), time.Hour)); err == nil || !strings.Contains(err.Error(), "n2 is testing it on all nodes") {
		t.Errorf("a second one: %v", err)
	}
	answer, err := n2.EndTrial(t.Context(), &pharosv1.EndTrialRequest{Keep: true})
	if err != nil || answer.GetTrial().GetState() != view.TrialKept || answer.GetTrial().GetVersion() != 2 || answer.GetTrial().GetReason() != "n2 has confirmed it" {
		t.Errorf("confirmed: %v, %v", answer, err)
	}
	begin(t, n2, try(weighted(6), time.Hour))
	if answer, err = n1.EndTrial(t.Context(), &pharosv1.EndTrialRequest{}); err != nil || answer.GetTrial().GetState() != view.TrialRolledBack {
		t.Errorf("aborted: %v, %v", answer, err)
	}
	begin(t, n2, try(weighted(7), time.Second))
	if state := h.ended(t); state.LastTrial.Kept || state.LastTrial.Reason != "nobody confirmed it within 1s" || state.Snapshot.Version != 2 {
		t.Errorf("version %d, ended with %+v", state.Snapshot.Version, state.LastTrial)
	}
}

func TestTrialsThatAreRefused(t *testing.T) {
	h := newTestCluster(t)
	n1 := h.client(t, "n1", "n1")
	mustApply(t, n1, apply(document))
	refused := func(name string, request *pharosv1.BeginTrialRequest, want string) {
		t.Helper()
		if _, err := n1.BeginTrial(t.Context(), request); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", name, err, want)
		}
	}
	refused("a canary without another node", canaryOf(weighted(5), time.Hour), "needs a second live node")
	h.join(t, "n2")
	refused("no time", try(weighted(5), 0), "at least 1s")
	refused("no change", try(document, time.Hour), "changes nothing in version 1")
	elsewhere := canaryOf(weighted(5), time.Hour)
	elsewhere.Node = "n5"
	refused("an unknown node", elsewhere, `there is no node "n5"`)
	other := uint64(7)
	based := try(weighted(5), time.Hour)
	based.Base = &other
	refused("another version", based, fsm.ErrConflict.Error())
	dry := canaryOf(weighted(5), time.Hour)
	dry.DryRun = true
	if answer := begin(t, n1, dry); answer.GetTrial().GetCanary() != "n2" || len(answer.GetChanges()) != 1 {
		t.Errorf("the dry run says %v", answer)
	}
	draining := &pharosv1.NodeStatusResponse{Draining: true}
	h.members["n2"].node.mu.Lock()
	h.members["n2"].node.status = draining
	h.members["n2"].node.mu.Unlock()
	elsewhere.Node = "n2"
	refused("a drained node", elsewhere, "n2 cannot be the canary: it is drained")
	h.gossip.set(peers.Member{Name: "n2", Control: h.members["n2"].address, Alive: true, Ready: true})
	refused("a member that is too old", try(weighted(5), time.Hour), upgradeFirst)
	if state, _ := h.watch(); state.Trial != nil || state.Revision != 1 {
		t.Errorf("something has changed: %+v", state.Trial)
	}
}

func TestTheCanaryServesNoVIPAlone(t *testing.T) {
	h := newTestCluster(t, "n2", "n3")
	n1 := h.client(t, "n1", "n1")
	mustApply(t, n1, apply(document))
	serve := func(node string, vips ...string) {
		status := &pharosv1.NodeStatusResponse{}
		for _, v := range vips {
			status.Vips = append(status.Vips, &pharosv1.VIPStatus{Name: v, Announcing: true, Neighbors: []string{"tor1"}})
		}
		n := h.members[node].node
		n.mu.Lock()
		defer n.mu.Unlock()
		n.status = status
	}
	request := canaryOf(weighted(5), time.Hour)
	request.DryRun = true
	serve("n1", "a")
	serve("n2", "a", "b")
	serve("n3", "a")
	if answer := begin(t, n1, request); answer.GetTrial().GetCanary() != "n3" {
		t.Errorf("the canary is %v", answer.GetTrial())
	}
	h.members["n3"].node.mu.Lock()
	h.members["n3"].node.status.Vips[0].Reasons = []*pharosv1.Reason{{Code: "disk_full"}}
	h.members["n3"].node.mu.Unlock()
	if answer := begin(t, n1, request); answer.GetTrial().GetCanary() != "n1" {
		t.Errorf("with n3 in trouble, the canary is %v", answer.GetTrial())
	}
	serve("n1", "c")
	serve("n3", "d")
	if _, err := n1.BeginTrial(t.Context(), request); err == nil || !strings.Contains(err.Error(), "n1: it is the only one that serves VIP c") || !strings.Contains(err.Error(), "--canary-node") {
		t.Errorf("got %v", err)
	}
}

// The canary has gone back by itself while there was no leader. It is too late to keep what it tried.
func TestATrialThatNobodyJudgedInTime(t *testing.T) {
	h := newTestCluster(t, "n2")
	n1 := h.client(t, "n1", "n1")
	mustApply(t, n1, apply(document))
	h.lead("")
	state, _ := h.watch()
	tried := state.Snapshot.Config.Clone()
	tried.Pools[0].Servers[0].Name = "b9"
	begin := &fsm.BeginTrial{ID: "t", Of: 1, Patch: diff.NewPatch(state.Snapshot.Config, tried), Canary: "n2", For: time.Minute}
	h.mu.Lock()
	var result fsm.Result
	h.state, result = h.state.Apply(fsm.Command{At: time.Now().Add(-time.Hour), By: "n2", BeginTrial: begin})
	h.mu.Unlock()
	if result.Err() != nil {
		t.Fatal(result.Err())
	}
	if answer, err := n1.GetTrial(t.Context(), &pharosv1.GetTrialRequest{}); err != nil || answer.GetTrial().GetState() != view.TrialRolledBack {
		t.Errorf("without a leader, it is %v, %v", answer.GetTrial(), err)
	}
	if n1.Stale() == "" {
		t.Error("the node does not say that other nodes may know better")
	}
	h.lead("n1")
	if l := h.ended(t).LastTrial; l.Kept || l.Reason != "the cluster had no leader to judge it in time" {
		t.Errorf("it ended with %+v", l)
	}
}

// A trial may be shorter than it takes to be certain that the canary is gone.
func TestACanaryThatIsDownAtTheEndIsNotKept(t *testing.T) {
	h := newTestCluster(t, "n2")
	n1 := h.client(t, "n1", "n1")
	mustApply(t, n1, apply(document))
	n2 := h.members["n2"].node
	n2.mu.Lock()
	n2.tried = func(r *pharosv1.NodeTrialResponse) { r.Runs = false }
	n2.mu.Unlock()
	begin(t, n1, canaryOf(weighted(5), time.Second))
	if l := h.ended(t).LastTrial; l.Kept || !strings.Contains(l.Reason, "node n2: it does not run the configuration") {
		t.Errorf("it ended with %+v", l)
	}
}
