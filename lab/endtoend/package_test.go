package endtoend

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
)

// These are versions of the package. All but one have the binary under test.
const (
	firstVersion  = "1.0.0"
	nextVersion   = "1.1.0"
	brokenVersion = "1.2.0" // does not start
)

// makePackages makes all versions of the package in both formats, and returns their directory. That keeps two processors
// busy, so it is done before the lab is up.
func makePackages(t *testing.T, binary string) (dir string) {
	t.Helper()
	nfpm := filepath.Join(repository(t), "bin", "nfpm")
	if _, err := os.Stat(nfpm); err != nil {
		t.Fatalf(`%v: run "make bin/nfpm"`, err)
	}
	dir = t.TempDir()
	broken := (&testbed{t: t}).write("pharos", "#!/bin/sh\nexit 3\n")
	var formats errgroup.Group
	for _, format := range []string{"deb", "rpm"} {
		formats.Go(func() error {
			cmd := exec.Command("../../cmd/pharos/packaging/package.sh", dir, format, runtime.GOARCH, firstVersion+"="+binary, nextVersion+"="+binary, brokenVersion+"="+broken)
			cmd.Env = append(os.Environ(), "NFPM="+nfpm, "PHAROS="+binary, "SOURCE_DATE_EPOCH=1700000000")
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", format, err, out)
			}
			return nil
		})
	}
	if err := formats.Wait(); err != nil {
		t.Fatalf("make the packages: %v", err)
	}
	return dir
}

// deb and rpm return the path of a package on the machine.
func deb(version string) string {
	return fmt.Sprintf("/srv/packages/pharos_%s_%s.deb", version, runtime.GOARCH)
}

func rpm(version string) string {
	return fmt.Sprintf("/srv/packages/pharos-%s-1.%s.rpm", version, map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[runtime.GOARCH])
}

// dpkg works on the machine. Triggers only make lists of man pages and the like, of all packages there.
func (m *machine) dpkg(args ...string) result {
	m.t.Helper()
	return m.run(m.inside(append([]string{"dpkg", "--no-triggers"}, args...)...)...)
}

