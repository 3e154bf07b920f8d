package endtoend

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// TestSystemd upgrades the Debian package of the previous release on a node that systemd runs, and breaks it: who holds a
// fault must outlive the service, and start it again. Then the node leaves root, and its package is upgraded, removed and purged.
func TestSystemd(t *testing.T) {
	var binary, packages string
	building(t, func() {
		binary = build(t, false)
		packages = makePackages(t, binary)
		makeRootPackages(t, packages)
	})
	tight(t)
	s := bringUpBy(t, binary, "systemd")
	a := newAnn(t, s, "10.0.1.2")
	a.allowed()
	s.end("n2", syscall.SIGTERM)
	n2 := s.boot("n2", packages)
	n2.manual = openManual(t)
	n2.runsPrograms()
	n2.sh("chown -R root: /var/lib/pharos")
	n2.install(deb(rootVersion))
	subtest := func(name string, do func()) {
		t.Run(name, func(t *testing.T) { s.t = t; do() })
		s.t = t
	}
	subtest("an upgrade from root", func() { n2.upgradesFromRoot(a) })
	n2.override("[Service]\nRestart=no\n")
	subtest("the files of the package", n2.hasItsFiles)
	subtest("the service for decap", n2.runsDecap)
	for _, drill := range []string{"node-kill", "node-restart", "silent-loss", "node-freeze"} {
		subtest(drill, func() { n2.breaks(a, drill, "--node", "n2") })
	}
	subtest("rolling-upgrade", func() {
		before := n2.show("MainPID")
		n2.breaks(a, "rolling-upgrade", "--max-failed", "0")
		if n2.show("MainPID") == before {
			s.t.Errorf("systemd takes process %s for the node still", before)
		}
	})
	n2.override("")
	for _, drill := range []string{"node-kill", "node-restart"} {
		subtest(drill+", systemd starts it first", func() {
			before := n2.show("NRestarts")
			n2.breaks(a, drill, "--node", "n2")
			if n2.show("NRestarts") == before {
				s.t.Error("systemd did not start it")
			}
		})
	}
	subtest("leave-root", func() { n2.leavesRoot(a) })
	subtest("the drop-in for root", n2.takesRootAgain)
	subtest("systemctl reload", func() {
		a.awaitReady()
		before, load := n2.show("MainPID"), s.startLoad()
		n2.systemctl("reload", "pharos")
		answered := load.answered.Load()
		s.await("100 answers after it", func() error {
			if n := load.answered.Load() - answered; n < 100 {
				return fmt.Errorf("there are %d", n)
			}
			return nil
		})
		load.stop()
		if n2.show("MainPID") == before {
			s.t.Errorf("systemd takes process %s for the node still", before)
		}
	})
	subtest("it drains when it is stopped after an upgrade", func() { n2.stopsAfterUpgrade(a) })
	subtest("it dies after an upgrade", func() { n2.diesAfterUpgrade(a) })
	subtest("its address comes late", func() { n2.getsItsAddressLate(a, hop2, "10.0.2.1") })
	subtest("the limits of the service", n2.worksWithinItsLimits)
	subtest("upgrades of the package", func() { n2.upgradesPackage(a) })
	subtest("a service of one's own", n2.givesUpItsOwnService)
	subtest("removal of the package", func() { n2.removesPackage(a) })
	subtest("the first node after an installation", n2.startsAfterInstallation)
	subtest("rpm", n2.worksWithRPM)
	subtest("rpm, from root and back", n2.leavesRootByARestart)
}

// stopsAfterUpgrade stops the service when its only process is one that systemd has not started.
func (m *machine) stopsAfterUpgrade(a ann) {
	m.t.Helper()
	a.awaitReady()
	before := m.show("MainPID")
	m.systemctl("reload", "pharos")
	m.await("the end of the old process", func() error {
		if m.run(m.inside("kill", "-0", before)...).code == 0 {
			return fmt.Errorf("process %s runs", before)
		}
		return nil
	})
	m.systemctl("stop", "pharos")
	result, filters := m.show("Result"), m.must(m.node, "tc", "filter", "show", "dev", "eth1", "ingress")
	if result != "success" || strings.Contains(filters, "pharos") {
		m.t.Errorf("the service has ended with the result %q, and has left these filters: %s", result, filters)
	}
	m.systemctl("start", "pharos")
	a.awaitReady()
}

