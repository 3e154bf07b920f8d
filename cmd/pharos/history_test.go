package main

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
)

// History implements pharosv1.ControlServer.
func (c *control) History(_ context.Context, r *pharosv1.HistoryRequest) (*pharosv1.HistoryResponse, error) {
	answer := &pharosv1.HistoryResponse{Version: 7, OldestVersion: 5}
	for _, record := range []*pharosv1.HistoryRecord{
		{Version: 7, Revision: 9, Time: dawn, By: "n1", Changes: []*pharosv1.Change{{Kind: "server", Name: "app/b1", Action: "change", Fields: []string{"state: DRAINING"}}}},
		{Version: 7, Revision: 8, Time: dawn, By: "operator ann", From: "10.0.0.9", Comment: "more servers", Changes: []*pharosv1.Change{
			{Kind: "server", Name: "app/b1", Action: "add", Fields: []string{"address: 10.0.21.2:8080"}},
			{Kind: "server", Name: "app/b2", Action: "change", Fields: []string{"weight: 1 -> 3"}},
		}},
		{Version: 6, Revision: 6, Time: dawn, By: "operator bob", Changes: []*pharosv1.Change{{Kind: "pool", Name: "app", Action: "remove"}}},
	} {
		if (r.Version == nil || record.GetVersion() == r.GetVersion()) && (r.GetLimit() == 0 || len(answer.Records) < int(r.GetLimit())) {
			answer.Records = append(answer.Records, record)
		}
	}
	return answer, nil
}

func TestAnEditedConfigurationIsApplied(t *testing.T) {
	for _, x := range []struct {
		name, editor, answers string
		applied               []string // what of the texts
		code                  int
		says                  string
		kept                  bool // the file with the text
		flags                 []string
		overtaken             bool
	}{
		{name: "saved", editor: `echo "# new" >>`, applied: []string{"# new"}, says: "Version 8"},
		{name: "as it was", editor: "true", says: "Nothing was changed"},
		{name: "with a fault, and then without", editor: `f() { if grep -q fault "$1"; then echo "# new" >"$1"; else echo "# fault" >>"$1"; fi; }; f`, answers: "\n", applied: []string{"# fault", "# new"}, says: "Version 8"},
		{name: "given up", editor: `echo "# fault" >>`, answers: "no\n", applied: []string{"# fault"}, code: cli.ExitFailed, says: "pharos apply -f", kept: true},
		{name: "without anybody to ask", editor: `echo "# fault" >>`, applied: []string{"# fault"}, code: cli.ExitFailed, says: "pharos apply -f", kept: true},
		{name: "nobody knows the outcome", editor: `echo "# unsure" >>`, answers: "no\n", applied: []string{"# unsure"}, code: cli.ExitUncertain, says: "your text is in", kept: true},
		{name: "changed meanwhile", editor: `echo "# new" >>`, overtaken: true, answers: "no\n", code: cli.ExitFailed, says: "listener echo: port: 81 -> 82", kept: true},
		{name: "changed meanwhile, with nobody to ask", editor: `echo "# new" >>`, overtaken: true, code: cli.ExitFailed, says: `run "pharos edit" again`, kept: true},
		{name: "changed meanwhile, and saved again", editor: `echo "# new" >>`, overtaken: true, answers: "\n", applied: []string{"# new"}, says: "Version 8"},
		{name: "on trial", editor: `echo "# new" >>`, flags: []string{"--confirm", "2m"}, says: "is on trial", kept: true},
		{
			name: "stored, but not running everywhere", editor: `echo "# stuck" >>`, flags: []string{"--wait"},
			applied: []string{"# stuck"}, code: cli.ExitFailed, says: "port 80 is taken",
		},
		{name: "the editor fails", editor: "false", code: cli.ExitFailed, says: "set EDITOR", kept: true},
	} {
		t.Run(x.name, func(t *testing.T) {
			dir, c := founded(t)
			c.overtake = x.overtaken
			drafts := t.TempDir()
			t.Setenv("TMPDIR", drafts)
			t.Setenv("VISUAL", "")
			t.Setenv("EDITOR", x.editor)
			stdout, stderr, code := pharos(t, x.answers, append([]string{"edit", "--dir", dir, "-m", "why"}, x.flags...)...)
			if code != x.code || !strings.Contains(stdout+stderr, x.says) {
				t.Errorf("exit code %d\n%s%s", code, stdout, stderr)
			}
			if len(c.applied) != len(x.applied) {
				t.Fatalf("%d texts were applied", len(c.applied))
			}
			for i, want := range x.applied {
				if got := c.applied[i]; !strings.Contains(string(got.GetDocument()), want) || got.GetComment() != "why" {
					t.Errorf("applied: %v", got)
				}
			}
			left, err := filepath.Glob(filepath.Join(drafts, "*.yaml"))
			if err != nil || len(left) > 0 != x.kept {
				t.Fatalf("the files %v are left, %v", left, err)
			}
			for _, name := range left {
				if named := regexp.MustCompile(regexp.QuoteMeta(name)).MatchString(stderr); !named {
					t.Errorf("%s is not named", name)
				}
				if info, err := os.Stat(name); err != nil || info.Mode().Perm() != 0o600 {
					t.Errorf("%v, %v", info.Mode(), err)
				}
			}
		})
	}
}

func TestTheHistoryShowsDrainsBetweenChanges(t *testing.T) {
	n1 := runs(t, 1)[0]
	n1.must(t, "", "drain", "n1", "--force", "-m", "kernel")
	n1.must(t, "pools: [{name: app, servers: [{name: a, address: '127.0.0.1:8090'}]}]\n", "apply", "-f", "-", "-m", "first")
	n1.must(t, "", "undrain", "n1", "-m", "done")
	n1.must(t, "", "rollback", "0", "-m", "no")
	want := regexp.MustCompile(`(?s)\n3 .*rollback to version 0: no\n.*- .* undrain node n1 +done\n2 .*first\n.*- .* drain node n1 +kernel\n1 `)
	if out := n1.must(t, "", "history"); !want.MatchString(out) {
		t.Errorf("the history is\n%s", out)
	}
}
