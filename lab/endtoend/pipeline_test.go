package endtoend

import (
	"strings"
	"syscall"
	"testing"
)

// TestTheManualsPipeline runs the script of git.md with an owner's token, while the first of its nodes is down.
func TestTheManualsPipeline(t *testing.T) {
	tight(t)
	s := bringUp(t, "pipeline", "--topology", withPatientBFD(t))
	r := newReader(s, openManual(t))
	grant := "owners: [{name: shop, listeners: [web], hosts: [shop.example.com], networks: [10.0.21.0/24]}]\n"
	s.must("n1", "pharos", "apply", "--wait", "-f", s.clusterYAML("listeners:\n", grant+"listeners:\n"))
	r.page = "git"
	r.does("n1", r.command("pharos token create")+" >token")
	r.put("deploy.sh", strings.Join(r.manual.block(t, "git", "set -eu"), "\n")+"\n")
	r.does(outside, "git init --quiet && git -c user.name=ann -c user.email=ann@example.com -c commit.gpgsign=false commit --quiet --allow-empty -m first")
	s.end("n1", syscall.SIGKILL)
	s.awaitNextHops(hop2, hop3)
	s.leader("n2")

	deploy := func(action string, code int, says string) {
		t.Helper()
		r.put("shop/pools.yaml", `pools: [{name: blue, servers: [{name: a, address: "10.0.21.2:8080"}]}, {name: green, servers: [{name: a, address: "10.0.21.2:9"}]}]`)
		r.put("shop/routes.yaml", "listeners: [{name: web, routes: [{name: shop, hosts: [shop.example.com], "+action+"}]}]")
		got := r.finish(r.shell("client", `CANARY=5s PHAROS_TOKEN=$(cat token) sh deploy.sh`))
		if said := got.stdout + got.stderr; got.code != code || !strings.Contains(said, says) {
			t.Fatalf("with %s, the exit code is %d, want %d and %q:\n%s", action, got.code, code, says, said)
		}
	}
	load := func(host string) {
		r.leave("client", "curl --silent --rate 100/s -H 'Connection: close' -H 'Host: "+host+"' '"+vip4+"?[1-30000]'")
	}
	load("www.example.com")
	deploy("pool: blue", 1, "route web/shop got 0 of the 20 needed")
	load("shop.example.com")
	deploy("pool: blue", 0, "was kept after its trial")
	deploy("pool: blue", 0, "No changes")
	deploy("pool: gray", 1, "gray")
	deploy("split: [{pool: blue, weight: 99}, {pool: green, weight: 1}]", 1, "undecided")

	r.page = "security"
	user := `unset PHAROS_DIR; export XDG_CONFIG_HOME="$PWD/config"; `
	r.does("client", user+r.command("pharos context add"))
	r.does("client", user+r.command("pharos get pools --context"), "blue")
	r.does("client", user+r.command("pharos context use"))
	r.does("client", user+"pharos server weight blue/a 2", "context prod")
	r.does("client", user+r.command("pharos context list"), "10.0.3.2:7443")
	r.does("client", user+r.command("pharos context remove"))
}
