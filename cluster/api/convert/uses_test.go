package convert_test

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/api/convert"
	"github.com/pharos-lb/pharos/cluster/api/convert/converttest"
	"github.com/pharos-lb/pharos/cluster/api/convert/haproxy"
	"github.com/pharos-lb/pharos/cluster/api/convert/keepalived"
	"github.com/pharos-lb/pharos/cluster/api/convert/nginx"
	"github.com/pharos-lb/pharos/cluster/registry"
)

// lacking is how a table says that Pharos lacks something, or has only something near to it, and how many files need
// that. Several rows can name the same thing.
var lacking = regexp.MustCompile(`^(missing|near): .* \((\d+) files?\)$`)

// The tables in testdata say how many of 161 public configurations use each directive. The counts are model-labelled, and
// the files themselves are not kept. So the number of files that move whole is a lower bound: it assumes that no file
// lacks two things, and that each file uses a directive as the row's example does. Rows have an example if the first
// release had no counterpart.
func TestHowManyPublicFilesMoveWhole(t *testing.T) {
	for _, tt := range []struct {
		format       convert.Format
		files, whole int
		frame        string // of an example
	}{
		{haproxy.Format(), 79, 75, "defaults\n mode http\nlisten web\n bind :80\n server a 192.0.2.1:80\n %s\n"},
		{nginx.Format(), 52, 52, `http { limit_req_zone $binary_remote_addr zone=rate:1m rate=1r/s; limit_conn_zone $binary_remote_addr zone=open:1m;
			proxy_cache_path /cache keys_zone=pages:1m; server { listen 80; location / { proxy_pass http://192.0.2.1; } %s } }`},
		{keepalived.Format(), 30, 29, "vrrp_instance A {\ninterface eth0\nvirtual_router_id 1\n%s\n}\n"},
	} {
		t.Run(tt.format.Name, func(t *testing.T) {
			table, err := os.ReadFile("testdata/" + tt.format.Name + ".tsv")
			if err != nil {
				t.Fatal(err)
			}
			whole, uses, lostUses, counted := tt.files, 0, 0, map[string]bool{}
			for _, line := range slices.Collect(strings.Lines(string(table)))[1:] {
				row := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
				directive, pharos, example := row[0], row[2], row[3]
				files, _ := strconv.Atoi(row[1])
				uses += files
				if m := lacking.FindStringSubmatch(pharos); m != nil {
					lostUses += files
					if n, _ := strconv.Atoi(m[2]); !counted[pharos] {
						whole, counted[pharos] = whole-n, true
					}
				} else if strings.Contains(pharos, "missing") {
					t.Errorf("%s: the row does not say how many files lack it", directive)
				}
				if example == "-" {
					continue
				}
				lost := lossOf(t, tt.format, fmt.Sprintf(tt.frame, strings.ReplaceAll(example, `\n`, "\n")))
				if (lost != "") != strings.HasPrefix(pharos, "missing") {
					t.Errorf("%s: the table says %q, and the example loses %q", directive, pharos, lost)
				}
			}
			t.Logf("at least %d of %d files move whole; %d of %d uses are converted", whole, tt.files, uses-lostUses, uses)
			if whole != tt.whole {
				t.Errorf("%d files move whole, and not %d: change the number here and in cmd/pharos/docs/moving.md", whole, tt.whole)
			}
		})
	}
}

// lossOf converts a file, and returns the first thing that is not possible. It is empty if there is none.
func lossOf(t *testing.T, format convert.Format, text string) string {
	t.Helper()
	draft := &convert.Draft{System: converttest.System{Folder: t.TempDir()}}
	if err := format.Read(draft, convert.Source{Name: "example", Text: []byte(text)}); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	document, err := draft.Document([]netip.Addr{netip.MustParseAddr("203.0.113.1")})
	if err == nil {
		_, err = registry.Parse("example", document)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, text)
	}
	for _, e := range draft.Entries {
		if e.Outcome == convert.Lost {
			return e.Text + ": " + e.Note
		}
	}
	return ""
}

// A pattern is compiled when it is first needed. Without this test, a user with a rare line would find its mistake.
func TestAllPatternsOfTheImportersCompile(t *testing.T) {
	if len(convert.Patterns()) == 0 {
		t.Fatal("the importers have no patterns")
	}
	for _, compile := range convert.Patterns() {
		compile() // It panics with the regex and the mistake.
	}
}
