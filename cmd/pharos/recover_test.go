package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/views"
	"github.com/pharos-lb/pharos/node"
)

// hangs is what "recover" says about a node that is not lost, but does not answer.
const hangs = "accepts connections, but does not answer"

// live is a real node in this process, on a loopback address of its own.
type live struct {
	dir, address string
	stop         func()
}

func (l *live) start(t *testing.T) {
	t.Helper()
	n, err := node.New(node.Options{Dir: l.dir, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	l.startNode(t, n)
}

// startNode runs a node that was made for the directory.
func (l *live) startNode(t *testing.T, n *node.Node) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	l.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { l.stop() })
}

func (l *live) status(t *testing.T) views.Status {
	var view views.Status
	stdout, _, _ := pharos(t, "", "status", "--dir", l.dir, "-o", "json", "--timeout", "2s")
	_ = json.Unmarshal([]byte(stdout), &view) // one that does not answer has none
	return view
}

// await waits until a node's status is as it should be.
func (l *live) await(t *testing.T, what string, ok func(views.Status) bool) views.Status {
	t.Helper()
	var view views.Status
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); time.Sleep(50 * time.Millisecond) { // polls, as a user would
		if view = l.status(t); ok(view) {
			return view
		}
	}
	t.Fatalf("timed out waiting for %s: %+v", what, view)
	return view
}

func (l *live) must(t *testing.T, stdin string, args ...string) string {
	t.Helper()
	stdout, stderr, code := pharos(t, stdin, append(args, "--dir", l.dir)...)
	if code != 0 {
		t.Fatalf("pharos %s: %s", strings.Join(args, " "), stderr)
	}
	return stdout
}

func lost(v views.Status) string {
	for _, w := range v.Warnings {
		if strings.Contains(w, "takes no part") {
			return w
		}
	}
	return ""
}

// printed are the commands that a text names.
func printed(t *testing.T, text string, most int) [][]string {
	t.Helper()
	var commands [][]string
	for _, found := range regexp.MustCompile(`"pharos ([^"]*)"`).FindAllStringSubmatch(text, -1) {
		commands = append(commands, strings.Fields(found[1]))
	}
	if len(commands) < most {
		t.Fatalf("too few commands are named in: %s", text)
	}
	return commands
}

// obey runs a command as it was printed, and agrees to what it will do.
func obey(t *testing.T, command []string) string {
	t.Helper()
	stdout, stderr, code := pharos(t, "y\n", command...)
	if code != 0 {
		t.Fatalf("pharos %s: %s", strings.Join(command, " "), stderr)
	}
	return stdout
}

// rejoin runs a printed recover command. If the leader changes just when the token is used, the outcome is unknown, since
// a token is never tried twice. rejoin then does once what the error says.
func (l *live) rejoin(t *testing.T, name string, command []string, member *live) {
	t.Helper()
	_, stderr, code := pharos(t, "", command...)
	if code == 0 {
		return
	}
	if !strings.Contains(stderr, "it is unknown whether the token was used") {
		t.Fatalf("pharos %s: %s", strings.Join(command, " "), stderr)
	}
	token := member.token(t)
	_, _, _ = pharos(t, "y\n", "member", "remove", name, "--dir", member.dir) // It fails if the node is not a member.
	l.must(t, "", "recover", member.address, "--token", token)
}

func voters(n int) func(views.Status) bool {
	return func(v views.Status) bool {
		return v.Leader != "" && lost(v) == "" && len(v.Members) == n &&
			!slices.ContainsFunc(v.Members, func(m views.Member) bool { return !m.Voter || !m.Alive || m.LogFailed })
	}
}

// nodesMade counts the nodes of all tests.
var nodesMade atomic.Int32

// newAddress returns an address of this machine that no other node of the tests has.
func newAddress() string {
	return fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()>>8&0x7f, os.Getpid()&0xff, nodesMade.Add(1))
}

// runs makes a cluster of nodes that run, with version 1 of a configuration. Beside it run those of other tests.
func runs(t *testing.T, count int) []*live {
	t.Parallel()
	if testing.Short() {
		t.Skip("real nodes")
	}
	if os.Geteuid() != 0 && os.Getenv("PHAROS_REQUIRE_ROOT") == "" {
		t.Skip("a node takes root")
	}
	var nodes []*live
	for i := range count {
		l := &live{dir: filepath.Join(t.TempDir(), "data"), address: newAddress()}
		if i == 0 {
			l.must(t, "", "init", "--name", "n1", "--address", l.address)
		} else {
			l.must(t, "", "join", nodes[0].address, "--token", nodes[0].token(t), "--name", fmt.Sprintf("n%d", i+1), "--address", l.address)
		}
		l.start(t)
		nodes = append(nodes, l)
		nodes[0].await(t, "a new voter", voters(i+1))
	}
	nodes[0].must(t, document(1), "apply", "-f", "-", "--wait")
	return nodes
}