// diesAfterUpgrade has the node die while the process before it still serves a connection.
// systemd must start it again: not only when that connection ends.
func (m *machine) diesAfterUpgrade(a ann) {
	m.t.Helper()
	m.drainsWithin("2s") // systemd waits for that before it starts the node
	a.awaitReady()
	before := m.show("MainPID")
	m.hold(30) // some of them come to this node
	m.systemctl("reload", "pharos")
	node, restarts := m.show("MainPID"), m.show("NRestarts")
	if r := m.run(m.inside("kill", "-0", before)...); r.code != 0 || node == before {
		m.t.Fatalf("process %s does not serve its connections beside process %s: %s", before, node, r.stderr)
	}
	m.systemctl("kill", "--kill-who=main", "--signal=KILL", "pharos")
	m.await("systemd to start the node again", func() error {
		if n, state := m.show("NRestarts"), m.show("ActiveState"); n == restarts || state != "active" {
			return fmt.Errorf("it is %s, after %s restarts", state, n)
		}
		return nil
	})
	a.awaitReady()
}

// drainsWithin has the node go on in a process with another drain_timeout. Later processes have the usual one again.
func (m *machine) drainsWithin(timeout string) {
	m.t.Helper()
	file := filepath.Join(m.lab.NodeDir(m.node), "pharos.yaml")
	usual, err := os.ReadFile(file)
	if err != nil {
		m.t.Fatal(err)
	}
	write := func(text []byte) {
		if err := os.WriteFile(file, text, 0o644); err != nil {
			m.t.Fatal(err)
		}
	}
	others := regexp.MustCompile(`(?m)^drain_timeout:.*\n`).ReplaceAll(usual, nil)
	write(fmt.Appendf(others, "drain_timeout: %s\n", timeout))
	m.systemctl("reload", "pharos")
	write(usual)
}

// getsItsAddressLate has systemd start the node on a machine that does not have its address yet.
func (m *machine) getsItsAddressLate(a ann, address, router string) {
	m.t.Helper()
	m.systemctl("stop", "pharos")
	m.must(m.node, "ip", "address", "del", address+"/24", "dev", "eth1")
	m.systemctl("start", "pharos")
	if said := m.show("StatusText"); !strings.Contains(said, address) {
		m.t.Errorf("systemd says %q of the service, want what it waits for", said)
	}
	restarts := m.show("NRestarts")
	m.must(m.node, "ip", "address", "add", address+"/24", "dev", "eth1")
	m.must(m.node, "ip", "route", "replace", "default", "via", router)
	a.awaitReady()
	if now, said := m.show("NRestarts"), m.show("StatusText"); now != restarts || said != "" {
		m.t.Errorf("it was started %s times again instead of %s, and systemd says %q of it", now, restarts, said)
	}
}

// machine is one of the lab's that has a Debian with a systemd of its own.
type machine struct {
	*testbed
	node     string
	packages string // the directory that it has as /srv/packages
	pid      int    // of systemd
	manual   *manual
}

// breaks runs a drill, after which the service must run.
func (m *machine) breaks(a ann, drill string, args ...string) {
	m.t.Helper()
	argv := append(a.drill(drill, a.watched()...), "--probe-timeout", "5s")
	a.awaitReady()
	m.watchBFD() // it comes up later than BGP, and without it a silent node is found too late
	a.passes(append(argv, args...))
	if state := m.show("ActiveState"); state != "active" {
		m.t.Errorf("the service is %s", state)
	}
}

// bootScript makes a copy of a Debian in memory, with the network and the data of a node of the lab, and becomes
// its systemd. Only what the package brings is started there. It may not change the kernel's settings for all machines.
const bootScript = `set -e
system=$1 log=$2 data=$3 packages=$4
mount -t tmpfs tmpfs /mnt
cd /mnt
mkdir upper work root
mount -t overlay overlay -o lowerdir="$system",upperdir=/mnt/upper,workdir=/mnt/work root
cd root
mount -t proc proc proc
mount --bind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
mount --bind proc/sys/net proc/sys/net
mount -o remount,bind,rw proc/sys/net
mount --rbind /sys sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount --rbind /dev dev
mount -t tmpfs tmpfs run
mount -t tmpfs tmpfs tmp
mkdir -p srv/packages var/lib/pharos
mount --bind "$log" var/log
mount --bind "$data" var/lib/pharos
mount --bind "$packages" srv/packages
rm -rf etc/systemd/system/* usr/lib/systemd/system/*.wants usr/sbin/policy-rc.d
for target in sysinit basic shutdown network-online multi-user; do
	printf '[Unit]\nDefaultDependencies=no\n' >etc/systemd/system/$target.target
done
pivot_root . mnt
umount -l /mnt
exec /lib/systemd/systemd --system --unit=multi-user.target --log-target=null --show-status=no`

