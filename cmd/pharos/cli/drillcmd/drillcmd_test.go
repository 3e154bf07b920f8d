//test:timed
package drillcmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
	"github.com/pharos-lb/pharos/lab/traffic/record"
)

// actAs makes the test binary act as "pharos", for the processes that a schedule starts.
const actAs = "PHAROS_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(actAs) != "" {
		os.Exit(cli.Execute(context.Background(), newRoot()))
	}
	os.Exit(m.Run())
}

func newRoot() *cobra.Command { return cli.NewRoot("dev", Commands) }

// pharos runs a command line in this process.
func pharos(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return clitest.Run(t, newRoot(), stdin, args...)
}

// drillRun runs the command family with its arguments, and gives what it wrote
// and the code that the process would end with.
func drillRun(t *testing.T, stdin io.Reader, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	t.Setenv("XDG_STATE_HOME", t.TempDir()) // no test keeps anything in a home
	cmd := newDrillCommand(&cli.Options{})
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	var out, errs bytes.Buffer
	cmd.SetOut(&out)
	cmd.SetErr(&errs)
	cmd.SetIn(stdin)
	cmd.SetArgs(args)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := cmd.ExecuteContext(ctx)
	var coded interface{ ExitCode() int }
	switch {
	case errors.As(err, &coded):
		code = coded.ExitCode()
	case err != nil:
		code = 1
	}
	if err != nil {
		fmt.Fprint(&errs, err)
	}
	return out.String(), errs.String(), code
}

func TestDrillListAndDescribe(t *testing.T) {
	out, _, code := drillRun(t, nil, "list")
	for _, name := range []string{"node-kill", "drain", "node-restart", "listener-hang", "silent-loss"} {
		if code != 0 || !strings.Contains(out, name) {
			t.Errorf("list (%d) lacks %s:\n%s", code, name, out)
		}
		if out, _, code := drillRun(t, nil, "describe", name); code != 0 || !strings.Contains(out, "Judged: ") {
			t.Errorf("describe %s (%d):\n%s", name, code, out)
		}
	}
}

func TestBadDrillCommandLinesSayWhatIsWrong(t *testing.T) {
	// Without root, labs are looked for in the user's own namespace first.
	if os.Geteuid() != 0 {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("needs root, and PHAROS_REQUIRE_ROOT=1")
		}
		t.Skip("needs root")
	}
	commands := []string{"run", "node-kill", "--target", "http://192.0.2.1"}
	for _, tc := range []struct {
		name string
		args []string
		says string
	}{
		{"unknown drill", []string{"run", "earthquake"}, "the drills are node-kill, drain, node-restart, listener-hang"},
		{"no drill", []string{"run"}, "accepts 1 arg(s)"},
		{"unknown to describe", []string{"describe", "earthquake"}, "no such drill"},
		{"no such lab", []string{"run", "node-kill", "--lab", "no-such-lab"}, "pharos lab up"},
		{"no such lab to spread over", []string{"spread", "--lab", "no-such-lab"}, "pharos lab up"},
		{"no such lab to apply in", []string{"apply-latency", "--lab", "no-such-lab"}, "pharos lab up"},
		{"repeat", []string{"run", "drain", "--repeat", "0"}, "--repeat 0"},
		{"output", []string{"run", "drain", "-o", "xml"}, `--output "xml"`},
		{"a file nowhere", []string{"run", "drain", "-o", "html", "--out", "/no/such/folder/drill.html"}, "name another file with --out"},
		{"a directory as a file", []string{"run", "drain", "--out", os.TempDir()}, "this is a directory"},
		{"latency of apply as a page", []string{"apply-latency", "-o", "html"}, "must be table or json"},
		{"a lab and a router", []string{"run", "drain", "--router", "ssh tor1"}, "--router can only be used with --target"},
		{"target by name", []string{"run", "node-kill", "--target", "http://www.example.com", "--router", "env"}, "not a host name"},
		{"target by ftp", []string{"run", "node-kill", "--target", "ftp://192.0.2.1"}, "must be http://"},
		{"a URL as a host", []string{"run", "drain", "--host", "https://www.example.com/"}, "must be a host name"},
		{"a relative path", []string{"run", "drain", "--path", "healthz"}, "must begin with /"},
		{"the status of an outage", []string{"run", "drain", "--expect-status", "503"}, "must be 200 to 499"},
		{"half an escape", []string{"run", "drain", "--send", `\x0`}, "a backslash must start an escape"},
		{"data in a lab", []string{"run", "drain", "--send", "ping"}, "only be used with --cluster"},
		{"no router", commands, "--target needs --router"},
		{"no peers", append(commands, "--router", "env"), "--target needs --peer"},
		{"a peer without name", append(commands, "--router", "env", "--peer", "10.0.1.2"), "must be ADDRESS=NODE"},
		{"no injection", append(commands, "--router", "env", "--peer", "10.0.1.2=n1"), "--inject and --revert"},
		{"a node that is none", append(commands, "--router", "env", "--peer", "10.0.1.2=n1", "--inject", "x", "--revert", "y", "--node", "n9"), `"n9"`},
		{"no rate", []string{"run", "drain", "--rate", "0"}, "must be 1 to 10000"},
		{"a rate and an interval", []string{"run", "drain", "--rate", "100", "--interval", "1ms"}, "set the same value"},
		{"probe without target", []string{"probe"}, "--target"},
		{"probe at no rate", []string{"probe", "--target", "127.0.0.1:1", "--interval", "0"}, "interval"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			out, stderr, code := drillRun(t, nil, tc.args...)
			if code != cli.ExitUsage || !strings.Contains(stderr, tc.says) || out != "" {
				t.Errorf("exit code %d, want %d with %q; stderr: %s; stdout: %s", code, cli.ExitUsage, tc.says, stderr, out)
			}
		})
	}
}