func (l *live) token(t *testing.T) string {
	var made struct{ Token string }
	if err := json.Unmarshal([]byte(l.must(t, "", "token", "create", "-o", "json")), &made); err != nil {
		t.Fatal(err)
	}
	return made.Token
}

// document returns a configuration without steering. The tests start nodes a hundred times, and the kernel would check
// the program each time.
func document(port int) string {
	return fmt.Sprintf("steering: {enabled: false}\npools: [{name: app, servers: [{name: b1, address: '192.0.2.1:%d'}]}]", port)
}

// Damage of a node's log does not end its serving, and each command that status names as the
// remedy is run as it is printed.
func TestTheRemediesForADamagedLogWork(t *testing.T) {
	nodes := runs(t, 3)
	keys := nodes[0].keys(t)
	for i, damage := range []struct {
		name string
		do   func(raft string) error
	}{
		{"a log that was cut", func(raft string) error { return os.Truncate(filepath.Join(raft, "log.db"), 9000) }}, // n1 knows nobody by its node file
		{"a store that is missing", os.RemoveAll},
		{"a marker that is empty", func(raft string) error { return os.Truncate(filepath.Join(raft, "store.json"), 0) }},
		{"a term that is damaged", func(raft string) error {
			data, err := os.ReadFile(filepath.Join(raft, "log.db"))
			if err != nil {
				return err
			}
			key := []byte("CurrentTerm") // its value follows
			data = bytes.ReplaceAll(data, append(key, 0), append(key, 9))
			return os.WriteFile(filepath.Join(raft, "log.db"), data, 0o600)
		}},
		{"a snapshot that is damaged", func(raft string) error {
			return os.MkdirAll(filepath.Join(raft, "snapshots", "2-9999-1797829577488"), 0o700) // of more than the log has
		}},
	} {
		l, name := nodes[i%3], fmt.Sprintf("n%d", i%3+1)
		l.stop()
		if err := damage.do(filepath.Join(l.dir, "raft")); err != nil {
			t.Fatal(err)
		}
		l.start(t)
		said := lost(l.await(t, damage.name+" in status", func(v views.Status) bool { return lost(v) != "" && v.AppliedVersion == uint64(i+1) }))
		table := strings.Join(strings.Fields(l.must(t, "", "status")), " ")
		commands := printed(t, said, 2)
		if want := strings.Join(commands[0], " "); !strings.Contains(table, want) {
			t.Errorf("the table does not name %q:\n%s", want, table)
		}
		others := nodes[(i+1)%3]
		others.await(t, "a leader of the others, and their word on it", func(v views.Status) bool {
			return v.Leader != "" && v.Leader != name && strings.Contains(strings.Join(v.Warnings, " "), "2 of 3 voting members") &&
				slices.ContainsFunc(v.Members, func(m views.Member) bool { return m.Name == name && m.Alive && m.LogFailed })
		})
		others.await(t, "the refusal to begin a cluster beside the one that lives", func(views.Status) bool {
			_, stderr, code := pharos(t, "", commands[1]...)
			works := strings.Contains(stderr, "the cluster still works")
			electing := strings.Contains(stderr, "is intact, so less is lost") // the member that was asked knows no leader just now
			if code == 0 || !works && !electing && !strings.Contains(stderr, hangs) {
				t.Fatalf("a cluster was begun beside the one that lives: %s", stderr)
			}
			return works
		})
		l.rejoin(t, name, commands[0], others)
		l.await(t, "its part in the cluster", voters(3))
		l.must(t, document(i+2), "apply", "-f", "-", "--wait")
		others.await(t, "three voters", voters(3))
	}
	if nodes[0].keys(t) != keys {
		t.Error("a recovery has replaced the keys, so saved documents with sealed secrets no longer apply")
	}
	if _, stderr, code := pharos(t, "", "recover", "--dir", nodes[0].dir); code == 0 || !strings.Contains(stderr, "nothing to recover") {
		t.Errorf("a node that works was recovered: %s", stderr)
	}
}

