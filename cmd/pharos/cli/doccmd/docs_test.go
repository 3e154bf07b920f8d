package doccmd

import (
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
	"github.com/pharos-lb/pharos/cmd/pharos/docs"
)

func run(t *testing.T, args string) (stdout, stderr string, code int) {
	t.Helper()
	return clitest.Run(t, cli.NewRoot("dev", Commands), "", strings.Fields("docs "+args)...)
}

//test:norace
func TestAnswers(t *testing.T) {
	for _, tt := range []struct {
		args string
		code int
		want []string // in this order, on standard output, or on standard error if the code is not 0
	}{
		{"", 0, []string{"Getting started\n  install ", "\n  operations ", "\n  reference ", "\n  contributing "}},
		{"moving", 0, []string{"# Migration"}},
		{"observing", 0, []string{"# Monitoring"}},
		{"promises", 0, []string{"# Compatibility"}},
		{"node file", 0, []string{"drain_timeout"}},
		{"cluster/config/CONFIGURATION.md", 0, []string{"| `max_requests_per_server` |"}},
		{"slow_start", 0, []string{"pools[].slow_start\n", "warm-up time", "duration; 1s to 24h", "Default:  `5m`", "```yaml\nslow_start: "}},
		{"slow start", 0, []string{"pools[].slow_start\n"}},
		{"balance", 0, []string{"- least_conn: "}},
		{"interval", 0, []string{"$ pharos docs neighbors.bfd.interval\n", "$ pharos docs pools.health_check.interval\n"}},
		{"drain_timeout", 0, []string{"drain_timeout (node file)\n", "`10s`", "drain_timeout: 30s"}},
		{"--key certificates", 0, []string{"certificates\n====", "Keys: "}},
		{"--search routers", 0, []string{"$ pharos docs routers"}},
		{"sticky", 0, []string{"$ pharos docs "}},
		{"catching_up", 0, []string{"Reason codes", "`catching_up` | ", "$ pharos docs reasons#"}},
		{"pharos_member_alive", 0, []string{"`pharos_member_alive` | gauge", "$ pharos docs m"}},
		{"stiky", 1, []string{`Try "pharos docs sticky"`}},
		{"pools.slow_strat", 1, []string{`Try "pharos docs pools.slow_start"`}},
		{"instal#x", 1, []string{`Try "pharos docs install"`}},
		{"zzzqq", 1, []string{`no page, key or text that matches "zzzqq"`, `"pharos docs" lists the pages`}},
		{"reasons#vipz", 1, []string{`did you mean "pharos docs reasons#vips"?`}},
		{"--key sticky", 1, []string{`no configuration key "sticky"`}},
		{"--key", 2, []string{"need a word"}},
		{"--key --search tls", 2, []string{"either"}},
	} {
		text, stderr, code := run(t, tt.args)
		if code != 0 {
			text = stderr
		}
		rest, ok := text, code == tt.code
		for _, want := range tt.want {
			if ok {
				_, rest, ok = strings.Cut(rest, want)
			}
		}
		if !ok {
			t.Errorf("pharos docs %s: exit code %d, want %d and %q:\n%.1500s", tt.args, code, tt.code, tt.want, text)
		}
	}
}

func TestAPipeGetsTheMarkdown(t *testing.T) {
	for name, note := range map[string]string{
		"routers": "", "Routers": "", "routers.md": "", "cmd/pharos/docs/routers.md": "",
		"certificates": "\"certificates\" is also a configuration key: pharos docs --key certificates\n",
	} {
		want, err := docs.Pages.ReadFile(strings.TrimSuffix(strings.ToLower(filepath.Base(name)), ".md") + ".md")
		if stdout, stderr, code := run(t, name); err != nil || code != 0 || stdout != string(want) || stderr != note {
			t.Errorf("%s: exit code %d, %v: %s%.100s", name, code, err, stderr, stdout)
		}
	}
	var page struct{ Topic, Title, Text string }
	stdout, _, _ := run(t, "routers -o json")
	if err := json.Unmarshal([]byte(stdout), &page); err != nil || page.Topic != "routers" || page.Title == "" || !strings.HasPrefix(page.Text, "# "+page.Title) {
		t.Errorf("%v: %.200s", err, stdout)
	}
}

