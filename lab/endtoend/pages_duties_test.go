package endtoend

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// Each command and each document of the manual is the duty of one test, which fails if it ends without having
// taken the example from its page: see openManual. So an example that is added to a page needs a line in a test.

// duty gives examples to a test.
type duty struct {
	test   string
	page   string
	begins string // how the examples begin; empty: all commands in blocks of the page
}

// duties has the examples that are not for TestTheManualsCluster. The first row that fits counts.
var duties = []duty{
	{"TestTheReadme", "README", "vips:"},
	{"TestTheReadme", "README", "pharos init --peers"},
	{"TestTheManualsLabs", "README", ""},
	{"TestTheManualsLabs", "README", "pharos lab "},
	{"TestTheManualsLabs", "arp", ""},
	{"TestTheManualsLabs", "arp", "vips:"},
	{"TestTheManualsLabs", "arp", "pharos explain vip office"},
	{"TestTheManualsLabs", "contributing", "pharos-bench proxy "},
	{"TestTheManualsLabs", "drills", "bin/pharos "},
	{"TestDrillMatrixOfHTTP3", "drills", "pharos drill run migrate"},
	{"TestDrillMatrixOfHTTP3", "drills", "pharos drill run node-kill --http3"},
	{"TestTwoSites", "drills", "pharos drill run site-"},
	{"TestTheManualsLabs", "labs", ""},
	{"TestTheManualsLabs", "routers", "bin/pharos "},
	{"TestTheManualsRouters", "routers", "listeners:"},
	{"TestTwoUplinks", "routers", "ip "},
	{"TestTwoUplinks", "routers", "sysctl "},
	{"TestTwoUplinks", "routers", "pharos init "},
	{"TestTwoUplinks", "routers", "pharos join 10."},
	{"TestTheManualsLabs", "upgrade", "bin/pharos "},
	{"TestTheManualsSites", "sites", ""},
	{"TestUnequalNodes", "routers", "pharos set nodes."},
	{"TestUnequalNodes", "routers", "pharos get nodes"},
	{"TestTheManualsHTTP3", "http3", ""},
	{"TestTheManualsHTTP3", "http3", "listeners:"},
	{"TestTheManualsRecipes", "recipes", ""},
	{"TestTheManualsRecipes", "recipes", "listeners:"},
	{"TestTheManualsPipeline", "git", "pharos token create"},
	{"TestTheManualsPipeline", "git", "set -eu"},
	{"TestTheManualsPipeline", "git", "export "},
	{"TestTheManualsPipeline", "git", "pharos check --owner"},
	{"TestTheManualsPipeline", "git", "drift="},
	{"TestTheManualsPipeline", "git", "[ "},
	{"TestTheManualsPipeline", "git", "pharos apply --owner"},
	{"TestTheManualsPipeline", "security", "pharos context "},
	{"TestTheManualsPipeline", "security", "pharos get pools --context"},
	{"TestTheManualsOwners", "owners", ""},
	{"TestTheManualsOwners", "owners", "listeners:"},
	{"TestKubernetes", "kubernetes", ""},
	{"TestKubernetes", "kubernetes", "apiVersion:"},
	{"TestKubernetes", "kubernetes", "kubernetes:"},
	{"TestCampaign", "campaign", ""},
	{"TestTheManualsMove", "migration", ""},
	{"TestTheManualsMove", "migration", "pharos import"},
	{"TestSystemd", "install", "apt "},
	{"TestSystemd", "upgrade", ""},
	{"TestSystemd", "forwarding", "printf "},
	{"TestSystemd", "forwarding", "systemctl "},
	{"TestDocker", "install", "docker "},

	// These are in cmd/pharos, and run all blocks of their page.
	{"TestTheExampleForAnsibleWorks", "api", "- hosts:"},
	{"TestTheExamplesOfTheAPIWork", "api", ""},
	{"TestTheFilesAndSecretsOfTheManualWork", "git", "pharos apply -f platform/"},
	{"TestTheFilesAndSecretsOfTheManualWork", "git", "pharos check --no-secrets -f platform/"},
	{"TestTheFilesAndSecretsOfTheManualWork", "git", "pharos secrets seal"},
}

// notRun has the commands that no test runs, each with the reason.
var notRun = []struct{ page, begins, why string }{
	{"README", "make test", "it runs these tests"},
	{"README", "make package", "it builds for two architectures; TestSystemd runs its script for one"},
	{"contributing", "make build", "it has made the binary under test"},
	{"contributing", "PHAROS_BIN=", "it runs one of these tests"},
	{"labs", "containerlab deploy", "no distribution packages containerlab; TestDocker creates the same containers"},
	{"labs", "containerlab destroy", "no distribution packages containerlab"},
	{"routers", "lab/images/debian-root.sh unstable", "it downloads Debian unstable; make test runs the script for Debian 13"},
}

