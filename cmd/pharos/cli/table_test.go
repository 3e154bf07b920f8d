package cli

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/client"
)

func TestTablesFit(t *testing.T) {
	var rows strings.Builder
	Row(&rows, "NAME", Wide("ID"), "STATE", "REASON")
	Row(&rows, "a", "ed34a577-39b4-8690-9240-65938a598ff1", "down", strings.Repeat("no answer ", 12)+"in time")
	Row(&rows, "b", "ed34a577-39b4-8690-9240-65938a598ff2", "up", "")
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
	Row(&rows, "NAME", "ADDRESSES", "OPEN", "DATAPLANE")
	Row(&rows, "echo", strings.Repeat("a", 50)+", "+strings.Repeat("b", 50), 0, "user")
	Row(&rows, "web", "c", 12, "user")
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
	Row(&rows, "NAME", Wide("ID"), "EXAMPLE")
	Row(&rows, "a", 1, evil)
	rows.WriteString("n3: \x1b[2J\n")
	if err := layOut(&out, rows.String(), false); err != nil {
		t.Fatal(err)
	}
	if want := "NAME  EXAMPLE\na     ?]0;owned??31m?x y??\nn3: ?[2J\n"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
	out.Reset()
	refused := &client.Error{Message: "the CA says \x1b[2J"}
	refused.FieldErrors = slices.Grow(refused.FieldErrors, 1)[:1]
	refused.FieldErrors[0].Message = "no \x07"
	cmd := new(cobra.Command)
	cmd.SetErr(&out)
	PrintError(cmd, refused)
	if text := out.String(); strings.ContainsAny(text, "\x1b\x07") || !strings.Contains(text, "the CA says ?[2J\n") {
		t.Errorf("an error is printed as %q", text)
	}
}

// BenchmarkTableOfServers measures what "pharos status" takes to print 10,000 servers.
func BenchmarkTableOfServers(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		var rows, out strings.Builder
		Row(&rows, "POOL/SERVER", "ADDRESS", "STATE", "WEIGHT", Wide("BACKUP"), "IN FLIGHT", Wide("CONNECTIONS"), "LAST CHECK")
		for i := range 10000 {
			Row(&rows, "pool500/s5", "127.1.20.6:8080", "healthy", 1, "no", 0, i, "ok")
		}
		if err := layOut(&out, rows.String(), false); err != nil {
			b.Fatal(err)
		}
	}
}
