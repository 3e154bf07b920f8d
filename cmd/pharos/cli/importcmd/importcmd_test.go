//test:timed
package importcmd

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/pharos-lb/pharos/cluster/api/configdoc"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
	"github.com/pharos-lb/pharos/node/plan"
)

func newRoot() *cobra.Command { return cli.NewRoot("dev", Commands) }

// pharos runs a command line in this process.
func pharos(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return clitest.Run(t, newRoot(), stdin, args...)
}

const oldFile = `# the shop
defaults
  mode http
  timeout connect 5s
frontend web
  bind *:80
  default_backend shop
backend shop
  server s1 10.0.1.1:8080 check
`

// files writes files into a directory, and returns their names.
func files(t *testing.T, texts ...string) []string {
	t.Helper()
	folder := t.TempDir()
	names := make([]string, len(texts))
	for i, text := range texts {
		names[i] = filepath.Join(folder, string(rune('a'+i))+".cfg")
		if err := os.WriteFile(names[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return names
}

func TestImportWritesADocumentAndAReport(t *testing.T) {
	t.Parallel()
	name := files(t, oldFile)[0]
	stdout, stderr, code := pharos(t, "", "import", name, "--vip", "192.0.2.10")
	if code != 0 || !strings.Contains(stderr, name+":6: converted: bind *:80\n") || !strings.HasSuffix(stderr, " converted, 1 not needed, 0 not possible\n") {
		t.Errorf("exit code %d\n%s", code, stderr)
	}
	if found := configdoc.Check("", []byte(stdout), false, plan.Refusals); len(found.FieldErrors) > 0 || !strings.HasPrefix(stdout, "# the shop\n") {
		t.Errorf("%v\n%s", found.FieldErrors, stdout)
	}
	written := filepath.Join(t.TempDir(), "cluster.yaml")
	again, stderr, code := pharos(t, "", "import", name, "--vip", "192.0.2.10", "--write", written, "--report", "none")
	data, err := os.ReadFile(written)
	if code != 0 || again+stderr != "" || err != nil || string(data) != stdout {
		t.Errorf("exit code %d, %v\n%s%s%s", code, err, again, stderr, data)
	}
	if info, err := os.Stat(written); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("others can read the document, which may have keys: %v, %v", info.Mode(), err)
	}
}

func TestTheReportShowsLossesFirstAndSumsUpWhatIsNotNeeded(t *testing.T) {
	t.Parallel()
	name := files(t, "server {\nlisten 80;\nsendfile on;\ntcp_nopush on;\naio on;\nssi on;\nreturn 204;\n}\n")[0]
	_, report, _ := pharos(t, "", "import", name, "--vip", "192.0.2.10")
	if !strings.HasPrefix(report, name+":6: not possible: ssi on") || strings.Count(report, ": not needed: ") != 1 ||
		!strings.Contains(report, ":3: not needed: sendfile on (and 2 more): ") || !strings.HasSuffix(report, " 3 not needed, 1 not possible\n") {
		t.Errorf("the report is\n%s", report)
	}
}

func TestImportLeavesTheOldMachineItsAddress(t *testing.T) {
	t.Parallel()
	const old, vrrp = "server { listen 10.0.0.5:80; return 204; }\n", "vrrp_instance web {\n interface eth0\n virtual_ipaddress {\n 192.0.2.10\n }\n}\n"
	for _, tt := range []struct {
		name, vips  string
		texts       []string
		listeners   int
		taken, lost bool
	}{
		{name: "one address moves", vips: "192.0.2.10", texts: []string{old + "server { listen 10.0.0.5:81; return 204; }"}, listeners: 2},
		{name: "each family moves", vips: "192.0.2.10,2001:db8::10", texts: []string{old + "server { listen [2001:db8::5]:80; return 204; }"}, listeners: 2},
		{name: "two addresses are not merged", vips: "192.0.2.10", texts: []string{old + "server { listen 10.0.0.6:81; return 204; }"}, lost: true},
		{name: "it may be internal", vips: "192.0.2.10", texts: []string{old + "server { listen 81; return 204; }"}, listeners: 1, lost: true},
		{name: "a VIP of another family", vips: "2001:db8::10", texts: []string{old}, lost: true},
		{name: "keepalived names another", texts: []string{old, vrrp}, lost: true},
		{name: "--vip names it", vips: "10.0.0.5", texts: []string{old}, listeners: 1, taken: true},
		{name: "no other is named", texts: []string{old}, listeners: 1, taken: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			document, report, code := pharos(t, "", append([]string{"import", "--vip=" + tt.vips}, files(t, tt.texts...)...)...)
			if code != 0 || strings.Count(document, "protocol: http") != tt.listeners || strings.Contains(document, "[10.0.0.5]") != tt.taken ||
				strings.Contains(report, "not possible: 10.0.0.5:80") != tt.lost {
				t.Errorf("exit code %d\n%s%s", code, report, document)
			}
		})
	}
}

// The file may have what somebody has added by hand since the last import.
func TestImportAsksBeforeItReplacesAFile(t *testing.T) {
	t.Parallel()
	name := files(t, oldFile)[0]
	clitest.ReplacesOnlyIfAllowed(t, newRoot, func(file string) []string { return []string{"import", name, "--vip", "192.0.2.10", "--write", file} })
}

func TestImportReportsToPrograms(t *testing.T) {
	t.Parallel()
	name := files(t, oldFile+"  # f\xfcr Lua\n  http-response lua.check\n")[0]
	stdout, stderr, code := pharos(t, "", "import", name, "--vip", "192.0.2.10", "--report", "json")
	var report []map[string]any
	if err := json.Unmarshal([]byte(stderr), &report); code != 0 || !strings.Contains(stdout, "r Lua\n") || !utf8.ValidString(stdout) || err != nil {
		t.Fatalf("exit code %d, %v\n%s", code, err, stderr)
	}
	last := report[len(report)-1]
	if last["file"] != name || last["line"] != 11.0 || last["text"] != "http-response lua.check" || last["outcome"] != "not possible" ||
		last["note"] == "" {
		t.Errorf("the last line is %v", last)
	}
	stdout, strict, code := pharos(t, "", "import", name, "--vip", "192.0.2.10", "--report", "json", "--strict")
	if code != 1 || stdout != "" || strict != stderr {
		t.Errorf("with --strict: exit code %d\n%s%s", code, stdout, strict)
	}
}

func TestImportRefusals(t *testing.T) {
	t.Parallel()
	written := filepath.Join(t.TempDir(), "cluster.yaml")
	tests := []struct {
		name, text string
		args       []string
		code       int
		want       string // at the end of what is said
	}{
		{"strict", oldFile + "  http-request lua.check\n", []string{"--vip=192.0.2.10", "--strict", "--write=" + written}, 1, "some directives cannot be converted, so no document was written: see the report\n"},
		{"no address", oldFile, []string{"--write=" + written}, 1, "add --vip ADDRESS\n"},
		{"a broken line", oldFile + "  acl a path 'x\n", nil, 1, ":10:14: the quote ' is not closed\n"},
		{"another format", "[server]\nport = 80\n", nil, 1, "the format is not recognised: name it with --from haproxy|keepalived|nginx\n"},
		{"an unknown format", oldFile, []string{"--from=apache"}, 1, "it must be one of haproxy, keepalived, nginx\n"},
		{"a missing certificate", strings.Replace(oldFile, "*:80", "*:443 ssl crt /nowhere/shop.pem", 1), []string{"--vip=192.0.2.10"}, 1, "the document has to be completed before it can be applied\n"},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			t.Parallel()
			stdout, stderr, code := pharos(t, "", append([]string{"import", files(t, tt.text)[0]}, tt.args...)...)
			if code != tt.code || !strings.HasSuffix(stderr, tt.want) {
				t.Errorf("exit code %d\n%s", code, stderr)
			}
			if _, err := os.Stat(written); err == nil {
				t.Error("a document was written")
			}
			if tt.name == "a missing certificate" && !strings.Contains(stdout, "Add chain and key, in PEM, from /nowhere/shop.pem") {
				t.Errorf("the document does not say what is missing:\n%s", stdout)
			}
		})
	}
}