// All nodes stop, and only one comes back, with a damaged log.
func TestAClusterBeginsAnewWithOneNode(t *testing.T) {
	nodes := runs(t, 3)
	for _, l := range nodes {
		l.stop()
	}
	if err := os.Truncate(filepath.Join(nodes[0].dir, "raft", "log.db"), 0); err != nil {
		t.Fatal(err)
	}
	nodes[0].start(t)
	said := lost(nodes[0].await(t, "the damage in status", func(v views.Status) bool { return lost(v) != "" }))
	told := obey(t, printed(t, said, 2)[1])
	nodes[0].await(t, "a cluster of one", func(v views.Status) bool { return voters(1)(v) && v.Version == 1 })
	nodes[0].must(t, document(2), "apply", "-f", "-", "--wait")

	// Another one comes back, and is taken in again as the first has told.
	nodes[1].must(t, "", withToken(t, told, "\npharos ", "\n", nodes[0])...)
	nodes[1].start(t)
	nodes[1].await(t, "a cluster of two", func(v views.Status) bool { return voters(2)(v) && v.AppliedVersion == 2 })
}

// Two of three nodes are lost permanently. The third one serves on, and takes changes again. A lost node that
// returns is told so, and cannot vote.
func TestTheLastOfThreeGoesOnAlone(t *testing.T) {
	nodes := runs(t, 3)
	last := nodes[2]
	last.await(t, "the refusal to split a cluster that works", func(views.Status) bool { // while it elects a leader, there is another reason
		_, stderr, code := pharos(t, "y\n", "recover", "--alone", "--dir", last.dir)
		if code == 0 {
			t.Fatalf("a cluster that works was split: %s", stderr)
		}
		return strings.Contains(stderr, "the cluster still works")
	})
	nodes[0].stop()
	nodes[1].stop()
	started := last.await(t, "no leader", func(v views.Status) bool { return v.Node != "" && v.Leader == "" }).Started
	_, stderr, code := pharos(t, "n\n", "recover", "--alone", "--dir", last.dir)
	if code == 0 || !strings.Contains(stderr, "n1, n2") || !strings.Contains(stderr, "nothing was changed") {
		t.Errorf("it did not ask: %s", stderr)
	}
	told := last.must(t, "", "recover", "--alone", "--yes")
	last.await(t, "a cluster of one", func(v views.Status) bool { return voters(1)(v) && v.Version == 1 && v.Started.Equal(*started) })
	last.must(t, document(2), "apply", "-f", "-", "--wait")

	// Both come back at the same time. They are the majority of the old cluster.
	nodes[0].start(t)
	nodes[1].start(t)
	for _, l := range nodes[:2] {
		said := lost(l.await(t, "a word to the lost node", func(v views.Status) bool { return lost(v) != "" }))
		if !strings.Contains(said, "this node no longer belongs to the cluster") || strings.Contains(said, "lacks") {
			t.Errorf("it says %s", said)
		}
		l.must(t, "", withToken(t, told, "\npharos ", "\n", last)...)
	}
	last.await(t, "a cluster of three", func(v views.Status) bool { return voters(3)(v) && v.Version == 2 })
}

// Two of three nodes are lost, and the third one continues alone. Then it replaces all by which the lost ones know the
// cluster, since they may have been stolen. So they cannot verify it any more when they return, nor it them.
func TestLostNodesReturnAfterRotations(t *testing.T) {
	nodes := runs(t, 3)
	last := nodes[2]
	nodes[0].stop()
	nodes[1].stop()
	last.await(t, "no leader", func(v views.Status) bool { return v.Node != "" && v.Leader == "" })
	told := last.must(t, "", "recover", "--alone", "--yes")
	last.await(t, "a cluster of one", voters(1))
	for _, kind := range []string{"gossip-key", "ca", "secrets"} {
		last.must(t, "", kind, "rotate")
	}
	nodes[0].start(t)
	nodes[1].start(t)
	for _, l := range nodes[:2] {
		v := l.await(t, "a word to the lost node, or a leader of the old cluster", func(v views.Status) bool { return lost(v) != "" || v.Leader != "" })
		if said := lost(v); !strings.Contains(said, "this node no longer belongs to the cluster") || !strings.Contains(said, "replaced its CA") {
			t.Fatalf("the lost nodes have elected %q, and it says %q", v.Leader, said)
		}
		if kept := obey(t, printed(t, lost(v), 3)[0]); !strings.Contains(kept, "192.0.2.1:1") {
			t.Errorf("its configuration cannot be kept: %s", kept)
		}
		l.must(t, "", withToken(t, told, "\npharos ", "\n", last)...)
	}
	last.await(t, "a cluster of three", voters(3))
}

