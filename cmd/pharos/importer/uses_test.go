package importer_test

import (
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/cmd/pharos/importer"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/haproxy"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/importertest"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/keepalived"
	"github.com/pharos-lb/pharos/cmd/pharos/importer/nginx"
)

// The tables in testdata list the directives of 161 public configurations (model-labelled), some with an example.
func TestTheExamplesOfCommonDirectives(t *testing.T) {
	for _, tt := range []struct {
		format importer.Format
		frame  string // of an example
	}{
		{haproxy.Format(), "defaults\n mode http\nlisten web\n bind :80\n server a 192.0.2.1:80\n %s\n"},
		{nginx.Format(), `http { limit_req_zone $binary_remote_addr zone=rate:1m rate=1r/s; limit_conn_zone $binary_remote_addr zone=open:1m;
			proxy_cache_path /cache keys_zone=pages:1m; server { listen 80; location / { proxy_pass http://192.0.2.1; } %s } }`},
		{keepalived.Format(), "vrrp_instance A {\ninterface eth0\nvirtual_router_id 1\n%s\n}\n"},
	} {
		t.Run(tt.format.Name, func(t *testing.T) {
			table, err := os.ReadFile("testdata/" + tt.format.Name + ".tsv")
			if err != nil {
				t.Fatal(err)
			}
			for _, line := range slices.Collect(strings.Lines(string(table)))[1:] {
				row := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
				directive, pharos, example := row[0], row[2], row[3]
				if example == "-" {
					continue
				}
				lost := lossOf(t, tt.format, fmt.Sprintf(tt.frame, strings.ReplaceAll(example, `\n`, "\n")))
				if (lost != "") != strings.HasPrefix(pharos, "missing") {
					t.Errorf("%s: the table says %q, and the example loses %q", directive, pharos, lost)
				}
			}
		})
	}
}

// lossOf converts a file, and returns the first thing that is not possible. It is empty if there is none.
func lossOf(t *testing.T, format importer.Format, text string) string {
	t.Helper()
	draft := &importer.Draft{System: importertest.System{Dir: t.TempDir()}}
	if err := format.Read(draft, importer.Source{Name: "example", Text: []byte(text)}); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	document, err := draft.Document([]netip.Addr{netip.MustParseAddr("203.0.113.1")})
	if err == nil {
		_, err = config.Parse("example", document)
	}
	undecided := slices.ContainsFunc(draft.Entries, func(e importer.Entry) bool { return strings.Contains(e.Note, "incomplete auth") })
	if (err != nil) != undecided {
		t.Errorf("%v\n%s", err, text)
	}
	for _, e := range draft.Entries {
		if e.Outcome == importer.Lost && e.Note != importer.AuthAnswer { // The rest of an auth_request is converted.
			return e.Text + ": " + e.Note
		}
	}
	return ""
}
