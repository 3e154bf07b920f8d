package endtoend

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"testing"
)

// rootVersion is the version of the package of the previous release, whose service runs as root.
const rootVersion = "0.3.0"

// makeRootPackages adds the packages of the previous release to a directory: its program, units and scripts.
func makeRootPackages(t *testing.T, dir string) {
	t.Helper()
	const script = `git -C "$1" archive "$2:cmd/pharos/packaging" | tar -x
cp "$3" pharos
sed -i '/dst: .usr.share/d; s/compression: zstd/compression: gzip/; s/rpm: {compression: gzip/rpm: {compression: "gzip:1"/' nfpm.yaml
sed -i 's/deb: {compression: gzip/deb: {compression: none/' nfpm.yaml
for format in deb rpm; do "$1/bin/nfpm" package --config nfpm.yaml --packager $format --target "$4"; done`
	cmd := exec.Command("sh", "-ec", script, "sh", repository(t), previousRelease, buildPrevious(t), dir)
	cmd.Dir = t.TempDir()
	cmd.Env = append(os.Environ(), "PACKAGE_ARCH="+runtime.GOARCH, "PACKAGE_VERSION="+rootVersion)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("make the packages of the previous release: %v\n%s", err, out)
	}
}

// sh runs a script on the machine, and returns its output.
func (m *machine) sh(script string) string {
	m.t.Helper()
	r := m.run(m.inside("sh", "-ec", script)...)
	if r.code != 0 {
		m.t.Fatalf("%s: exit code %d\n%s%s", script, r.code, r.stdout, r.stderr)
	}
	return r.stdout
}

// awaitOutput waits until the output of a script has a text.
func (m *machine) awaitOutput(script, want string) {
	m.t.Helper()
	m.await(fmt.Sprintf("%q from %s", want, script), func() error {
		if r := m.run(m.inside("sh", "-c", script)...); !strings.Contains(r.stdout+r.stderr, want) {
			return fmt.Errorf("it says\n%s%s", r.stdout, r.stderr)
		}
		return nil
	})
}

// runsAs wants the node's process and all of its data to belong to a user.
func (m *machine) runsAs(user string) {
	m.t.Helper()
	m.awaitOutput("pharos status >/dev/null && echo answers", "answers")
	if got := m.sh("stat -c %U /proc/" + m.show("MainPID")); got != user+"\n" {
		m.t.Errorf("the node runs as %s, want %s", got, user)
	}
	if others := m.sh("find /var/lib/pharos ! -user " + user + " 2>/dev/null || true"); others != "" {
		m.t.Errorf("these files do not belong to %s:\n%s", user, others)
	}
}

// upgradesFromRoot replaces the package of the previous release. The node has a hook of root and allows drills, so it stays root.
func (m *machine) upgradesFromRoot(a ann) {
	m.t.Helper()
	a.awaitReady()
	stop := m.askSteadily()
	if said := m.enter("install", "apt install ./"); !strings.Contains(said, "leave-root") {
		m.t.Errorf("apt said\n%s", said)
	}
	m.systemctl("reload", "pharos")
	stop()
	m.runsAs("root")
	m.awaitOutput("pharos status", "still runs as root")
	m.sh("rm -f /var/tmp/hooked; systemctl restart pharos")
	m.runsAs("root")
	m.awaitOutput("cat /var/tmp/hooked", "MASTER by 0")
}

// leavesRoot follows the remedies for what needs root.
func (m *machine) leavesRoot(a ann) {
	m.t.Helper()
	a.awaitReady()
	const line = "root /srv/packages/hook"
	r := m.run(m.inside("/usr/lib/pharos/leave-root")...)
	if r.code == 0 || !strings.Contains(r.stderr, line) || !strings.Contains(r.stderr, "drills: true") {
		m.t.Errorf("leave-root: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
	}
	m.runsAs("root")
	m.sh("echo " + line + " >/etc/pharos/hooks; sed -i '/^drills:/d' /var/lib/pharos/pharos.yaml; /usr/lib/pharos/leave-root")
	m.runsAs("pharos")
	a.awaitReady()
	const capabilities = "0000008000803400" // NET_BIND_SERVICE, NET_ADMIN, NET_RAW, SYS_NICE and BPF
	m.awaitOutput("cat /proc/"+m.show("MainPID")+"/status", "CapBnd:\t"+capabilities)
	m.sh("rm -f /var/tmp/hooked; systemctl stop pharos")
	m.awaitOutput("cat /var/tmp/hooked", "STOP by 0")
	m.systemctl("start", "pharos")
	m.awaitOutput("cat /var/tmp/hooked", "MASTER by 0")
}

// takesRootAgain uses the drop-in that the manual has for drills.
func (m *machine) takesRootAgain() {
	m.t.Helper()
	m.sh("ln -s /usr/lib/pharos/root.conf /etc/systemd/system/pharos.service.d/; systemctl daemon-reload")
	for range 2 {
		m.systemctl("restart", "pharos")
		m.runsAs("root")
	}
	m.sh("rm /etc/systemd/system/pharos.service.d/root.conf; systemctl daemon-reload; systemctl restart pharos")
	m.runsAs("pharos")
}

// runsCommandsOfRoot has root run the commands that write to the data directory, with files that only root can read.
func (m *machine) runsCommandsOfRoot() {
	m.t.Helper()
	m.sh(`umask 077; mkdir /tmp/roots; cd /tmp/roots; head -c 24 /dev/urandom | base64 >secret
pharos operator create bob --role view --out bob.pem
pharos backup backup.age --passphrase-file secret`)
	m.runsAs("pharos")
	m.awaitOutput("pharos serve", "systemctl start pharos")
	m.awaitOutput("pharos drill schedule list", "runuser -u pharos")
	const empty = "systemctl stop pharos; find /var/lib/pharos -mindepth 1 -delete; systemctl start pharos; cd /tmp/roots; "
	for _, script := range []string{
		"systemctl stop pharos; pharos recover --alone --yes; systemctl start pharos",
		empty + "pharos restore backup.age --passphrase-file secret",
		empty + "echo 'pools: []' >first.yaml; chmod 600 first.yaml; pharos init --peers " + hop2 + " --secret-file secret -f first.yaml",
	} {
		m.sh(script)
		m.runsAs("pharos")
	}
}

// leavesRootByARestart upgrades a node that needs no root with rpm, and rolls it back.
func (m *machine) leavesRootByARestart() {
	m.t.Helper()
	m.sh("rm -r /var/lib/pharos/*; rpm --nodeps --install " + rpm(rootVersion) + "; pharos init --name lb9")
	m.sh("rpm --nodeps --upgrade " + rpm(firstVersion))
	m.runsAs("root")
	m.systemctl("restart", "pharos")
	m.runsAs("pharos")
	m.sh(`install -d -o pharos -m 750 /var/tmp/lb; sed -i /^access_log:/d /var/lib/pharos/pharos.yaml
echo "access_log: /var/tmp/lb/access.log" >>/var/lib/pharos/pharos.yaml
systemctl restart pharos; test -e /var/tmp/lb/access.log`)
	m.sh("rpm --nodeps --upgrade --oldpackage " + rpm(rootVersion))
	m.runsAs("root")
	m.awaitOutput("pharos member list", "lb9")
}