// Two lost nodes come back while the third one, which has rebootstrapped the cluster, is off. So they elect a leader
// and take a change. When they hear of the third one, they leave it the cluster, and name what only they have.
func TestTheOldMajorityGivesWay(t *testing.T) {
	nodes := runs(t, 3)
	last := nodes[2]
	nodes[0].stop()
	nodes[1].stop()
	last.await(t, "no leader", func(v views.Status) bool { return v.Node != "" && v.Leader == "" })
	last.must(t, "", "recover", "--alone", "--yes")
	last.await(t, "a cluster of one", voters(1))
	last.must(t, document(2), "apply", "-f", "-", "--wait")
	last.stop()

	nodes[0].start(t)
	nodes[1].start(t)
	nodes[0].await(t, "a leader of the old cluster", func(v views.Status) bool { return v.Leader != "" })
	nodes[0].must(t, document(7), "apply", "-f", "-", "--wait", "-m", "made apart")
	last.start(t)
	var kept string
	for _, l := range nodes[:2] {
		said := lost(l.await(t, "the end of the old cluster", func(v views.Status) bool { return lost(v) != "" }))
		if !strings.Contains(said, "made apart") {
			t.Errorf("the change that the cluster lacks is not named: %s", said)
		}
		if kept = obey(t, printed(t, said, 3)[0]); !strings.Contains(kept, "192.0.2.1:7") {
			t.Errorf("the change cannot be kept: %s", kept)
		}
		l.must(t, "", withToken(t, said, "here \"pharos ", "\"", last)...)
	}
	last.await(t, "a cluster of three", func(v views.Status) bool { return voters(3)(v) && v.Version == 2 })
	nodes[0].await(t, "the cluster's version 2 in place of its own", func(views.Status) bool {
		stdout, _, _ := pharos(t, "", "get", "-o", "yaml", "--dir", nodes[0].dir)
		return strings.Contains(stdout, "192.0.2.1:2")
	})
	if _, stderr, code := pharos(t, kept, "apply", "-f", "-", "--dir", nodes[0].dir); code == 0 || !strings.Contains(stderr, "based on version 1") || !strings.Contains(stderr, "by n3") {
		t.Errorf("what the cluster has changed since would be undone: %s", stderr)
	}
}

// withToken is a command that a text names, with a token from a node.
func withToken(t *testing.T, text, before, after string, from *live) []string {
	t.Helper()
	_, command, found := strings.Cut(text, before)
	command, _, _ = strings.Cut(command, after)
	if !found || !strings.Contains(command, "TOKEN") {
		t.Fatalf("no command that takes a token in: %s", text)
	}
	return strings.Fields(strings.Replace(command, "TOKEN", from.token(t), 1))
}

// Neither of two can remove the other on its own. Each refusal names the next step.
func TestOneOfTwoIsDamaged(t *testing.T) {
	nodes := runs(t, 2)
	whole, damaged := nodes[0], nodes[1]
	damaged.stop()
	if err := os.Remove(filepath.Join(damaged.dir, "raft", "log.db")); err != nil {
		t.Fatal(err)
	}
	damaged.start(t)
	said := lost(damaged.await(t, "the damage in status", func(v views.Status) bool { return lost(v) != "" }))
	whole.await(t, "no leader", func(v views.Status) bool { return v.Node != "" && v.Leader == "" })
	refused := func(command []string) string {
		t.Helper()
		_, stderr, code := pharos(t, "", command...)
		if code == 0 {
			t.Fatalf("pharos %s was carried out", strings.Join(command, " "))
		}
		return stderr
	}
	next := refused(printed(t, said, 2)[0])
	next = refused(printed(t, next, 1)[0])
	if !strings.Contains(next, "the log of n1 is intact") {
		t.Fatalf("it says %s", next)
	}
	whole.must(t, "y\n", printed(t, next, 1)[0]...) // it runs, and serves on
	whole.await(t, "a cluster of one", voters(1))
	next = refused(printed(t, said, 2)[0])
	damaged.must(t, "", withToken(t, next, "then run \"pharos ", "\"", whole)...)
	damaged.await(t, "a cluster of two", func(v views.Status) bool { return voters(2)(v) && v.AppliedVersion == 1 })
}

