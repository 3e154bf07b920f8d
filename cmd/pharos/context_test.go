package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/pharos-lb/pharos/cluster/api/apitest"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cluster/api/transport"
	"github.com/pharos-lb/pharos/cluster/api/view"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/contexts"
)

// flaky is a simulated node that can hang, or be cut off from the quorum.
type flaky struct {
	pharosv1.UnimplementedControlServer
	address      string
	members      []*pharosv1.Member
	hung, cutOff atomic.Bool
	upon         string // the call at which it starts to hang
	changes      atomic.Int32
	since        atomic.Value // the header of the last Apply
}

func (f *flaky) serve(t *testing.T, dir string) *flaky {
	f.address = apitest.Serve(t, apitest.Node{Dir: dir, Control: f})
	return f
}

func (f *flaky) enter(ctx context.Context, call string) error {
	if call == f.upon {
		f.hung.Store(true)
	}
	if f.hung.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	if f.cutOff.Load() {
		return grpc.SetTrailer(ctx, metadata.Pairs(transport.StaleTrailer, "it has no leader"))
	}
	return nil
}

func (f *flaky) Members(ctx context.Context, _ *pharosv1.MembersRequest) (*pharosv1.MembersResponse, error) {
	return &pharosv1.MembersResponse{Members: f.members}, f.enter(ctx, "Members")
}

func (f *flaky) Get(_ context.Context, r *pharosv1.GetRequest) (*pharosv1.GetResponse, error) {
	return &pharosv1.GetResponse{Owner: r.GetOwner(), Document: []byte("# of " + r.GetOwner() + ".")}, nil
}

func (f *flaky) Apply(ctx context.Context, r *pharosv1.ApplyRequest) (*pharosv1.ApplyResponse, error) {
	answer := &pharosv1.ApplyResponse{Version: 8}
	switch string(r.GetDocument()) {
	case "invalid":
		return nil, status.Error(codes.InvalidArgument, "the document is invalid")
	case "new":
		answer.Changes = []*pharosv1.Change{{Kind: "pool", Name: "app", Action: "add"}}
	}
	if !r.GetDryRun() {
		f.changes.Add(1)
		f.since.Store(strings.Join(metadata.ValueFromIncomingContext(ctx, transport.SinceHeader), ""))
		_ = grpc.SendHeader(ctx, metadata.Pairs(transport.SinceHeader, "7"))
	}
	return answer, f.enter(ctx, "Apply")
}

func (f *flaky) BeginTrial(ctx context.Context, _ *pharosv1.BeginTrialRequest) (*pharosv1.BeginTrialResponse, error) {
	f.changes.Add(1)
	if f.upon == "BeginTrial" {
		f.hung.Store(true)
		return nil, status.Error(codes.Unavailable, "the connection was lost")
	}
	return &pharosv1.BeginTrialResponse{Trial: &pharosv1.Trial{Id: "t", State: view.TrialRunning, Version: 8, Canary: "n2", Ends: dawn}}, nil
}

func (f *flaky) GetTrial(ctx context.Context, _ *pharosv1.GetTrialRequest) (*pharosv1.GetTrialResponse, error) {
	trial := &pharosv1.Trial{Id: "t", State: view.TrialRolledBack, Version: 8, Canary: "n2", Undecided: true, Reason: "undecided: n2 had too few requests"}
	return &pharosv1.GetTrialResponse{Trial: trial}, f.enter(ctx, "GetTrial")
}

func (f *flaky) Undrain(context.Context, *pharosv1.UndrainRequest) (*pharosv1.UndrainResponse, error) {
	f.changes.Add(1)
	return &pharosv1.UndrainResponse{}, nil
}

// Watch loses the quorum when it is the first node. The next one tells where the caller has resumed.
func (f *flaky) Watch(r *pharosv1.WatchRequest, stream grpc.ServerStreamingServer[pharosv1.Event]) error {
	if r.AfterRevision != nil {
		return status.Errorf(codes.OutOfRange, "resumed after %d", r.GetAfterRevision())
	}
	err := stream.SendHeader(metadata.Pairs(transport.SinceHeader, "41"))
	f.cutOff.Store(true)
	<-stream.Context().Done()
	return err
}

func newClusterDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "n1")
	if _, err := setup.Found(dir, "n1", time.Hour); err != nil {
		t.Fatal(err)
	}
	return dir
}

// mute returns an address that accepts connections and never answers.
func mute(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l.Addr().String()
}

