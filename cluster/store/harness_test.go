package store

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/pharos-lb/pharos/cluster/fsm"
)

// A test that runs a store does so inside synctest.Test. The clock there advances only while every
// goroutine waits for it, so neither a slow disk nor a process that stalls can end a leader's lease.
// The leader changes only when the test gives it a reason, and waiting for an election takes no time.

// patience limits every wait for an event. It is not a measured value.
const patience = 30 * time.Second

// node is a running store of a test.
type node struct {
	*Store
	cfg  Config
	stop func() error
}

func testLogger(tb testing.TB, name string) *slog.Logger {
	level := slog.LevelError + 4 // silence
	if os.Getenv("PHAROS_TEST_LOG") != "" {
		level = slog.LevelDebug
	}
	return slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: level})).With("node", name)
}

func testConfig(tb testing.TB, name string) Config {
	tb.Helper()
	t := listen(tb)
	return Config{
		Dir: tb.TempDir(), Name: name, Address: t.Addr().String(), Transport: t,
		Logger: testLogger(tb, name),
	}
}

// run opens and runs a store until the test ends or stop is called.
func run(tb testing.TB, cfg Config) *node {
	tb.Helper()
	return runWith(tb, cfg, nil)
}

// runWith lets a test change the store between Open and Run.
func runWith(tb testing.TB, cfg Config, change func(*Store)) *node {
	tb.Helper()
	if !measures(tb) && time.Now().Year() != 2000 { // the clock of synctest begins in this year
		tb.Fatal("a test must run a store inside synctest.Test, or a stall of the machine can depose the leader")
	}
	s, err := Open(cfg)
	if err != nil {
		tb.Fatalf("open %s: %v", cfg.Name, err)
	}
	if change != nil {
		change(s)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	n := &node{Store: s, cfg: cfg}
	n.stop = sync.OnceValue(func() error {
		cancel()
		select {
		case err := <-ended:
			return err
		case <-time.After(patience):
			return errors.New("Run did not return after its context ended")
		}
	})
	tb.Cleanup(func() {
		if err := n.stop(); err != nil {
			tb.Errorf("stop %s: %v", cfg.Name, err)
		}
	})
	return n
}

// restart runs the same store again, at the same address.
func (n *node) restart(tb testing.TB) *node {
	tb.Helper()
	if err := n.stop(); err != nil {
		tb.Fatalf("stop %s: %v", n.cfg.Name, err)
	}
	n.cfg.Transport = relisten(tb, n.cfg.Address)
	return run(tb, n.cfg)
}

func testContext(tb testing.TB) context.Context {
	tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	tb.Cleanup(cancel)
	return ctx
}

// steady lets a benchmark, which runs on the real clock, keep its leader through a short delay.
func steady(c *Config) { c.HeartbeatTimeout = 500 * time.Millisecond }

// cluster makes n nodes that are all voters, the first of them leading.
func cluster(tb testing.TB, n int, adjust func(*Config)) []*node {
	tb.Helper()
	ctx := testContext(tb)
	var nodes []*node
	for i := range n {
		cfg := testConfig(tb, fmt.Sprintf("n%d", i+1))
		if measures(tb) {
			steady(&cfg)
		}
		if adjust != nil {
			adjust(&cfg)
		}
		if i == 0 {
			if err := Bootstrap(ctx, cfg, put(cfg.Name, cfg.Address)); err != nil {
				tb.Fatal(err)
			}
		}
		nodes = append(nodes, run(tb, cfg))
	}
	if _, _, err := nodes[0].WaitLeader(ctx); err != nil {
		tb.Fatal(err)
	}
	if err := nodes[0].Barrier(ctx); err != nil {
		tb.Fatal(err)
	}
	for _, node := range nodes[1:] {
		if err := nodes[0].AddVoter(ctx, node.cfg.Name, node.cfg.Address); err != nil {
			tb.Fatal(err)
		}
	}
	for _, node := range nodes {
		awaitVotes(tb, node, n) // a follower that does not know of its vote yet could not replace the leader
		await(tb, node, "the first member", func(s fsm.State) bool { return len(s.Members) == 1 })
		if _, _, err := node.WaitLeader(ctx); err != nil {
			tb.Fatal(err)
		}
	}
	return nodes
}

// await waits for a state of a node.
func await(tb testing.TB, n *node, what string, ok func(fsm.State) bool) {
	tb.Helper()
	deadline := time.After(patience)
	for {
		s, changed := n.Watch()
		if ok(s) {
			return
		}
		select {
		case <-changed:
		case <-deadline:
			tb.Fatalf("%s: timed out waiting for %s; it has %d members", n.cfg.Name, what, len(s.Members))
		}
	}
}

func put(name, address string) fsm.Command {
	return fsm.Command{PutMember: &fsm.PutMember{Name: name, Address: address}}
}

func has(name string) func(fsm.State) bool {
	return func(s fsm.State) bool { _, ok := s.Members[name]; return ok }
}

// leaderOf waits until one of the nodes leads and can write.
func leaderOf(tb testing.TB, nodes ...*node) *node {
	tb.Helper()
	ctx := testContext(tb)
	for ctx.Err() == nil {
		for _, n := range nodes {
			if n.IsLeader() && n.Barrier(ctx) == nil {
				return n
			}
		}
		time.Sleep(5 * time.Millisecond) // polls, since any node may become the leader
	}
	tb.Fatal("timed out waiting for a leader")
	return nil
}

func submit(tb testing.TB, n *node, cmd fsm.Command) fsm.Result {
	tb.Helper()
	r, err := n.Submit(testContext(tb), cmd)
	if err != nil {
		tb.Fatalf("submit to %s: %v", n.cfg.Name, err)
	}
	if err := r.Err(); err != nil {
		tb.Fatalf("submit to %s: %v", n.cfg.Name, err)
	}
	return r
}

// makeLead moves the leadership to a node, whichever node has it.
func makeLead(tb testing.TB, n *node, others ...*node) {
	tb.Helper()
	for range 20 {
		now := leaderOf(tb, append(others[:len(others):len(others)], n)...)
		if now == n {
			return
		}
		_ = now.raft.LeadershipTransferToServer(raft.ServerID(n.cfg.Name), raft.ServerAddress(n.cfg.Address)).Error()
	}
	tb.Fatalf("%s cannot be made to lead", n.cfg.Name)
}

// awaitVotes waits until the given number of members in a node's configuration have a vote.
func awaitVotes(tb testing.TB, n *node, want int) {
	tb.Helper()
	ctx := testContext(tb)
	for ctx.Err() == nil {
		votes := 0
		for _, v := range n.Voters() {
			if v.Voting {
				votes++
			}
		}
		if votes == want {
			return
		}
		time.Sleep(5 * time.Millisecond) // polls, since raft does not report this
	}
	tb.Fatalf("%s timed out waiting for %d votes: %+v", n.cfg.Name, want, n.Voters())
}
