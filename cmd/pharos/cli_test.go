package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/pharos-lb/pharos/cluster/api/apitest"
	"github.com/pharos-lb/pharos/cluster/api/pharosv1"
	"github.com/pharos-lb/pharos/cluster/api/setup"
	"github.com/pharos-lb/pharos/cmd/pharos/cli"
	"github.com/pharos-lb/pharos/cmd/pharos/cli/clitest"
	"github.com/pharos-lb/pharos/node/nodefile"
)

// pharos runs a command line in this process.
func pharos(t *testing.T, stdin string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return clitest.Run(t, newRoot(), stdin, args...)
}

// founded makes a data directory with a node that a made-up control API runs
// for.
func founded(t *testing.T) (dir string, c *control) {
	t.Helper()
	dir = filepath.Join(t.TempDir(), "n1")
	if _, err := setup.Found(dir, "n1", time.Hour); err != nil {
		t.Fatal(err)
	}
	c = &control{}
	c.address = apitest.Serve(t, apitest.Node{Dir: dir, Control: c})
	if err := nodefile.Write(dir, nodefile.Config{Name: "n1", Address: c.address}.WithDefaults()); err != nil {
		t.Fatal(err)
	}
	return dir, c
}

// served runs a mock of the control API, and returns the flags that make a command use it.
func served(t *testing.T, control pharosv1.ControlServer) (flags []string) {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "n1")
	if _, err := setup.Found(dir, "n1", time.Hour); err != nil {
		t.Fatal(err)
	}
	return []string{"--dir", dir, "--address", apitest.Serve(t, apitest.Node{Dir: dir, Control: control})}
}

// checked is a document as "get -o yaml" gives it, with a secret that is sealed.
const checked = `vips: [{name: web, addresses: [198.51.100.1]}]
neighbors: [{name: tor, address: 10.0.0.1, asn: 65000, local_asn: 65010, nodes: [n1], password: "sealed:v1:c2VhbGVk"}]
`

