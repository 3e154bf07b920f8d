package main

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
)

func (c *control) TopClients(_ context.Context, r *pharosv1.TopClientsRequest) (*pharosv1.TopClientsResponse, error) {
	return &pharosv1.TopClientsResponse{
		Clients: []*pharosv1.ClientLoad{
			{Client: "192.0.2.7", Requests: 1200.25, Connections: 3, Bytes: 5 << 20, Refusals: 900, Nodes: []string{"n1", "n2"}},
			{Client: "2001:db8:7::/64", Requests: .5, Nodes: []string{"n1"}},
		}[:min(2, r.GetLimit())],
		Unasked: []*pharosv1.Unasked{{Node: "n3", Reason: "the node is down or unreachable: no heartbeats arrive from it"}},
	}, nil
}

// Activity tells of two nodes, which do the same.
func (c *control) Activity(_ context.Context, r *pharosv1.ActivityRequest) (*pharosv1.ActivityResponse, error) {
	if r.GetNode() == "n9" {
		return nil, status.Error(codes.NotFound, `there is no node "n9"`)
	}
	names := map[string][]string{"": {""}, "node": {"n1"}, "pool": {"app"}, "route": {"http/pay", "http/old"}}[r.GetKind()]
	answer := &pharosv1.ActivityResponse{All: uint32(len(names)), Unasked: []*pharosv1.Unasked{{Node: "n3", Reason: "the node is down or unreachable: no heartbeats arrive from it"}}}
	for _, name := range names {
		f := &pharosv1.ActivityFigures{Requests: 120.5, Errors: 1.25, ClientErrors: 6, Refusals: 2, Connections: 10, BytesIn: 1 << 10, BytesOut: 3 << 20, MedianMs: 4.5, P95Ms: 40, P99Ms: 250, Open: 7}
		one := &pharosv1.Activity{Name: name, Figures: f, Nodes: []*pharosv1.NodeFigures{{Node: "n1", Figures: f, Servers: 2, Healthy: 1}}}
		if r.GetHistory() {
			one.History = []*pharosv1.ActivityMoment{{Time: dawn, Figures: f}, {Time: timestamppb.New(dawn.AsTime().Add(time.Minute)), Figures: f}}
		}
		answer.Activities = append(answer.Activities, one)
	}
	answer.Activities = answer.Activities[:min(len(names), int(max(r.GetLimit(), 1)))]
	return answer, nil
}

func TestAFilterFindsClientsBeyondTheLimit(t *testing.T) {
	dir, _ := founded(t)
	stdout, stderr, code := pharos(t, "", "top", "--dir", dir, "--view", "clients", "--filter", "2001:", "--limit", "1")
	if code != 0 || !strings.Contains(stdout, "2001:db8:7::/64") || strings.Contains(stdout, "192.0.2.7") {
		t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
	}
}

func TestAListOfClientsSaysThatItIsCut(t *testing.T) {
	dir, _ := founded(t)
	for limit, cut := range map[string]bool{"1": true, "2": false} {
		stdout, stderr, code := pharos(t, "", "top", "clients", "--dir", dir, "--limit", limit)
		if code != 0 || strings.Contains(stdout, "raise --limit") != cut || strings.Contains(stdout, "2001:db8:7::/64") == cut {
			t.Errorf("--limit %s: exit code %d\n%s%s", limit, code, stdout, stderr)
		}
	}
}

func TestTheLiveViewOnATerminal(t *testing.T) {
	dir, _ := founded(t)
	t.Setenv("PHAROS_DIR", dir)
	t.Setenv("TERM", "xterm-256color")
	t.Setenv("NO_COLOR", "yes")
	user, program := clitest.Terminal(t, 80, 24)
	before, err := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS)
	if err != nil {
		t.Fatal(err)
	}
	root := newRoot()
	root.SetIn(program)
	root.SetOut(program)
	var errs bytes.Buffer
	root.SetErr(&errs)
	root.SetArgs([]string{"top"})
	ended := make(chan int, 1)
	go func() { ended <- cli.Execute(t.Context(), root) }()

	output := make(chan string)
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := user.Read(buffer)
			if err != nil {
				return
			}
			output <- string(buffer[:n])
		}
	}()
	var all strings.Builder
	await := func(text string) {
		t.Helper()
		limit := time.After(time.Minute)
		for !strings.Contains(all.String(), text) {
			select {
			case more := <-output:
				all.WriteString(more)
			case code := <-ended:
				t.Fatalf("it ended with %d before it showed %q: %s%q", code, text, errs.String(), all.String())
			case <-limit:
				t.Fatalf("it does not show %q: %q", text, all.String())
			}
		}
	}
	press := func(keys string) {
		if _, err := user.WriteString(keys); err != nil {
			t.Fatal(err)
		}
	}
	await("NO ANSWER") // n3
	press("5")
	await("http/pay")
	press("\r")
	await("each minute since 05:04 UTC")
	press("q")
	await("\x1b[?1049l") // the screen before comes back
	for code := -1; code != 0; {
		select {
		case <-output:
		case code = <-ended:
			if code != 0 {
				t.Fatalf("exit code %d: %s", code, errs.String())
			}
		case <-time.After(time.Minute):
			t.Fatal("it does not end")
		}
	}
	for _, color := range []string{"[31m", ";31m", "[90m", "[38;"} {
		if strings.Contains(all.String(), color) {
			t.Errorf("there are colors although NO_COLOR is set: %q", all.String())
		}
	}
	if after, err := unix.IoctlGetTermios(int(program.Fd()), unix.TCGETS); err != nil || *after != *before {
		t.Errorf("the terminal is left in another state: %+v, %v; it was %+v", after, err, before)
	}
}