//test:norace
func TestTheCommandOfEachResultOpensItsSection(t *testing.T) {
	var found answer
	stdout, _, _ := run(t, "real client ip -o json")
	if err := json.Unmarshal([]byte(stdout), &found); err != nil || len(found.Results) == 0 {
		t.Fatalf("%v: %s", err, stdout)
	}
	for _, r := range found.Results {
		text, stderr, code := run(t, strings.TrimPrefix(r.Command, "pharos docs "))
		heading, _, _ := strings.Cut(text, "\n")
		if code != 0 || r.Section != "" && (!strings.HasSuffix(r.Title, strings.TrimLeft(heading, "#")) || strings.Contains(text, "\n## ")) {
			t.Errorf("%s is to show only %q: exit code %d: %s%s", r.Command, r.Title, code, stderr, heading)
		}
	}
}

// onTerminal runs "pharos docs" on a terminal with 50 columns and 40 lines, and returns what that shows.
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	user, terminal := clitest.Terminal(t, 50, 40)
	shown := make(chan []byte, 1)
	go func() {
		text, _ := io.ReadAll(user) // It ends with an error when the terminal is closed.
		shown <- text
	}()
	root := cli.NewRoot("dev", Commands)
	root.SetOut(terminal)
	root.SetErr(terminal)
	root.SetArgs(append([]string{"docs"}, args...))
	code := cli.Execute(t.Context(), root)
	if err := terminal.Close(); err != nil {
		t.Fatal(err)
	}
	text := strings.ReplaceAll(string(<-shown), "\r", "")
	if code != 0 {
		t.Fatalf("exit code %d: %s", code, text)
	}
	return text
}

func TestATerminalGetsWrappedTextThroughAPager(t *testing.T) {
	t.Setenv("PAGER", "")
	page := onTerminal(t, "reasons")
	if !strings.HasPrefix(page, "Reason codes\n====") || strings.Contains(page, "](") || !strings.Contains(page, "(pharos docs reasons#vips)") {
		t.Errorf("the page is not rendered: %.1000s", page)
	}
	for line := range strings.SplitSeq(page, "\n") {
		if len([]rune(line)) > 50 && len(strings.Fields(line)) > 1 {
			t.Errorf("too wide: %s", line)
		}
	}
	if text := onTerminal(t, "certificates"); !strings.HasPrefix(text, `"certificates" is also a configuration key`) {
		t.Errorf("the key is not mentioned: %.200s", text)
	}

	t.Setenv("PAGER", "echo paged; head -n 1") // It quits early, as a person does.
	if text := onTerminal(t, "reference"); !strings.HasPrefix(text, "paged\n") || strings.Count(text, "\n") != 2 {
		t.Errorf("$PAGER: %.200s", text)
	}
	if text := onTerminal(t, "--key", "pools.slow_start"); !strings.HasPrefix(text, "pools[].slow_start") {
		t.Errorf("what fits needs no pager: %.200s", text)
	}

	bin := t.TempDir()
	t.Setenv("PATH", bin)
	t.Setenv("PAGER", "missing")
	if text := onTerminal(t, "reasons"); !strings.HasSuffix(text, page) {
		t.Errorf("with a $PAGER that does not exist: %.200s", text)
	}
	if err := os.Unsetenv("PAGER"); err != nil {
		t.Fatal(err)
	}
	if text := onTerminal(t, "reasons"); text != page {
		t.Errorf("without less: %.200s", text)
	}
	if err := os.WriteFile(filepath.Join(bin, "less"), []byte("#!/bin/sh\necho less\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	if text := onTerminal(t, "reasons"); text != "less\n" {
		t.Errorf("with less: %.200s", text)
	}
}