func TestGoldens(t *testing.T) {
	dir, c := founded(t)
	t.Setenv("PHAROS_DIR", dir)
	cases := []struct {
		name  string
		args  string
		stdin string
	}{
		{name: "member-list", args: "member list"},
		{name: "member-list-json", args: "member list -o json"},
		{name: "member-remove", args: "member remove n3"},
		{name: "member-alone", args: "member lits"},
		{name: "token-create", args: "token create"},
		{name: "token-create-json", args: "token create -o json"},
		{name: "token-create-too-long", args: "token create --ttl 48h"},
		{name: "token-create-role", args: "token create --role operate --for 90d --name ci -m deploys"},
		{name: "token-create-role-json", args: "token create --role view --for 12h -o json"},
		{name: "token-create-both", args: "token create --role view --ttl 1h"},
		{name: "token-create-no-role", args: "token create --for 90d"},
		{name: "token-create-bad-life", args: "token create --role view --for soon"},
		{name: "token-list", args: "token list"},
		{name: "token-list-json", args: "token list -o json"},
		{name: "token-revoke", args: "token revoke ci"},
		{name: "token-file-empty", args: "token list --token-file /dev/null"},
		{name: "get", args: "get"},
		{name: "get-yaml", args: "get -o yaml"},
		{name: "get-pool-yaml", args: "get pool app -o yaml"},
		{name: "get-json", args: "get -o json"},
		{name: "get-servers", args: "get servers"},
		{name: "get-server", args: "get server app/b2"},
		{name: "get-certificates", args: "get certificates"},
		{name: "get-certificate-yaml", args: "get certificate api -o yaml"},
		{name: "get-routes", args: "get routes"},
		{name: "get-route-yaml", args: "get route http/old -o yaml"},
		{name: "get-vip", args: "get vips"},
		{name: "get-neighbors", args: "get neighbors"},
		{name: "get-neighbors-json", args: "get neighbors tor-n1 --node n1 -o json"},
		{name: "get-neighbors-yaml", args: "get neighbors -o yaml"},
		{name: "get-announcements", args: "get announcements"},
		{name: "get-announcements-json", args: "get announcement web --node n1 --neighbor tor-n1 -o json"},
		{name: "get-announcements-yaml", args: "get announcements --node n1 -o yaml"},
		{name: "get-announcements-unknown", args: "get announcements dns"},
		{name: "get-filter", args: "get vips --node n1"},
		{name: "get-unknown-kind", args: "get gizmos"},
		{name: "get-unknown-name", args: "get pool apq"},
		{name: "get-bfd", args: "get bfd"},
		{name: "get-bfd-json", args: "get bfd tor-n1 --node n1 -o json"},
		{name: "get-bfd-unknown", args: "get bfd tor-b"},
		{name: "get-too-much", args: "get pool app b1"},
		{name: "status", args: "status"},
		{name: "status-json", args: "status -o json"},
		{name: "status-yaml", args: "status -o yaml"},
		{name: "watch", args: "watch"},
		{name: "watch-json", args: "watch -o json"},
		{name: "watch-yaml", args: "watch -o yaml"},
		{name: "explain-vip", args: "explain vip web"},
		{name: "explain-vip-json", args: "explain vip web -o json"},
		{name: "explain-vip-arp", args: "explain vip office"},
		{name: "explain-vip-arp-json", args: "explain vip office -o json"},
		{name: "explain-vip-unknown", args: "explain vip dns"},
		{name: "explain-what", args: "explain"},
		{name: "explain-request", args: "explain request https://api.example.com/v1/x -H Cookie:beta=1 --from 192.0.2.7"},
		{name: "explain-request-json", args: "explain request -X post api.example.com/v1/x -o json"},
		{name: "explain-request-redirect", args: "explain request GET http://api.example.com/old"},
		{name: "explain-request-nobody", args: "explain request http://api.example.com:8443/"},
		{name: "explain-request-method", args: "explain request GET api.example.com -X POST"},
		{name: "explain-request-what", args: "explain request"},
		{name: "diff-requests", args: "diff --requests -f - --exit-code", stdin: "new\n"},
		{name: "diff-requests-json", args: "diff --requests 6 -o json"},
		{name: "diff-requests-same", args: "diff --requests -f - --exit-code", stdin: "same\n"},
		{name: "diff-requests-missing", args: "diff --requests no-such-file.yaml"},
		{name: "diff-requests-both", args: "diff --requests 6 -f -"},
		{name: "apply", args: "apply -f -", stdin: "new\n"},
		{name: "apply-json", args: "apply -f - -o json --wait", stdin: "new\n"},
		{name: "apply-same", args: "apply -f -", stdin: "same\n"},
		{name: "apply-wait", args: "apply -f - --wait", stdin: "new\n"},
		{name: "apply-wait-stuck", args: "apply -f - --wait", stdin: "stuck\n"},
		{name: "apply-faults", args: "apply -f -", stdin: "fault\n"},
		{name: "apply-dry-run", args: "apply -f - --dry-run", stdin: "new\n"},
		{name: "apply-no-file", args: "apply"},
		{name: "apply-missing-file", args: "apply -f no-such-file.yaml"},
		{name: "apply-wait-timeout", args: "apply -f - --wait-timeout 0s", stdin: "new\n"},
		{name: "apply-warns", args: "apply -f - -o json", stdin: "doubtful\n"},
		{name: "apply-removes", args: "apply -f - --dry-run", stdin: "removal"}, // cut off within a line
		{name: "apply-empty", args: "apply -f -", stdin: "# nothing\n"},
		{name: "apply-allow-empty", args: "apply -f - --allow-empty", stdin: "# removal\n"},
		{name: "apply-two-files", args: "apply -f - -f more.yaml"},
		{name: "apply-canary", args: "apply -f - --canary 5m", stdin: "new\n"},
		{name: "apply-canary-json", args: "apply -f - --canary 5m -o json", stdin: "new\n"},
		{name: "apply-canary-begin", args: "apply -f - --canary 5m --wait=false", stdin: "new\n"},
		{name: "apply-canary-dry-run", args: "apply -f - --canary 5m --dry-run", stdin: "new\n"},
		{name: "apply-canary-confirm", args: "apply -f - --canary 5m --confirm 2m", stdin: "new\n"},
		{name: "apply-canary-node", args: "apply -f - --canary-node n2", stdin: "new\n"},
		{name: "apply-confirm", args: "apply -f - --confirm 2m", stdin: "new\n"},
		{name: "apply-confirm-stuck", args: "apply -f - --confirm 2m", stdin: "stuck\n"},
		{name: "confirm", args: "confirm"},
		{name: "trial", args: "trial"},
		{name: "trial-abort", args: "trial abort"},
		{name: "trial-unknown", args: "trial stop"},
		{name: "complete-canary-node", args: "__complete apply --canary-node n"},
		{name: "diff-empty", args: "diff -f -"},
		{name: "diff-version", args: "diff 6"},
		{name: "diff-versions", args: "diff 5 6"},
		{name: "diff-both", args: "diff 5 -f -"},
		{name: "get-version", args: "get vips --version 6"},
		{name: "get-version-unknown", args: "get --version 9"},
		{name: "get-version-neighbors", args: "get neighbors --version 6"},
		{name: "history", args: "history"},
		{name: "history-json", args: "history --limit 1 -o json"},
		{name: "history-show", args: "history show 7"},
		{name: "history-show-unknown", args: "history show 3"},
		{name: "history-show-what", args: "history show latest"},
		{name: "rollback", args: "rollback 6"},
		{name: "rollback-dry-run", args: "rollback 6 --dry-run"},
		{name: "rollback-confirm", args: "rollback 6 --confirm 2m"},
		{name: "rollback-canary", args: "rollback 6 --canary 5m"},
		{name: "audit", args: "audit"},
		{name: "audit-json", args: "audit --since 24h -o json"},
		{name: "audit-yaml", args: "audit --last 1 -o yaml"},
		{name: "audit-unknown", args: "audit --node n9"},
		{name: "audit-since", args: "audit --since yesterday"},
		{name: "audit-both", args: "audit --since 24h --last 7"},
		{name: "diff", args: "diff -f -", stdin: "new\n"},
		{name: "diff-exit-code", args: "diff -f - --exit-code", stdin: "new\n"},
		{name: "diff-same", args: "diff -f - --exit-code", stdin: "same\n"},
		{name: "diff-faults", args: "diff -f -", stdin: "fault\n"},
		{name: "check", args: "check -f -", stdin: checked},
		{name: "check-json", args: "check -f - -o json", stdin: checked},
		{name: "check-warning", args: "check -f - -o json", stdin: "vips: [{name: web, addresses: [198.51.100.1]}]\n"},
		{name: "check-faults", args: "check -f -", stdin: "pools:\n  - name: app\n    balance: fastest\n    servers: [{name: b1}]\n"},
		{name: "check-faults-json", args: "check -f - -o json", stdin: "pools: [{name: app, balance: fastest}]\n"},
		{name: "check-empty", args: "check -f -"},
		{name: "drain", args: "drain n1"},
		{name: "drain-json", args: "drain n1 -o json"},
		{name: "drain-unknown", args: "drain n9"},
		{name: "drain-whom", args: "drain"},
		{name: "drain-negative", args: "drain n1 --deadline -1s"},
		{name: "drain-site-and-node", args: "drain n1 --site"},
		{name: "drain-site-force", args: "drain --site --force"},
		{name: "undrain", args: "undrain n1"},
		{name: "complete-server", args: "__complete server drain app/b1 a"},
		{name: "complete-vip", args: "__complete explain vip w"},
		{name: "complete-node", args: "__complete drain n"},
		{name: "complete-operator", args: "__complete operator revoke a"},
		{name: "operator-list", args: "operator list"},
		{name: "operator-list-json", args: "operator list -o json"},
		{name: "operator-revoke", args: "operator revoke ann"},
		{name: "operator-revoke-unknown", args: "operator revoke anne"},
		{name: "operator-revoke-force", args: "operator revoke anne --force"},
		{name: "complete-pool", args: "__complete server list --pool e"},
		{name: "version-flag", args: "--version"},
		{name: "join-foreign-address", args: "join 127.0.0.1:1 --token x --name n9 --address 192.0.2.7 --dir testdata/none"},
		{name: "drill-describe-json", args: "drill describe node-kill -o json"},
		{name: "drill-schedule-list", args: "drill schedule list"},
		{name: "drill-schedule-list-json", args: "drill schedule list -o json"},
		{name: "drill-schedule-add-when", args: "drill schedule add x --drill node-kill --weekly noon --cluster 127.0.0.1"},
		{name: "drill-schedule-remove-unknown", args: "drill schedule remove x"},
		{name: "server-list", args: "server list"},
		{name: "server-list-wide", args: "server list -o wide"},
		{name: "get-announcements-wide", args: "get announcements -o wide"},
		{name: "server-list-json", args: "server list --pool app -o json"},
		{name: "server-list-yaml", args: "server list --node n2 -o yaml"},
		{name: "server-list-unknown", args: "server list --pool apq"},
		{name: "server-drain", args: "server drain app/b1 app/b2"},
		{name: "server-drain-json", args: "server drain app/b1 --wait -o json"},
		{name: "server-drain-idle", args: "server drain app/busy --idle --timeout 7s"},
		{name: "server-drain-stuck", args: "server drain app/stuck --wait"},
		{name: "server-drain-unknown", args: "server drain app/b9"},
		{name: "server-drain-nothing", args: "server drain"},
		{name: "server-drain-name", args: "server drain app/"},
		{name: "server-ready", args: "server ready app/b1"},
		{name: "server-maintenance", args: "server maintenance app/b1 --wait"},
		{name: "server-weight", args: "server weight app/b1 7"},
		{name: "server-weight-reset", args: "server weight app/b1 reset --wait"},
		{name: "server-weight-too-large", args: "server weight app/b1 257"},
		{name: "server-weight-nothing", args: "server weight app/b1"},
		{name: "server-alone", args: "server"},
		{name: "server-add", args: "server add app/b3 10.0.23.2:8080 --weight 2"},
		{name: "server-add-known", args: "server add app/b1 10.0.23.2:8080"},
		{name: "server-add-pool", args: "server add apq/b1 10.0.23.2:8080"},
		{name: "server-add-nothing", args: "server add app/b3"},
		{name: "server-remove", args: "server remove app/b1 --dry-run"},
		{name: "server-remove-unknown", args: "server remove app/b9"},
		{name: "set", args: "set pools.app.servers.b1.weight 5 -m power"},
		{name: "set-canary", args: "set pools.app.servers.b1.weight 5 --canary 5m --wait=false"},
		{name: "server-remove-confirm", args: "server remove app/b1 --confirm 2m"},
		{name: "set-fault", args: "set pools.app.balance fault"},
		{name: "set-unknown", args: "set pools.app.balanse random"},
		{name: "set-nothing", args: "set pools.app.balance"},
		{name: "unset", args: "unset listeners.http.routes.old"},
		{name: "unset-not-set", args: "unset pools.app.max_fails"},
		{name: "complete-path", args: "__complete set pools.app.he"},
		{name: "complete-value", args: "__complete set pools.app.balance l"},
		{name: "complete-path-name", args: "__complete unset pools."},
		{name: "certificate-list", args: "certificate list"},
		{name: "certificate-list-json", args: "certificate list -o json"},
		{name: "certificate-renew", args: "certificate renew api"},
		{name: "certificate-renew-own", args: "certificate renew own"},
		{name: "complete-certificate", args: "__complete certificate renew a"},
		{name: "logs", args: "logs --limit 2"},
		{name: "logs-wide", args: "logs --since 10m -o wide"},
		{name: "logs-json", args: "logs -o json"},
		{name: "logs-none", args: "logs --request-id 00"},
		{name: "logs-bad-time", args: "logs --until noon"},
		{name: "logs-follow-until", args: "logs --follow --until 1m"},
		{name: "waf-report", args: "waf report"},
		{name: "waf-report-json", args: "waf report --node n1 -o json"},
		{name: "waf-report-id", args: "waf report 9f"},
		{name: "waf-report-unknown", args: "waf report 00"},
		{name: "top", args: "top"},
		{name: "top-pools-wide", args: "top --view pools -o wide"},
		{name: "top-pools-json", args: "top --view pools -o json"},
		{name: "top-routes", args: "top --view routes --limit 1"},
		{name: "top-view-clients", args: "top --view clients --filter 192."},
		{name: "top-view", args: "top --view vips"},
		{name: "top-by", args: "top --view routes --by open"},
		{name: "top-node", args: "top --node n9"},
		{name: "top-alone", args: "top client"},
		{name: "top-clients", args: "top clients"},
		{name: "deny", args: "deny 192.0.2.7 --for 2h -m flood"},
		{name: "deny-node", args: "deny 10.0.1.2"},
		{name: "deny-list", args: "deny"},
		{name: "deny-list-json", args: "deny list -o json"},
		{name: "deny-nobody", args: "deny --for 1h"},
		{name: "allow", args: "allow 192.0.2.7"},
		{name: "top-clients-json", args: "top clients --limit 1 --by bytes -o json"},
		{name: "cache-list", args: "cache list"},
		{name: "cache-list-json", args: "cache list --node n2 -o json"},
		{name: "cache-purge", args: "cache purge http/pay --path /v1/*"},
		{name: "cache-purge-json", args: "cache purge --tag p1 --tag p2 -o json"},
		{name: "cache-purge-unreached", args: "cache purge --all"},
		{name: "cache-purge-nothing", args: "cache purge"},
		{name: "cache-purge-both", args: "cache purge http --all"},
		{name: "cache-purge-name", args: "cache purge http/"},
		{name: "complete-route", args: "__complete cache purge h"},
		{name: "unknown-command", args: "aply"},
		{name: "unknown-flag", args: "status --bogus"},
		{name: "unknown-format", args: "status -o xml"},
		{name: "bad-timeout", args: "status --timeout 0s"},
		{name: "bad-duration", args: "token create --ttl soon"},
	}
	ran := 0
	for _, x := range cases {
		t.Run(x.name, func(t *testing.T) {
			ran++
			stdout, stderr, code := pharos(t, x.stdin, strings.Fields(x.args)...)
			got := fmt.Sprintf("$ pharos %s\n%s", x.args, stdout)
			if stderr != "" {
				got += "--- stderr\n" + stderr
			}
			got += fmt.Sprintf("--- exit code %d\n", code)
			// The port is all that differs from run to run. The kernel's free
			// ports have five digits, so the columns stay.
			clitest.Golden(t, x.name, strings.ReplaceAll(got, c.address, "127.0.0.1:65000"))
		})
	}
	found, err := filepath.Glob("testdata/*.golden")
	if err != nil || len(found) != len(cases) {
		t.Errorf("%d cases have %d goldens (%v)", len(cases), len(found), err)
	}
	if ran < len(cases) {
		return // -run has chosen some rows, and the checks below need the calls of all.
	}
	if len(c.drained) != 2 || c.drained[0] != 30*time.Second {
		t.Errorf("the node was drained %v", c.drained)
	}
	checkOperated(t, c.operated)
	checkRouted(t, c.routed)
	if len(c.removed) != 1 || c.removed[0] != "n3" {
		t.Errorf("removed: %v", c.removed)
	}
}