// boot has a systemd of its own on a node that has ended. It goes away with the test, and all that it has started.
func (s *testbed) boot(node, packages string) *machine {
	s.t.Helper()
	m := &machine{testbed: s, node: node, packages: packages}
	system := cmp.Or(os.Getenv("PHAROS_SYSTEM"), "/") // where a Debian was unpacked, such as another release
	cmd := exec.Command("sh", "-c", bootScript, "sh", system, filepath.Dir(s.lab.LogFile(node, "main")), s.lab.NodeDir(node), m.packages)
	cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "container=lab"}
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC | syscall.CLONE_NEWUTS,
		Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWCGROUP, // when it is in its control group
		UseCgroupFD:  true,
		CgroupFD:     int(controlGroup(s.t).Fd()),
	}
	var err error
	if lost := s.inNetworkOf(node, func() { err = cmd.Start() }); lost != nil || err != nil {
		s.t.Fatalf("start systemd: %v", errors.Join(lost, err))
	}
	m.pid = cmd.Process.Pid
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(m.run(m.argv("status", "pharos")...).stdout)
		}
		_ = cmd.Process.Kill() // the kernel ends all others with their process 1
		_ = cmd.Wait()
	})
	m.await("systemd to have started", func() error {
		if r := m.run(m.argv("is-active", "multi-user.target")...); r.code != 0 {
			return errors.New(r.stdout + r.stderr)
		}
		return nil
	})
	// There is no journal, and the lab knows this log.
	m.writeOverride("log", "[Service]\nStandardOutput=append:/var/log/"+filepath.Base(s.lab.LogFile(node, "main"))+"\nStandardError=inherit\n")
	return m
}

// controlGroup makes one that has no service above it. It goes away after the test, which
// it can only when nothing runs in it.
func controlGroup(t *testing.T) *os.File {
	t.Helper()
	out, err := exec.Command("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET").Output()
	if err != nil {
		t.Fatalf("find the control groups, version 2: %v", err)
	}
	top := filepath.Join(strings.TrimSpace(string(out)), fmt.Sprintf("pharos-systemd-%d", os.Getpid()))
	if err := os.Mkdir(top, 0o755); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(top)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = f.Close()
		(&testbed{t: t}).await("the end of all that systemd started", func() error {
			var groups []string
			err := filepath.WalkDir(top, func(path string, d fs.DirEntry, err error) error {
				if err == nil && d.IsDir() {
					groups = append(groups, path)
				}
				return err
			})
			for _, g := range slices.Backward(groups) {
				err = errors.Join(err, os.Remove(g))
			}
			return err
		})
	})
	return f
}

// override sets a part of the service that the package has otherwise, as "systemctl edit" does.
func (m *machine) override(text string) {
	m.t.Helper()
	m.writeOverride("test", text)
	m.systemctl("daemon-reload")
}

func (m *machine) writeOverride(name, text string) {
	m.t.Helper()
	const script = `mkdir -p /etc/systemd/system/pharos.service.d && printf %s "$2" >/etc/systemd/system/pharos.service.d/"$1".conf`
	if r := m.run(m.inside("sh", "-c", script, "sh", name, text)...); r.code != 0 {
		m.t.Fatal(r.stderr)
	}
}

func (m *machine) argv(args ...string) []string {
	return m.inside(append([]string{"systemctl"}, args...)...)
}

// inside has a command run among the machine's own processes.
func (m *machine) inside(args ...string) []string {
	return append([]string{"nsenter", "--all", "--target", strconv.Itoa(m.pid)}, args...)
}

func (m *machine) systemctl(args ...string) string {
	m.t.Helper()
	r := m.run(m.argv(args...)...)
	if r.code != 0 {
		m.t.Fatalf("systemctl %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
	}
	return strings.TrimSpace(r.stdout)
}

// show gives a property of the service.
func (m *machine) show(property string) string {
	m.t.Helper()
	return m.systemctl("show", "--value", "--property", property, "pharos")
}
