package api

import (
	"fmt"
	"os"
	"os/exec"
	"runtime/debug"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cluster/api/peers"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/compat"
	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cluster/config/diff"
	"github.com/pharos-lb/pharos/cluster/config/docsize"
	"github.com/pharos-lb/pharos/cluster/fsm"
)

// raceDetector is set by race_test.go.
var raceDetector bool

// servers returns the largest document, made of pools with ten servers each, for which the
// given memory is enough.
func servers(memory uint64) string {
	var b strings.Builder
	b.WriteString("pools:\n")
	for i := 0; ; i++ {
		pool := fmt.Sprintf("  - name: p%d\n    servers:\n", i)
		for j := range 10 {
			pool += fmt.Sprintf("      - {name: node_%02d, address: \"10.0.%d.%d:%d\", weight: 3}\n", j, i>>8, i&255, 8080+j)
		}
		// Counting each time would take too long.
		if i%100 == 0 && docsize.MemoryFor([]byte(b.String()+strings.Repeat(pool, 100))) > memory {
			return b.String()
		}
		b.WriteString(pool)
	}
}

func TestADocumentThatAMemberHasNoMemoryForIsRefused(t *testing.T) {
	h := newTestCluster(t, "n2")
	client := h.client(t, "n1", "n1")
	document := servers(100 << 20)
	need := docsize.MemoryFor([]byte(document))
	n2 := peers.Member{Name: "n2", Control: h.members["n2"].address, Alive: true, Build: compat.OwnBuild()}

	n2.Memory = need - 1
	h.gossip.set(n2)
	before := h.submitted()
	_, err := client.Apply(t.Context(), apply(document))
	failed(t, err, codes.ResourceExhausted, "the document has 0.", "need 9", "n2 has only 9", "provide more memory there, or make the document smaller; nothing was changed")
	if h.submitted() != before {
		t.Error("it was proposed")
	}
	if _, err := client.Apply(t.Context(), apply("pools: [{name: small}]")); err != nil {
		t.Errorf("a small document: %v", err)
	}

	n2.Memory = need
	h.gossip.set(n2)
	h.gossip.set(peers.Member{Name: "stranger", Alive: true, Memory: 1})
	if _, err := client.Apply(t.Context(), apply(document)); err != nil {
		t.Errorf("with enough memory: %v", err)
	}

	n1 := h.members["n1"]
	small, err := NewServer(Config{
		Identity: n1.identity, Cluster: fakeCluster{h.fakeRaft, "n1"}, Node: n1.node, Liveness: h.gossip, Dir: t.TempDir(),
		Memory: func() uint64 { return need - 1 },
	})
	if err != nil {
		t.Fatal(err)
	}
	request := apply(document)
	request.DryRun = true
	if _, err = small.Apply(t.Context(), request); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "n1 has only") {
		t.Errorf("on a node with too little memory: %v", err)
	}
}

func TestCheckRefusesWhatTheMachineHasNoMemoryFor(t *testing.T) {
	document := []byte(servers(100 << 20))
	for _, enough := range []uint64{0, 50 << 20} {
		if err := configdoc.CheckMemory(document, enough); err != nil {
			t.Errorf("with %d: %v", enough, err)
		}
	}
	if err := configdoc.CheckMemory(document, 40<<20); err == nil || !strings.Contains(err.Error(), "this machine has only 40 MiB") {
		t.Errorf("too little: %v", err)
	}
}

// The result of config.MemoryFor must be true for a real process. This one reads the largest
// document for which 192 MiB are enough, in place of a similar one. A node needs some more
// memory for other things.
//
//test:allocs
func TestAProcessReadsWhatItHasMemoryFor(t *testing.T) {
	const memory, room = 192 << 20, 40 << 20
	if os.Getenv("PHAROS_TEST_MEMORY") != "" {
		debug.SetMemoryLimit(memory/10*9 - room) // as a node sets it, less what the node has taken
		state, document := fsm.New(), servers(memory)
		for _, name := range []string{"p0", "other"} {
			cfg, err := config.Parse("x", []byte(strings.Replace(document, "name: p0\n", "name: "+name+"\n", 1)))
			if err != nil {
				t.Fatal(err)
			}
			diff.Changes(state.Snapshot.Config, cfg)
			entry, err := fsm.EncodeCommand(fsm.Command{ApplyConfig: &fsm.ApplyConfig{Config: cfg}})
			if err != nil {
				t.Fatal(err)
			}
			command, err := fsm.DecodeCommand(entry)
			if err != nil {
				t.Fatal(err)
			}
			state, _ = state.Apply(command)
		}
		if state.Snapshot.Version != 2 {
			t.Fatalf("version %d", state.Snapshot.Version)
		}
		// The peak that getrusage tells would include that of the parent, whose memory a child has until its exec.
		status, err := os.ReadFile("/proc/self/status")
		_, peak, _ := strings.Cut(string(status), "VmHWM:")
		var most int
		if _, unread := fmt.Sscan(peak, &most); err != nil || unread != nil || most<<10 > memory-room {
			t.Fatalf("it took %d MiB: %v, %v", most>>10, err, unread)
		}
		return
	}
	if raceDetector {
		t.Skip("the race detector takes several times the memory")
	}
	child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), "PHAROS_TEST_MEMORY=yes")
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestTheHeapForALargeDocumentIsExpected(t *testing.T) {
	h := newTestCluster(t)
	n1 := h.members["n1"]
	var told []uint64
	s, err := NewServer(Config{
		Identity: n1.identity, Cluster: fakeCluster{h.fakeRaft, "n1"}, Node: n1.node, Liveness: h.gossip, Dir: t.TempDir(),
		ExpectHeap: func(bytes uint64) { told = append(told, bytes) },
	})
	if err != nil {
		t.Fatal(err)
	}
	large := []byte(strings.Repeat("# a comment\n", configdoc.AlwaysRead/10))
	for _, document := range [][]byte{[]byte("pools: [{name: small}]"), large} {
		if _, err := s.Apply(t.Context(), &pharosv1.ApplyRequest{Document: document, DryRun: true, AllowEmpty: true}); err != nil {
			t.Fatal(err)
		}
	}
	if len(told) != 1 || told[0] == 0 || told[0] > docsize.MemoryFor(large)/2 {
		t.Errorf("expected %v, want one size below half of %d", told, docsize.MemoryFor(large))
	}
}