// onlyNames has what sentences write to name a command, without the arguments that it needs. The manual has each
// of them in full, too.
var onlyNames = []string{
	"pharos allow", "pharos apply", "pharos apply --canary 5m", "pharos ca rotate", "pharos cache purge", "pharos decap", "pharos diff --requests", "pharos drill run",
	"pharos drill run --cluster", "pharos drill show", "pharos explain request", "pharos explain vip", "pharos init --peers", "pharos join", "pharos lab",
	"pharos server drain", "pharos token revoke", "pharos undrain",
}

// testOf returns the test that has to run an example, or "" if none has to. A command in a sentence needs no
// test of its own if a block has the same one.
func testOf(e example, all []example) string {
	if e.kind == asRemark || e.kind == inSentence && slices.Contains(onlyNames, e.text) {
		return ""
	}
	if e.kind == inSentence && slices.ContainsFunc(all, func(o example) bool { return o.kind == inBlock && o.text == e.text }) {
		return ""
	}
	for _, n := range notRun {
		if e.page == n.page && strings.HasPrefix(e.text, n.begins) {
			return ""
		}
	}
	if i := slices.IndexFunc(duties, func(d duty) bool {
		// A command may stand in sentences of several pages, and is run once.
		return slices.ContainsFunc(all, func(o example) bool { return o.same(e) && d.fits(o) })
	}); i >= 0 {
		return duties[i].test
	}
	return "TestTheManualsCluster"
}

func (d duty) fits(e example) bool {
	return e.page == d.page && strings.HasPrefix(e.text, d.begins) && (d.begins != "" || e.kind == inBlock)
}

// same reports whether a test that has run e has run the other example, too. What a block has depends on the
// steps before it, so each page's is run by itself.
func (e example) same(other example) bool {
	return e.text == other.text && (e.page == other.page || other.kind == inSentence)
}

// No row of the tables above may be left over, since it would hide the examples that come later.
func TestTheDutiesFitTheManual(t *testing.T) {
	all := examplesOfTheManual(t)
	for _, d := range duties {
		if !slices.ContainsFunc(all, func(e example) bool { return d.fits(e) && testOf(e, all) == d.test }) {
			t.Errorf("%s has no example of %s.md that begins with %q", d.test, d.page, d.begins)
		}
		if !defines(t, "*_test.go", d.test) && !defines(t, "../../cmd/pharos/docs*_test.go", d.test) {
			t.Errorf("there is no test %s", d.test)
		}
	}
	for _, n := range notRun {
		count := 0
		for _, e := range all {
			if e.kind != asRemark && e.page == n.page && strings.HasPrefix(e.text, n.begins) {
				count++
			}
		}
		if count != 1 {
			t.Errorf("%s.md has %d commands that begin with %q, want the one that is not run since %s", n.page, count, n.begins, n.why)
		}
	}
	for _, name := range onlyNames {
		words := strings.Fields(name)
		inFull := func(e example) bool {
			has := strings.Fields(strings.TrimPrefix(e.text, "bin/"))
			return testOf(e, all) != "" && !slices.ContainsFunc(words, func(w string) bool { return !slices.Contains(has, w) })
		}
		if !slices.ContainsFunc(all, inFull) {
			t.Errorf("no test runs %q with its arguments", name)
		}
	}
}

// defines reports whether one of these files has a test.
func defines(t *testing.T, pattern, test string) bool {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(file string) bool {
		text, err := os.ReadFile(file)
		return err == nil && bytes.Contains(text, []byte("\nfunc "+test+"("))
	})
}

func TestANewExampleIsTheDutyOfATest(t *testing.T) {
	for _, tt := range []struct{ page, text, want string }{
		{"new", "```sh\nls\n```\n", "TestTheManualsCluster"},
		{"new", "Run `pharos version`.", "TestTheManualsCluster"},
		{"new", "```yaml\nvips: []\n```\n", "TestTheManualsCluster"},
		{"migration", "```sh\nls\n```\n", "TestTheManualsMove"},
	} {
		added := examplesIn(tt.page, tt.text)
		m := &manual{test: tt.want, all: append(examplesOfTheManual(t), added...)}
		m.taken = slices.Clone(m.all[:len(m.all)-1])
		if left := m.left(); !slices.Equal(left, added) {
			t.Errorf("%s has still to run %v, want %v", tt.want, left, added)
		}
	}
}
