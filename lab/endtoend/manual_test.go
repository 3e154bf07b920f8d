package endtoend

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-lb/pharos/lab/topo"
)

// The manual's pages on routers, and on how to install Pharos.
const (
	page    = "cmd/pharos/docs/routers.md"
	install = "cmd/pharos/docs/install.md"
)

// A reader of the manual copies what stands there, and it works: this test does the same,
// word for word, with a real router.
func TestTheManualsRouters(t *testing.T) {
	t.Parallel()
	kernel := section(t, page, "## The router's kernel", "## FRR")
	frr, bird := kernel+section(t, page, "## FRR", "## BIRD"), kernel+section(t, page, "## BIRD", "## One neighbor")
	gateway := section(t, page, "### The default gateway", "### BGP unnumbered")
	unnumbered, ownASNs := section(t, page, "### BGP unnumbered", "#### FRR"), section(t, page, "### An ASN for each node", "## Other")
	bareFRR, bareBIRD := frr+section(t, page, "#### FRR", "#### BIRD"), kernel+section(t, page, "#### BIRD", "### An ASN")
	for i, tt := range []struct {
		name, image string
		text        string // what the reader of the manual finds
		another     bool   // the release of routerFrom
		neighbors   string // a text with neighbors in place of those in Install
	}{
		{"FRR", "frr", frr, false, ""},
		{"BIRD", "bird", bird, false, gateway},
		{"another FRR", "frr", frr, true, gateway},
		{"another BIRD", "bird", bird, true, ""},
		{"unnumbered FRR", "frr", bareFRR, routerFrom() != "", ownASNs},
		{"unnumbered BIRD", "bird", bareBIRD, routerFrom() != "", unnumbered},
	} {
		t.Run(tt.name, func(t *testing.T) {
			tight(t)
			var flags []string
			if tt.another {
				if routerFrom() == "" {
					t.Skip("PHAROS_ROUTER_FROM names no directory with another release")
				}
				flags = []string{"--router-from", routerFrom()}
			}
			s := bringUpManual(t, fmt.Sprintf("manual%d", i), tt.image, filesIn(tt.text), flags...)
			r := newReader(s, openManual(t))
			r.installs()
			if tt.neighbors != "" {
				document := r.document("neighbors:")
				example := yamlBlock.FindStringSubmatch(tt.neighbors)[1] // Its listener is that of Install.
				r.put("cluster.yaml", neighborsKey.ReplaceAllLiteralString(document, example[strings.Index(example, "neighbors:"):]))
				r.enter("n1", "pharos apply -f")
			}
			s.spreads("tor1")
			for _, vip := range s.lab.VIPs() {
				s.reaches(vip, "10.0.1.2", "10.0.2.2", "10.0.3.2")
				s.resolves(vip)
			}
			s.takesBack("n2")
			if tt.image == "frr" {
				s.keepsRoutes()
			}
		})
	}
}

// section returns the text of a document from one place to the next, or to its end.
func section(t *testing.T, file, from, to string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", filepath.FromSlash(file)))
	if err != nil {
		t.Fatal(err)
	}
	_, after, ok := strings.Cut(string(text), from)
	if !ok {
		t.Fatalf("%s has no %q", file, from)
	}
	if to == "" {
		return after
	}
	between, _, ok := strings.Cut(after, to)
	if !ok {
		t.Fatalf("%s has no %q after %q", file, to, from)
	}
	return between
}

var (
	fileBlock    = regexp.MustCompile("(?s)`(/etc/[^`\n]+)`:\n\n```\n(.*?)```\n")
	daemonWord   = regexp.MustCompile(`(?m)\b([a-z]+d)=yes\b`)
	neighborsKey = regexp.MustCompile(`(?m)^neighbors:\n(  .*\n)+`)
	yamlBlock    = regexp.MustCompile("(?s)```yaml\n(.*?)```\n")
)

// filesIn are the files that a text has the reader write, by name.
func filesIn(text string) map[string]string {
	files := map[string]string{}
	for _, m := range fileBlock.FindAllStringSubmatch(text, -1) {
		files[m[1]] = m[2]
	}
	// FRR's start script starts these, whether they have a file of their own or not.
	if _, ok := files["/etc/frr/frr.conf"]; ok {
		delete(files, "/etc/frr/daemons")
		for _, daemon := range []string{"zebra", "staticd"} {
			files["/etc/frr/"+daemon+".conf"] = ""
		}
		for _, m := range daemonWord.FindAllStringSubmatch(text, -1) {
			files["/etc/frr/"+m[1]+".conf"] = ""
		}
	}
	return files
}

// bringUpManual brings the network of the manual's example up, with a router that has
// these files. There is no node yet.
func bringUpManual(t *testing.T, name, image string, files map[string]string, flags ...string) *testbed {
	t.Helper()
	needLab(t)
	dir := t.TempDir()
	topology, err := os.ReadFile("testdata/manual/manual.clab.yml")
	if err != nil {
		t.Fatal(err)
	}
	document := yamlBlock.FindStringSubmatch(section(t, install, "## 4. Describe the service", "## 5. See that it works"))
	if document == nil {
		t.Fatal("the page has no document")
	}
	write := func(name, text string) {
		t.Helper()
		file := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	write("manual/cluster.yaml", document[1])
	binds, sysctls := []string{}, map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasPrefix(name, "/etc/sysctl.d/") {
			for line := range strings.Lines(files[name]) {
				key, value, _ := strings.Cut(line, "=")
				sysctls[strings.TrimSpace(key)] = strings.TrimSpace(value)
			}
			continue
		}
		write("router"+name, files[name])
		binds = append(binds, "router"+name+":"+name)
	}
	if len(binds) == 0 || len(sysctls) == 0 {
		t.Fatalf("the manual has %d files for the router, and %d sysctls", len(binds), len(sysctls))
	}
	asJSON := func(value any) string {
		t.Helper()
		text, err := json.Marshal(value)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	router := topo.Variables{"MANUAL_ROUTER": image, "MANUAL_BINDS": asJSON(binds), "MANUAL_SYSCTLS": asJSON(sysctls)}
	write("manual.clab.yml", router.Expand(string(topology)))
	return bringUp(t, name, append([]string{"--bare", "--topology", filepath.Join(dir, "manual.clab.yml")}, flags...)...)
}
