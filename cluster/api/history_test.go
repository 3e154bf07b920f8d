package api

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	apiclient "github.com/pharos-lb/pharos/cluster/api/client"
	"github.com/pharos-lb/pharos/cluster/api/history"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// weighted is the document with another weight.
func weighted(n int) string {
	return strings.Replace(document, "weight: 1", fmt.Sprintf("weight: %d", n), 1)
}

func mustApply(t *testing.T, client *apiclient.Client, request *pharosv1.ApplyRequest) *pharosv1.ApplyResponse {
	t.Helper()
	answer, err := client.Apply(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	return answer
}

func TestWhoChangedWhatIsKept(t *testing.T) {
	h := newTestCluster(t, "n2")
	ann, n2 := h.operator(t, "n1"), h.client(t, "n2", "n2") // n2 hands its changes to the leader
	mustApply(t, ann, apply(document))
	request := apply(weighted(5))
	request.Comment = "more power"
	mustApply(t, n2, request)
	if _, err := n2.OperateServers(t.Context(), &pharosv1.OperateServersRequest{Servers: []string{"web/b1"}, State: view.StateDraining, Comment: "a new disk"}); err != nil {
		t.Fatal(err)
	}

	answer, err := ann.History(t.Context(), &pharosv1.HistoryRequest{})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, r := range answer.GetRecords() {
		last := r.GetChanges()[len(r.GetChanges())-1]
		got = append(got, fmt.Sprintf("%d %s %s %q %s %s %v", r.GetVersion(), r.GetBy(), r.GetFrom(), r.GetComment(), last.GetAction(), last.GetName(), last.GetFields()))
		if age := time.Since(r.GetTime().AsTime()); age < 0 || age > time.Hour {
			t.Errorf("a record is %v old", age)
		}
	}
	want := []string{
		`2 n2 127.0.0.1 "a new disk" change web/b1 [state: DRAINING]`,
		`2 n2 127.0.0.1 "more power" change web/b1 [weight: 1 -> 5]`,
		`1 operator ann 127.0.0.1 "" add web/b1 [address: "10.0.21.2:8080" weight: 1]`,
	}
	for i := range want {
		if i >= len(got) || got[i] != want[i] {
			t.Fatalf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
	older, err := ann.History(t.Context(), &pharosv1.HistoryRequest{Limit: 1, BeforeRevision: answer.GetRecords()[0].GetRevision()})
	if err != nil || len(older.GetRecords()) != 1 || !proto.Equal(older.GetRecords()[0], answer.GetRecords()[1]) {
		t.Errorf("the next page has %v, %v", older.GetRecords(), err)
	}

	back := mustApply(t, n2, &pharosv1.ApplyRequest{OfVersion: proto.Uint64(1)})
	if c := back.GetChanges(); back.GetVersion() != 3 || len(c) != 1 || c[0].GetFields()[0] != "weight: 5 -> 1" {
		t.Errorf("the rollback: %v", back)
	}
	for version, weight := range map[uint64]int{1: 1, 2: 5, 3: 1} {
		snapshot, err := ann.ConfigOf(t.Context(), &version)
		if err != nil || snapshot.Version != version || *snapshot.Config.Pools[0].Servers[0].Weight != weight {
			t.Errorf("version %d: %v, %v", version, snapshot, err)
		}
	}
	_, err = ann.ConfigOf(t.Context(), proto.Uint64(4))
	failed(t, err, codes.NotFound, "there is no version 4", "0 to 3")
	_, err = ann.Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: proto.Uint64(9)})
	failed(t, err, codes.NotFound, "there is no version 9")
	_, err = ann.Apply(t.Context(), &pharosv1.ApplyRequest{Comment: strings.Repeat("ä", maxComment+1), OfVersion: proto.Uint64(1)})
	failed(t, err, codes.InvalidArgument, "1001 characters")
}

func TestTheHistoryKeepsToItsLimits(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	for versions, want := range map[int]int{3: 3, 0: 0} {
		limits := fmt.Sprintf("history: {versions: %d, age: 24h}\n", versions)
		for weight := 2; weight <= 6; weight++ {
			mustApply(t, client, apply(weighted(weight)+limits))
		}
		state, _ := h.watch()
		if len(state.History) != want {
			t.Errorf("with %d versions, there are %d records", versions, len(state.History))
		}
		command := fsm.Command{Note: &fsm.Note{}, OperateServers: &fsm.OperateServers{}}
		for after, kept := range map[time.Duration]int{time.Hour: want, 25 * time.Hour: min(want, 1)} {
			if got := history.Limit(state, command, time.Now().Add(after)).Note.Keep; got != kept {
				t.Errorf("with %d versions, after %v %d records stay, with the new one", versions, after, got)
			}
		}
	}
}

// Each of the changes is on its way before the other one is made. Earlier, the second one shortened the
// history.
func TestChangesAtTheSameTimeAreAllKept(t *testing.T) {
	h := newTestCluster(t)
	before := h.state
	for i := range uint64(2) {
		command := fsm.Command{Note: &fsm.Note{}, ApplyConfig: &fsm.ApplyConfig{Config: config.Config{Pools: []config.Pool{{Name: fmt.Sprint("p", i)}}}}}
		if _, err := (fakeCluster{h.fakeRaft, "n1"}).Submit(t.Context(), history.Limit(before, command, time.Now())); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(h.state.History); got != 2 {
		t.Errorf("the history has %d of 2 changes", got)
	}
}

func TestNobodyUndoesTheWorkOfOthersUnawares(t *testing.T) {
	h := newTestCluster(t)
	ann, bob := h.operator(t, "n1"), h.client(t, "n1", "n1")
	mustApply(t, ann, apply(document))
	got, err := ann.Document(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	annsText := string(got)
	mine := func(change ...string) *pharosv1.ApplyRequest {
		return apply("# of ann\r\n" + strings.NewReplacer(change...).Replace(annsText))
	}

	// Both change the same server.
	request := apply(weighted(7))
	request.Comment = "faster"
	mustApply(t, bob, request)
	_, err = ann.Apply(t.Context(), mine("weight: 1", "weight: 3"))
	failed(t, err, codes.FailedPrecondition, "based on version 1", "version 2, by n1", `"faster"`, "change server web/b1", "--force")

	// Bob's other change is about something that Ann leaves as it is now.
	request = mine("weight: 1", "weight: 7", "mode: bgp", "mode: bgp\n    med: 5")
	if answer := mustApply(t, ann, request); answer.GetVersion() != 3 {
		t.Errorf("version %d", answer.GetVersion())
	}
	// She goes on with the same text, into which apply has written the new version.
	mustApply(t, ann, mine("# version 1", "# version 3", "weight: 1", "weight: 7", "mode: bgp", "mode: bgp\n    med: 6"))

	request = mine("weight: 1", "weight: 3")
	request.Force = true
	mustApply(t, ann, request)
	if snapshot, err := bob.Config(t.Context()); err != nil || *snapshot.Config.Pools[0].Servers[0].Weight != 3 {
		t.Errorf("%v, %v", snapshot, err)
	}

	// The version of another cluster says nothing about this one.
	mustApply(t, bob, apply(weighted(8)))
	annsText = strings.Replace(annsText, h.members["n1"].identity.ClusterID(), "0123456789abcdef", 1)
	mustApply(t, ann, mine("weight: 1", "weight: 4"))
}

// Between the look at what a document would undo and its way into the log, another change may come.
func TestAChangeInBetweenIsLookedAtToo(t *testing.T) {
	h := newTestCluster(t)
	ann := h.operator(t, "n1")
	mustApply(t, ann, apply(document))
	text, err := ann.Document(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	now, _ := h.watch()
	bobs := now.Snapshot.Config.Clone()
	*bobs.Pools[0].Servers[0].Weight = 9
	h.mu.Lock()
	h.onSubmit = func(fsm.Command) error {
		h.onSubmit = nil
		h.state, _ = h.state.Apply(fsm.Command{At: time.Now(), By: "bob", ApplyConfig: &fsm.ApplyConfig{Config: bobs}})
		return nil
	}
	h.mu.Unlock()
	_, err = ann.Apply(t.Context(), apply(strings.Replace(string(text), "weight: 1", "weight: 3", 1)))
	failed(t, err, codes.FailedPrecondition, "version 2, by bob")
}

// After a restart, a node runs a newer version than its log has given it so far. "pharos recover" can store such a state.
func TestAGapInTheHistoryGivesNoWrongVersion(t *testing.T) {
	h := newTestCluster(t)
	client := h.client(t, "n1", "n1")
	for weight := 1; weight <= 5; weight++ {
		mustApply(t, client, apply(weighted(weight)))
	}
	h.mu.Lock()
	h.state.History = h.state.History[:3]
	h.mu.Unlock()
	for _, version := range []uint64{4, 2, 1} {
		_, err := client.Apply(t.Context(), &pharosv1.ApplyRequest{OfVersion: &version})
		failed(t, err, codes.NotFound, "another node")
	}
	before, _ := h.watch()
	if history.Reaches(before, 2) {
		t.Error("a watch would resume across the gap")
	}
	mustApply(t, client, apply(weighted(6)))
	history, err := client.History(t.Context(), &pharosv1.HistoryRequest{})
	if err != nil || history.GetOldestVersion() != 5 || len(history.GetRecords()) != 4 {
		t.Fatalf("the history is %v: %v", history, err)
	}
	for _, r := range history.GetRecords() {
		if known := len(r.GetChanges()) > 0; known != (r.GetVersion() == 6) {
			t.Errorf("version %d has the changes %v", r.GetVersion(), r.GetChanges())
		}
	}
	mustApply(t, client, &pharosv1.ApplyRequest{OfVersion: new(uint64(5))})
	if after, _ := h.watch(); !diff.Equal(after.Snapshot.Config, before.Snapshot.Config) {
		t.Error("the version after the gap was not restored")
	}
}