// HAProxy reads several files as one, keepalived has the address, and editors of Windows write UTF-16.
func TestImportJoinsFiles(t *testing.T) {
	t.Parallel()
	frontends, backends, _ := strings.Cut(oldFile, "\nbackend shop")
	wide := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(strings.ReplaceAll("backend shop"+backends, "\n", "\r\n"))) {
		wide = append(wide, byte(unit), byte(unit>>8))
	}
	names := files(t, frontends, string(wide), "vrrp_instance web {\n  interface eth0\n  virtual_router_id 5\n  virtual_ipaddress {\n    192.0.2.77/24\n  }\n}\n")
	stdout, stderr, code := pharos(t, "", append([]string{"import"}, names...)...)
	if code != 0 || !strings.Contains(stdout, "addresses: [192.0.2.77]") || !strings.Contains(stdout, "pool: shop") || !strings.Contains(stdout, `address: "10.0.1.1:8080"`) {
		t.Errorf("exit code %d\n%s%s", code, stderr, stdout)
	}
}

// Strict mode of keepalived must not become a rule that cuts off the listeners of a format that is listed behind it.
func TestImportReadsKeepalivedLast(t *testing.T) {
	t.Parallel()
	names := files(t, "vrrp_instance web {\n  no_accept\n  virtual_ipaddress {\n    192.0.2.77\n  }\n}\n", "server { listen 80; return 204; }")
	stdout, stderr, code := pharos(t, "", append([]string{"import"}, names...)...)
	if code != 0 || strings.Contains(stdout, "nft") || !strings.Contains(stdout, "Not possible: no_accept") {
		t.Errorf("exit code %d\n%s%s", code, stderr, stdout)
	}
}

