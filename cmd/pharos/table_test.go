package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/api"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
)

func TestTablesFit(t *testing.T) {
	var rows strings.Builder
	row(&rows, "NAME", wide("ID"), "STATE", "REASON")
	row(&rows, "a", "ed34a577-39b4-8690-9240-65938a598ff1", "down", strings.Repeat("no answer ", 12)+"in time")
	row(&rows, "b", "ed34a577-39b4-8690-9240-65938a598ff2", "up", "")
	rows.WriteString("2 of 2\n")
	for _, tt := range []struct {
		all  bool
		want string
	}{
		{false, `NAME  STATE  REASON
a     down   no answer no answer no answer no answer no answer no answer no answer no answer no
             answer no answer no answer no answer in time
b     up     -
2 of 2
`},
		{true, `NAME  ID                                    STATE  REASON
a     ed34a577-39b4-8690-9240-65938a598ff1  down   no answer no answer no answer no answer no answer no answer no answer no answer no answer no answer no answer no answer in time
b     ed34a577-39b4-8690-9240-65938a598ff2  up     -
2 of 2
`},
	} {
		var out strings.Builder
		if err := layOut(&out, rows.String(), tt.all); err != nil {
			t.Fatal(err)
		}
		if out.String() != tt.want {
			t.Errorf("all %v: got\n%s\nwant\n%s", tt.all, out.String(), tt.want)
		}
	}
}

func TestColumnsStayInLineBelowABrokenCell(t *testing.T) {
	var rows, out strings.Builder
	row(&rows, "NAME", "ADDRESSES", "OPEN", "DATAPLANE")
	row(&rows, "echo", strings.Repeat("a", 50)+", "+strings.Repeat("b", 50), 0, "user")
	row(&rows, "web", "c", 12, "user")
	if err := layOut(&out, rows.String(), false); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(out.String(), "\n")
	if at := strings.Index(lines[0], "OPEN"); strings.Index(lines[1], "0") != at || strings.Index(lines[3], "12") != at {
		t.Errorf("the columns are out of line:\n%s", out.String())
	}
}

// A client chooses the names of its parameters, which "pharos waf report" shows.
func TestTextsFromElsewhereChangeNoTerminal(t *testing.T) {
	const evil = "\x1b]0;owned\x07\u009b31m\tx\ny\x01\xff"
	var rows, out strings.Builder
	row(&rows, "NAME", wide("ID"), "EXAMPLE")
	row(&rows, "a", 1, evil)
	rows.WriteString("n3: \x1b[2J\n")
	if err := layOut(&out, rows.String(), false); err != nil {
		t.Fatal(err)
	}
	if want := "NAME  EXAMPLE\na     ?]0;owned??31m?x y??\nn3: ?[2J\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
	out.Reset()
	refused := &api.Error{Message: "the authority says \x1b[2J"}
	refused.Faults = slices.Grow(refused.Faults, 1)[:1]
	refused.Faults[0].Message = "no \x07"
	tell(&out, refused)
	if err := new(options).showEvent(&out, &pharosv1.Event{Kind: "server", Reason: "it answers \x1b[2J"}); err != nil {
		t.Fatal(err)
	}
	if text := out.String(); strings.ContainsAny(text, "\x1b\x07") || !strings.Contains(text, "the authority says ?[2J\n") {
		t.Errorf("an error is printed as %q", text)
	}
}

// Whatever a command shows in its default view fits in a small terminal.
func TestDefaultViewsFitInAHundredColumns(t *testing.T) {
	files, err := filepath.Glob("testdata/*.golden")
	if err != nil || len(files) == 0 {
		t.Fatalf("no goldens (%v)", err)
	}
	tables := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			line = strings.TrimSuffix(line, "\n")
			if strings.HasPrefix(line, "$ ") && strings.Contains(line, " -o ") {
				break // everything, or for programs
			}
			if !strings.Contains(line, "  ") || strings.HasPrefix(line, "$ ") || strings.Contains(line, "  --") || strings.Contains(line, ", --") {
				continue // no table, or a command's help
			}
			if tables++; utf8.RuneCountInString(line) > tableWidth {
				t.Errorf("%s: %d columns: %s", file, utf8.RuneCountInString(line), line)
			}
		}
	}
	if tables == 0 {
		t.Error("no golden has a table")
	}
}

// BenchmarkTableOfServers measures what "pharos status" takes to print 10,000 servers.
func BenchmarkTableOfServers(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		var rows, out strings.Builder
		row(&rows, "POOL/SERVER", "ADDRESS", "STATE", "WEIGHT", wide("BACKUP"), "IN FLIGHT", wide("CONNECTIONS"), "LAST CHECK")
		for i := range 10000 {
			row(&rows, "pool500/s5", "127.1.20.6:8080", "healthy", 1, "no", 0, i, "ok")
		}
		if err := layOut(&out, rows.String(), false); err != nil {
			b.Fatal(err)
		}
	}
}