func TestSeveralAddresses(t *testing.T) {
	for _, test := range []struct {
		name, args string
		upon       string
		cutOff     bool
		code       int
		says       string
		changes    [2]int32
	}{
		{name: "a hung node", args: "apply -f -", upon: "Members", changes: [2]int32{0, 1}},
		{name: "a node without a quorum", args: "apply -f -", cutOff: true, changes: [2]int32{0, 1}},
		{name: "it hangs during a change that takes effect once", args: "apply -f -", upon: "Apply", changes: [2]int32{1, 1}},
		{name: "it is lost during a change that must not be repeated", args: "apply -f - --canary 1m", upon: "BeginTrial", code: 4, says: "pharos trial", changes: [2]int32{1, 0}},
		{name: "it hangs during a canary", args: "apply -f - --canary 1m", upon: "GetTrial", code: 1, says: "the canary is undecided", changes: [2]int32{1, 0}},
		{name: "it loses the quorum during watch", args: "watch", code: 1, says: "resumed after 41"},
		{name: "undrain goes to the named node", args: "undrain n2", changes: [2]int32{0, 1}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			dir, members := newClusterDir(t), []*pharosv1.Member{{Name: "n2"}}
			first, second := (&flaky{upon: test.upon, members: members}).serve(t, dir), (&flaky{members: members}).serve(t, dir)
			members[0].ControlAddress = second.address
			first.cutOff.Store(test.cutOff)
			// Silent addresses give the first node time to answer before the second is asked, also on a slow machine.
			addresses := strings.Join([]string{mute(t), first.address, mute(t), mute(t), mute(t), mute(t), mute(t), mute(t), second.address}, ",")
			_, stderr, code := pharos(t, "new", append(strings.Fields(test.args), "--dir", dir, "--address", addresses)...)
			if got := [2]int32{first.changes.Load(), second.changes.Load()}; code != test.code || !strings.Contains(stderr, test.says) || got != test.changes {
				t.Errorf("exit code %d, the nodes got %v changes: %s", code, got, stderr)
			}
			if test.upon == "Apply" && second.since.Load() != "7" {
				t.Errorf("the second node cannot find the first try: it was told %q", second.since.Load())
			}
		})
	}
}