func TestFilesOfRunningLoadBalancers(t *testing.T) {
	t.Parallel()
	proc := t.TempDir()
	process := func(id, namespace string, words ...string) {
		folder := filepath.Join(proc, id)
		if err := os.MkdirAll(filepath.Join(folder, "ns"), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(folder, "cmdline"), []byte(strings.Join(words, "\x00")+"\x00"), 0o600); err != nil {
			t.Fatal(err)
		}
		for link, to := range map[string]string{"ns/mnt": namespace, "cwd": "/srv"} {
			if err := os.Symlink(to, filepath.Join(folder, link)); err != nil {
				t.Fatal(err)
			}
		}
	}
	if got := running(proc); got != nil {
		t.Errorf("nothing runs, and its files are %v", got)
	}
	process("self", "mnt:[1]", "pharos", "import")
	process("10", "mnt:[1]", "/usr/sbin/haproxy", "-Ws", "-f", "first.cfg", "-f/etc/haproxy/second.cfg", "-p", "/run/haproxy.pid")
	process("11", "mnt:[1]", "/usr/sbin/haproxy", "-sf", "10", "-f", "first.cfg") // its worker
	process("12", "mnt:[1]", "nginx: master process /usr/sbin/nginx -g daemon on;")
	process("13", "mnt:[1]", "nginx: worker process")
	process("14", "mnt:[1]", "/usr/sbin/keepalived", "--use-file=/etc/keepalived/lb.conf", "--dont-fork")
	process("15", "mnt:[2]", "haproxy", "-f", "/usr/local/etc/haproxy/haproxy.cfg") // in a container
	want := []string{"/srv/first.cfg", "/etc/haproxy/second.cfg", "/etc/nginx/nginx.conf", "/etc/keepalived/lb.conf"}
	if got := running(proc); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestAConversionThatDoesNotEndIsGivenUp(t *testing.T) {
	for timeout, want := range map[time.Duration]time.Duration{time.Second: 30 * time.Second, time.Hour: time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			err := convertWithin(timeout, func() error { <-t.Context().Done(); return nil })
			if took := time.Since(began); err == nil || took != want {
				t.Errorf("with --timeout %v, the error is %v after %v, want one after %v", timeout, err, took, want)
			}
		})
	}
}

func TestALostRefusalGetsAWarningInTheReportAndTheDocument(t *testing.T) {
	const listen = "listen a\nmode http\nbind :80\nserver a 192.0.2.1:80\n"
	for text, want := range map[string]int{
		listen + "http-request deny if { cpu_calls gt 9 }\n":                                                                  2,
		listen + "use_backend no if { cpu_calls gt 9 }\nbackend no\nmode http\nhttp-request deny\n":                           2,
		listen + "use_backend up if { cpu_calls gt 9 }\nbackend up\nmode http\nhttp-request return status 200\n":              0,
		listen + "http-request deny if { path /a }\nhttp-request set-mark 1\n":                                                0,
		"server {\nlisten 80;\nlocation / { proxy_pass http://192.0.2.1; }\nif ($geoip_country_code = XX) {\nreturn 403; } }": 2,
	} {
		file := filepath.Join(t.TempDir(), "old.conf")
		write(t, file, text)
		out, code := importing(t, file, "--vip=192.0.2.10", "--report=text")
		if got := strings.Count(out, "Warning: the document may admit clients that these lines refused:"); code != 0 || got != want || strings.Count(out, "old.conf:5\n") != want {
			t.Errorf("the exit code is %d, with %d warnings about line 5, want %d:\n%s", code, got, want, out)
		}
	}
}
