//test:external
package compat

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/config/vocab"
	"github.com/pharos-lb/pharos/cluster/fsm"
	"github.com/pharos-lb/pharos/lab/testkit/crash"
)

// newKey stands for a term of this build that the previous release lacks.
const newKey = "command.new"

// vocabularyWithout returns the vocabulary of a build that does not support one key.
func vocabularyWithout(path string) vocab.Vocabulary {
	v := maps.Clone(fsm.Understood())
	delete(v, path)
	return v
}

// between returns the vocabulary of a build that sends a fingerprint, but is older than the previous release.
func between() vocab.Vocabulary {
	v := maps.Clone(fsm.Previous())
	v["state"] = `keys format:"9"`
	return v
}

// fakeCluster simulates the members n1, n2 and n3, as n1 sees them. n3 has no vote yet.
type fakeCluster struct {
	live  []Heartbeat
	reads map[string]vocab.Vocabulary // vocabularies of the members that answer
	asked int
}

func (*fakeCluster) State() fsm.State               { return fsm.New() }
func (*fakeCluster) Leader() (name, address string) { return "n2", "" }
func (*fakeCluster) Voters() []string               { return []string{"n1", "n2"} }

func (n *fakeCluster) builds(dir string) *Builds {
	return New(Config{
		Self: "n1", Dir: dir, Cluster: n, Logger: slog.New(slog.DiscardHandler),
		Members:    func(fsm.State) []string { return []string{"n1", "n2", "n3"} },
		Heartbeats: func() []Heartbeat { return n.live },
		Ask: func(_ context.Context, member string) ([]string, error) {
			n.asked++
			if v, ok := n.reads[member]; ok {
				return v.Lines(), nil
			}
			return nil, errors.New("it does not answer")
		},
	})
}

// needs simulates a change that uses a key.
func needs(path string) func(vocab.Vocabulary) ([]string, error) {
	return func(v vocab.Vocabulary) ([]string, error) {
		if _, ok := v[path]; ok {
			return nil, nil
		}
		return []string{path}, nil
	}
}

func TestMembersCountWithTheBuildThatTheyRanLast(t *testing.T) {
	const key = "config.pools.slow_start" // the previous release has it
	older := vocabularyWithout(key)
	runs := func(build uint64) []Heartbeat { return []Heartbeat{{Name: "n2", Alive: true, Build: build}} }
	for _, tt := range []struct {
		name   string
		before []Heartbeat // members that the previous process of the node knew
		now    []Heartbeat
		key    string
		want   []string // texts in the refusal; if empty, the change is accepted
		asked  int
	}{
		{"it runs this build", nil, runs(OwnBuild()), newKey, nil, 0},
		{"it runs the previous release", nil, runs(previousBuild()), key, nil, 0},
		{"it was never heard, so it counts as the previous release", nil, nil, key, nil, 0},
		{"it was never heard, and the previous release lacks the key", nil, nil, newKey, []string{"n2 is down", newKey}, 0},
		{"it runs a build without the key", nil, runs(older.Fingerprint()), key, []string{"n2 runs an older build", key, "upgrade n2", "nothing was changed"}, 1},
		{"it is down, and ran one", runs(older.Fingerprint()), []Heartbeat{{Name: "n2"}}, key, []string{"n2 is down", key, "start n2", "member remove"}, 1},
		{"it ran one, and was upgraded", runs(older.Fingerprint()), runs(OwnBuild()), key, nil, 1},
		{"it cannot be asked", nil, runs(7), key, []string{"n2 runs another build", "nothing was changed"}, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n := &fakeCluster{live: tt.before, reads: map[string]vocab.Vocabulary{"n2": older}}
			if slices.Equal(tt.now, runs(7)) {
				n.reads = nil
			}
			dir := t.TempDir()
			n.builds(dir).refresh(t.Context())
			n.live = tt.now
			after := n.builds(dir) // a restart
			for range 2 {
				after.refresh(t.Context())
				err := after.refuse([]string{"n1", "n2"}, needs(tt.key))
				if (err != nil) != (len(tt.want) > 0) || err != nil && status.Code(err) != codes.FailedPrecondition {
					t.Fatalf("got %v", err)
				}
				for _, words := range tt.want {
					if !strings.Contains(err.Error(), words) {
						t.Errorf("the refusal does not say %q: %v", words, err)
					}
				}
			}
			if n.reads != nil && n.asked != tt.asked {
				t.Errorf("n2 was asked %d times, want %d", n.asked, tt.asked)
			}
		})
	}
}