// install installs a package, and returns what was said.
func (m *machine) install(file string) string {
	m.t.Helper()
	r := m.dpkg("--install", file)
	if r.code != 0 {
		m.t.Fatalf("dpkg --install %s: exit code %d\n%s%s", file, r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// aptSettings keep apt from the archives and from the hooks of other packages, and have it ask nothing.
const aptSettings = `Dir::Etc::SourceList "/dev/null"; Dir::Etc::SourceParts "/dev/null"; Dir::Etc::Parts "/dev/null"; APT::Get::Assume-Yes "true";`

// enter runs a command of a page of the manual in the directory of the packages, and returns what was said.
func (m *machine) enter(page, words string) string {
	m.t.Helper()
	version := firstVersion
	if page == "upgrade" {
		version = nextVersion
	}
	line := strings.NewReplacer("amd64", runtime.GOARCH, "VERSION", version).Replace(m.manual.command(m.t, page, words))
	// Without auto-update, man-db does not read all man pages of the machine after each package.
	const script = `rm -f /var/lib/man-db/auto-update; cd /srv/packages; printf '%s\n' "$1" >apt.conf; export APT_CONFIG=$PWD/apt.conf; `
	r := m.run(m.inside("sh", "-ec", script+line, "sh", aptSettings)...)
	if r.code != 0 {
		m.t.Fatalf("%s: exit code %d\n%s%s", line, r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// hasItsFiles wants the installed package to have what comes with the program.
func (m *machine) hasItsFiles() {
	m.t.Helper()
	m.listsItsFiles("/usr/share/zsh/vendor-completions/_pharos", "dpkg-query", "--listfiles", "pharos")
}

// listsItsFiles looks for the man pages, completions, dashboard and alert rules in what a command lists. It does not
// look on the disk, since a small system may leave man pages out. The formats differ in the path for zsh.
func (m *machine) listsItsFiles(zsh string, command ...string) {
	m.t.Helper()
	r := m.run(m.inside(command...)...)
	if r.code != 0 {
		m.t.Fatalf("%v: exit code %d\n%s%s", command, r.code, r.stdout, r.stderr)
	}
	listed := strings.Fields(r.stdout)
	for _, file := range []string{
		"/usr/share/man/man1/pharos.1.gz", "/usr/share/man/man1/pharos-apply.1.gz", "/usr/share/man/man1/pharos-member-remove.1.gz",
		"/usr/share/bash-completion/completions/pharos", "/usr/share/fish/vendor_completions.d/pharos.fish", zsh,
		"/usr/share/pharos/grafana.json", "/usr/share/pharos/alerts.yml", "/usr/share/pharos/pharos.schema.json",
	} {
		if !slices.Contains(listed, file) {
			m.t.Errorf("%v does not list %s", command, file)
		}
	}
}

// runsDecap starts the service for servers before the machine has the VIP, as may happen at a boot.
func (m *machine) runsDecap() {
	m.t.Helper()
	const vip = "198.51.100.77"
	// This machine is also a node, with that address and that VIP.
	settings := strings.NewReplacer("10.0.2.2,", "", "198.51.100.1", vip).Replace(m.manual.command(m.t, "forwarding", "printf "))
	m.must(m.node, m.inside("sh", "-c", settings)...)
	attached := func() bool {
		return strings.Contains(m.must(m.node, "tc", "filter", "show", "dev", "eth1", "ingress"), "pharos_decap")
	}
	m.enter("forwarding", "systemctl enable")
	m.must(m.node, "ip", "address", "add", vip+"/32", "dev", "lo")
	m.await("the program of pharos-decap.service", func() error {
		if !attached() {
			return errors.New(m.run(m.argv("status", "pharos-decap")...).stdout)
		}
		return nil
	})
	if m.systemctl("disable", "--now", "pharos-decap"); attached() {
		m.t.Error("the program stays after the service has stopped")
	}
	m.must(m.node, "ip", "address", "del", vip+"/32", "dev", "lo")
}

// givesUpItsOwnService removes the files of an installation by hand, after which systemd uses those of the package.
func (m *machine) givesUpItsOwnService() {
	m.t.Helper()
	const byHand = `cp /usr/bin/pharos /usr/local/bin/
sed s,/usr/bin/,/usr/local/bin/, "$(systemctl show --value --property FragmentPath pharos)" >/etc/systemd/system/pharos.service
systemctl reenable pharos`
	if r := m.run(m.inside("sh", "-ec", byHand)...); r.code != 0 || !strings.Contains(m.show("ExecStart"), "/usr/local/bin/pharos") {
		m.t.Fatalf("the service starts %s: %s", m.show("ExecStart"), r.stderr)
	}
	for _, words := range []string{"rm /etc/", "systemctl daemon-reload", "systemctl reenable"} {
		m.enter("upgrade", words)
	}
	link := m.run(m.inside("readlink", "-e", "/etc/systemd/system/multi-user.target.wants/pharos.service")...).stdout
	if starts := m.show("ExecStart"); !strings.Contains(starts, "path=/usr/bin/pharos") || !strings.HasSuffix(link, "/lib/systemd/system/pharos.service\n") {
		m.t.Errorf("the service starts %s, and after a boot it is %q", starts, link)
	}
	m.enter("install", "systemctl status pharos")
}

// checkScript is a health check that records its user and capabilities, and whether it can list the node's keys.
const checkScript = `#!/bin/sh
echo "by $(id -u) with $(sed -n 's/^CapPrm:.0*/0/p' /proc/self/status)$(ls /var/lib/pharos/security 2>/dev/null)" >/tmp/checked
`

// runsPrograms gives the node a program for health checks and a hook, both of which need what the service's
// limits must leave them.
func (m *machine) runsPrograms() {
	m.t.Helper()
	checks := filepath.Join(m.packages, "checks")
	settings, err := os.OpenFile(filepath.Join(m.lab.NodeDir(m.node), "pharos.yaml"), os.O_APPEND|os.O_WRONLY, 0)
	if err == nil {
		_, err = settings.WriteString("check_commands: /srv/packages/checks\nvip_hooks: {command: /srv/packages/hook}\n")
		err = errors.Join(err, settings.Close(), os.Chmod(m.packages, 0o755), os.Mkdir(checks, 0o755),
			os.WriteFile(filepath.Join(checks, "answers"), []byte(checkScript), 0o755),
			os.WriteFile(filepath.Join(m.packages, "hook"), []byte("#!/bin/sh\nset -e\nip route show >/dev/null\nsystemctl is-system-running >/dev/null || true\necho \"$3 by $(id -u)\" >/var/tmp/hooked\n"), 0o755))
	}
	if err != nil {
		m.t.Fatal(err)
	}
}

// worksWithinItsLimits wants all that a node does to work in the service of the package: packet programs,
// addresses, settings of the kernel, and programs that the administrator has allowed.
func (m *machine) worksWithinItsLimits() {
	m.t.Helper()
	m.sh("install -m 660 -g www-data /dev/null /run/app.sock")
	m.must("n1", "pharos", "apply", "--wait", "-f", m.clusterYAML("\n\npools:\n", `
  - {name: checked, vip: web, port: 8081, protocol: tcp, pool: checked, dataplane: kernel, forward: {mode: tunnel}}

pools:
  - {name: checked, health_check: {command: [answers], interval: 500ms}, servers: [{name: b1, address: "10.0.21.2:8081"}]}
  - {name: php, servers: [{name: fpm, address: "unix:/run/app.sock"}]}
`))
	m.awaitOutput("pharos status", "SupplementaryGroups=www-data")
	m.awaitSteering(m.node)
	m.awaitDataplane(m.node, "checked", "kernel (tunnel)")
	for file, want := range map[string]string{"/tmp/checked": "by 65534 with 0\n", "/var/tmp/hooked": "MASTER by 0\n"} {
		m.await(want+" in "+file, func() error {
			if r := m.run(m.inside("cat", file)...); r.stdout != want {
				return fmt.Errorf("it has %q; %s", r.stdout, r.stderr)
			}
			return nil
		})
	}
	m.must("n1", "pharos", "apply", "--wait", "-f", m.lab.ClusterFile())
}

// upgradesPackage has two versions of the package follow the first one, of which one does not start, and a way back. No
// connection is cut, and each is answered.
func (m *machine) upgradesPackage(a ann) {
	m.t.Helper()
	a.awaitReady()
	held, stop := m.hold(12), m.askSteadily()
	runs := func(version string) {
		m.t.Helper()
		if r := m.run(m.inside("dpkg-query", "--show", "--showformat", "${Version} ${db:Status-Status}", "pharos")...); r.stdout != version {
			m.t.Errorf("dpkg has %q, want %q", r.stdout, version)
		}
		if r := m.run(m.inside("pharos", "status")...); r.code != 0 {
			m.t.Errorf("the commands do not work with %s: %s", version, r.stderr)
		}
	}

	before := m.show("MainPID")
	if said := m.enter("upgrade", "apt install ./"); !strings.Contains(said, "now runs the node") {
		m.t.Errorf("apt said\n%s", said)
	}
	if said := m.enter("upgrade", "pharos member list"); !strings.Contains(said, m.node) {
		m.t.Errorf("the members are\n%s", said)
	}
	runs("1.1.0 installed")
	now := m.show("MainPID")
	if now == before {
		m.t.Errorf("process %s still runs the node", now)
	}

	for _, try := range [][]string{{"--install", deb(brokenVersion)}, {"--configure", "pharos"}} {
		r := m.dpkg(try...)
		for _, want := range []string{"exit status 3", "The previous version is still serving", "dpkg --configure pharos"} {
			if r.code == 0 || !strings.Contains(r.stderr, want) {
				m.t.Errorf("dpkg %v: exit code %d, and no %q in\n%s", try, r.code, want, r.stderr)
			}
		}
		runs("1.2.0 half-configured")
		if pid := m.show("MainPID"); pid != now {
			m.t.Errorf("process %s runs the node, want %s as before", pid, now)
		}
	}
	m.install(deb(firstVersion)) // the way back
	runs("1.0.0 installed")
	if m.show("MainPID") == now {
		m.t.Errorf("process %s still runs the node", now)
	}
	if answered := stop(); answered < 100 {
		m.t.Errorf("only %d requests were sent meanwhile", answered)
	}
	for i, c := range held {
		if err := echo(c); err != nil {
			m.t.Errorf("connection %d, held since before the first upgrade: %v", i, err)
		}
		_ = c.Close()
	}
}

// askSteadily sends requests through the router, half of them on new connections, until stop is called. Each failure is
// an error. It leaves the machine time for dpkg.
func (s *testbed) askSteadily() (stop func() (answered int64)) {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	var answered atomic.Int64
	for i := range 6 {
		running.Go(func() {
			transport := &http.Transport{DisableKeepAlives: i%2 == 0, DialContext: s.dialFromClient}
			defer transport.CloseIdleConnections()
			client := &http.Client{Transport: transport, Timeout: patience}
			for next := time.NewTicker(20 * time.Millisecond); ; {
				if err := ask(client); err != nil {
					s.t.Errorf("request %d, client %d: %v", answered.Load(), i, err)
				}
				answered.Add(1)
				select {
				case <-ctx.Done():
					next.Stop()
					return
				case <-next.C:
				}
			}
		})
	}
	stop = sync.OnceValue(func() int64 {
		cancel()
		running.Wait()
		return answered.Load()
	})
	s.t.Cleanup(func() { stop() })
	return stop
}

// removesPackage wants the node to go without a failure, and to come back with the package.
func (m *machine) removesPackage(a ann) {
	m.t.Helper()
	a.awaitReady()
	m.enter("install", "apt remove")
	m.awaitNextHops(hop1, hop3)
	if _, err := os.Stat(filepath.Join(m.lab.NodeDir(m.node), "pharos.yaml")); err != nil {
		m.t.Errorf("the node's data: %v", err)
	}
	m.install(deb(firstVersion))
	a.awaitReady()
	m.enter("install", "apt purge")
	if left, err := os.ReadDir(m.lab.NodeDir(m.node)); err != nil || len(left) > 0 {
		m.t.Errorf("after a purge there are %v, %v", left, err)
	}
	if r := m.run(m.inside("sh", "-c", "find /etc /usr /var/lib -xdev -name '*pharos*' -not -path '*/pharos.service.d*' -not -path /var/lib/pharos")...); r.stdout != "" {
		m.t.Errorf("after a purge there is\n%s", r.stdout)
	}
}

// startsAfterInstallation is what somebody does who installs the first node: two commands.
func (m *machine) startsAfterInstallation() {
	m.t.Helper()
	said := m.install(deb(firstVersion))
	if !strings.Contains(said, "To create a cluster of one node:       pharos init\n") {
		m.t.Errorf("dpkg does not say how to go on:\n%s", said)
	}
	waits := m.show("MainPID")
	m.install(deb(nextVersion)) // there is no node yet that could hand over
	if state := m.show("ActiveState"); state != "active" || m.show("MainPID") == waits {
		m.t.Errorf("the service is %s, and was not started again", state)
	}
	r := m.run(m.inside("sh", "-c", "hostname lb7.example.com && pharos init -o json && pharos status -o json")...)
	var made struct {
		Name, Address string
		Running       bool
	}
	if err := json.NewDecoder(strings.NewReader(r.stdout)).Decode(&made); err != nil || r.code != 0 || made.Name != "lb7" || made.Address != hop2+":7443" || !made.Running {
		m.t.Errorf("pharos init: exit code %d, %+v, %v\n%s%s", r.code, made, err, r.stdout, r.stderr)
	}
	m.runsAs("pharos")
	m.runsCommandsOfRoot()
	if r := m.dpkg("--purge", "pharos"); r.code != 0 {
		m.t.Errorf("dpkg --purge: %s%s", r.stdout, r.stderr)
	}
}

// worksWithRPM does the same with the other kind of package. `make test` installs rpm, and the roots of Debian that
// `make test-package-systems` makes have it.
func (m *machine) worksWithRPM() {
	m.t.Helper()
	if r := m.run(m.inside("sh", "-c", "command -v rpm")...); r.code != 0 {
		m.t.Fatal("there is no rpm: apt-get install rpm")
	}
	run := func(args ...string) string {
		m.t.Helper()
		r := m.run(m.inside(append([]string{"rpm", "--nodeps"}, args...)...)...)
		if r.code != 0 {
			m.t.Fatalf("rpm %v: exit code %d\n%s%s", args, r.code, r.stdout, r.stderr)
		}
		return r.stdout + r.stderr
	}
	if said := run("--install", rpm(firstVersion)); !strings.Contains(said, "pharos init") {
		m.t.Errorf("rpm does not say how to go on:\n%s", said)
	}
	m.listsItsFiles("/usr/share/zsh/site-functions/_pharos", "rpm", "--query", "--list", "pharos")
	if r := m.run(m.inside("pharos", "init", "--name", "lb8")...); !strings.Contains(r.stdout, "The service has started the node.") {
		m.t.Fatalf("pharos init: %s%s", r.stdout, r.stderr)
	}
	if said := run("--upgrade", rpm(nextVersion)); !strings.Contains(said, "now runs the node") {
		m.t.Errorf("the upgrade said\n%s", said)
	}
	runs := m.show("MainPID")
	if said := run("--upgrade", rpm(brokenVersion)); !strings.Contains(said, "To try again: /usr/lib/pharos/take-over") {
		m.t.Errorf("the upgrade said\n%s", said)
	}
	if r := m.run(m.inside("pharos", "status")...); r.code != 0 || m.show("MainPID") != runs {
		m.t.Errorf("after an upgrade that failed, process %s runs the node: %s", m.show("MainPID"), r.stderr)
	}
	run("--erase", "pharos")
	if _, err := os.Stat(filepath.Join(m.lab.NodeDir(m.node), "pharos.yaml")); err != nil {
		m.t.Errorf("the node's data: %v", err)
	}
}