func TestApplyRequest(t *testing.T) {
	dir, c := founded(t)
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	if err := os.WriteFile(file, []byte("new"), 0o600); err != nil {
		t.Fatal(err)
	}
	_, stderr, code := pharos(t, "", "apply", "--dir", dir, "-f", file, "--wait", "--wait-timeout", "3s", "--if-version", "0")
	if code != 0 {
		t.Fatal(stderr)
	}
	r := c.applied[0]
	if r.GetFile() != file || string(r.GetDocument()) != "new" || !r.GetWait() || r.GetDryRun() || r.GetWaitTimeout().AsDuration() != 3*time.Second || r.Base == nil || r.GetBase() != 0 {
		t.Errorf("request: %v", r)
	}
	if _, _, code := pharos(t, "", "diff", "--dir", dir, "-f", file); code != 0 {
		t.Error("diff failed")
	}
	if r := c.applied[1]; !r.GetDryRun() || r.GetWait() || r.Base != nil {
		t.Errorf("diff's request: %v", r)
	}
}

func TestWhereNobodyAnswers(t *testing.T) {
	dir, _ := founded(t)
	_, stderr, code := pharos(t, "", "status", "--dir", dir, "--address", "127.0.0.1:1", "--timeout", "10s")
	if code != cli.ExitFailed || !strings.HasPrefix(stderr, "pharos: cannot reach the node at 127.0.0.1:1: ") || strings.Count(stderr, "\n") != 1 {
		t.Errorf("exit code %d: %s", code, stderr)
	}
	empty := t.TempDir()
	_, stderr, code = pharos(t, "", "status", "--dir", empty)
	if code != cli.ExitFailed || !strings.Contains(stderr, "pharos init") || !strings.Contains(stderr, empty) {
		t.Errorf("without a node: exit code %d: %s", code, stderr)
	}
}