// Between "pharos join" and the first start of a node, nobody knows what its build can read. The node asks for the log
// when it registers, and is refused then if it cannot read that. A voter that was never heard has the log already.
func TestANodeThatWasNeverStartedHoldsUpNoChange(t *testing.T) {
	n := new(fakeCluster)
	b := n.builds(t.TempDir())
	if got := b.readers(fsm.New()); !slices.Equal(got, []string{"n1", "n2"}) {
		t.Errorf("before n3 has started, %v must read a change", got)
	}
	n.live = []Heartbeat{{Name: "n3", Alive: true, Build: previousBuild()}}
	b.refresh(t.Context())
	if got := b.readers(fsm.New()); !slices.Equal(got, []string{"n1", "n2", "n3"}) {
		t.Errorf("after n3 has started, %v must read a change", got)
	}
}

const upgradeFirst = "upgrade to " + PreviousRelease + " first"

func TestOnlyAVoterOlderThanThePreviousReleaseBlocksChanges(t *testing.T) {
	old, down := Heartbeat{Name: "n2", Alive: true}, Heartbeat{Name: "n2"}
	runs := func(build uint64) Heartbeat { return Heartbeat{Name: "n2", Alive: true, Build: build} }
	for _, tt := range []struct {
		name             string
		earlier, heard   []Heartbeat // by the node's earlier process, and by this one; one after the other
		refuses, warning bool
	}{
		{name: "it sends no fingerprint", heard: []Heartbeat{old}, refuses: true, warning: true},
		{name: "it has an older snapshot format", heard: []Heartbeat{runs(between().Fingerprint())}, refuses: true, warning: true},
		{name: "it went down", heard: []Heartbeat{old, down}, refuses: true, warning: true},
		{name: "it has no vote", heard: []Heartbeat{{Name: "n3", Alive: true}}, warning: true},
		{name: "it runs the previous release", heard: []Heartbeat{runs(previousBuild())}},
		{name: "it was upgraded", heard: []Heartbeat{old, runs(previousBuild())}},
		{name: "it was never heard"},
		{name: "it is down, and was never heard alive", heard: []Heartbeat{down}},
		{name: "it may have been upgraded while this node was down", earlier: []Heartbeat{old}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			n, dir := &fakeCluster{reads: map[string]vocab.Vocabulary{"n2": between()}}, t.TempDir()
			var b *Builds
			for _, heartbeats := range [][]Heartbeat{tt.earlier, tt.heard} {
				b, n.live = n.builds(dir), nil
				for _, h := range heartbeats {
					n.live = []Heartbeat{h}
					b.refresh(t.Context())
				}
			}
			change := fsm.Command{EndDrill: &fsm.EndDrill{}}
			for as, err := range map[string]error{"leader": b.CanRead(t.Context(), fsm.New(), change), "follower": b.CheckForLeader(t.Context(), change)} {
				if (err != nil) != tt.refuses || err != nil && !strings.Contains(err.Error(), upgradeFirst) {
					t.Errorf("as a %s: %v", as, err)
				}
			}
			if warnings := b.Warnings(); strings.Contains(strings.Join(warnings, ""), upgradeFirst) != tt.warning {
				t.Errorf("the warnings are %q", warnings)
			}
			for _, c := range []fsm.Command{{RemoveMember: &fsm.RemoveMember{Name: "n3"}}, {RevokeOperator: &fsm.RevokeOperator{Name: "ann"}}} {
				if err := b.CanRead(t.Context(), fsm.New(), c); err != nil {
					t.Errorf("a removal or revocation: %v", err)
				}
			}
		})
	}
}

func TestNodesFromBeforeLeasesAwaitEachOther(t *testing.T) {
	n, dir := new(fakeCluster), t.TempDir()
	if n.builds(dir).OthersAwait(t.Context()) {
		t.Error("a node that has heard nobody is awaited")
	}
	if err := buildsIn(dir).save(saved{ran: map[string]uint64{"n1": WithoutLeases, "n2": WithoutLeases}}); err != nil {
		t.Fatal(err)
	}
	b, failover := n.builds(dir), fsm.Command{Activate: &fsm.Activate{Pool: "db", From: "a", To: "b"}}
	if err := b.CanRead(t.Context(), fsm.New(), failover); err == nil || !b.OthersAwait(t.Context()) {
		t.Errorf("before n2 is heard: a failover gets %v, awaited: %v", err, b.OthersAwait(t.Context()))
	}
	if err := b.CanRead(t.Context(), fsm.New(), fsm.Command{RemoveMember: &fsm.RemoveMember{Name: "n2"}}); err != nil {
		t.Errorf("its removal: %v", err)
	}
	n.live = []Heartbeat{{Name: "n2", Alive: true, Build: OwnBuild()}}
	if b.OthersAwait(t.Context()) {
		t.Error("n1 is still awaited after it has heard n2")
	}
	if err := b.CanRead(t.Context(), fsm.New(), failover); err != nil {
		t.Errorf("a failover after n2 was heard: %v", err)
	}
}