// The files from which a node gets its identity are damaged: see security.Anew.
func TestANodeWhoseClusterKeysAreLostJoinsAnew(t *testing.T) {
	nodes := runs(t, 3)
	l := nodes[2]
	l.stop()
	for _, name := range []string{"cluster.key", "spare"} { // the file, and the copies
		if err := os.RemoveAll(filepath.Join(l.dir, "security", name)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := node.New(node.Options{Dir: l.dir})
	if err == nil {
		t.Fatal("a node started without the cluster's key")
	}
	commands := printed(t, err.Error(), 2)
	commands[0][len(commands[0])-1] = "n3" // for NAME
	nodes[0].must(t, "", commands[0]...)
	join := nodes[0].must(t, "", commands[1]...)
	if !strings.Contains(err.Error(), "empty "+l.dir) {
		t.Errorf("it says %v", err)
	}
	if err := os.RemoveAll(l.dir); err != nil {
		t.Fatal(err)
	}
	_, command, _ := strings.Cut(join, "\npharos ")
	command = strings.NewReplacer("NAME", "n3", "ADDRESS", l.address).Replace(strings.TrimSpace(command))
	l.must(t, "", strings.Fields(command)...)
	l.start(t)
	l.await(t, "three voters", voters(3))
}

// The same happens to a node without others. It can only begin a new cluster.
func TestTheOnlyNodeBeginsAgainWithoutItsKeys(t *testing.T) {
	l := runs(t, 1)[0]
	l.stop()
	for _, name := range []string{"cluster.key", "spare"} {
		if err := os.RemoveAll(filepath.Join(l.dir, "security", name)); err != nil {
			t.Fatal(err)
		}
	}
	_, err := node.New(node.Options{Dir: l.dir})
	if err == nil {
		t.Fatal("a node started without the cluster's key")
	}
	if err := os.RemoveAll(l.dir); err != nil {
		t.Fatal(err)
	}
	l.must(t, "", append(printed(t, err.Error(), 3)[2], "--name", "n1", "--address", l.address)...)
	l.start(t)
	l.await(t, "a cluster of one", voters(1))
}

func TestATokenIsEnoughToRemoveWhatADrillHasLeft(t *testing.T) {
	n1 := runs(t, 1)[0]
	stage := "pools:\n- name: drill\n  servers:\n"
	for port := 8090; port < 8095; port++ {
		stage += fmt.Sprintf("  - {name: s%d, address: '127.0.0.1:%[1]d'}\n", port)
	}
	n1.must(t, stage, "apply", "-f", "-")
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte(n1.must(t, "", "token", "create", "--role", "admin", "--for", "1d")), 0o600); err != nil {
		t.Fatal(err)
	}
	stdout, stderr, code := pharos(t, "", "drill", "abort", "--address", n1.address, "--dir", t.TempDir(), "--token-file", token)
	if code != 0 || !strings.Contains(stdout, "Removed the drill's listener and pool") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
	if left := n1.must(t, "", "get", "-o", "yaml"); strings.Contains(left, "drill") {
		t.Errorf("the configuration is\n%s", left)
	}
}

// Two of four nodes are left, both with intact logs. One of the others hangs at first, and must not be taken for lost.
func TestOneOfTwoSurvivorsGoesOnAlone(t *testing.T) {
	nodes := runs(t, 4)
	nodes[2].stop()
	nodes[3].stop()
	for _, l := range nodes[:2] {
		l.await(t, "no leader", func(v views.Status) bool { return v.Node != "" && v.Leader == "" })
	}
	hanging, err := net.Listen("tcp", cli.WithPort(nodes[3].address))
	if err != nil {
		t.Fatal(err)
	}
	_, stderr, code := pharos(t, "", "recover", "--alone", "--yes", "--dir", nodes[0].dir)
	if _ = hanging.Close(); code == 0 || !strings.Contains(stderr, hangs) {
		t.Fatalf("a node that hangs was taken for lost: %s", stderr)
	}
	told := nodes[0].must(t, "", "recover", "--alone", "--yes")
	nodes[0].await(t, "a cluster of one", voters(1))
	nodes[1].await(t, "the news that it was left behind", func(v views.Status) bool { return lost(v) != "" })
	nodes[1].must(t, "", withToken(t, told, "\npharos ", "\n", nodes[0])...)
	nodes[0].await(t, "a cluster of two", voters(2))
}
