package endtoend

import (
	"crypto/rand"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// TestTheManualsCluster makes a cluster as the manual says, and does with it all that the pages show: it runs their
// commands, and applies their documents.
func TestTheManualsCluster(t *testing.T) {
	sandboxed(t, func() {
		m := openManual(t)
		r := newReader(bringUpManual(t, "manual", "frr", filesIn(section(t, page, "## The router's kernel", "## BIRD"))), m)
		r.makeCertificate()
		r.serveNames()
		r.chapter("install", "the cluster", func() { r.installs(); r.seesThatItWorks() })
		r.chapter("operations", "every day", r.worksEveryDay)
		r.chapter("monitoring", "the last hour and single requests", r.observes)
		r.chapter("configuration", "changes", r.changesSafely)
		r.chapter("dashboard", "logging in", r.logsIn)
		r.chapter("security", "roles, clients and secrets", r.secures)
		r.chapter("drills", "on a real cluster", r.drillsTheCluster)
		r.chapter("node-file", "all examples", r.writesTheNodeFile)
		r.chapter("postgresql", "servers in a table", r.keepsServersInATable)
		r.chapter("configuration", "documents", r.appliesConfigurations)
		r.chapter("certificates", "documents", r.appliesCertificates)
		r.chapter("waf", "documents", r.appliesTheFirewall)
		r.chapter("forwarding", "documents", r.forwardsInTheKernel)
		r.chapter("operations", "lost nodes", r.losesNodes)
	})
}

// installs makes the cluster of three nodes, and applies the first document.
func (r *reader) installs() {
	r.t.Helper()
	r.page = "install"
	r.enter("client", "openssl rand")
	nodes := []string{"n2", "n3", "n1"}
	var inits []*background
	for _, n := range nodes { // The lab's machines share one host name.
		inits = append(inits, r.leave(n, r.command("pharos init --peers")+" --timeout 2m --name "+n))
	}
	for _, init := range inits {
		init.ends(0, "is a member of the new cluster")
	}
	for _, n := range nodes {
		r.start(n)
	}
	r.awaitVoters(3)
	r.look("n2", "pharos member list", nodes...)
	r.enter("n3", "pharos init --peers", "Nothing was changed")
	r.put("cluster.yaml", r.document("neighbors:"))
	r.enter("client", "pharos check -f")
	r.enter("n1", "pharos diff -f", "web", "canary")
	r.enter("n1", "pharos apply -f")
}

// starts starts a node, as the package's service does: the lab has none.
func (r *reader) starts(node string) {
	r.t.Helper()
	r.start(node)
	r.sees(node, "pharos status")
}

// stops ends a node. After an upgrade or a drill, its process is another one than the lab has started.
func (r *reader) stops(node string, signal syscall.Signal) {
	r.t.Helper()
	pids, err := r.lab.Pids(node)
	if err != nil {
		r.t.Fatal(err)
	}
	for _, pid := range pids {
		_ = syscall.Kill(pid, signal) // an error: it has ended
	}
	r.await(node+"'s end", func() error {
		pids, err := r.lab.Pids(node)
		if err == nil && len(pids) > 0 {
			err = fmt.Errorf("it has the processes %v", pids)
		}
		return err
	})
}

// takesToken gives TOKEN the value that "pharos token create" has printed.
func (r *reader) takesToken(said string) {
	r.t.Helper()
	found := tokenPattern.FindStringSubmatch(said)
	if found == nil {
		r.t.Fatalf("there is no token in\n%s", said)
	}
	r.manual.values["TOKEN"] = found[1]
}

func (r *reader) seesThatItWorks() {
	r.awaitNextHops(hop1, hop2, hop3)
	r.look("n1", "pharos status", "n2", "n3", "canary")
	r.look("n1", "pharos explain vip web", "n1", "n2", "n3")
	r.look("n1", "pharos get neighbors", "tor-n3")
	r.page = "routers"
	r.look("tor1", "ip route show 198", hop1, hop2, hop3)
	r.look("tor1", "ip -6 route show", "2001:db8:1::2", "2001:db8:2::2", "2001:db8:3::2")
	r.page = "README"
	r.enter("client", "pharos docs", "operations")
	r.enter("client", "pharos docs sticky", "recipes")
}

// losesPowerInADrill leaves n3 as the drill "leave" does in the middle of its fault, and sees that a start brings it back.
// The test takes the drill's steps itself, since a real drill has two processes that would bring the node back.
func (r *reader) losesPowerInADrill() {
	r.stops("n3", syscall.SIGTERM)
	r.leader("n1")
	r.enter("n1", "pharos member remove n3")
	r.awaitVoters(2)
	r.takesToken(r.enter("n1", "pharos token create"))
	r.put("way-back.json", fmt.Sprintf(`{"Server": "%s:7443", "Token": %q, "Name": "n3", "Address": "%s:7443", "Left": true}`, hop1, r.manual.values["TOKEN"], hop3))
	r.does("n3", `mkdir before-the-drill; mv "$PHAROS_DIR"/* way-back.json before-the-drill; mv before-the-drill "$PHAROS_DIR"`)
	// A file refuses connections, as the socket of a killed holder does.
	r.does("n3", `touch "$PHAROS_DIR/fault.sock"`)
	r.does("n3", `chown -R --reference="$PHAROS_DIR" "$PHAROS_DIR"`) // A real drill writes its files as the node's user.

	r.starts("n3")
	r.awaitVoters(3)
	r.does("n3", strings.Replace(r.manual.command(r.t, "drills", "pharos drill rejoin"), "/var/lib/pharos", `"$PHAROS_DIR"`, 1))
	r.does("n3", `test ! -e "$PHAROS_DIR/before-the-drill"`)
}

// reinstalls empties the disk of n3, which then needs a token.
func (r *reader) reinstalls() {
	defer func(page string) { r.page = page }(r.page)
	r.page = "install"
	r.stops("n3", syscall.SIGKILL)
	r.does("n3", `find "$PHAROS_DIR" -mindepth 1 -delete`)
	r.leave("n3", r.command("pharos init --peers")+" --name n3").ends(1, "pharos join")
	r.leader("n1")
	r.does("n1", "pharos member remove n3")
	r.awaitVoters(2)
	r.takesToken(r.enter("n1", "pharos token create"))
	r.enter("n3", "pharos join ")
	r.starts("n3")
	r.awaitVoters(3)
}

// losesNodes has the cluster lose a log, a node, its majority, and at last all nodes.
func (r *reader) losesNodes() {
	r.applies(r.read(filepath.Join(r.home, "cluster.yaml")))
	r.awaitNextHops(hop1, hop2, hop3)
	passphrase := rand.Text()
	r.answer("n1", "pharos backup cluster.age", passphrase, passphrase)
	r.answer("n1", "pharos backup cluster.age --verify", passphrase)

	r.stops("n2", syscall.SIGTERM)
	r.does("n2", `truncate --size 10000 "$PHAROS_DIR/raft/log.db"`)
	r.starts("n2")
	r.look("n2", "pharos status", "pharos recover")
	r.leader("n1")
	r.enter("n2", "pharos recover")
	r.awaitVoters(3)

	r.enter("n1", "pharos drain n3")
	r.stops("n3", syscall.SIGTERM)
	r.leader("n1")
	r.enter("n1", "pharos member remove n3")
	r.awaitVoters(2)
	r.takesToken(r.enter("n1", "pharos token create"))
	r.manual.values["ADDRESS"] = hop1
	r.enter("n3", "pharos recover ADDRESS")
	r.starts("n3")
	r.awaitVoters(3)
	r.losesPowerInADrill()
	r.reinstalls()

	r.stops("n3", syscall.SIGKILL)
	r.manual.values["NAME"] = "n3"
	r.leader("n1")
	r.does("n1", r.manual.command(r.t, "install", "pharos member remove NAME"))
	r.awaitVoters(2)
	r.stops("n2", syscall.SIGKILL)
	r.look("n1", "pharos status", "no leader")
	r.answer("n1", "pharos recover --alone", "y")
	r.awaitVoters(1)
	r.leader("n1")
	r.does("n1", "pharos set pools.app.queue 7")

	r.stops("n1", syscall.SIGKILL)
	r.does("client", "ip address add 10.0.9.2/32 dev lo")
	r.t.Setenv("PHAROS_DIR", filepath.Join(r.home, "restored"))
	r.answer("client", "pharos restore", passphrase)
	r.servesByHand("client", "queue: 500")

	// The machine of a server has one address, so that a cluster needs no flags there.
	r.t.Setenv("PHAROS_DIR", filepath.Join(r.home, "by-hand"))
	r.page = "install"
	r.enter("b2", "pharos init", "10.0.22.2")
	r.servesByHand("b2")
}

// servesByHand runs a node without a service, until its configuration has these texts.
func (r *reader) servesByHand(machine string, has ...string) {
	r.t.Helper()
	node := r.leave(machine, r.manual.command(r.t, "install", "pharos serve"))
	r.sees(machine, "pharos get -o yaml", has...)
	node.interrupt("")
}

// remembersVersion gives a placeholder the version of the configuration that runs now.
func (r *reader) remembersVersion(placeholder string) {
	r.t.Helper()
	r.manual.values[placeholder] = fmt.Sprint(r.version("n1"))
}