func TestOnlyANewNodeOlderThanThePreviousReleaseMayNotRegister(t *testing.T) {
	for _, tt := range []struct {
		name, node string
		reads      vocab.Vocabulary
		refused    bool
	}{
		{"it lists nothing", "n3", nil, true},
		{"it has an older snapshot format", "n3", between(), true},
		{"it runs the previous release", "n3", fsm.Previous(), false},
		{"it runs this build", "n3", fsm.Understood(), false},
		{"a voter has a new address", "n2", nil, false},
	} {
		err := new(fakeCluster).builds(t.TempDir()).Register(tt.node, tt.reads.Lines())
		if (err != nil) != tt.refused || err != nil && (status.Code(err) != codes.PermissionDenied || !strings.Contains(err.Error(), upgradeFirst)) {
			t.Errorf("%s: %v", tt.name, err)
		}
	}
}

func TestABuildsFileThatIsDamagedCostsCautionOnly(t *testing.T) {
	older := vocabularyWithout("config.pools.slow_start")
	n := &fakeCluster{live: []Heartbeat{{Name: "n2", Alive: true, Build: older.Fingerprint()}}, reads: map[string]vocab.Vocabulary{"n2": older}}
	dir := t.TempDir()
	n.builds(dir).refresh(t.Context())
	known, err := buildsIn(dir).load()
	if err != nil || len(known.reads) != 1 {
		t.Fatalf("%d builds are kept, %v", len(known.reads), err)
	}
	if err := os.WriteFile(string(buildsIn(dir)), []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if reads, same, err := n.builds(dir).of("n2"); same || err != nil || reads.Fingerprint() != previousBuild() {
		t.Errorf("n2 does not count as the previous release: %v, %v", same, err)
	}
}

// A process is killed while it saves what the members' builds can read.
func TestAProcessKilledWhileItSavesBuildsLeavesThemReadable(t *testing.T) {
	known := func(members int) saved {
		k := saved{ran: map[string]uint64{}, reads: map[uint64]vocab.Vocabulary{1: fsm.Previous()}}
		for i := range members {
			k.ran[fmt.Sprint("n", i)] = 1
		}
		return k
	}
	work := func(dir string, _ int, done func(string)) error {
		err := os.MkdirAll(dir, 0o700)
		for i := 1; err == nil; i++ {
			err = buildsIn(dir).save(known(i % 100))
			done("")
		}
		return err
	}
	crash.Points(t, 80, work, func(t *testing.T, dir string, _ []string) {
		got, err := buildsIn(dir).load()
		if err != nil || !maps.Equal(got.ran, known(len(got.ran)).ran) || len(got.reads) != 1 {
			t.Errorf("%d members, %d builds, %v", len(got.ran), len(got.reads), err)
		}
	})
}

func TestTheBuildOfAMemberThatHasJustJoinedIsSavedAtTheEnd(t *testing.T) {
	for _, alive := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			n, dir := &fakeCluster{}, t.TempDir()
			ctx, stop := context.WithCancel(t.Context())
			go n.builds(dir).Run(ctx)
			synctest.Wait()
			n.live = []Heartbeat{{Name: "n2", Alive: alive, Build: OwnBuild()}}
			stop()
			synctest.Wait()
			if _, same, _ := n.builds(dir).of("n2"); !same {
				t.Errorf("after a restart, n2 (alive: %t) counts as a node of the previous release", alive)
			}
		})
	}
}

func TestAMemberWithoutHeartbeatsIsAskedForItsBuild(t *testing.T) {
	n := &fakeCluster{reads: map[string]vocab.Vocabulary{"n2": fsm.Understood()}}
	newer := fsm.Command{Enroll: &fsm.Enroll{}}
	older := maps.Clone(fsm.Previous())
	maps.DeleteFunc(older, func(path string, _ vocab.Term) bool { return strings.HasPrefix(path, "command.enroll") })
	b := n.builds(t.TempDir())
	b.note("n2", older.Fingerprint(), older) // It was upgraded since.
	if err := errors.Join(b.CheckForLeader(t.Context(), newer), b.CanRead(t.Context(), fsm.New(), newer)); err != nil || n.asked != 1 {
		t.Errorf("after %d questions: %v", n.asked, err)
	}
	n.reads["n2"] = older
	b.note("n2", older.Fingerprint(), older)
	err := fmt.Sprint(b.CanRead(t.Context(), fsm.New(), newer))
	if !strings.Contains(err, "upgrade n2") || strings.Contains(err, "remove") {
		t.Errorf("an older member that answers: %s", err)
	}
}
