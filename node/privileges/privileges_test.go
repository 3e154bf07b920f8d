package privileges

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/pharos-lb/pharos/cluster/config"
	"github.com/pharos-lb/pharos/node/nodefile"
	"github.com/pharos-lb/pharos/proxy/programs"
	"github.com/pharos-lb/pharos/proxy/step/files"
)

const (
	nodeUser = 4242
	keyGroup = 4243
	dirName  = "PRIVILEGES_TEST_DIR"
)

// machine returns a directory that all users can enter, with what a script of root creates in it.
func machine(t *testing.T, script string) string {
	t.Helper()
	if users, _ := os.ReadFile("/proc/self/uid_map"); os.Geteuid() != 0 || !strings.Contains(string(users), "4294967295") {
		if os.Getenv("PHAROS_REQUIRE_ROOT") == "1" {
			t.Fatal("needs root, and PHAROS_REQUIRE_ROOT=1 says that it must run")
		}
		t.Skip("needs root")
	}
	dir := t.TempDir()
	cmd := exec.Command("sh", "-ec", "chmod 755 . ..; umask 022; "+script)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return dir
}

// asService runs the test again in a process with another user and a capability. Only there, it returns the directory of machine.
func asService(t *testing.T, script string) (dir string) {
	t.Helper()
	if dir = os.Getenv(dirName); dir != "" {
		return dir
	}
	cmd := exec.Command("/proc/self/exe", "-test.run=^"+t.Name()+"$")
	cmd.Dir = machine(t, script)
	cmd.Env = append(os.Environ(), dirName+"="+cmd.Dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Credential:  &syscall.Credential{Uid: nodeUser, Gid: nodeUser, Groups: []uint32{keyGroup}},
		AmbientCaps: []uintptr{unix.CAP_NET_BIND_SERVICE},
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
	return ""
}

func TestRootActsAsTheOwnerOfTheDataDirectory(t *testing.T) {
	dir := machine(t, "mkdir -m 700 data; echo secret >roots; chmod 660 roots; ln -s ../roots data/planted; chown -hR 4242:4242 data")
	undo, err := ActAsOwner(filepath.Join(dir, "data"))
	if err != nil {
		t.Fatal(err)
	}
	_, named := AsCaller(func() ([]byte, error) { return os.ReadFile(filepath.Join(dir, "roots")) })
	planted := os.WriteFile(filepath.Join(dir, "data/planted"), nil, 0o600)
	created := make(chan error)
	go func() { created <- os.WriteFile(filepath.Join(dir, "data/new"), nil, 0o600) }()
	if err := errors.Join(named, <-created, undo()); err != nil {
		t.Fatal(err)
	}
	if !errors.Is(planted, fs.ErrPermission) {
		t.Errorf("writing through a planted link: %v", planted)
	}
	if info, err := os.Stat(filepath.Join(dir, "data/new")); err != nil || isRoots(info) {
		t.Errorf("a new file belongs to root, or %v", err)
	}
	if text, err := os.ReadFile(filepath.Join(dir, "roots")); string(text) != "secret\n" {
		t.Errorf("afterwards, root's file has %q, %v", text, err)
	}
}

func TestRootStaysRootWhereItRunsTheNode(t *testing.T) {
	dir := machine(t, "mkdir -p volume/raft; chown 4242 volume")
	if owner, found := foreignOwner(filepath.Join(dir, "volume")); found {
		t.Errorf("root would act as %v", owner)
	}
}

func TestProgramsInheritNoCapabilities(t *testing.T) {
	if asService(t, "") == "" {
		return
	}
	p := programs.Program{Path: "/bin/sh", Args: []string{"sh", "-c", "grep -E '^CapPrm:.0+$' /proc/self/status"}}
	if err := programs.Run(t.Context(), p); err != nil {
		t.Error(err)
	}
	threads, _ := filepath.Glob("/proc/self/task/*/status")
	for _, thread := range threads {
		if text, err := os.ReadFile(thread); !strings.Contains(string(text), "CapAmb:\t0000000000000400") {
			t.Errorf("%s has lost the capability that an upgrade passes on: %v", thread, err)
		}
	}
}

func TestStaticFilesAreThoseThatNobodyMayRead(t *testing.T) {
	dir := asService(t, `mkdir -m 700 own; mkdir -m 750 keys; mkdir -m 751 unlisted; touch page own/key own/open keys/open tls.key
chmod 600 own/key; chmod 640 tls.key; chown -R 4242 own; chgrp 4243 keys tls.key unlisted
ln own/key hard; ln -s own/open soft; ln -s own release
touch acl; chmod 600 acl; setfacl -m u:4242:r tls.key; setfacl -m u:4242:r,u:65534:r acl`)
	if dir == "" {
		return
	}
	own, err := os.Open(filepath.Join(dir, "own"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = own.Close() }()
	for root, names := range map[string][]string{
		dir:                                    {"own/key", "own/open", "keys/open", "tls.key", "hard", "soft", "release/open"},
		dir + "/release":                       {"open"},
		"/proc/self":                           {"environ", "maps", "mem", "cwd/own/open"},
		"/proc/self/root" + dir:                {"own/open", "hard"},
		fmt.Sprint("/proc/self/fd/", own.Fd()): {"open", "key"},
	} {
		for _, name := range names {
			if f, err := files.Directory(root).Open(name); err == nil {
				f.Close()
				t.Errorf("%s in %s is served", name, root)
			}
		}
	}
	if _, err := files.Directory(dir).List("unlisted"); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("a directory that only a group may list: %v", err)
	}
	for _, name := range []string{"page", "acl"} {
		f, err := files.Directory(dir).Open(name)
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
}

func TestWhatNeedsRootIsNamed(t *testing.T) {
	dir := asService(t, `mkdir -m 750 php; mkdir certs logs; touch app.sock open.sock roots.sock certs/a.key deny client.key readable
mkdir www; touch www/acl www/private; chmod 600 www/*; setfacl -m u:65534:r www/acl
echo 'client-key: client.key' >kubeconfig
chmod 660 app.sock roots.sock; chmod 666 open.sock; chmod 600 certs/a.key deny client.key; chgrp 4244 app.sock; chgrp 4245 php`)
	if dir == "" {
		return
	}
	pool := config.Pool{Name: "app"}
	for _, name := range []string{"app.sock", "open.sock", "roots.sock", "missing.sock", "php/fpm.sock"} {
		pool.Servers = append(pool.Servers, config.Server{Name: "s", Address: config.Endpoint("unix:" + dir + "/" + name)})
	}
	routes := []config.Route{{Files: &config.Files{Root: dir + "/www"}}}
	c := config.Config{
		Pools:        []config.Pool{pool},
		Certificates: []config.Certificate{{Files: &config.CertificateFiles{Directory: dir + "/certs"}}},
		Listeners:    []config.Listener{{DenyFiles: []string{dir + "/deny", dir + "/readable"}, Routes: routes}},
		Kubernetes:   []config.Kubernetes{{Kubeconfig: dir + "/kubeconfig"}},
	}
	hook := &nodefile.VIPHooks{Command: "/bin/true", User: "root"}
	self := nodefile.Config{AccessLog: dir + "/logs/access.log", Drills: true, VIPHooks: hook}
	check := func(got []string, want ...string) {
		t.Helper()
		text := strings.Join(got, "\n")
		if len(got) != len(want) || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(text, w) }) {
			t.Errorf("got\n%s\nwant %q", text, want)
		}
	}
	both := []string{
		"app.sock: add SupplementaryGroups=4244", "fpm.sock: add SupplementaryGroups=4245", "roots.sock to a group",
		"drills: true", `add the line "root /bin/true" to /etc/pharos/hooks`,
	}
	t.Setenv(programs.SocketVariable, dir+"/programs")
	check(Warnings(self, c), both...)
	check(Obstacles(self, c), append(both, "certs/a.key", "/deny", "client.key", "logs/access.log", "www/acl")...)
}