func TestANodeOfAnotherClusterGetsNoCall(t *testing.T) {
	dir := newClusterDir(t)
	foreign, own := new(flaky).serve(t, newClusterDir(t)), new(flaky).serve(t, dir)
	if _, stderr, code := pharos(t, "new", "apply", "-f", "-", "--dir", dir, "--address", foreign.address+", "+own.address); code != 0 || foreign.changes.Load() != 0 {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	_, stderr, code := pharos(t, "", "status", "--dir", newClusterDir(t), "--address", foreign.address+","+own.address)
	if code != 1 || !strings.Contains(stderr, foreign.address+": ") || !strings.Contains(stderr, own.address+": ") {
		t.Errorf("without a node, exit code %d: %s", code, stderr)
	}
}

func TestDiffTellsDriftFromFailure(t *testing.T) {
	dir := newClusterDir(t)
	node, behind := new(flaky).serve(t, dir), new(flaky).serve(t, dir)
	behind.cutOff.Store(true)
	for _, test := range []struct {
		document, args string
		code           int
	}{
		{"same", "--exit-code", 0},
		{"new", "--exit-code", 1},
		{"invalid", "--exit-code", 3},
		{"invalid", "", 1},
		{"same", "--exit-code --address " + behind.address, 3},
		{"same", "--exit-code --dir " + t.TempDir(), 3},
		{"same", "--exit-code 1", 2},
	} {
		args := append([]string{"diff", "-f", "-", "--dir", dir, "--address", node.address}, strings.Fields(test.args)...)
		if _, stderr, code := pharos(t, test.document, args...); code != test.code {
			t.Errorf("%s %s: exit code %d, want %d: %s", test.document, test.args, code, test.code, stderr)
		}
	}
}

func TestContexts(t *testing.T) {
	if cli.HasCredentials(cli.DefaultDir) {
		t.Skip("this machine is a node, so no context can be the current one")
	}
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	t.Setenv("PHAROS_DIR", "")
	nodes := map[string]*flaky{}
	for _, name := range []string{"prod", "stage"} {
		dir := newClusterDir(t)
		nodes[name] = new(flaky).serve(t, dir)
		if _, stderr, code := pharos(t, "", "context", "add", name, "--dir", dir, "--address", nodes[name].address); code != 0 {
			t.Fatal(stderr)
		}
	}
	local := newClusterDir(t)
	nodes["local"] = new(flaky).serve(t, local)
	here := " --address " + nodes["local"].address
	for _, step := range []struct {
		env, args string
		code      int
		says      string
		changed   string
	}{
		{"", "context use prud", 1, "the contexts are prod, stage", ""},
		{"PHAROS_DIR=" + local, "context use prod", 1, "scripts rely on that", ""},
		{"", "context use prod", 0, "", ""},
		{"", "context list", 0, nodes["stage"].address, ""},
		{"", "context add prod --dir " + local + here, 1, "add --yes", ""},
		{"", "context add new --address a,,b --dir " + local, 1, "separate several by commas", ""},
		{"PHAROS_TOKEN=wrong", "context add new" + here, 1, "token", ""},
		{"", "context add ../new --dir " + local + here, 2, "is invalid", ""},
		{"", "apply -f -", 0, "pharos: context prod\n", "prod"},
		{"", "apply -f - --context stage", 0, "pharos: context stage\n", "stage"},
		{"PHAROS_CONTEXT=stage", "apply -f -", 0, "pharos: context stage\n", "stage"},
		{"PHAROS_CONTEXT=gone", "apply -f -", 1, `there is no context "gone"`, ""},
		{"PHAROS_CONTEXT=gone", "version", 0, "", ""},
		{"PHAROS_TOKEN=wrong", "apply -f - --context stage", 0, "context stage", "stage"},
		{"PHAROS_TOKEN=wrong PHAROS_CONTEXT=stage", "apply -f -", 2, "both PHAROS_CONTEXT and PHAROS_TOKEN are set", ""},
		{"PHAROS_TOKEN=wrong", "apply -f -", 1, "context prod is not used, because PHAROS_TOKEN is set", ""},
		{"", "apply -f - --context stage --dir " + local, 2, "has its own credentials", ""},
		{"", "apply -f - --context stage --address " + nodes["prod"].address, 1, "cannot reach", ""},
		{"PHAROS_DIR=" + local, "apply -f -" + here, 0, "context prod is not used", "local"},
		{"PHAROS_ADDRESSES=" + nodes["local"].address, "apply -f - --dir " + local, 0, "context prod is not used", "local"},
		{"", "context add team --owner shop --dir " + local + here, 0, "", ""},
		{"", "apply -f - --context team", 0, "pharos: context team, owner shop\n", "local"},
		{"", "get -o yaml --context team", 0, "# of shop.", ""},
		{"", "get -o yaml --context team --owner blog", 0, "# of blog.", ""},
		{"", "upgrade --context prod", 2, "acts on this machine", ""},
		{"PHAROS_CONTEXT=prod PHAROS_DIR=" + local, "upgrade", 2, "acts on this machine", ""},
		{"", "context remove prod", 0, "", ""},
		{"", "apply -f -", 1, "pharos init", ""},
	} {
		t.Run(step.args, func(t *testing.T) {
			for pair := range strings.FieldsSeq(step.env) {
				name, value, _ := strings.Cut(pair, "=")
				t.Setenv(name, value)
			}
			stdout, stderr, code := pharos(t, "new", strings.Fields(step.args)...)
			if code != step.code || !strings.Contains(stdout+stderr, step.says) {
				t.Errorf("with %q, exit code %d: %s%s", step.env, code, stdout, stderr)
			}
			for name, n := range nodes {
				if changed := n.changes.Swap(0) > 0; changed != (name == step.changed) {
					t.Errorf("with %q, %s has changed: %v", step.env, name, changed)
				}
			}
		})
	}
	path, _ := contexts.Path()
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	if err := os.WriteFile(path, []byte("\ufeffcontexts:\r\n  win: {addresses: [a], dir: /d}\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if f, err := contexts.Load(); err != nil || !slices.Equal(f.Names(), []string{"win"}) {
		t.Errorf("a file from another editor has %v, %v", f, err)
	}
}

func TestTheLocalCommandsExist(t *testing.T) {
	for _, name := range cli.LocalCommands {
		if cmd, _, err := newRoot().Find(strings.Fields(name)); err != nil || cmd.CommandPath() != "pharos "+name {
			t.Errorf("there is no command %q", name)
		}
	}
}