func TestVersion(t *testing.T) {
	stdout, _, code := pharos(t, "", "version")
	if code != 0 || !strings.HasPrefix(stdout, "pharos "+version+" (go") {
		t.Errorf("exit code %d: %s", code, stdout)
	}
}

// twoDefaults finds a flag whose text names another default than the one that is printed automatically.
var twoDefaults = regexp.MustCompile(`.*\(default.*\(default.*`)

// Each command has a line of help, and none of the shared flags is shadowed
// without a purpose: init and join mean another address than the rest.
func TestEveryCommandIsDescribed(t *testing.T) {
	commands := newRoot().Commands()
	if len(commands) < 12 {
		t.Fatalf("only %d commands", len(commands))
	}
	for len(commands) > 0 {
		cmd := commands[0]
		commands = append(commands[1:], cmd.Commands()...)
		if cmd.Short == "" || cmd.RunE == nil {
			t.Errorf("%s has no help, or does nothing", cmd.CommandPath())
		}
		for line := range strings.SplitSeq(cmd.Long, "\n") {
			if utf8.RuneCountInString(line) > 100 {
				t.Errorf("%s has a line in its help that is wider than a terminal: %s", cmd.CommandPath(), line)
			}
		}
		if twice := twoDefaults.FindString(cmd.Flags().FlagUsages()); twice != "" {
			t.Errorf("%s has a flag with two defaults: %s", cmd.CommandPath(), twice)
		}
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
			if strings.HasPrefix(line, "$ pharos logs") {
				break // An entry stays on one line, for grep.
			}
			if strings.HasPrefix(line, "$ ") && strings.Contains(line, " -o ") {
				break // everything, or for programs
			}
			if !strings.Contains(line, "  ") || strings.HasPrefix(line, "$ ") || strings.Contains(line, "  --") || strings.Contains(line, ", --") {
				continue // no table, or a command's help
			}
			if tables++; utf8.RuneCountInString(line) > 100 {
				t.Errorf("%s: %d columns: %s", file, utf8.RuneCountInString(line), line)
			}
		}
	}
	if tables == 0 {
		t.Error("no golden has a table")
	}
}
