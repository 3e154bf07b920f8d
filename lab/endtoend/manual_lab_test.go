package endtoend

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/pharos-lb/pharos/lab/netns"
)

// These flags are added to the drills of the manual. They shorten the times before and after the fault, and judge
// as drillRow does: on a busy machine, milliseconds decide nothing.
const (
	onABusyMachine = "--max-late 900ms --interval 20ms --before 500ms --settle 500ms --after 500ms --hold 2s"
	withAGap       = "--max-gap 1s"       // of a node that dies
	withoutAGap    = "--probe-timeout 5s" // nothing may fail, and a late answer is an answer
)

// patientPharos stands at bin/pharos. It adds those flags to a drill, and runs it again if it proves nothing.
var patientPharos = fmt.Sprintf(`#!/bin/sh
case "$1 $2 $3" in
"drill run node-kill" | "drill run silent-loss") set -- "$@" %[1]s %[2]s ;;
"drill run "*) set -- "$@" %[1]s %[3]s ;;
*) exec pharos "$@" ;;
esac
for again in 1 2; do
	pharos "$@"
	code=$?
	[ $code = %[4]d ] || exit $code
done
exec pharos "$@"
`, onABusyMachine, withAGap, withoutAGap, invalid)

// TestTheManualsLabs brings up the labs that the manual shows, and runs their drills. The program is a copy in a
// directory without the source, as "go install" leaves it.
func TestTheManualsLabs(t *testing.T) {
	sandboxed(t, func() {
		r := newReader(&testbed{t: t}, openManual(t))
		r.does(outside, "install -D "+build(t, false)+" /run/bin/pharos")
		r.put("bin/pharos", patientPharos)
		r.chapter("README", "make lab", r.makesTheLab)
		r.chapter("labs", "a lab and its export", r.exportsALab)
		r.chapter("upgrade", "a rolling upgrade", func() {
			r.enter(outside, "bin/pharos lab up")
			r.enter(outside, "bin/pharos drill run", "PASSED")
			r.enter(outside, "bin/pharos lab down")
			r.isDown("anycast")
		})
		r.chapter("routers", "another release", func() {
			if routerFrom() == "" {
				r.command("bin/pharos lab up")
				r.command("bin/pharos drill run")
				r.t.Skip("PHAROS_ROUTER_FROM names no directory with another release")
			}
			if err := os.Symlink(routerFrom(), filepath.Join(r.home, "bin/router-unstable")); err != nil {
				r.t.Fatal(err)
			}
			r.enter(outside, "bin/pharos lab up")
			r.enter(outside, "bin/pharos drill run", "PASSED")
			r.does(outside, "pharos lab down")
		})
		r.chapter("arp", "the lab and the documents", r.doesWithoutBGP)
		r.chapter("contributing", "a benchmark", func() {
			r.manual.values["FILE"] = "/run/bin/pharos"
			r.does(outside, "install "+buildBench(t)+" /run/bin/pharos-bench")
			r.does(outside, r.command("pharos-bench proxy")+" --case '^http-small$' --rounds 1", "http-small")
		})
	})
}

func (r *reader) makesTheLab() {
	for _, file := range []string{"Makefile", "lab/deps.sh", "lab/demo.sh"} {
		r.put(file, r.read("../../"+file))
	}
	r.t.Setenv("GO", "true") // the program is built already
	r.enter(outside, "make lab", "PASSED", "The lab stays up")
	r.enter(outside, "bin/pharos lab exec n1 -- pharos status", "n2", "n3")
	r.enter(outside, "bin/pharos lab exec n1 -- pharos explain", "n2", "n3")
	var err error
	if r.lab, err = netns.Open("anycast"); err != nil {
		r.t.Fatal(err)
	}
	r.watchBFD() // it comes up later than BGP, and without it a silent node is found too late
	r.enter(outside, "bin/pharos drill run", "</svg>")

	r.page = "drills"
	r.enter(outside, "bin/pharos drill run node-kill", "PASSED")
	r.enter(outside, "bin/pharos drill run drain", "PASSED")
	r.watchBFD()
	r.enter(outside, "bin/pharos drill run silent-loss")
	r.does(outside, "tail silent-loss.html", "</html>")

	r.page = "README"
	r.enter(outside, "make lab-down")
	r.isDown("anycast")
}

// exportsALab starts the built-in lab, and runs the other commands of the page in an edited export.
func (r *reader) exportsALab() {
	r.enter(outside, "pharos lab up")
	r.enter(outside, "pharos lab down")
	r.enter(outside, "pharos lab export", "containerlab deploy -t mylab/anycast.clab.yml")
	r.does(outside, "sed -i s/198.51.100.1,/198.51.100.7,/ mylab/anycast/cluster.yaml")
	r.enter(outside, "pharos lab up --topology")
	r.enter(outside, "pharos lab status", "198.51.100.7")
	r.enter(outside, "pharos lab exec n1", "n2", "n3")
	r.enter(outside, "pharos lab exec tor1", "10.0.3.2")
	r.does(outside, "bin/"+r.command("pharos drill run"), "PASSED")
	r.enter(outside, "pharos lab down")
	r.isDown("anycast")
}

func (r *reader) isDown(lab string) {
	r.t.Helper()
	if _, err := netns.Open(lab); !errors.Is(err, netns.ErrNotUp) {
		r.t.Fatalf("the lab %s is not down: %v", lab, err)
	}
}

func (r *reader) doesWithoutBGP() {
	r.enter(outside, "bin/pharos lab up")
	r.enter(outside, "bin/pharos drill run", "PASSED")
	r.enter(outside, "bin/pharos lab down")
	r.isDown("l2")

	r.does(outside, r.manual.command(r.t, "README", "pharos lab up --topology l2"))
	var err error
	if r.lab, err = netns.Open("l2"); err != nil {
		r.t.Fatal(err)
	}
	// The page has its server in another network than the lab, and a second interface on n1.
	r.does("b1", "ip address add 10.0.21.2/32 dev eth1")
	for _, n := range []string{"n1", "n2", "n3"} {
		r.does(n, "ip route add 10.0.21.2 dev eth1")
	}
	r.does("n1", "ip link add eth2 up type veth peer name cable; ip link set cable up; ip address add 10.0.50.201/24 dev eth2 noprefixroute")
	r.applies(r.document("preempt_delay"))
	r.sees("client", "curl --silent --show-error --max-time 2 http://10.0.50.100/", `"backend":"b1"`)
	r.look("n1", "pharos explain vip office", "10.0.50.100")
	r.applies(r.document("interface: eth2"))
	r.look("n1", "pharos explain vip office", "on eth2", ": holds 10.0.50.100")
	r.does(outside, "pharos lab down --lab l2")
}