func TestDrillProbeWritesAWholeRecord(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Read(make([]byte, 4096))
			_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nX-Node: n7\r\n\r\n")
			_ = c.Close()
		}
	}()
	defer func() { _ = l.Close(); <-ended }()
	target := l.Addr().String()

	for name, tc := range map[string]struct {
		stdin io.Reader
		args  []string
		why   string
	}{
		"by count":         {args: []string{"--count", "20"}, why: "count"},
		"by time":          {args: []string{"--duration", "40ms"}, why: "deadline"},
		"by end of input":  {args: []string{"--duration", "10m", "--stop-with-stdin"}, stdin: strings.NewReader(""), why: "stopped"},
		"with no input":    {args: []string{"--count", "5"}, stdin: strings.NewReader(""), why: "count"},
		"wrong status too": {args: []string{"--count", "5", "--expect-status", "204"}, why: "count"},
	} {
		t.Run(name, func(t *testing.T) {
			out, stderr, code := drillRun(t, tc.stdin, append([]string{"probe", "--target", target, "--node-header", "X-Node", "--timeout", "1m"}, tc.args...)...)
			if code != 0 {
				t.Fatalf("exit code %d: %s", code, stderr)
			}
			probes := 0
			var end *record.End
			if err := record.Read(strings.NewReader(out), func(l record.Line) error {
				if end = l.End; l.Probe != nil {
					probes++
					if l.Probe.Node != "n7" {
						t.Errorf("probe carried by %q", l.Probe.Node)
					}
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			if end == nil || end.Why != tc.why || end.Sent != probes {
				t.Errorf("the end is %+v after %d probes, want one by %q", end, probes, tc.why)
			}
		})
	}
}

// brokenPipe fails after the first bytes, as a reader that went away does.
type brokenPipe struct{}

func (brokenPipe) Write([]byte) (int, error) { return 0, io.ErrClosedPipe }

func TestDrillProbeEndsWhenNobodyReads(t *testing.T) {
	cmd := newProbeCommand()
	cmd.SilenceErrors, cmd.SilenceUsage = true, true
	cmd.SetOut(brokenPipe{})
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--target", "127.0.0.1:1", "--duration", "1h"})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := cmd.ExecuteContext(ctx); !errors.Is(err, io.ErrClosedPipe) || ctx.Err() != nil {
		t.Errorf("err = %v", err)
	}
}
