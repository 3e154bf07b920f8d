package endtoend

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
)

// ann runs drills as an operator of a real cluster would: from the clients' machine,
// over the control API, with a certificate of her own.
type ann struct {
	*testbed
	dir  string
	node string // the address that she names
}

// newAnn makes her certificate. She is an admin, unless the flags name another role.
func newAnn(t *testing.T, s *testbed, node string, flags ...string) ann {
	a := ann{s, t.TempDir(), node}
	s.must("n1", append([]string{"pharos", "operator", "create", "ann", "--role", "admin", "--out", filepath.Join(a.dir, "operator.pem")}, flags...)...)
	return a
}

// allowed has all nodes take part in drills. n1 comes last, so that what it knows of the
// others is new.
func (a ann) allowed() {
	a.t.Helper()
	a.useNoUnit() // Under systemd, a fault runs in a unit of its own. Here it would inherit the node's system call filter.
	for _, n := range []string{"n3", "n2", "n1"} {
		f, err := os.OpenFile(filepath.Join(a.lab.NodeDir(n), "pharos.yaml"), os.O_APPEND|os.O_WRONLY, 0)
		if err == nil {
			_, err = f.WriteString("drills: true\n")
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			a.t.Fatal(err)
		}
		a.end(n, syscall.SIGTERM)
		a.start(n)
	}
}

func (a ann) command(args ...string) []string {
	return append([]string{"env", "PHAROS_DIR=" + a.dir, "pharos"}, args...)
}

// drill is a drill's command; the milliseconds of a busy machine decide nothing, and few connections show
// whether a fault comes and goes.
func (a ann) drill(name string, args ...string) []string {
	return a.command(append([]string{
		"drill", "run", name, "--cluster", a.node, "--max-late", "900ms", "--max-slow", "2s", "--max-gap", "2s", "--max-failed", "-1", "--max-return-failed", "-1", "--max-cut", "-1",
		"--interval", "10ms", "--before", "500ms", "--settle", "500ms", "--after", "500ms", "--hold", "2s",
	}, args...)...)
}

// lateIsAnswered is a flag for drills in which nothing may fail. Without it, a node that stands still for a second
// makes probes time out.
const lateIsAnswered = "--probe-timeout=5s"

// unwell is what a drill says when the guard of the cluster's health refuses it.
const unwell = "REFUSED (healthy)"

// whenWell runs a drill on a cluster that is well. On a busy machine a node may be taken for dead just when the drill
// begins: then the cluster refuses it, and breaks nothing. Such a run is tried again, as is one that is invalid, unless
// it says all of the wanted words.
func (a ann) whenWell(argv []string, wanted ...string) result {
	a.t.Helper()
	var r result
	a.await("a cluster that is well", func() error {
		if r = a.on("client", argv...); len(wanted) > 0 && saysAll(r.stderr, wanted) {
			return nil
		}
		// A dry run has the answers of the guards on its standard output.
		if r.code == invalid || r.code != 0 && (strings.Contains(r.stdout+r.stderr, unwell) || strings.Contains(r.stdout, "REFUSED (probe)")) {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	return r
}

func saysAll(text string, words []string) bool {
	return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(text, w) })
}

// passes runs a drill that has to pass, and gives its report.
func (a ann) passes(argv []string) string {
	a.t.Helper()
	r := a.whenWell(argv)
	if r.code != 0 {
		a.t.Fatalf("%s: exit code %d\n%s%s", strings.Join(argv, " "), r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// refusedWhenWell runs a drill that has to be refused with all of these words. It is for a refusal that only a cluster
// that is well gives.
func (a ann) refusedWhenWell(argv []string, words ...string) {
	a.t.Helper()
	r := a.whenWell(argv, words...)
	if r.code == 0 || !saysAll(r.stderr, words) {
		a.t.Errorf("%s: exit code %d, want a refusal that says %q\n%s%s", strings.Join(argv, " "), r.code, words, r.stdout, r.stderr)
	}
}

// watched has the router asked, too.
func (a ann) watched() []string {
	return []string{"--router", "ip netns exec " + a.lab.Namespace("tor1")}
}

// silenced says whether a node drops packets for a drill.
func (a ann) silenced(node string) bool {
	return a.on(node, "nft", "list", "table", "netdev", "pharos_drill").code == 0
}

// killed runs a drill, and kills it with SIGKILL once it has broken a node, and after
// what else is done then.
func (a ann) killed(t *testing.T, node string, argv []string, then func()) {
	t.Helper()
	d := a.begin(t, argv, "the fault of "+node, a.faulty(node))
	then()
	d.kill(t)
}

// faulty is an error until a node drops packets for a drill.
func (a ann) faulty(node string) func() error {
	return func() error {
		if !a.silenced(node) {
			return errors.New("it drops nothing")
		}
		return nil
	}
}

// running is a drill that has begun.
type running struct {
	cmd   *exec.Cmd
	said  *strings.Builder // to be read once it has ended
	ended chan error
}

// begin starts a drill, and returns once what it does shows. Like passes, it starts one again that is invalid, or
// that is refused because the cluster is not well.
func (a ann) begin(t *testing.T, argv []string, what string, shows func() error) running {
	t.Helper()
	start := func() running {
		d := running{a.lab.Command(context.Background(), "client", argv...), &strings.Builder{}, make(chan error, 1)}
		d.cmd.Stdout, d.cmd.Stderr = d.said, d.said
		d.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if err := d.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		go func() { d.ended <- d.cmd.Wait() }()
		return d
	}
	d := start()
	a.await(what, func() error {
		select {
		case err := <-d.ended:
			said := d.said.String()
			if !strings.Contains(said, unwell) && d.cmd.ProcessState.ExitCode() != invalid {
				t.Fatalf("the drill ended: %v\n%s", err, said)
			}
			d = start()
			return errors.New(said)
		default:
		}
		return shows()
	})
	return d
}

// kill ends all processes of its group at once.
func (d running) kill(t *testing.T) {
	t.Helper()
	if err := syscall.Kill(-d.cmd.Process.Pid, syscall.SIGKILL); err != nil {
		t.Error(err)
	}
	<-d.ended
}

// awaitMended waits until a node ends its fault by itself.
func (a ann) awaitMended(node string) {
	a.t.Helper()
	a.await(node+" to hear again", func() error {
		if a.silenced(node) {
			return errors.New("it drops packets still")
		}
		return nil
	})
}

func (a ann) awaitReady() {
	a.t.Helper()
	a.awaitWell()
	a.awaitNextHops(hop1, hop2, hop3)
}

func (a ann) awaitWell() {
	a.t.Helper()
	a.await("three nodes that are ready", func() error {
		ready := 0
		for _, m := range a.members("n1") {
			if m.Alive && m.Ready {
				ready++
			}
		}
		if ready != 3 {
			return errors.New("they are not")
		}
		return nil
	})
}

// TestDrillsOfAClusterByARP has the node that answers for the VIP break itself, as far as
// clients can tell.
func TestDrillsOfAClusterByARP(t *testing.T) {
	tight(t)
	s := bringUp(t, "breaksarp", "--topology", "l2")
	a := newAnn(t, s, "10.0.50.11")
	a.allowed()
	a.awaitWell()
	s.refused("client", a.drill("drain", "--router", "env"), "--router does not apply to this VIP")
	s.refused("client", a.drill("bfd-cut"), "does not apply to a VIP in mode arp")
	t.Run("a node without the VIP", func(t *testing.T) {
		s.t = t
		s.await("the VIP where it belongs", func() error {
			now, err := s.holder()
			if err == nil && now != home {
				err = errors.New("it is at " + now)
			}
			return err
		})
		a.idle(a.drill("node-kill", "--node", "n2"), "use --node "+home)
	})
	for _, drill := range []string{"drain", "node-kill", "silent-loss", "link-down", "arp-conflict", "leave"} {
		t.Run(drill, func(t *testing.T) {
			s.t = t
			a.awaitWell()
			a.passes(a.drill(drill, "--hold", "3s"))
		})
	}
	s.t = t
}

// TestDrillsOfAClusterThatEndEarly kills and aborts drills in the middle of their faults, and waits for the nodes' timers.
func TestDrillsOfAClusterThatEndEarly(t *testing.T) {
	patient(t)
	s := bringUp(t, "breaksoff", "--topology", withPatientBFD(t))
	a := newAnn(t, s, "10.0.1.2")
	a.allowed()
	t.Run("a node ends its fault though whoever ran the drill is killed", func(t *testing.T) {
		a.awaitReady()
		a.killed(t, "n3", a.drill("partition", append(a.watched(), "--node", "n3", "--hold", "1m")...), func() {
			s.refused("client", a.drill("drain", "--node", "n2"), "one_drill", "partition, started by operator ann", "pharos drill abort")
		})
		a.awaitMended("n3")
		s.must("client", a.command("--address", "10.0.1.2", "drill", "abort")...)
	})
	t.Run("an abort mends at once", func(t *testing.T) {
		a.awaitReady()
		d := a.begin(t, a.drill("partition", append(a.watched(), "--node", "n3", "--hold", "1m")...), "the fault of n3", a.faulty("n3"))
		out := s.must("client", a.command("--address", "10.0.1.2", "drill", "abort")...)
		if !strings.Contains(out, "partition, started by operator ann, was stopped") || a.silenced("n3") {
			t.Errorf("n3 drops packets: %v\n%s", a.silenced("n3"), out)
		}
		if err := <-d.ended; err == nil || !strings.Contains(d.said.String(), "the drill was aborted") {
			t.Errorf("whoever ran it: %v\n%s", err, d.said.String())
		}
	})
	t.Run("silence ends though the node's process is killed in it", func(t *testing.T) {
		a.awaitReady()
		a.killed(t, "n2", a.drill("silent-loss", append(a.watched(), "--node", "n2", "--hold", "5s")...), func() {
			s.end("n2", syscall.SIGKILL)
		})
		a.awaitMended("n2")
		s.must("client", a.command("--address", "10.0.1.2", "drill", "abort")...)
		s.refused("client", a.drill("drain", "--node", "n3"), "healthy", "n2 is dead")
		s.start("n2")
	})
	a.awaitReady()
	a.passes(a.drill("drain", "--node", "n2")) // nothing is left that would refuse the next drill
}

// TestEachNodeOfAClusterGoesOnInANewProcess has a lab of its own, since the router must keep all next hops while the new
// processes keep the machine busy. Then that lab gets other services.
func TestEachNodeOfAClusterGoesOnInANewProcess(t *testing.T) {
	tight(t)
	a := newAnn(t, bringUp(t, "renews", "--topology", withPatientBFD(t)), "10.0.1.2")
	a.allowed()
	a.awaitReady()
	a.passes(append(a.drill("rolling-upgrade", a.watched()...), "--max-failed", "0", lateIsAnswered))
	t.Run("real services", a.drillsRealServices)
}

// TestDrillsOfACluster has nodes break themselves.
func TestDrillsOfACluster(t *testing.T) {
	tight(t)
	s := bringUp(t, "breaks", "--topology", withPatientBFD(t))
	a := newAnn(t, s, "10.0.1.2")
	s.refused("client", a.drill("drain", "--node", "n2"), "drills are not allowed on this node", "drills: true", "n2")
	a.allowed()
	a.awaitReady()
	s.refused("n1", []string{"pharos", "drill", "run", "drain", "--cluster", "10.0.1.2"}, "this machine has the VIP", "operator create")
	viewer := newAnn(t, s, a.node, "--role", "view")
	s.must("client", viewer.command("status", "--address", a.node)...)
	s.refused("client", viewer.command("drain", "n2", "--address", a.node), "operator ann has the role", "--role operate")
	s.refused("client", viewer.drill("drain", "--node", "n2"), "operator ann has the role", "--role admin")
	s.refused("client", a.drill("partition", "--split", "n1|n2|n3"), "quorum", "1 of 3 voters", "--force")
	a.refusedWhenWell(a.drill("drain", "--node", "n2", "--keep", "3"), "keep", "2 of web", "--force")
	s.refused("client", a.drill("disk-full", "--node", "n2"), "n2", "on a shared disk")

	t.Run("an operator finds and drains a failing server in the browser", func(t *testing.T) {
		a.awaitReady()
		a.usesDashboard(t)
	})
	t.Run("a dry run changes nothing", func(t *testing.T) {
		out := a.passes(a.drill("silent-loss", "--node", "n2", "--dry-run"))
		if !strings.Contains(out, "inject silence into n2") || !strings.Contains(out, "2 of 3 voters still reach each other") || a.silenced("n2") {
			t.Errorf("n2 drops packets: %v\n%s", a.silenced("n2"), out)
		}
	})
	t.Run("a drain in spite of a guard, without a router's record", func(t *testing.T) {
		out := a.passes(a.drill("drain", "--node", "n2", "--keep", "3", "--force"))
		if !strings.Contains(out, "by the clients' record alone") || !strings.Contains(out, "undrain n2") {
			t.Errorf("the report:\n%s", out)
		}
		log := s.log("n1") + s.log("n2") + s.log("n3")
		for _, audited := range []string{`action=begin_drill by="operator ann"`, `guard_keep="fewer nodes than 3`, `action=inject_fault by="operator ann" member=n2 fault=drain`} {
			if !strings.Contains(log, audited) {
				t.Errorf("the nodes' logs do not say %s", audited)
			}
		}
	})
	t.Run("each node is restarted in turn", func(t *testing.T) {
		a.awaitReady()
		out := a.passes(a.drill("rolling-restart", append(a.watched(), "--hold", "3s")...))
		for _, n := range []string{"n1", "n2", "n3"} {
			if !strings.Contains(out, "stop "+n) || !strings.Contains(out, "start "+n) {
				t.Errorf("nothing of %s in the report:\n%s", n, out)
			}
		}
	})
	t.Run("the router ends a session", func(t *testing.T) {
		a.awaitReady()
		s.refused("client", a.drill("bgp-reset", "--node", "n2"), "--router")
		// Its vtysh has the place of its daemons' sockets from the lab.
		a.passes(a.drill("bgp-reset", "--router", s.binary+" lab exec --lab "+s.name+" tor1 --", "--node", "n2"))
	})
	t.Run("nodes find servers dead", func(t *testing.T) {
		a.awaitReady()
		s.refused("client", a.drill("all-down"), "no healthy server would be left", "--force")
		for _, drill := range []string{"backend-kill", "backend-flap", "backend-slow"} {
			out := a.passes(append(a.drill(drill, append(a.watched(), "--hold", "3s", "--after", "2s")...), "--max-failed", "0", lateIsAnswered))
			if !strings.Contains(out, "web/") {
				t.Errorf("no server in the report:\n%s", out)
			}
		}
	})
	a.awaitReady()
	s.refused("client", a.drill("clock-jump"), "shares the host's clock")
	s.refused("client", a.drill("arp-conflict"), "the VIP is announced by BGP")
	for _, drill := range []string{"leave", "packet-loss", "gossip-cut", "cpu-starve", "fd-exhaustion", "burst", "slow-loris", "connection-flood", "large-bodies"} {
		t.Run(drill, func(t *testing.T) {
			s.t = t
			a.awaitReady()
			a.passes(a.drill(drill, a.watched()...))
		})
	}
	s.t = t
	t.Run("nodes are answered wrongly", func(t *testing.T) {
		a.awaitReady()
		a.passes(a.drill("backend-errors", append(a.watched(), "--after", "2s", lateIsAnswered)...))
	})
	t.Run("a node whose certificate ends is trusted again", func(t *testing.T) {
		a.awaitReady()
		a.passes(a.drill("certificate-expired", append(a.watched(), "--node", "n3", "--hold", "3s")...))
	})
	t.Run("a node runs out of memory", func(t *testing.T) {
		a.awaitReady()
		if r := a.whenWell(a.drill("oom-kill", append(a.watched(), "--node", "n3", "--hold", "4s")...)); r.code != 0 && !strings.Contains(r.stderr, "no memory controller") {
			t.Errorf("exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
	})
	// From here on, nodes are killed and start again by themselves: the lab no longer knows their processes.
	t.Run("the clients' machine has a schedule", a.carriesOutItsSchedule)
	t.Run("a killed node is started again", func(t *testing.T) {
		a.awaitReady()
		out := a.passes(a.drill("node-kill", append(a.watched(), "--node", "n3", "--hold", "4s")...))
		if !strings.Contains(out, "first connection carried by n3 again") {
			t.Errorf("the report:\n%s", out)
		}
	})
}
